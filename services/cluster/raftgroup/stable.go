package raftgroup

import (
	"errors"
	"runtime"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftlog"
)

// stable is the stable store as raft sees it. raft panics when it cannot persist
// its term. A log that failed has called its Fatal already, and the process is about
// to exit in order: only raft's goroutine ends here, as if it had been shut down.
// While the disk has no room even for a term, the group waits for it.
type stable struct {
	*raftlog.Group
	stopping <-chan struct{} // closed when Shutdown begins
}

// roomEvery is how often a group whose term finds no room tries again.
const roomEvery = 100 * time.Millisecond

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
		case <-time.After(roomEvery):
		case <-s.stopping:
			runtime.Goexit()
		}
	}
}
