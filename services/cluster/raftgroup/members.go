package raftgroup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
)

// Member is one member of a group's configuration.
type Member struct {
	Node string
	// Voter: its vote counts; else it is a learner, which only receives.
	Voter bool
}

// Members returns the newest configuration that this member knows, by name. It
// may not be committed yet.
func (g *Group) Members() []Member {
	var all []Member
	for _, s := range g.entries.now.Load().servers {
		all = append(all, Member{Node: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.Node, b.Node) })
	return all
}

func (g *Group) member(node string) (m Member, ok bool) {
	for _, m := range g.Members() {
		if m.Node == node {
			return m, true
		}
	}
	return Member{}, false
}

// AddLearner makes a node a learner of the group; one that is a member stays what
// it is. Only the leader can. It returns when the configuration is committed,
// which is before the learner has caught up.
func (g *Group) AddLearner(ctx context.Context, node string) error {
	if _, ok := g.member(node); ok {
		return g.Barrier(ctx) // what adds it may still be on its way
	}
	return g.configure(ctx, func() raft.Future {
		return g.raft.AddNonvoter(raft.ServerID(node), raft.ServerAddress(node), 0, 0)
	})
}

const (
	// caughtUp is how many entries a learner may lack when it becomes a voter: it
	// gets them in less than an election's time.
	caughtUp = 256
	// lookEvery is how often Promote looks.
	lookEvery = 20 * time.Millisecond
)

// Promote gives a member a vote, once it has caught up, for which it waits. The
// vote counts from the moment on that the leader has appended the change: a
// member that lacks much of the log would halt the group.
func (g *Group) Promote(ctx context.Context, node string) error {
	for {
		if leading, _ := g.Leadership(); !leading {
			return g.notProposed(raft.ErrNotLeader)
		}
		m, ok := g.member(node)
		switch {
		case !ok:
			return dberr.New(dberr.UndefinedObject, "%s is no member of group %d", node, g.cfg.ID)
		case m.Voter:
			return g.Barrier(ctx)
		}
		last, term := g.raft.LastIndex(), g.raft.CurrentTerm()
		if p := g.trans.Progress(term)[node]; p.Match > 0 && p.Match+caughtUp >= last {
			break
		}
		select {
		case <-time.After(lookEvery):
		case <-ctx.Done():
			return dberr.Wrap(context.Cause(ctx), dberr.ObjectNotInPrerequisiteState, "%s has not caught up with group %d yet", node, g.cfg.ID)
		}
	}
	return g.configure(ctx, func() raft.Future {
		return g.raft.AddVoter(raft.ServerID(node), raft.ServerAddress(node), 0, 0)
	})
}

// Remove takes a member out of the group. The last voter, and the leader itself,
// are refused: see Transfer.
func (g *Group) Remove(ctx context.Context, node string) error {
	m, ok := g.member(node)
	switch {
	case !ok:
		return g.Barrier(ctx)
	case node == g.cfg.Node:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%s leads group %d", node, g.cfg.ID).
			WithHint("Transfer the leadership first.")
	case m.Voter && g.sole():
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%s is the last voter of group %d", node, g.cfg.ID)
	}
	return g.configure(ctx, func() raft.Future { return g.raft.RemoveServer(raft.ServerID(node), 0, 0) })
}

// configure awaits a change of the configuration.
func (g *Group) configure(ctx context.Context, start func() raft.Future) error {
	if leading, _ := g.Leadership(); !leading {
		return g.notProposed(raft.ErrNotLeader)
	}
	_, _, err := g.enqueue(start, nil).Wait(ctx)
	return err
}

// followsWithin is how long the next leader may take for what the log has.
const followsWithin = time.Second

// follows tells whether a member gets to where the log ends now. One that receives or
// restores a state answers, but takes no entries: raft would refuse all writes while it waits
// for it, and for as long as that takes once a transfer to it was given up before.
func (g *Group) follows(ctx context.Context, node string) bool {
	last, term := g.raft.LastIndex(), g.raft.CurrentTerm()
	late := time.NewTimer(followsWithin)
	defer late.Stop()
	for g.trans.Progress(term)[node].Match < last {
		select {
		case <-time.After(lookEvery):
		case <-late.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Successor returns who would get the leadership by Transfer now, and refuses who cannot
// take it.
func (g *Group) Successor(ctx context.Context, node string) (string, error) {
	if leading, _ := g.Leadership(); !leading {
		return "", g.notProposed(raft.ErrNotLeader)
	}
	if node == g.cfg.Node {
		return node, nil
	}
	if m, ok := g.member(node); node != "" && (!ok || !m.Voter) {
		return "", dberr.New(dberr.ObjectNotInPrerequisiteState, "%s is no voter of group %d", node, g.cfg.ID)
	}
	if node == "" {
		if node = g.heir(); node == "" {
			return "", dberr.New(dberr.ObjectNotInPrerequisiteState, "group %d has no other voter that answers", g.cfg.ID)
		}
	}
	// Writes wait until raft gives up a transfer, which takes seconds.
	if !g.trans.Answers(ctx, node) {
		return "", dberr.New(dberr.ObjectNotInPrerequisiteState, "%s does not answer for group %d", node, g.cfg.ID)
	}
	if !g.follows(ctx, node) {
		return "", dberr.New(dberr.ObjectNotInPrerequisiteState, "%s lacks entries of group %d", node, g.cfg.ID)
	}
	return node, nil
}

// Transfer hands the leadership to a voter, or, if node is empty, to the one that
// is most caught up. It returns when this member leads no more; who leads then is
// for the group to decide.
func (g *Group) Transfer(ctx context.Context, node string) error {
	node, err := g.Successor(ctx, node)
	if err != nil || node == g.cfg.Node {
		return err
	}
	lost := make(chan struct{})
	var once sync.Once
	cancel := g.Subscribe(func(l Leadership) {
		if !l.Leading {
			once.Do(func() { close(lost) })
		}
	})
	defer cancel()
	_, _, err = g.enqueue(func() raft.Future {
		return g.raft.LeadershipTransferToServer(raft.ServerID(node), raft.ServerAddress(node))
	}, nil).Wait(ctx)
	if err != nil {
		if leading, _ := g.Leadership(); leading && !errors.Is(err, dberr.StatementCompletionUnknown) {
			return dberr.Wrap(err, dberr.ObjectNotInPrerequisiteState, "group %d keeps its leader", g.cfg.ID)
		}
		return err
	}
	select {
	case <-lost:
		return nil
	case <-g.watcher.done:
		return g.notProposed(raft.ErrRaftShutdown)
	case <-ctx.Done():
		return waitError(ctx, "the end of a leadership")
	}
}
