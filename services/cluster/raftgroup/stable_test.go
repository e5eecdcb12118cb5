package raftgroup

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/testkit"
)

// A group that cannot store its term on a full disk waits until there is space or it is stopped,
// because raft would panic on an error.
func TestTermWaitsForRoom(t *testing.T) {
	var full atomic.Bool
	disk := testkit.NewDisk(1)
	disk.Fault(func(op testkit.Op) error {
		if full.Load() && op.Kind == testkit.Create {
			return syscall.ENOSPC
		}
		return nil
	})
	log, err := raftlog.Open("/log", raftlog.Options{FS: disk.FS(), SegmentSize: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	full.Store(true)
	key := []byte("CurrentTerm")
	term := uint64(0)
	for err == nil {
		term++
		err = log.Group(2).SetUint64(key, term)
	}
	if dberr.CodeOf(err) != dberr.DiskFull {
		t.Fatalf("got %v, want %v", err, dberr.DiskFull)
	}
	s, stopped := stable{log.Group(1), make(chan struct{})}, make(chan struct{})
	if err := s.SetUint64([]byte("LastVoteTerm"), 7); dberr.CodeOf(err) != dberr.DiskFull {
		t.Errorf("a vote: got %v, want %v", err, dberr.DiskFull)
	}
	set := func(s stable) (done chan error) {
		done = make(chan error, 1)
		go func() {
			defer close(done)
			done <- s.SetUint64(key, 7)
		}()
		return done
	}
	waits := set(s)
	close(stopped)
	if err, ok := <-set(stable{log.Group(3), stopped}); ok {
		t.Errorf("got %v after the stop", err)
	}
	select {
	case err := <-waits:
		t.Fatalf("got %v while there is no room", err)
	default:
	}
	full.Store(false)
	if err := <-waits; err != nil {
		t.Error(err)
	}
	if got, err := s.GetUint64(key); err != nil || got != 7 {
		t.Errorf("got %d, %v, want 7", got, err)
	}
}

// A local snapshot that finishes after a newer one was received must not replace it, because the
// log lacks the entries in between.
func TestOlderSnapshotDoesNotReplaceANewerOne(t *testing.T) {
	l := openLog(t, t.TempDir())
	defer l.Close()
	s, err := openSnapshots(l.Group(1), &counter{})
	if err != nil {
		t.Fatal(err)
	}
	end := func(index uint64) error {
		k, err := s.Create(raft.SnapshotVersionMax, index, 1, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		return k.Close()
	}
	if err := end(1000); err != nil {
		t.Fatal(err)
	}
	if err := end(500); err == nil || s.newest().Index != 1000 {
		t.Errorf("got %v, and the newest is at %d", err, s.newest().Index)
	}
}
