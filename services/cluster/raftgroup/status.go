package raftgroup

import (
	"context"
	"time"

	"github.com/hashicorp/raft"
)

// handOverTime is the longest that HandOver takes.
const handOverTime = time.Second

// Replica is one member of the group.
type Replica struct {
	Node  string
	Voter bool // else it learns only
	// Match is the index up to which it has the leader's log, Lag how many entries
	// it lacks, and Contact when it answered last. A leader knows them of those
	// that answered it.
	Match, Lag uint64
	Contact    time.Time
}

// Status is the group as this member sees it.
type Status struct {
	Leadership
	Last, Commit, Applied uint64
	Replicas              []Replica
}

// Status returns who belongs to the group, and how far they are.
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

// Copied grows while this member takes a state of another one: it is written, checked, and
// restored. The next one begins at 0.
func (g *Group) Copied() uint64 { return g.store.copied.Load() }

// heir returns the voter that is most caught up, of those that answered lately.
func (g *Group) heir() string {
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

// HandOver gives the lead away before this member stops, if somebody can take it.
// Shutdown does so too: who calls it before has a member that still answers.
func (g *Group) HandOver(ctx context.Context) {
	leading, _ := g.Leadership()
	if !leading || g.failed() != nil || g.sole() || g.heir() == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handOverTime)
	defer cancel()
	if err := g.Transfer(ctx, ""); err != nil {
		g.logger.Warn("stopping without a successor", "error", err)
	}
}
