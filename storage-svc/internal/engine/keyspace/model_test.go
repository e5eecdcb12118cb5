package keyspace

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// trial applies the same operations to a Store and to a map. Meanwhile entries are applied late,
// slots are evicted, leaders change, units are rolled back, steps hit their limits or time out, and
// transactions lock keys.
type trial struct {
	*testHost
	rand  *rand.Rand
	model *command.Scratch
	held  map[string]bool // keys locked by transactions
	marks map[string][2]int64
}

func TestAStoreIsAMap(t *testing.T) {
	length.Long(t)
	seeds := length.Of(4, 12, 2000)
	if testing.Short() {
		seeds = 3
	}
	for s := range seed.Each(t, seed.First(seeds)...) {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			r := rand.New(rand.NewPCG(s, 0))
			h := newTestHost(t, [...]int64{16 << 10, 64 << 10, 1 << 30}[r.IntN(3)])
			x := &trial{h, r, &command.Scratch{Keyspace: h.desc, Time: h.Now()}, map[string]bool{}, map[string][2]int64{}}
			h.disk = stalling(rand.New(rand.NewPCG(s, 1)))
			for i := 0; i < 600 && !t.Failed(); i++ {
				x.act()
			}
			x.finish()
		})
	}
}

// stalling simulates a disk on which some steps time out.
func stalling(r *rand.Rand) func(context.Context) error {
	over := make(notYet)
	close(over)
	return func(ctx context.Context) error {
		if _, inStep := ctx.Deadline(); inStep && r.IntN(8) == 0 {
			return over
		}
		return nil
	}
}

// tightly runs f with a low write limit per step, unless memory is plentiful.
func (x *trial) tightly(f func()) {
	least := x.memory.least
	x.memory.least = 4 << 10 << x.rand.IntN(6)
	f()
	x.memory.least = least
}

func (x *trial) act() {
	switch n := x.rand.IntN(100); {
	case n < 30:
		x.batch()
	case n < 50:
		x.tightly(x.batch)
	case n < 55:
		x.tightly(x.transact)
	case n < 65:
		x.apply(x.rand.IntN(4))
	case n < 70:
		x.model.Time = x.clock.Add(x.rand.Int64N(1500))
	case n < 75:
		x.tightly(func() { x.store.maintainKeyspace(x.desc) })
	case n < 77:
		x.end()
		x.begin()
	case n < 84:
		x.transact()
	case n < 89:
		x.undone()
	case n < 95:
		x.watch()
	case n < 99 || len(x.held) > 0:
		x.sweep()
	default:
		x.expect("flushdb", "+OK")
		x.model.Flush()
	}
}

// key returns a random key that is not locked.
func (x *trial) key() string {
	for {
		if k := fmt.Sprint("k", x.rand.IntN(12), [...]string{"", "\xff", longKey[:100]}[x.rand.IntN(3)]); !x.held[k] {
			return k
		}
	}
}

func (x *trial) command() string {
	k, n := x.key(), x.rand.IntN(300)
	many := func(format string) (s string) {
		for i := range [...]int{1, 2, 100, 150, 1100}[x.rand.IntN(5)] {
			s += fmt.Sprintf(format, n+i)
		}
		return s
	}
	switch x.rand.IntN(21) {
	case 0, 1:
		return fmt.Sprint("set ", k, " ", strings.Repeat("v", n))
	case 2:
		return fmt.Sprint("set ", k, " v px ", 1+10*n)
	case 3:
		return fmt.Sprint("pexpire ", k, " ", 1+10*n)
	case 4:
		return "del " + k
	case 5, 6:
		return "rpush " + k + many(" e%d")
	case 7:
		return fmt.Sprint("lpop ", k, " ", n)
	case 8:
		return "zadd " + k + many(" %[1]d m%[1]d")
	case 9:
		return fmt.Sprint("zpopmin ", k, " ", n)
	case 10:
		return "rename " + k + " " + x.key()
	case 11:
		return "lmove " + k + " " + x.key() + " left right"
	case 12:
		return "append " + k + " x"
	case 13:
		return fmt.Sprint("ltrim ", k, " ", n%3, " ", n%2-1)
	case 14:
		return fmt.Sprint("zremrangebyrank ", k, " ", n%2, " -1")
	case 15:
		return "copy " + k + " " + x.key() + " replace"
	case 16:
		return "zunionstore " + k + " 2 " + k + " " + x.key()
	case 17:
		return "keys " + k
	}
	return [...]string{"get ", "llen ", "zcard ", "pttl ", "type "}[x.rand.IntN(5)] + k
}

