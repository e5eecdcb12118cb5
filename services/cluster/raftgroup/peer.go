package raftgroup

import (
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
)

// peer adapts a Group to raftnet.Member.
type peer struct{ g *Group }

// CurrentTerm implements raftnet.Member.
func (m peer) CurrentTerm() uint64 { return m.g.raft.CurrentTerm() }

// IsLeader implements raftnet.Member.
func (m peer) IsLeader() bool {
	leading, _ := m.g.Leadership()
	return leading
}

// Committed implements raftnet.Member.
func (m peer) Committed() uint64 { return max(m.g.raft.CommitIndex(), m.g.entries.final.Load()) }

// Following implements raftnet.Member.
func (m peer) Following() bool { return m.g.raft.State() == raft.Follower }

// Leader implements raftnet.Member.
func (m peer) Leader() string {
	_, id := m.g.raft.LeaderWithID()
	return string(id)
}

// Voters implements raftnet.Member.
func (m peer) Voters() []string { return m.g.entries.now.Load().voters }

// Has implements raftnet.Member.
func (m peer) Has(node string) bool {
	return slices.ContainsFunc(m.g.entries.now.Load().servers, func(s raft.Server) bool { return string(s.ID) == node })
}

// Resend implements raftnet.Member. It appends a barrier, because a new entry makes raft check what
// each follower is missing.
func (m peer) Resend() { m.g.raft.Barrier(time.Second) }

// LastContact implements raftnet.Member.
func (m peer) LastContact() time.Time { return m.g.raft.LastContact() }

// Last implements raftnet.Member.
func (m peer) Last() (index, term uint64) {
	var l raft.Log
	index = m.g.raft.LastIndex()
	if m.g.cfg.Log.GetLog(index, &l) == nil {
		return index, l.Term
	}
	if s := m.g.store.newest(); s != nil && s.Index == index {
		return index, s.Term
	}
	term, _ = strconv.ParseUint(m.g.raft.Stats()["last_log_term"], 10, 64)
	return index, term
}
