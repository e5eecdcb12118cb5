package shard

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/memnet"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/shard/locktable"
	"nodedb.internal/storage-svc/internal/state"
	"nodedb.internal/storage-svc/internal/writebehind"
)

// site is a process with one replica. It has so little memory that the write-behind buffer and the
// store are flushed constantly.
type site struct {
	*Shard
	t      *testing.T
	disk   *testkit.Disk
	wal    *raftlog.Log
	budget *writebehind.Budget
	// torn is true if the store lacked keys of applied entries when it was opened.
	torn    bool
	abandon func()
}

// openSite starts shard id on a disk. wires is nil for a standalone replica.
func openSite(t *testing.T, disk *testkit.Disk, id uint32, wires *memnet.Net, tune func(*Options)) *site {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	fatal := func(err error) { t.Error(err) }
	wal, err := raftlog.Open("log", raftlog.Options{FS: disk.FS(), SegmentSize: 64 << 10, Logger: quiet, Fatal: fatal})
	must(t, err)
	db, err := state.Open("state", state.Options{FS: disk.FS(), CacheBytes: 8 << 20, MemTable: 128 << 10, Fatal: fatal})
	must(t, err)
	x := &site{t: t, disk: disk, wal: wal, budget: writebehind.NewBudget(1 << 20)}
	a, err := db.Applied(id)
	must(t, err)
	from, err := db.Behind(id)
	must(t, err)
	x.torn = from != nil && from.First <= a.Index
	follower := &catalog.Follower{}
	follower.Put(catalog.Edit(catalog.Build()).SetShards(catalog.EvenShards(1, "n1")).Snapshot(2))
	o := Options{
		Node: "n1", Epoch: 1, DB: db, Log: wal.Group(uint64(id)), Oracle: &ticker{}, Peers: nobody{}, Catalog: follower,
		Tables: &engines.Tables{}, Detector: locktable.NewDetector(), Logger: quiet, Metrics: NewMetrics(nil), Fatal: fatal,
		Behind: x.budget, Founded: a.Founded(), Config: DefaultConfig(),
	}
	o.Config.TrailingBytes = 1
	if tune != nil {
		tune(&o)
	}
	if wires != nil {
		o.Network = raftnet.New(raftnet.Config{Node: o.Node, Peers: wires.From(o.Node), Logger: quiet})
		wires.Serve(o.Node, o.Network.Handle)
	}
	x.Shard, err = Open(id, o)
	must(t, err)
	x.abandon = sync.OnceFunc(func() {
		must(t, errors.Join(x.Close(context.Background()), db.Abandon(), wal.Close()))
		if wires != nil {
			wires.Serve(o.Node, nil)
			o.Network.Close()
		}
		if n := x.budget.Used(); n != 0 {
			t.Errorf("a closed replica has %d bytes of the budget", n)
		}
	})
	t.Cleanup(x.abandon)
	return x
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// patiently returns a context with a generous timeout.
func patiently(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// crash flushes the store, but not the write-behind buffer, and returns the disk as a power failure
// would leave it.
func (x *site) crash() *testkit.Disk {
	must(x.t, x.db.Flush())
	defer x.abandon()
	return x.disk.Crash(0)
}

// contents maps the keys of a shard's collections, without the shard ID, to their values.
type contents map[string]string

// add adds a shard's stored keys to c.
func (c contents) add(db *state.Store, id uint32) error {
	_, upper := mvcc.ShardSpan(id)
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: mvcc.AppendBare(nil, mvcc.AppendHeader(nil, id, 1, 0)), UpperBound: upper})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		c[string(it.Key()[4:])] = string(it.Value())
	}
	return it.Close()
}

// stored returns what a snapshot taken now would contain.
func (x *site) stored() contents {
	x.t.Helper()
	c := contents{}
	must(x.t, x.behind.WhileConsistent(patiently(x.t), func() error { return c.add(x.db, x.id) }))
	return c
}

// story generates random entries and tracks the expected contents after each. Every entry also
// writes its number to a table, which is not buffered. That number shows which contents the
// keyspaces must have.
type story struct {
	t     *testing.T
	rng   *rand.Rand
	after []contents // indexed by entry number
	acked atomic.Int64
}

func newStory(t *testing.T, seed uint64) *story {
	return &story{t: t, rng: rand.New(rand.NewPCG(seed, 0)), after: []contents{{}}}
}

func storyKey(id uint32, coll, index catalog.ID, key string) []byte {
	return mvcc.AppendVersion(nil, append(mvcc.AppendHeader(nil, id, coll, index), key...), 0)
}

func numberKey(id uint32) []byte { return storyKey(id, 20000, 0, "number") }

// pick returns a random key location, usually in a keyspace.
func (y *story) pick() (coll, index catalog.ID, object, element int) {
	index = []catalog.ID{0, mvcc.Heads, mvcc.Heads, mvcc.Elements, mvcc.Elements, mvcc.Elements}[y.rng.IntN(6)]
	return catalog.ID(30000 + y.rng.IntN(2)), index, y.rng.IntN(10), y.rng.IntN(15)
}

