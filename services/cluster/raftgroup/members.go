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
	// Voter is true if the member votes. Otherwise it is a learner, which only receives entries.
	Voter bool
}

// Members returns the newest configuration that this member knows, sorted by name. The
// configuration may not be committed yet.
func (g *Group) Members() []Member {
	var all []Member
	for _, s := range g.entries.now.Load().servers {
		all = append(all, Member{Node: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	slices.SortFunc(all, func(a, b Member) int { return strings.Compare(a.Node, b.Node) })
	return all
}

func (g *Group) findMember(node string) (m Member, ok bool) {
	for _, m := range g.Members() {
		if m.Node == node {
			return m, true
		}
	}
	return Member{}, false
}

// AddLearner adds a node to the group as a learner. An existing member keeps its role. Only the
// leader can add a learner. AddLearner returns when the configuration is committed, without waiting
// for the learner to catch up.
func (g *Group) AddLearner(ctx context.Context, node string) error {
	if _, ok := g.findMember(node); ok {
		return g.Barrier(ctx) // the entry that added it may not be committed yet
	}
	return g.changeConfiguration(ctx, func() raft.Future {
		return g.raft.AddNonvoter(raft.ServerID(node), raft.ServerAddress(node), 0, 0)
	})
}

const (
	// caughtUp is the number of entries by which a learner may lag when it is promoted. It can
	// receive that many in less time than an election takes.
	caughtUp = 256
	// progressPollInterval is how often a member's replication progress is polled.
	progressPollInterval = 20 * time.Millisecond
)

// Promote waits until a learner has caught up and then makes it a voter. It must wait because the
// vote counts as soon as the leader appends the change, so a member that lags far behind would
// stall the group.
func (g *Group) Promote(ctx context.Context, node string) error {
	for {
		if leading, _ := g.Leadership(); !leading {
			return g.notProposed(raft.ErrNotLeader)
		}
		m, ok := g.findMember(node)
		switch {
		case !ok:
			return dberr.New(dberr.UndefinedObject, "%s is not a member of group %d", node, g.cfg.ID)
		case m.Voter:
			return g.Barrier(ctx)
		}
		last, term := g.raft.LastIndex(), g.raft.CurrentTerm()
		if p := g.trans.Progress(term)[node]; p.Match > 0 && p.Match+caughtUp >= last {
			break
		}
		select {
		case <-time.After(progressPollInterval):
		case <-ctx.Done():
			return dberr.Wrap(context.Cause(ctx), dberr.ObjectNotInPrerequisiteState, "%s has not caught up with group %d yet", node, g.cfg.ID)
		}
	}
	return g.changeConfiguration(ctx, func() raft.Future {
		return g.raft.AddVoter(raft.ServerID(node), raft.ServerAddress(node), 0, 0)
	})
}

// Remove removes a member from the group. It refuses to remove the last voter or the leader itself.
// Use Transfer first to remove the leader.
func (g *Group) Remove(ctx context.Context, node string) error {
	m, ok := g.findMember(node)
	switch {
	case !ok:
		return g.Barrier(ctx)
	case node == g.cfg.Node:
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%s leads group %d", node, g.cfg.ID).
			WithHint("Transfer the leadership first.")
	case m.Voter && g.isSoleVoter():
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%s is the last voter of group %d", node, g.cfg.ID)
	}
	return g.changeConfiguration(ctx, func() raft.Future { return g.raft.RemoveServer(raft.ServerID(node), 0, 0) })
}

// changeConfiguration starts a configuration change and waits for its outcome.
func (g *Group) changeConfiguration(ctx context.Context, start func() raft.Future) error {
	if leading, _ := g.Leadership(); !leading {
		return g.notProposed(raft.ErrNotLeader)
	}
	_, _, err := g.startOperation(start, nil).Wait(ctx)
	return err
}

// followsWithin is how long the target of a leadership transfer may take to catch up with the log.
const followsWithin = time.Second

// catchesUp reports whether a member catches up with the current end of the log in time. A member
// that is receiving or restoring a snapshot responds to requests but accepts no entries. During a
// transfer to such a member, raft would reject all writes while it waits. If an earlier transfer to
// that member was abandoned, the wait would last until the member has caught up.
func (g *Group) catchesUp(ctx context.Context, node string) bool {
	last, term := g.raft.LastIndex(), g.raft.CurrentTerm()
	late := time.NewTimer(followsWithin)
	defer late.Stop()
	for g.trans.Progress(term)[node].Match < last {
		select {
		case <-time.After(progressPollInterval):
		case <-late.C:
			return false
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// Successor returns the node to which Transfer would hand leadership now. It returns an error if
// that node cannot take over.
func (g *Group) Successor(ctx context.Context, node string) (string, error) {
	if leading, _ := g.Leadership(); !leading {
		return "", g.notProposed(raft.ErrNotLeader)
	}
	if node == g.cfg.Node {
		return node, nil
	}
	if m, ok := g.findMember(node); node != "" && (!ok || !m.Voter) {
		return "", dberr.New(dberr.ObjectNotInPrerequisiteState, "%s is not a voter of group %d", node, g.cfg.ID)
	}
	if node == "" {
		if node = g.bestSuccessor(); node == "" {
			return "", dberr.New(dberr.ObjectNotInPrerequisiteState, "group %d has no other responsive voter", g.cfg.ID)
		}
	}
	// Check the target first, because writes are blocked until raft abandons a failed transfer,
	// which takes seconds.
	if !g.trans.PeerResponds(ctx, node) {
		return "", dberr.New(dberr.ObjectNotInPrerequisiteState, "the replica on %s does not respond for group %d", node, g.cfg.ID)
	}
	if !g.catchesUp(ctx, node) {
		return "", dberr.New(dberr.ObjectNotInPrerequisiteState, "%s has not caught up with the log of group %d", node, g.cfg.ID)
	}
	return node, nil
}

// Transfer hands leadership to the given voter or, if node is empty, to the most up-to-date voter.
// It returns when this member is no longer the leader. The election that follows may still choose a
// different node.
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
	_, _, err = g.startOperation(func() raft.Future {
		return g.raft.LeadershipTransferToServer(raft.ServerID(node), raft.ServerAddress(node))
	}, nil).Wait(ctx)
	if err != nil {
		if leading, _ := g.Leadership(); leading && !errors.Is(err, dberr.StatementCompletionUnknown) {
			return dberr.Wrap(err, dberr.ObjectNotInPrerequisiteState, "could not transfer the leadership of group %d", g.cfg.ID)
		}
		return err
	}
	select {
	case <-lost:
		return nil
	case <-g.watcher.done:
		return g.notProposed(raft.ErrRaftShutdown)
	case <-ctx.Done():
		return waitError(ctx, "a leadership transfer")
	}
}
