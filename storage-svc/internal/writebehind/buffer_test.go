package writebehind

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func store(t testing.TB, fs vfs.FS) *state.Store {
	db, err := state.Open("state", state.Options{FS: fs, CacheBytes: 1 << 20, MemTable: 256 << 10})
	must(t, err)
	t.Cleanup(func() { must(t, db.Abandon()) })
	return db
}

func buffer(t testing.TB, db *state.Store, shard uint32, budget *Budget) *Buffer {
	b := New(db, shard, budget, func(err error) { t.Error(err) })
	t.Cleanup(func() { must(t, b.Close(context.Background())) })
	return b
}

func prefix(shard uint32, n int) []byte {
	return fmt.Appendf(mvcc.AppendHeader(nil, shard, 30000, mvcc.Elements), "%09d", n)
}

func key(shard uint32, n int) []byte { return mvcc.AppendVersion(nil, prefix(shard, n), 0) }

// entry applies a log entry that sets one key.
func (b *Buffer) entry(n, size int) error {
	if err := b.Begin(state.Behind{First: uint64(n)}); err != nil {
		return err
	}
	b.Set(key(b.shard, n), make([]byte, size))
	b.Settle()
	return nil
}

func TestATableAgreesWithAMap(t *testing.T) {
	const keys = 600
	for s := range seed.Each(t, seed.First(10)...) {
		rng := rand.New(rand.NewPCG(s, 0))
		tb, want := newTable(state.Behind{}), map[int][]byte{} // a nil value means deleted
		for i := range 3000 {
			switch n := rng.IntN(keys); rng.IntN(20) {
			case 0:
				end := min(keys, n+1+rng.IntN(30))
				tb.deleteRange(mvcc.AppendBare(nil, prefix(1, n)), mvcc.AppendBare(nil, prefix(1, end)))
				for ; n < end; n++ {
					want[n] = nil
				}
			case 1, 2:
				want[n] = nil
				tb.put(key(1, n), nil)
			default:
				want[n] = []byte(strings.Repeat(fmt.Sprint(i), []int{0, 1, 2, 3, 50, 3000}[rng.IntN(6)]))
				tb.put(key(1, n), want[n])
			}
		}
		var live, sorted []string
		for n := range keys {
			val, touched := tb.get(key(1, n))
			if w, ok := want[n]; ok != touched || string(val) != string(w) || (val == nil) != (w == nil) {
				t.Fatalf("key %d is %.10q, %v; want %.10q, %v", n, val, touched, w, ok)
			}
		}
		for _, n := range slices.Sorted(maps.Keys(want)) {
			if want[n] != nil {
				live = append(live, string(key(1, n))+string(want[n]))
			}
		}
		for k, val := range tb.sorted() {
			if val != nil {
				sorted = append(sorted, string(k)+string(val))
			}
		}
		if !slices.Equal(sorted, live) {
			t.Fatalf("%d keys would be written, want %d, in order", len(sorted), len(live))
		}
		tb.release()
	}
}

func TestClip(t *testing.T) {
	bound := func(coll, index catalog.ID, key string) string {
		return string(mvcc.AppendBare(nil, append(mvcc.AppendHeader(nil, 1, coll, index), key...)))
	}
	first, end := bound(7, mvcc.Heads, ""), bound(7, mvcc.Elements+1, "")
	a, b := bound(7, mvcc.Elements, "a"), bound(7, mvcc.Elements, "b")
	for name, c := range map[string]struct {
		lower, upper, lo, hi string
		all, refused         bool
	}{
		"an object":           {lower: a, upper: b, lo: a, hi: b, all: true},
		"a keyspace":          {lower: first, upper: end, lo: first, hi: end, all: true},
		"a collection":        {lower: bound(7, 0, ""), upper: bound(8, 0, ""), lo: first, hi: end},
		"an index of a table": {lower: bound(7, 9, ""), upper: bound(7, 10, "")},
		"nothing":             {lower: a, upper: a},
		"two collections":     {lower: bound(7, 0, ""), upper: bound(9, 0, ""), refused: true},
	} {
		lo, hi, all, err := Clip([]byte(c.lower), []byte(c.upper))
		if string(lo) != c.lo || string(hi) != c.hi || all != c.all || (err != nil) != c.refused {
			t.Errorf("%s: got %x, %x, %v, %v; want %x, %x, %v", name, lo, hi, all, err, c.lo, c.hi, c.all)
		}
	}
}

func TestKeysCostNoAllocation(t *testing.T) {
	tb, k, val := newTable(state.Behind{}), key(1, 0), make([]byte, 64)
	n := 0
	if got := testing.AllocsPerRun(10_000, func() {
		n++
		k[12], k[13] = byte(n>>8), byte(n)
		tb.put(k, val)
	}); got != 0 {
		t.Errorf("%v allocations a key", got)
	}
	size := tb.size
	for range 10_000 {
		tb.put(k, val)
	}
	if tb.size != size {
		t.Errorf("a key that is written again and again takes %d bytes", tb.size-size)
	}
}

func TestAMapThatLiesIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, budget := store(t, vfs.NewMem()), NewBudget(DefaultBytes)
		must(t, buffer(t, db, 1, budget).entry(1, 10))
		for _, lies := range []bool{true, false} {
			time.Sleep(maxTableAge - time.Millisecond)
			from, err := db.Behind(1)
			must(t, err)
			if (from != nil) != lies || (budget.Used() > 0) != lies {
				t.Fatalf("the store lacks %+v, the maps have %d bytes; want that one lies: %v", from, budget.Used(), lies)
			}
		}
	})
}

// A buffer that finds the budget half used flushes the largest table, which may belong to another
// buffer.
func TestTheLargestMapIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, budget := store(t, vfs.NewMem()), NewBudget(1<<20)
		must(t, buffer(t, db, 1, budget).entry(1, 400<<10))
		must(t, buffer(t, db, 2, budget).entry(1, 200<<10))
		synctest.Wait()
		large, err := db.Behind(1)
		must(t, err)
		small, err := db.Behind(2)
		if err != nil || large != nil || small == nil {
			t.Fatalf("the store lacks %+v of the large map, %+v of the small one: %v", large, small, err)
		}
	})
}

// On a full disk the tables stay within their budget: entries wait, readers do not, and nothing is
// lost.
func TestEntriesWaitForAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entries, size, limit = 400, 16 << 10, 1 << 20
		disk, budget := testkit.NewDisk(1), NewBudget(limit)
		b := buffer(t, store(t, disk.FS()), 1, budget)
		disk.Fault(testkit.FailAt(testkit.Write, ".sst", 1, true, syscall.ENOSPC))
		var applied atomic.Int64
		done := make(chan error)
		go func() {
			var err error
			for n := 0; n < entries && err == nil; n++ {
				err = b.entry(n, size)
				applied.Add(1)
			}
			done <- err
		}()
		readable := func() {
			for n := range int(applied.Load()) {
				if val, err := b.Get(key(1, n)); err != nil || len(val) != size {
					t.Errorf("key %d has %d bytes: %v", n, len(val), err)
				}
			}
		}
		synctest.Wait()
		if applied.Load() == entries || budget.Used() > limit+2*size {
			t.Errorf("%d entries are applied, and have %d bytes", applied.Load(), budget.Used())
		}
		readable()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := b.Write(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want that the write waits", err)
		}
		disk.Fault(nil)
		must(t, errors.Join(<-done, b.Write(t.Context())))
		readable()
	})
}

func TestCloseDoesNotWaitForAStalledStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, budget := testkit.NewDisk(1), NewBudget(DefaultBytes)
		b := New(store(t, disk.FS()), 1, budget, func(err error) { t.Error(err) })
		disk.Fault(testkit.FailAt(testkit.Write, ".sst", 1, true, syscall.ENOSPC))
		for n := range 400 {
			must(t, b.entry(n, 16<<10))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := b.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want that the time is up", err)
		}
		disk.Fault(nil)
		if b.writer.Wait(); budget.Used() != 0 {
			t.Errorf("a closed buffer has %d bytes", budget.Used())
		}
	})
}

// Close may time out while Behind is being removed. The keys of an entry that arrives after that
// stay in memory.
func TestAnEntryBehindALateWriteIsRepeated(t *testing.T) {
	db, budget := store(t, vfs.NewMem()), NewBudget(DefaultBytes)
	b := New(db, 1, budget, func(err error) { t.Error(err) })
	must(t, b.entry(1, 10))
	b.behindMu.Lock()
	b.mu.Lock()
	b.requestFlushLocked()
	b.fail(errClosed) // the only effect of Close that the writer sees once it is inside the store
	b.mu.Unlock()
	b.behindMu.Unlock()
	b.writer.Wait()
	must(t, b.entry(2, 10))
	if from, err := db.Behind(1); err != nil || from == nil || from.First != 2 || budget.Used() != 0 {
		t.Errorf("the store lacks %+v, the maps have %d bytes: %v; want entry 2, and none", from, budget.Used(), err)
	}
}

// BenchmarkSet repeatedly writes 100,000 keys with 64-byte values, 256 per entry.
func BenchmarkSet(b *testing.B) {
	keys, val := make([][]byte, 100_000), make([]byte, 64)
	for i := range keys {
		keys[i] = key(1, rand.IntN(1e9))
	}
	db, err := state.Open("state", state.Options{FS: vfs.NewMem()})
	must(b, err)
	b.Cleanup(func() { must(b, db.Abandon()) })
	buf := buffer(b, db, 1, nil)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		if !buf.Open() {
			must(b, buf.Begin(state.Behind{}))
		}
		if buf.Set(keys[rand.IntN(len(keys))], val); i%256 == 0 {
			buf.Settle()
		}
	}
	buf.Settle()
}
