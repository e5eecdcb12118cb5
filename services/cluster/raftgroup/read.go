package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// catchUp is how long a follower read waits for the follower to apply the leader's commit index.
const catchUp = 20 * time.Millisecond

// Follow prepares a linearizable read on a follower. It returns nil once the follower has applied
// everything that was committed when the call began. Any error other than the end of ctx means that
// the caller must read from the leader.
func (g *Group) Follow(ctx context.Context) error {
	_, index, err := g.trans.Confirm(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return g.notProposed(err)
	case index == 0:
		return g.notProposed(raft.ErrNotLeader) // no leader could be asked
	case g.machine.reachedIndex() >= index:
		return nil
	}
	soon, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()
	if err := g.machine.awaitApplied(soon, index, g.cfg.Log, g.raft.CommitIndex); err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return g.notProposed(raft.ErrNotLeader)
	}
	return nil
}

// Confirm prepares a linearizable read on the leader. It returns nil if this member was the leader
// at some moment after the call began, and has applied everything that was committed when the call
// began.
func (g *Group) Confirm(ctx context.Context) error {
	commit, err := g.confirmLeadership(ctx)
	if err != nil {
		return err
	}
	return g.machine.awaitApplied(ctx, commit, g.cfg.Log, g.raft.CommitIndex)
}

// ConfirmLeadership is like Confirm, but does not wait for the state machine. It is for callers
// that already know which entries are committed.
func (g *Group) ConfirmLeadership(ctx context.Context) error {
	_, err := g.confirmLeadership(ctx)
	return err
}

// confirmLeadership verifies leadership and returns the commit index from the start of the call. A sole voter
// needs no round trip. Otherwise a quorum must confirm that it is still in this member's term (see
// package raftnet).
func (g *Group) confirmLeadership(ctx context.Context) (commit uint64, err error) {
	leading, term := g.Leadership()
	if !leading {
		return 0, g.notProposed(raft.ErrNotLeader)
	}
	if commit = g.raft.CommitIndex(); g.isSoleVoter() {
		return commit, nil
	}
	switch confirmed, _, err := g.trans.Confirm(ctx); {
	case err != nil && ctx.Err() != nil:
		return 0, context.Cause(ctx) // nothing was proposed, so the outcome is not unknown
	case err != nil:
		return 0, g.notProposed(err)
	case confirmed != term:
		return 0, g.notProposed(raft.ErrNotLeader)
	}
	if again, now := g.Leadership(); !again || now != term {
		return 0, g.notProposed(raft.ErrNotLeader)
	}
	return commit, nil
}
