package raftlog

import (
	"errors"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/testkit"
)

func await(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for range 5000 {
		if ok() {
			return
		}
		time.Sleep(time.Millisecond)
	}
	t.Fatalf("never happened: %s", what)
}

func TestRealFilesSurviveReopening(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "log")
	for round := range uint64(4) {
		l, err := Open(dir, Options{SegmentSize: 256 << 10, CacheBytes: 1})
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := l.Group(3).LastIndex(); got != round*100 {
			t.Fatalf("round %d: got last index %d, want %d", round, got, round*100)
		}
		fill(t, l, 3, round*100+1, 100, 1000)
		var e raft.Log
		if err := l.Group(3).GetLog(1, &e); err != nil || len(e.Data) != 1000 {
			t.Fatalf("entry 1: got %d bytes, %v", len(e.Data), err)
		}
		if round == 0 {
			if _, err := Open(dir, Options{}); dberr.CodeOf(err) != dberr.ObjectInUse {
				t.Errorf("second open of the same log: got %v, want %v", err, dberr.ObjectInUse)
			}
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if err := l.Group(3).StoreLog(&raft.Log{Index: 1000}); err != ErrClosed {
			t.Errorf("write after close: got %v, want %v", err, ErrClosed)
		}
	}
	r, err := Check(vfs.Default, dir)
	if err != nil || len(r.Damage) > 0 || !r.Clean {
		t.Fatalf("check: got %+v, %v", r, err)
	}
	if len(r.Groups) != 1 || r.Groups[0].ID != 3 || r.Groups[0].Last != 400 || r.Groups[0].Entries != 400 {
		t.Errorf("check: got groups %+v, want group 3 with 400 entries", r.Groups)
	}
}

func TestGroupsShareSyncs(t *testing.T) {
	disk := testkit.NewDisk(1)
	l, err := Open("/log", Options{FS: disk.FS(), SegmentSize: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	// While one sync is blocked, all other writers queue up and then share one sync.
	block, entered := make(chan struct{}), make(chan struct{})
	var once sync.Once
	disk.OnOp(func(_ int, op testkit.Op) {
		if op.Kind == testkit.Sync && op.Site == "raftlog.(*Log).writeBatch<raftlog.(*Log).write" {
			once.Do(func() {
				close(entered)
				<-block
			})
		}
	})
	var wg sync.WaitGroup
	store := func(id uint64) {
		defer wg.Done()
		if err := l.Group(id).StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte("x")}); err != nil {
			t.Error(err)
		}
	}
	wg.Add(1)
	go store(100)
	<-entered
	for id := uint64(1); id <= 64; id++ {
		wg.Add(1)
		go store(id)
	}
	await(t, "64 groups wait", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.queue) == 64
	})
	before := l.Stats().Syncs
	close(block)
	wg.Wait()
	if got := l.Stats().Syncs - before; got != 2 {
		t.Errorf("got %d syncs for the first group and 64 others, want 2", got)
	}
}

func TestUnchangedStableValueCostsNothing(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, 1<<20)
	defer l.Close()
	g := l.Group(1)
	if err := g.SetUint64([]byte("CurrentTerm"), 5); err != nil {
		t.Fatal(err)
	}
	before := l.Stats().Syncs
	if err := g.SetUint64([]byte("CurrentTerm"), 5); err != nil {
		t.Fatal(err)
	}
	if got := l.Stats().Syncs; got != before {
		t.Errorf("got %d syncs for an unchanged value, want none", got-before)
	}
	if got, err := g.GetUint64([]byte("CurrentTerm")); got != 5 || err != nil {
		t.Errorf("got %d, %v, want 5", got, err)
	}
	if got, err := g.GetUint64([]byte("none")); got != 0 || err != nil {
		t.Errorf("missing key: got %d, %v, want 0", got, err)
	}
}

