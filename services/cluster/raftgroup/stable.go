package raftgroup

import (
	"errors"
	"runtime"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
)

// stable is the raft.StableStore of a group. It prevents the panic that raft raises when it cannot
// persist its term. If the log has failed, it has already called its Fatal function and the process
// is about to exit cleanly, so stable only ends raft's goroutine, as a shutdown would. If the disk
// is too full to store the term, stable waits for free space.
type stable struct {
	*raftlog.Group
	stopping <-chan struct{} // closed when Shutdown begins
}

// diskFullRetryInterval is how often a group retries storing its term while the disk is full.
const diskFullRetryInterval = 100 * time.Millisecond

// SetUint64 implements raft.StableStore.
func (s stable) SetUint64(key []byte, v uint64) error {
	for {
		err := s.Group.SetUint64(key, v)
		switch {
		case err != nil && s.Log().Err() != nil:
			runtime.Goexit()
		case !errors.Is(err, dberr.DiskFull) || string(key) != "CurrentTerm":
			return err
		}
		select {
		case <-time.After(diskFullRetryInterval):
		case <-s.stopping:
			runtime.Goexit()
		}
	}
}
