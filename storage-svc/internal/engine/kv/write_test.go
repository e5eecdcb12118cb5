package kv

import (
	"math"
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// memory implements the part of Tx that key-value operations need, over a map. Every lock is free.
type memory struct {
	engine.Tx
	vals map[string][]byte
}

func (m *memory) Lock([]byte, plan.LockMode) error { return nil }
func (m *memory) Put(prefix, val []byte)           { m.vals[string(prefix)] = val }

func (m *memory) Get(prefix []byte) (mvcc.Version, error) {
	return mvcc.Version{Value: m.vals[string(prefix)]}, nil
}

// run evaluates op as one statement.
func (m *memory) run(t engine.Table, op plan.Op, now int64) (*engine.Result, error) {
	w, err := t.Writer(op, 1, nil, now)
	if err != nil {
		return nil, err
	}
	return w.Result(), w.Do(m, 0)
}

// NX, XX, expiry and deletion determine whether a key exists.
func TestKeyValues(t *testing.T) {
	table, err := Engine{}.Open(&catalog.Collection{ID: 100, Engine: catalog.KeyValue})
	if err != nil {
		t.Fatal(err)
	}
	m := &memory{vals: map[string][]byte{}}
	k := plan.Key{VShard: 3, Key: []byte("k")}
	now := int64(1_000_000)
	put := func(val string, ttl int64, nx, xx bool) int64 {
		t.Helper()
		w, err := m.run(table, &plan.KVPut{Key: k, Value: []byte(val), TTL: ttl, NX: nx, XX: xx}, now)
		if err != nil {
			t.Fatal(err)
		}
		return w.Affected
	}
	del := func() int64 {
		t.Helper()
		w, err := m.run(table, &plan.KVDelete{Key: k}, now)
		if err != nil {
			t.Fatal(err)
		}
		return w.Affected
	}
	get := func() string {
		v, _ := m.Get(mvcc.AppendRow(nil, 1, 100, k.Key))
		if !v.Live(now) {
			return ""
		}
		return string(v.Payload())
	}
	expect := func(step string, affected, want int64, val string) {
		t.Helper()
		if affected != want || get() != val {
			t.Fatalf("%s: %d affected and %q, want %d and %q", step, affected, get(), want, val)
		}
	}
	expect("XX without a value", put("a", 0, false, true), 0, "")
	expect("deleting nothing", del(), 0, "")
	expect("NX", put("a", 0, true, false), 1, "a")
	expect("NX again", put("b", 0, true, false), 0, "a")
	expect("XX", put("c", 5, false, true), 1, "c")
	now += 4999
	expect("NX before the expiry", put("d", 0, true, false), 0, "c")
	now++
	if get() != "" {
		t.Fatal("there after its expiry")
	}
	expect("deleting what expired", del(), 0, "")
	expect("XX after the expiry", put("e", 0, false, true), 0, "")
	expect("NX after the expiry", put("f", 0, true, false), 1, "f")
	expect("the longest time", put("g", math.MaxInt64, false, false), 1, "g")
	expect("deleting", del(), 1, "")
	expect("deleting again", del(), 0, "")
	expect("an empty value", put("", 0, true, false), 1, "")
	expect("NX over an empty value", put("h", 0, true, false), 0, "")
}
