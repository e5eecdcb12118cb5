package shard

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftgroup"
	"nodedb.internal/storage-svc/internal/state"
)

var (
	_ raftgroup.Streamer = (*fsm)(nil)
	_ raftgroup.Verifier = (*fsm)(nil)
)

// Stream creates a snapshot of the shard for a replica that can no longer catch up from the log.
// Raft calls it in a separate goroutine for that replica.
func (f *fsm) Stream(ctx context.Context, after uint64) (raftgroup.State, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(f.s.closing, cancel)()
	x, err := f.s.db.Export(ctx, f.s.id, f.s.behind.WhileConsistent)
	if err != nil {
		return raftgroup.State{}, err
	}
	if x.Applied.Index < after {
		x.Close()
		return raftgroup.State{}, dberr.New(dberr.Internal, "shard %d has applied index %d, which is before its snapshot index %d", f.s.id, x.Applied.Index, after)
	}
	f.s.metrics.sent.Inc()
	f.s.log.Info("sending a Raft snapshot to a replica", "shard", f.s.id, "index", x.Applied.Index, "bytes", x.Size)
	return raftgroup.State{Index: x.Applied.Index, Term: x.Applied.Term, Size: x.Size, Data: x}, nil
}

// Verify reads and checks a received snapshot. Raft's index and term may be ahead of the shard's
// applied position, but never behind it.
func (f *fsm) Verify(r io.Reader, size int64, index, term uint64) error {
	a, err := state.Verify(r, f.s.id, size)
	if err != nil {
		return err
	}
	if a.Index > index || a.Term > term {
		return dberr.New(dberr.DataCorrupted, "the snapshot of shard %d is announced for index %d, but holds %d", f.s.id, index, a.Index)
	}
	return nil
}

// Restore replaces the shard's state with a snapshot. If the shard is being split or was split, it
// also derives the new shards from the snapshot. After a crash, Raft calls it again.
func (f *fsm) Restore(r io.Reader) error {
	// Flush first, so that no buffered key is written over the snapshot later, and none is lost if
	// the snapshot is rejected.
	if err := f.s.writeBehind(f.s.ctx); err != nil {
		return err
	}
	f.s.reads.undecided.begin()
	a, err := f.s.db.Import(f.s.ctx, f.s.id, r)
	f.s.feed.Replaced()
	if err != nil {
		return fmt.Errorf("install the state of shard %d: %w", f.s.id, err)
	}
	if err := f.resetAfterSnapshot(a); err != nil {
		if f.s.ctx.Err() == nil {
			f.s.fatal(err) // The previous state cannot be restored.
		}
		return err
	}
	f.s.lead.resetAfterSnapshot(a)
	return nil
}

// resetAfterSnapshot resets the state machine after a snapshot was installed.
func (f *fsm) resetAfterSnapshot(a state.Applied) (err error) {
	b := f.s.db.NewBatch()
	defer b.Close()
	// The data of the new shards was derived from the previous state.
	if err := errors.Join(f.split.dropChildren(b), f.s.db.Apply(b, pebble.NoSync)); err != nil {
		return err
	}
	if f.split, err = loadSplit(f.s.ctx, f.s.db, f.s.id, true); err != nil {
		return err
	}
	f.applied, f.parts = a, parts{}
	return f.s.reads.loadUndecided()
}

// resetAfterSnapshot resets the in-memory state after a snapshot was installed. A leader never receives a
// snapshot, and a former leader's in-memory state ended with its term. The next term reloads the
// prepare records, minimum schema versions and horizon from the store.
func (ld *leaderState) resetAfterSnapshot(a state.Applied) {
	s := ld.s
	s.proposer.setApplied(a)
	s.mu.Lock()
	defer s.mu.Unlock()
	ld.updateEpoch(a)
	ld.ready = false
	ld.endRun()
	s.orphans.resolveBySnapshot(a)
	s.metrics.installed.Inc()
	s.log.Info("installed a Raft snapshot from another replica", "shard", s.id, "index", a.Index)
}