func (x *trial) batch() {
	var turns []keyspace.Segment
	for range 1 + x.rand.IntN(3) {
		turns = append(turns, turn(keyspace.Flags(x.rand.IntN(4)), x.command(), x.command(), x.command()))
	}
	for i, o := range x.run(len(turns) == 1, turns...) {
		x.compare(turns[i], o)
	}
}

// compare executes on the model the part of a segment that the Store executed, except for units
// that ran out of memory.
func (x *trial) compare(t keyspace.Segment, o keyspace.Outcome) {
	c := command.Call{DB: x.model, Privileges: allRights}
	for t.Commands = t.Commands[:o.Done]; len(t.Commands) > 0; {
		if bytes.HasPrefix(o.Replies[min(len(c.Buf), len(o.Replies)):], []byte("-"+errVolume)) {
			c.Error(string(errVolume))
			if _, t.Commands, _ = keyspace.NextCommand(t.Commands, nil); t.Flags&keyspace.Atomic != 0 {
				break
			}
			continue
		}
		n, err := c.RunGroup(t)
		must(x.t, err)
		t.Commands = t.Commands[n:]
	}
	if string(c.Buf) != string(o.Replies) || o.Stop == keyspace.Locks {
		x.t.Fatalf("got %.300q and stop %d, want %.300q", o.Replies, o.Stop, c.Buf)
	}
}

// undone makes a unit fail after it has made changes, following a segment that succeeds.
func (x *trial) undone() {
	k := x.key()
	first := turn(0, x.command(), x.command())
	const cutOff = "\x01\x00\x05" // a truncated piece of a list dump
	failing := []string{x.command(), x.command(), "del " + k, "rpush " + k + " e", keyspace.Restore + " " + k + " " + cutOff + " 1"}
	if len(x.held) == 0 && x.rand.IntN(5) == 0 {
		failing[1] = "flushdb"
	}
	o := x.run(false, first, turn(keyspace.Atomic, failing...))
	if x.compare(first, o[0]); o[1].Done > 0 && o[1].Replies[0] != '-' {
		x.t.Fatalf("a unit that is undone answers %q", o[1].Replies)
	}
}

func (x *trial) dump(key string) []byte {
	if o := x.model.Get([]byte(key)); o != nil {
		return o.Append(nil)
	}
	return nil
}

// same checks that the rows match the model, and returns their keys.
func (x *trial) same(batches []*value.Batch) (keys []string) {
	for _, b := range batches {
		for i := range b.N {
			key, piece := b.Cols[0].At(i).Str(), b.Cols[1].At(i)
			got := ""
			if keys = append(keys, key); !piece.IsNull() {
				got = piece.Str()
			}
			if want := x.dump(key); x.show(got) != x.show(string(want)) {
				x.t.Fatalf("key %q is %.100q, want %.100q", key, got, want)
			}
		}
	}
	return keys
}

// show formats a dump independently of the order of its elements.
func (x *trial) show(dump string) string {
	o, err := object.Decode([]byte(dump))
	if err != nil || o.Items == nil {
		return dump
	}
	var all []string
	for name, value := range o.Items.Each {
		all = append(all, string(name)+"="+string(value))
	}
	slices.Sort(all)
	return fmt.Sprint(o.Kind(), o.Expires, all)
}

func (x *trial) transact() {
	if len(x.held) < 3 && x.rand.IntN(2) == 0 {
		var keys []string
		for range 1 + x.rand.IntN(4) {
			k := x.key()
			keys, x.held[k] = append(keys, k), true
		}
		rows, err := x.borrow(0, keys...)
		if code := dberr.CodeOf(err); code == dberr.ProgramLimitExceeded || code == dberr.OutOfMemory {
			for _, k := range keys {
				delete(x.held, k)
				x.commit(k, nil)
			}
			return
		}
		must(x.t, err)
		if lent := x.same(rows); !slices.Equal(lent, keys) {
			x.t.Fatalf("locked keys are %q, want %q", lent, keys)
		}
		if o := x.run(false, turn(0, "get "+keys[0]))[0]; o.Stop != keyspace.Locks {
			x.t.Fatalf("a key that is locked answers %q", o.Replies)
		}
		return
	}
	for _, k := range slices.Sorted(maps.Keys(x.held)) {
		switch delete(x.held, k); x.rand.IntN(6) {
		case 0:
			x.commit(k, nil)
		case 1:
			x.commit(k, []byte{})
			x.model.Delete([]byte(k))
		default:
			o := x.object()
			o.Expires = x.rand.Int64N(2) * (x.Now() + 900)
			x.commit(k, o.Append(nil))
			x.model.Put([]byte(k), o)
		}
	}
}