// next appends the ops of one more entry.
func (y *story) next(dst []byte, id uint32) []byte {
	c := maps.Clone(y.after[len(y.after)-1])
	number := strconv.Itoa(len(y.after))
	set := func(key []byte, vshard int, payload string) {
		val := mvcc.AppendValue(nil, uint16(vshard), []byte(payload))
		dst, c[string(key[4:])] = entry.AppendSet(dst, key, val), string(val)
	}
	set(numberKey(id), 0, number)
	for range y.rng.IntN(24) {
		coll, index, object, element := y.pick()
		key := storyKey(id, coll, index, fmt.Sprintf("object %d/%d", object, element))
		switch n := y.rng.IntN(1000); {
		case n < 3: // This makes the entry large enough to be split into parts.
			set(key, object*100, number+strings.Repeat("x", 70<<10))
		case n < 850:
			set(key, object*100, number+strings.Repeat("x", y.rng.IntN(4)*y.rng.IntN(1000)))
		case n < 975:
			dst = entry.AppendDelete(dst, key)
			delete(c, string(key[4:]))
		default:
			lower, upper := y.span(id, coll, index, object)
			dst = entry.AppendDeleteRange(dst, lower, upper)
			maps.DeleteFunc(c, func(k, _ string) bool { return k >= string(lower[4:]) && k < string(upper[4:]) })
		}
	}
	y.after = append(y.after, c)
	return dst
}

// span returns the bounds of a random range, which covers a few objects, a whole keyspace or a
// whole collection.
func (y *story) span(id uint32, coll, index catalog.ID, object int) (lower, upper []byte) {
	switch y.rng.IntN(12) {
	case 0:
		return mvcc.KeyspaceBounds(id, coll)
	case 1:
		lower, upper = mvcc.CollectionSpan(id, coll)
	default:
		lower, upper = mvcc.IndexSpan(id, coll, index, fmt.Appendf(nil, "object %d", object), fmt.Appendf(nil, "object %d~", min(9, object+y.rng.IntN(3))))
	}
	return mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper)
}

// proposeEntries proposes random entries on a leader and waits for them.
func (y *story) proposeEntries(x *site, entries int) error {
	var last *command
	x.mu.Lock()
	if !x.lead.ready {
		defer x.mu.Unlock()
		return x.lead.errNotLeader()
	}
	for range entries {
		last = newCommand()
		x.proposer.submit(x.proposer.openSeparate(func(dst []byte) []byte { return y.next(dst, x.id) }), last)
	}
	x.mu.Unlock()
	if err := x.proposer.waitFor(y.t.Context(), last, true); err != nil {
		return err
	}
	y.acked.Store(int64(len(y.after) - 1))
	return nil
}

// meanwhile keeps proposing entries while f runs and x is the leader.
func (y *story) meanwhile(x *site, f func()) {
	var stop atomic.Bool
	var teller sync.WaitGroup
	defer teller.Wait()
	defer stop.Store(true)
	teller.Go(func() {
		for n := 0; n < 1000 && !stop.Load() && y.proposeEntries(x, 2) == nil; n++ {
		}
	})
	f()
}

// check compares contents with the expected state after the entry whose number they contain, and
// returns that number.
func (y *story) check(what string, got contents) (number int) {
	y.t.Helper()
	if val, ok := got[string(numberKey(0)[4:])]; ok {
		number, _ = strconv.Atoi(val[3:])
	}
	want := y.after[number]
	for _, c := range []contents{got, want} {
		for k := range c {
			if got[k] != want[k] {
				y.t.Fatalf("%s, after entry %d: %q is %.12q, want %.12q", what, number, k, got[k], want[k])
			}
		}
	}
	return number
}

// whole checks that contents include every acknowledged entry, and makes them the base for further
// entries.
func (y *story) whole(what string, got contents) {
	y.t.Helper()
	n := y.check(what, got)
	if int64(n) < y.acked.Load() {
		y.t.Fatalf("%s: has %d entries, %d were acknowledged", what, n, y.acked.Load())
	}
	y.after = y.after[:n+1]
}

// probe reads some keys as an engine does. No entry may be in flight.
func (y *story) probe(x *site) {
	y.t.Helper()
	for range 20 {
		coll, index, object, element := y.pick()
		key := storyKey(x.id, coll, index, fmt.Sprintf("object %d/%d", object, element))
		got, err := x.getApplied(key)
		must(y.t, err)
		if want := y.after[len(y.after)-1][string(key[4:])]; !bytes.Equal(got, []byte(want)) {
			y.t.Fatalf("after entry %d: %q is read as %.12q, want %.12q", len(y.after)-1, key, got, want)
		}
	}
}
