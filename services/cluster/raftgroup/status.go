package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// handOverTime is the maximum duration of HandOver.
const handOverTime = time.Second

// Replica is one member of the group.
type Replica struct {
	Node  string
	Voter bool // false for a learner
	// Match is the index up to which the replica's log matches the leader's log. Lag is the number
	// of entries that it is missing, and Contact is the time of its last response. A leader knows
	// these values for the replicas that have responded to it.
	Match, Lag uint64
	Contact    time.Time
}

// Status describes the group as seen by this member.
type Status struct {
	Leadership
	Last, Commit, Applied uint64
	Replicas              []Replica
}

// Status returns the group's members and their replication progress.
func (g *Group) Status() Status {
	s := Status{Leadership: g.Leader(), Last: g.raft.LastIndex(), Commit: g.raft.CommitIndex(), Applied: g.machine.applied.Load()}
	progress := g.trans.Progress(s.Term)
	for _, sv := range g.entries.now.Load().servers {
		r := Replica{Node: string(sv.ID), Voter: sv.Suffrage == raft.Voter}
		switch p, ok := progress[r.Node]; {
		case r.Node == g.cfg.Node:
			r.Match, r.Contact = s.Last, time.Now()
		case ok && s.Leading:
			r.Match, r.Contact = p.Match, p.Contact
		}
		if s.Leading {
			r.Lag = s.Last - min(r.Match, s.Last)
		}
		s.Replicas = append(s.Replicas, r)
	}
	return s
}

// Copied returns a byte count that grows while this member writes, verifies and restores a received
// snapshot. It restarts at 0 with each snapshot.
func (g *Group) Copied() uint64 { return g.store.copied.Load() }

// bestSuccessor returns the most up-to-date voter among those that responded recently.
func (g *Group) bestSuccessor() string {
	s := g.Status()
	var best *Replica
	for i := range s.Replicas {
		r := &s.Replicas[i]
		if r.Voter && r.Node != g.cfg.Node && time.Since(r.Contact) < heartbeat && (best == nil || r.Match > best.Match) {
			best = r
		}
	}
	if best == nil {
		return ""
	}
	return best.Node
}

// HandOver transfers leadership before this member stops, if another voter can take over. Shutdown
// does this too, but calling HandOver first leaves the member running and able to respond.
func (g *Group) HandOver(ctx context.Context) {
	leading, _ := g.Leadership()
	if !leading || g.logFailure() != nil || g.isSoleVoter() || g.bestSuccessor() == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	if err := g.Transfer(ctx, ""); err != nil {
		g.logger.Warn("could not transfer leadership before stopping", "error", err)
	}
}