// object returns a value for a transaction to write: a string, or an object that will be packed and
// may be huge.
func (x *trial) object() object.Object {
	var fill string
	switch n := x.rand.IntN(12); {
	case n < 3:
		return object.Object{Bytes: fmt.Append(nil, x.rand.Int())}
	case n < 7:
		fill = "rpush k" + numbered(" e%d", 130<<x.rand.IntN(3))
	case n < 11:
		fill = "zadd k" + numbered(" %[1]d m%[1]d", 130<<x.rand.IntN(3))
	default:
		fill = "rpush k e " + strings.Repeat("e", hugeBytes)
	}
	c := command.Call{DB: &command.Scratch{Keyspace: x.desc}, Privileges: allRights}
	_, err := c.RunGroup(turn(0, fill))
	must(x.t, err)
	return *c.DB.Get([]byte("k"))
}

// watch checks that a modified key has a new version.
func (x *trial) watch() {
	for _, k := range slices.Sorted(maps.Keys(x.marks))[:min(3, len(x.marks))] {
		if was := x.marks[k]; !x.held[k] && was[1] != x.model.KeyVersion([]byte(k)) && x.do("%s %s", keyspace.KeyVersion, k) == fmt.Sprint(":", was[0]) {
			x.t.Fatalf("key %q has changed, and its mark has not", k)
		}
		delete(x.marks, k)
	}
	for range 3 {
		var mark int64
		k := x.key()
		_, err := fmt.Sscanf(x.do("%s %s", keyspace.KeyVersion, k), ":%d", &mark)
		must(x.t, err)
		x.marks[k] = [2]int64{mark, x.model.KeyVersion([]byte(k))}
	}
}

func (x *trial) sweep() {
	var want, scanned, read []string
	strs := 0
	x.model.Scan(0, 0, func(key []byte, k object.Kind) {
		if want = append(want, string(key)); k == object.KindString {
			strs++
		}
	})
	if got := x.do("scan 0 count 1000 type string"); strings.Split(got, " ")[3] != fmt.Sprint("*", strs) {
		x.t.Fatalf("SCAN finds the strings %q, want %d", got, strs)
	}
	for cursor := "0"; ; {
		words := strings.Split(x.do("scan %s count %d", cursor, 1+x.rand.IntN(20)), " ")
		for i := 5; i < len(words); i += 2 {
			scanned = append(scanned, words[i])
		}
		if cursor = words[2]; cursor == "0" {
			break
		}
	}
	sc, err := x.store.Scan(x.t.Context(), x.desc, &plan.KeyspaceScan{}, nil)
	for must(x.t, err); !sc.Done(); {
		rows, err := sc.Next(x.t.Context(), x.Propose)
		must(x.t, err)
		read = append(read, x.same(rows)...)
	}
	rows, err := x.get(x.desc, named(want...))
	if must(x.t, err); !slices.Equal(x.same(rows), want) {
		x.t.Fatalf("%q are got, want %q", x.same(rows), want)
	}
	if !slices.Equal(read, want) || !slices.Equal(slices.Sorted(slices.Values(scanned)), slices.Sorted(slices.Values(want))) {
		x.t.Fatalf("SCAN finds %q and a read %q, want %q", scanned, read, want)
	}
	if len(x.held) == 0 { // otherwise a locked key may have expired but still be counted
		keys, expiring := x.model.CountKeys()
		x.expect(keyspace.CountKeys, fmt.Sprintf("*2 :%d :%d", keys, expiring))
	}
}

// finish lets keys expire in the background, and checks that nothing is left in storage.
func (x *trial) finish() {
	for k := range x.held {
		x.commit(k, nil)
	}
	clear(x.held)
	x.model.Time = x.clock.Add(10_000)
	x.tendAll()
	keys, _ := x.model.CountKeys()
	if heads := x.stored(mvcc.Heads); heads != int(keys) {
		x.t.Errorf("%d heads are stored, want %d", heads, keys)
	}
	x.sweep()
	for key := range x.model.Keys {
		x.do("del %s", key)
	}
	if heads, elements := x.stored(mvcc.Heads), x.stored(mvcc.Elements); heads+elements > 0 {
		x.t.Errorf("%d heads and %d elements are left of no key", heads, elements)
	}
}

// tendAll runs maintenance until the expiry wheel has nothing left to do.
func (h *testHost) tendAll() {
	for {
		h.store.maintainKeyspace(h.desc)
		h.store.mu.Lock()
		t := h.store.tables[h.desc.ID]
		w, done := t.walk, t.wheel.horizon > uint32(h.Now()/1000) && len(t.wheel.due[t.wheel.next]) == 0
		h.store.mu.Unlock()
		if w != nil {
			<-w.done
		} else if done {
			if h.store.maintainKeyspace(h.desc); len(h.store.wake) == 0 {
				return
			}
			<-h.store.wake
		}
	}
}
