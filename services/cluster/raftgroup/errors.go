package raftgroup

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
)

// notProposed returns the error for a proposal that never entered the log.
func (g *Group) notProposed(cause error) error {
	if err := g.logFailure(); err != nil {
		return err
	}
	l := g.Leader()
	if l.Leader == "" || l.Leader == g.cfg.Node {
		return dberr.Wrap(cause, dberr.NoLeader, "group %d has no leader now", g.cfg.ID)
	}
	e := dberr.Wrap(cause, dberr.NotLeader, "group %d is led by %s", g.cfg.ID, l.Leader)
	e.Leader, e.LeaderTerm = l.Leader, l.Term
	return e
}

// logFailure returns an error if the log has failed and no longer accepts writes.
func (g *Group) logFailure() error {
	if err := g.cfg.Log.Log().Err(); err != nil {
		return dberr.Wrap(err, dberr.IOError, "the log of group %d has failed", g.cfg.ID)
	}
	return nil
}

// translateError translates raft's error for the entry at index. Index 0 means that raft never appended
// the entry. The error alone does not show this, because raft returns ErrRaftShutdown both for
// entries that it never accepted and for entries that it has committed.
func (g *Group) translateError(index uint64, err error) error {
	switch {
	case err == nil:
		return nil
	case index == 0:
		return g.notProposed(err)
	case errors.Is(err, dberr.DiskFull):
		// The outcome is known: a full log rejects the whole batch before writing any of it, and raft
		// replicates only entries that it has stored.
		return dberr.Wrap(err, dberr.DiskFull, "the disk is full: group %d cannot append to its log", g.cfg.ID)
	case g.logFailure() != nil:
		return dberr.Wrap(err, dberr.IOError, "the log of group %d failed while it stored entry %d", g.cfg.ID, index)
	}
	return dberr.Wrap(err, dberr.StatementCompletionUnknown, "group %d lost its leader while entry %d was in flight", g.cfg.ID, index)
}

// abandonedError returns the error for a proposal that raft will never complete.
func (g *Group) abandonedError() error {
	if err := g.logFailure(); err != nil {
		return err
	}
	return dberr.Wrap(raft.ErrRaftShutdown, dberr.StatementCompletionUnknown, "group %d stopped while a proposal was in flight", g.cfg.ID)
}

// waitError returns the error for a wait that ctx interrupted. The operation itself continues.
func waitError(ctx context.Context, what string) error {
	return dberr.Wrap(context.Cause(ctx), dberr.StatementCompletionUnknown, "stopped waiting for %s; its outcome is unknown", what)
}
