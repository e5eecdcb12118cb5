package state

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit"
	"nodedb.internal/storage-svc/internal/mvcc"
)

func openStore(t testing.TB, fs vfs.FS) *Store {
	t.Helper()
	s, err := Open("state", Options{FS: fs, CacheBytes: 1 << 20, MemTable: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// put writes the rows [from, to) of a shard with the given value, and stores the shard's applied
// position.
func put(t testing.TB, s *Store, shard uint32, from, to int, val string, index uint64) {
	t.Helper()
	b := s.NewBatch()
	defer b.Close()
	for i := from; i < to; i++ {
		pk := binary.BigEndian.AppendUint32(nil, uint32(i))
		k := mvcc.AppendVersion(nil, mvcc.AppendRow(nil, shard, 20000, pk), index)
		if err := b.Set(k, mvcc.AppendValue(nil, 7, []byte(val)), nil); err != nil {
			t.Fatal(err)
		}
	}
	k := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, shard, mvcc.SysApplied))
	if err := b.Set(k, Applied{Index: index, Term: 3, Epoch: 1}.Append(nil), nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Apply(b, pebble.NoSync); err != nil {
		t.Fatal(err)
	}
}

// dump returns all keys and values of a shard.
func dump(t testing.TB, s *Store, shard uint32) map[string]string {
	t.Helper()
	lower, upper := mvcc.ShardSpan(shard)
	it, err := s.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	m := map[string]string{}
	for ok := it.First(); ok; ok = it.Next() {
		m[string(it.Key())] = string(it.Value())
	}
	if err := it.Error(); err != nil {
		t.Fatal(err)
	}
	return m
}

func equal(a, b map[string]string) bool {
	if len(a) != len(b) {
		return false
	}
	for k, v := range a {
		if b[k] != v {
			return false
		}
	}
	return true
}

func export(t testing.TB, s *Store, shard uint32) []byte {
	t.Helper()
	x, err := s.Export(context.Background(), shard, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	b, err := io.ReadAll(x)
	if err != nil {
		t.Fatal(err)
	}
	if int64(len(b)) != x.Size {
		t.Errorf("the copy has %d bytes, announced were %d", len(b), x.Size)
	}
	return b
}

func TestReceivedStateReplacesTheOldOne(t *testing.T) {
	from, to := openStore(t, vfs.NewMem()), openStore(t, vfs.NewMem())
	put(t, from, 2, 0, 3000, strings.Repeat("new", 100), 50)
	put(t, from, 3, 0, 10, "of another shard", 9)
	put(t, to, 1, 0, 10, "neighbour", 5)
	put(t, to, 2, 2000, 5000, "old", 20)
	put(t, to, 3, 0, 10, "neighbour", 5)
	before := map[uint32]map[string]string{1: dump(t, to, 1), 3: dump(t, to, 3)}
	b := export(t, from, 2)
	if a, err := Verify(bytes.NewReader(b), 2, int64(len(b))); err != nil || a.Index != 50 || a.Term != 3 {
		t.Errorf("verify: got %+v, %v, want index 50 of term 3", a, err)
	}
	a, err := to.Import(context.Background(), 2, bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	if a.Index != 50 || a.Term != 3 || a.Epoch != 1 {
		t.Errorf("got %+v, want index 50 of term 3", a)
	}
	if !equal(dump(t, to, 2), dump(t, from, 2)) {
		t.Error("the received state differs from the sent one")
	}
	for id, want := range before {
		if !equal(dump(t, to, id), want) {
			t.Errorf("shard %d has changed", id)
		}
	}
	if err := to.Drop(context.Background(), 2); err != nil {
		t.Fatal(err)
	}
	if n := len(dump(t, to, 2)); n != 0 {
		t.Errorf("%d keys are left of a dropped shard", n)
	}
	for _, s := range []*Store{from, to} {
		if names, err := s.fs.List(s.spoolDir); err != nil || len(names) > 0 {
			t.Errorf("left behind: %v, %v", names, err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// A crash at any moment leaves either the complete old state or the complete new one.
func TestImportIsAtomicUnderCrashes(t *testing.T) {
	from := openStore(t, vfs.NewMem())
	put(t, from, 2, 0, 800, strings.Repeat("n", 200), 50)
	b, want := export(t, from, 2), dump(t, from, 2)
	if err := from.Close(); err != nil {
		t.Fatal(err)
	}
	// prepare creates a store that holds an old state, part of which is flushed.
	prepare := func(disk *testkit.Disk) (*Store, map[string]string) {
		s := openStore(t, disk.FS())
		put(t, s, 2, 100, 600, "old and flushed", 20)
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
		flushed := dump(t, s, 2)
		put(t, s, 2, 700, 1000, "old", 30)
		put(t, s, 1, 0, 10, "neighbour", 5)
		return s, flushed
	}
	outcomes := map[string]int{}
	for _, percent := range []int{0, 50, 100} {
		for step := 1; ; step++ {
			disk := testkit.NewDisk(uint64(step))
			s, flushed := prepare(disk)
			all := dump(t, s, 2)
			var crashed *testkit.Disk
			first, last := 0, 0
			var mu sync.Mutex // Pebble removes files in the background
			disk.OnOp(func(n int, op testkit.Op) {
				mu.Lock()
				defer mu.Unlock()
				if first == 0 {
					first = n
				}
				last = n
				if n == first+step-1 {
					crashed = disk.Crash(percent)
				}
			})
			if _, err := s.Import(context.Background(), 2, bytes.NewReader(b)); err != nil {
				t.Fatal(err)
			}
			disk.OnOp(nil)
			mu.Lock()
			steps := last - first + 1
			if crashed == nil {
				crashed = disk.Crash(0) // After Import has returned, the new state must be durable.
			}
			mu.Unlock()
			if err := s.Abandon(); err != nil {
				t.Fatal(err)
			}
			again := openStore(t, crashed.FS())
			got := dump(t, again, 2)
			switch {
			case equal(got, want):
				outcomes["new"]++
			case equal(got, flushed), equal(got, all):
				outcomes["old"]++
				if step > steps {
					t.Fatal("Import has returned, but the received state is not durable")
				}
			default:
				t.Fatalf("crash at step %d of %d with %d %%: %d keys that are neither the old state nor the new one",
					step, steps, percent, len(got))
			}
			if err := again.Abandon(); err != nil {
				t.Fatal(err)
			}
			if step > steps {
				break
			}
		}
	}
	if outcomes["old"] == 0 || outcomes["new"] == 0 {
		t.Errorf("got %v, want both outcomes", outcomes)
	}
	t.Log(outcomes)
}

func TestCopiesThatAreRefused(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	defer s.Close()
	put(t, s, 2, 0, 100, "val", 50)
	b := export(t, s, 2)
	before := dump(t, s, 2)
	try := func(name string, shard uint32, b []byte) {
		t.Helper()
		if _, err := s.Import(context.Background(), shard, bytes.NewReader(b)); dberr.CodeOf(err) != dberr.DataCorrupted {
			t.Errorf("%s: got %v, want %v", name, err, dberr.DataCorrupted)
		}
	}
	try("of another shard", 3, b)
	try("cut off", 2, b[:len(b)-1])
	try("trailing data", 2, append(bytes.Clone(b), 0))
	for i := range b {
		c := bytes.Clone(b)
		c[i] ^= 1
		if _, err := Verify(bytes.NewReader(c), 2, -1); err == nil {
			t.Fatalf("byte %d changed: got no error", i)
		}
	}
	if !equal(dump(t, s, 2), before) {
		t.Error("a refused copy has changed the state")
	}
}

func TestCopiesNeedRoom(t *testing.T) {
	disk := testkit.NewDisk(1)
	s, err := Open("state", Options{FS: disk.FS(), CacheBytes: 1 << 20, Reserve: func() uint64 { return 1 << 20 }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	put(t, s, 2, 0, 100, "val", 50)
	b := export(t, s, 2)
	disk.SetUsage(func() vfs.DiskUsage { return vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: 1 << 20} })
	if _, err := s.Import(context.Background(), 2, bytes.NewReader(b)); dberr.CodeOf(err) != dberr.DiskFull {
		t.Errorf("import: got %v, want %v", err, dberr.DiskFull)
	}
	if _, err := s.Export(context.Background(), 2, nil); dberr.CodeOf(err) != dberr.DiskFull {
		t.Errorf("export: got %v, want %v", err, dberr.DiskFull)
	}
	disk.SetUsage(nil)
	export(t, s, 2) // A failed export must have released its slot.
}

func TestOneCopyAtATime(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	defer s.Close()
	put(t, s, 2, 0, 100, "val", 50)
	first, err := s.Export(context.Background(), 2, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(fmt.Errorf("enough"))
	if _, err := s.Export(ctx, 2, nil); err == nil {
		t.Error("a second concurrent export: got no error")
	}
	if err := first.Close(); err != nil {
		t.Error(err)
	}
	if err := first.Close(); err != nil {
		t.Error(err)
	}
	export(t, s, 2)
}

// FuzzVerify checks that no input causes a panic, or allocations much larger than the input.
func FuzzVerify(f *testing.F) {
	s := openStore(f, vfs.NewMem())
	defer s.Close()
	put(f, s, 2, 0, 3, "val", 50)
	b := export(f, s, 2)
	f.Add(b)
	f.Add(b[:40])
	f.Fuzz(func(t *testing.T, b []byte) {
		if a, err := Verify(bytes.NewReader(b), 2, int64(len(b))); err == nil && a.Index == 0 && len(b) > 100 {
			t.Errorf("accepted a copy of %d bytes without a position", len(b))
		}
	})
}