func TestFailedWriteOrSyncPoisonsTheLog(t *testing.T) {
	for name, kind := range map[string]testkit.Kind{"write": testkit.Write, "sync": testkit.Sync} {
		t.Run(name, func(t *testing.T) {
			disk := testkit.NewDisk(1)
			fatal := make(chan error, 10)
			l, err := Open("/log", Options{FS: disk.FS(), SegmentSize: 1 << 20, Fatal: func(err error) { fatal <- err }})
			if err != nil {
				t.Fatal(err)
			}
			fill(t, l, 1, 1, 5, 10)
			var mu sync.Mutex
			calls := 0
			disk.Fault(func(op testkit.Op) error {
				if op.Kind != kind || filepath.Ext(op.Path) != ".seg" {
					return nil
				}
				mu.Lock()
				defer mu.Unlock()
				calls++
				return syscall.EIO
			})
			var wg sync.WaitGroup
			for id := range uint64(8) {
				wg.Add(1)
				go func() {
					defer wg.Done()
					err := l.Group(id + 1).StoreLog(&raft.Log{Index: 6, Term: 1})
					if dberr.CodeOf(err) != dberr.IOError || !errors.Is(err, syscall.EIO) {
						t.Errorf("group %d: got %v, want %v with its cause", id, err, dberr.IOError)
					}
				}()
			}
			wg.Wait()
			if err := <-fatal; !errors.Is(err, syscall.EIO) {
				t.Errorf("Fatal got %v, want %v", err, syscall.EIO)
			}
			disk.Fault(nil)
			if err := l.Group(1).StoreLog(&raft.Log{Index: 6, Term: 1}); dberr.CodeOf(err) != dberr.IOError {
				t.Errorf("write after the failure: got %v, want %v", err, dberr.IOError)
			}
			if calls != 1 {
				t.Errorf("the %s was tried %d times, want once", name, calls)
			}
			if err := l.Close(); err == nil {
				t.Error("close of a failed log: got no error")
			}
			select {
			case err := <-fatal:
				t.Errorf("Fatal was called again with %v", err)
			default:
			}
			// All acknowledged entries survive reopening the log.
			l, err = Open("/log", Options{FS: disk.FS(), SegmentSize: 1 << 20})
			if err != nil {
				t.Fatal(err)
			}
			if got, _ := l.Group(1).LastIndex(); got < 5 {
				t.Errorf("got last index %d, want 5 at least", got)
			}
			l.Close()
		})
	}
}

// A sync that hangs for 10 s fails the log. All callers except the one that issued it return, and
// Fatal is called.
func TestHangingSyncIsFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := testkit.NewDisk(1)
		fatal := make(chan error, 1)
		l, err := Open("/log", Options{FS: disk.FS(), SegmentSize: 1 << 20, Fatal: func(err error) { fatal <- err }})
		if err != nil {
			t.Fatal(err)
		}
		release := make(chan struct{})
		disk.OnOp(func(_ int, op testkit.Op) {
			if op.Kind == testkit.Sync && op.Site == "raftlog.(*Log).writeBatch<raftlog.(*Log).write" {
				<-release
			}
		})
		began := time.Now()
		hung := make(chan error, 1)
		go func() { hung <- l.Group(1).StoreLog(&raft.Log{Index: 1, Term: 1}) }()
		synctest.Wait()
		if err := l.Group(2).StoreLog(&raft.Log{Index: 1, Term: 1}); dberr.CodeOf(err) != dberr.IOError {
			t.Errorf("write behind a hanging sync: got %v, want %v", err, dberr.IOError)
		}
		if took := time.Since(began); took != 10*time.Second {
			t.Errorf("it was given up after %v, want 10 s", took)
		}
		<-fatal
		close(release)
		if err := <-hung; dberr.CodeOf(err) != dberr.IOError {
			t.Errorf("the write that hung: got %v, want %v", err, dberr.IOError)
		}
		if err := l.Close(); dberr.CodeOf(err) != dberr.IOError {
			t.Errorf("close: got %v, want %v", err, dberr.IOError)
		}
	})
}

// A sync that is slow is not fatal.
func TestSlowSyncIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := testkit.NewDisk(1)
		l, err := Open("/log", Options{FS: disk.FS(), SegmentSize: 1 << 20, Fatal: func(err error) { t.Errorf("fatal: %v", err) }})
		if err != nil {
			t.Fatal(err)
		}
		disk.OnOp(func(_ int, op testkit.Op) {
			if op.Kind == testkit.Sync {
				time.Sleep(9 * time.Second)
			}
		})
		if err := l.Group(1).StoreLog(&raft.Log{Index: 1, Term: 1}); err != nil {
			t.Error(err)
		}
		disk.OnOp(nil)
		if err := l.Close(); err != nil {
			t.Error(err)
		}
	})
}

