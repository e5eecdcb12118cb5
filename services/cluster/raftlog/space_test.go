package raftlog

import (
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit"
)

// smallDisk returns a 200 MiB disk on which file creation fails while full is set.
func smallDisk(full *atomic.Bool) *testkit.Disk {
	disk := testkit.NewDisk(1)
	disk.Fault(func(op testkit.Op) error {
		if full.Load() && op.Kind == testkit.Create {
			return syscall.ENOSPC
		}
		return nil
	})
	disk.SetUsage(func() vfs.DiskUsage {
		if full.Load() {
			return vfs.DiskUsage{TotalBytes: 200 << 20, UsedBytes: 200 << 20}
		}
		return vfs.DiskUsage{AvailBytes: 100 << 20, TotalBytes: 200 << 20, UsedBytes: 100 << 20}
	})
	return disk
}

// awaitSpare waits until the next segment is ready.
func awaitSpare(t testing.TB, l *Log) {
	t.Helper()
	await(t, "the next segment is ready", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.spare != nil
	})
}

// On a full disk, commands are rejected, operations that free space succeed, and the log recovers
// by itself. The cases differ in whether the segment manager had a spare ready.
func TestFullDiskIsSurvived(t *testing.T) {
	for name, none := range map[string]error{
		"with the next segment ready": nil, "with none ready": syscall.ENOSPC, "with none ready, by a quota": syscall.EDQUOT,
	} {
		t.Run(name, func(t *testing.T) {
			var full atomic.Bool
			disk := smallDisk(&full)
			if none != nil {
				disk.Fault(testkit.FailAt(testkit.Create, ".prep", 2, true, none))
			}
			l, err := Open("/log", Options{FS: disk.FS(), SegmentSize: minSegment, SpaceInterval: 2 * time.Millisecond})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			if none == nil {
				awaitSpare(t, l)
			}
			full.Store(true)
			var next uint64 = 1
			for {
				err := l.Group(1).StoreLog(&raft.Log{Index: next, Term: 1, Data: make([]byte, 1000)})
				if err != nil {
					if dberr.CodeOf(err) != dberr.DiskFull {
						t.Fatalf("entry %d: got %v, want %v", next, err, dberr.DiskFull)
					}
					break
				}
				next++
			}
			await(t, "low space is reported", func() bool { return l.Space().Low })
			for term := range uint64(20) {
				if err := l.Group(1).SetUint64([]byte("CurrentTerm"), 2+term); err != nil {
					t.Fatalf("vote %d on a full disk: %v", term, err)
				}
				if err := l.Group(1).StoreLog(&raft.Log{Index: next, Term: 2 + term, Type: raft.LogNoop}); err != nil {
					t.Fatalf("no-op %d on a full disk: %v", term, err)
				}
				next++
			}
			if l.Err() != nil {
				t.Fatalf("the log failed: %v", l.Err())
			}
			var e raft.Log
			if err := l.Group(1).GetLog(1, &e); err != nil {
				t.Errorf("a read on a full disk: %v", err)
			}
			disk.Fault(nil)
			full.Store(false)
			await(t, "space is reported again", func() bool { return !l.Space().Low })
			fill(t, l, 1, next, 200, 1000)
		})
	}
}

// tooMany returns entries, starting at index first, that occupy more than two small segments.
func tooMany(first uint64) []*raft.Log {
	var logs []*raft.Log
	for i := range uint64(15) {
		logs = append(logs, &raft.Log{Index: first + i, Term: 2, Data: make([]byte, 10_000)})
	}
	return logs
}

// A rejected call leaves none of its entries in the log, even if some had already been written.
func TestRefusedEntriesAreNotStored(t *testing.T) {
	var full atomic.Bool
	disk := smallDisk(&full)
	o := Options{FS: disk.FS(), SegmentSize: minSegment, CacheBytes: 1, SpaceInterval: 2 * time.Millisecond}
	l, err := Open("/log", o)
	if err != nil {
		t.Fatal(err)
	}
	fill(t, l, 1, 1, 5, 10)
	awaitSpare(t, l)
	full.Store(true)
	before := l.Stats().Bytes
	if err := l.Group(1).StoreLogs(tooMany(6)); dberr.CodeOf(err) != dberr.DiskFull {
		t.Fatalf("got %v, want %v", err, dberr.DiskFull)
	}
	if l.Stats().Bytes-before < 20_000 {
		t.Error("none was written before they were refused, so this shows nothing")
	}
	after := open(t, disk.Crash(0).FS(), minSegment)
	defer after.Close()
	for name, l := range map[string]*Log{"the log": l, "the log after a crash": after} {
		if last, _ := l.Group(1).LastIndex(); last != 5 {
			t.Errorf("%s ends at %d, want 5", name, last)
		}
	}
	full.Store(false)
	await(t, "space is reported again", func() bool { return !l.Space().Low })
	if err := l.Group(1).StoreLogs(tooMany(6)); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = open(t, disk.FS(), minSegment)
	defer l.Close()
	if last, _ := l.Group(1).LastIndex(); last != 20 {
		t.Errorf("the log ends at %d, want 20", last)
	}
}

