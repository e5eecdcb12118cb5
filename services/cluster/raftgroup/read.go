package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// catchUp is how long a follower's reader waits for what the leader had committed.
const catchUp = 20 * time.Millisecond

// Follow returns nil at a follower when everything is applied that was committed when
// the call began: what the state machine holds then may be read as the newest. Another
// error than the end of ctx says that the leader has to be asked.
func (g *Group) Follow(ctx context.Context) error {
	_, index, err := g.trans.Confirm(ctx)
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return g.notProposed(err)
	case index == 0:
		return g.notProposed(raft.ErrNotLeader) // there was none to ask
	case g.machine.reached() >= index:
		return nil
	}
	soon, cancel := context.WithTimeout(ctx, catchUp)
	defer cancel()
	if err := g.machine.await(soon, index, g.cfg.Log, g.raft.CommitIndex); err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return g.notProposed(raft.ErrNotLeader)
	}
	return nil
}

// Confirm returns nil if this member led the group at some moment after the
// call, and all that was committed when the call began is applied: what the
// state machine holds then may be read as the newest.
func (g *Group) Confirm(ctx context.Context) error {
	commit, err := g.confirm(ctx)
	if err != nil {
		return err
	}
	return g.machine.await(ctx, commit, g.cfg.Log, g.raft.CommitIndex)
}

// Leads is Confirm for who knows what was committed, and need not wait for the state machine.
func (g *Group) Leads(ctx context.Context) error {
	_, err := g.confirm(ctx)
	return err
}

// confirm returns what was committed when the call began. A sole voter need ask nobody. Of several a
// quorum must say that it is in this member's term still; see package raftnet.
func (g *Group) confirm(ctx context.Context) (commit uint64, err error) {
	leading, term := g.Leadership()
	if !leading {
		return 0, g.notProposed(raft.ErrNotLeader)
	}
	if commit = g.raft.CommitIndex(); g.sole() {
		return commit, nil
	}
	switch confirmed, _, err := g.trans.Confirm(ctx); {
	case err != nil && ctx.Err() != nil:
		return 0, context.Cause(ctx) // nothing was proposed: no outcome is unknown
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
