package raftgroup

import (
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"nodedb.internal/services/cluster/raftlog"
	"nodedb.internal/services/testkit"
)

// failing is a Raft log on a disk in which the test can inject failures.
type failing struct {
	log    *raftlog.Log
	broken atomic.Bool
}

func newFailing(t *testing.T) *failing {
	t.Helper()
	f := &failing{}
	disk := testkit.NewDisk(1)
	disk.Fault(func(op testkit.Op) error {
		if f.broken.Load() && op.Kind == testkit.Sync && filepath.Ext(op.Path) == ".seg" {
			return syscall.EIO
		}
		return nil
	})
	var err error
	if f.log, err = raftlog.Open("/log", raftlog.Options{FS: disk.FS(), SegmentSize: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *failing) fail() { f.broken.Store(true) }