// Replaced entries cannot be restored. The log must then fail rather than delete acknowledged
// entries.
func TestFullDiskAmidReplacementFailsTheLog(t *testing.T) {
	var full atomic.Bool
	disk := smallDisk(&full)
	l := open(t, disk.FS(), minSegment)
	defer l.Close()
	fill(t, l, 1, 1, 20, 10)
	awaitSpare(t, l)
	full.Store(true)
	if err := l.Group(1).StoreLogs(tooMany(1)); dberr.CodeOf(err) != dberr.IOError || l.Err() == nil {
		t.Errorf("got %v, want %v", err, dberr.IOError)
	}
	after := open(t, disk.Crash(0).FS(), minSegment)
	defer after.Close()
	for i := uint64(1); i <= 20; i++ {
		if err := after.Group(1).GetLog(i, new(raft.Log)); err != nil {
			t.Errorf("entry %d after a crash: %v", i, err)
		}
	}
}

// A log can be opened on a full disk by deleting its ballast file.
func TestFullDiskWithBallastIsOpened(t *testing.T) {
	disk := smallDisk(new(atomic.Bool))
	o := Options{FS: disk.FS(), SegmentSize: 1 << 20, SpaceInterval: time.Millisecond}
	l, err := Open("/log", o)
	if err != nil {
		t.Fatal(err)
	}
	fill(t, l, 1, 1, 50, 1000)
	ballast := func() bool { _, err := disk.Mem().Stat("/log/" + ballastName); return err == nil }
	await(t, "there is a ballast", ballast)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	disk.Fault(func(op testkit.Op) error {
		if op.Kind == testkit.Create && ballast() {
			return syscall.ENOSPC
		}
		return nil
	})
	if l, err = Open("/log", o); err != nil {
		t.Fatalf("it cannot be opened although the ballast could go: %v", err)
	}
	if _, err := Open("/log", o); dberr.CodeOf(err) != dberr.ObjectInUse {
		t.Errorf("second open of the same log: got %v, want %v", err, dberr.ObjectInUse)
	}
	disk.Fault(nil)
	await(t, "there is a ballast again", ballast)
	if last, _ := l.Group(1).LastIndex(); last != 50 {
		t.Errorf("got last index %d, want 50", last)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestTruncationFreesSpaceOnFullDisk(t *testing.T) {
	disk := testkit.NewDisk(1)
	var full sync.Map
	disk.Fault(func(op testkit.Op) error {
		if _, on := full.Load("full"); on && op.Kind == testkit.Create && filepath.Ext(op.Path) == ".prep" {
			return syscall.ENOSPC
		}
		return nil
	})
	l, err := Open("/log", Options{FS: disk.FS(), SegmentSize: minSegment, SpaceInterval: 2 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	fill(t, l, 1, 1, 300, 1000)
	full.Store("full", true)
	next := uint64(301)
	for ; ; next++ {
		if err := l.Group(1).StoreLog(&raft.Log{Index: next, Term: 1, Data: make([]byte, 1000)}); err != nil {
			break
		}
	}
	if err := l.Group(1).DeleteRange(1, next-1); err != nil {
		t.Fatalf("truncation on a full disk: %v", err)
	}
	await(t, "segments that were freed are used again", func() bool {
		return l.Group(1).StoreLog(&raft.Log{Index: next, Term: 1, Data: make([]byte, 1000)}) == nil
	})
}

func TestLowSpaceIsMeasured(t *testing.T) {
	disk := testkit.NewDisk(1)
	var mu sync.Mutex
	free := uint64(100 << 20)
	disk.SetUsage(func() vfs.DiskUsage {
		mu.Lock()
		defer mu.Unlock()
		return vfs.DiskUsage{AvailBytes: free, TotalBytes: 200 << 20, UsedBytes: 200<<20 - free}
	})
	var changes []bool
	l, err := Open("/log", Options{FS: disk.FS(), SpaceInterval: time.Millisecond, OnSpace: func(s Space) {
		mu.Lock()
		defer mu.Unlock()
		changes = append(changes, s.Low)
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if l.opts.SegmentSize > 4<<20 {
		t.Errorf("got segments of %d bytes on a disk of 200 MiB", l.opts.SegmentSize)
	}
	set := func(n uint64) {
		mu.Lock()
		defer mu.Unlock()
		free = n
	}
	set(10 << 20)
	await(t, "low space is reported", func() bool { return l.Space().Low })
	set(22 << 20) // above the reserve of 20 MiB, but not by enough
	set(60 << 20)
	await(t, "space is reported again", func() bool { return !l.Space().Low })
	await(t, "both changes are reported", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return fmt.Sprint(changes) == "[true false]"
	})
}

// An explicit reserve is used as given. The default is at most a tenth of the disk.
func TestTheReserveIsWhatWasAskedFor(t *testing.T) {
	for _, c := range []struct {
		asked int64
		total uint64
		want  uint64
	}{
		{0, 5 << 30, 512 << 20}, {0, 1 << 40, 2 << 30},
		{20 << 30, 100 << 30, 20 << 30}, {2 << 30, 5 << 30, 2 << 30},
	} {
		l := newLog("/log", Options{FS: vfs.NewMem(), Reserve: c.asked})
		if got := l.reserve(c.total); got != c.want {
			t.Errorf("%d asked for, of a disk of %d: %d, want %d", c.asked, c.total, got, c.want)
		}
	}
}