// An idle group does not pin old segments. Its entries are copied forward unchanged.
func TestSleepingGroupDoesNotPinSegments(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, minSegment)
	fill(t, l, 1, 1, 20, 100)
	next := uint64(1)
	for range 60 {
		fill(t, l, 2, next, 20, 1000)
		next += 20
		if err := l.Group(2).DeleteRange(1, next-2); err != nil {
			t.Fatal(err)
		}
	}
	await(t, "old segments go", func() bool { return l.Stats().Segments <= 5 })
	if l.Stats().Rewritten == 0 {
		t.Error("nothing was copied forward")
	}
	for round := range 2 {
		for i := uint64(1); i <= 20; i++ {
			var e raft.Log
			if err := l.Group(1).GetLog(i, &e); err != nil || len(e.Data) != 100 || e.Data[5] != byte(i+5) {
				t.Fatalf("round %d, entry %d: got %+v, %v", round, i, e, err)
			}
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		l = open(t, fs, minSegment)
	}
	l.Close()
}

func TestLargeEntriesAndBatches(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, 4<<20) // its first segment has 1 MiB
	big := make([]byte, l.MaxEntry())
	if err := l.Group(1).StoreLog(&raft.Log{Index: 1, Term: 1, Data: big}); err != nil {
		t.Fatal(err)
	}
	if err := l.Group(1).StoreLog(&raft.Log{Index: 2, Term: 1, Data: append(big, 1)}); dberr.CodeOf(err) != dberr.ProgramLimitExceeded {
		t.Errorf("an entry above the limit: got %v, want %v", err, dberr.ProgramLimitExceeded)
	}
	var logs []*raft.Log
	for i := range uint64(128) {
		logs = append(logs, &raft.Log{Index: 2 + i, Term: 1, Data: make([]byte, 100_000)})
	}
	if err := l.Group(1).StoreLogs(logs); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = open(t, fs, 4<<20)
	defer l.Close()
	if got, _ := l.Group(1).LastIndex(); got != 129 {
		t.Errorf("got last index %d, want 129", got)
	}
	if got := l.Group(1).Tail(1_000_000); got != 9 {
		t.Errorf("got a tail of %d entries in 1 MB, want 9", got)
	}
}

func TestManyGroupsHaveLargeCheckpoints(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, minSegment)
	for id := uint64(1); id <= 800; id++ {
		if err := l.Group(id).Set([]byte("LastVoteCand"), make([]byte, 100)); err != nil {
			t.Fatal(err)
		}
	}
	fill(t, l, 1, 1, 300, 1000)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l = open(t, fs, minSegment)
	defer l.Close()
	if got := len(l.Groups()); got != 800 {
		t.Errorf("got %d groups, want 800", got)
	}
}

func TestDroppedGroupIsEmpty(t *testing.T) {
	fs := vfs.NewMem()
	l := open(t, fs, 1<<20)
	fill(t, l, 1, 1, 10, 10)
	if err := l.Group(1).Set([]byte("k"), []byte("v")); err != nil {
		t.Fatal(err)
	}
	if err := l.Group(1).Drop(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got := l.Groups(); len(got) != 0 {
			t.Errorf("got groups %v, want none", got)
		}
		if l.Group(1).Bytes() != 0 {
			t.Errorf("got %d bytes, want 0", l.Group(1).Bytes())
		}
		l.Close()
		l = open(t, fs, 1<<20)
	}
	l.Close()
}

// Close completes pending writes, even if they need a new segment.
func TestCloseServesWhatIsUnderWay(t *testing.T) {
	for range 20 {
		fs := vfs.NewMem()
		l := open(t, fs, minSegment)
		var wg sync.WaitGroup
		var acked [8]uint64
		for id := range acked {
			wg.Go(func() {
				for i := uint64(1); ; i++ {
					if l.Group(uint64(id+1)).StoreLog(&raft.Log{Index: i, Term: 1, Data: make([]byte, 2000)}) != nil {
						return
					}
					acked[id] = i
				}
			})
		}
		await(t, "the log is busy", func() bool { return l.Stats().Syncs > 20 })
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		wg.Wait()
		l = open(t, fs, minSegment)
		for id, want := range acked {
			if got, _ := l.Group(uint64(id + 1)).LastIndex(); got != want {
				t.Errorf("group %d: got last index %d, want %d", id+1, got, want)
			}
		}
		l.Close()
	}
}
