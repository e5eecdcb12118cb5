package membership

import (
	"context"
	"errors"
	"sync"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftgroup"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// leadership holds the current leader of the metadata group, and lets goroutines wait for a change.
type leadership struct {
	mu      sync.Mutex
	now     raftgroup.Leadership
	changed chan struct{} // closed, and replaced, at each change
}

func newLeadership() *leadership { return &leadership{changed: make(chan struct{})} }

func (l *leadership) put(now raftgroup.Leadership) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now = now
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *leadership) get() (raftgroup.Leadership, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.now, l.changed
}

// waitUntilServing waits until this member can serve requests. That is the case when it is the leader, after
// creating the cluster if necessary, or when it is one of several members and has received the
// cluster's state.
func (s *Service) waitUntilServing(ctx context.Context) error {
	for {
		now, elected := s.leads.get()
		state, applied := s.group.Watch()
		switch {
		case now.Leading && state.Cluster == nil && s.yieldToFirstMember(ctx):
		case now.Leading:
			err := s.bootstrap(ctx)
			if err == nil || !leaderGone(err) {
				return err
			}
		case state.Cluster != nil && !s.raft.IsOnlyVoter():
			return nil
		}
		select {
		case <-elected:
		case <-applied:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// yieldTimeout is how long a leader tries to let the first initial member create the cluster.
const yieldTimeout = 5 * time.Second

// yieldToFirstMember transfers leadership to the first initial member, and reports whether it succeeded. That
// member then creates the cluster and writes the generated password where operators expect it.
func (s *Service) yieldToFirstMember(ctx context.Context) bool {
	if len(s.cfg.InitialMembers) == 0 || s.cfg.InitialMembers[0] == s.node {
		return false
	}
	first := s.cfg.InitialMembers[0]
	ctx, cancel := context.WithTimeout(ctx, yieldTimeout)
	defer cancel()
	err := s.raft.Transfer(ctx, first)
	if err != nil {
		s.log.Info("creating the cluster here, because the first initial member is unavailable", "first", first, "error", err)
	}
	return err == nil
}

// announceTime is how long a stopping leader waits for the catalog to record that it is stopping.
const announceTime = 300 * time.Millisecond

// handOver transfers leadership before this process stops. It first waits for the catalog to record
// that the process is stopping, which cannot happen while there is no leader.
func (s *Service) handOver(ctx context.Context) error {
	if s.checkLeader() != nil || s.raft.IsOnlyVoter() {
		return nil
	}
	known, cancel := context.WithTimeout(ctx, announceTime)
	defer cancel()
	for known.Err() == nil {
		state, applied := s.group.Watch()
		if n := state.Catalog.Node(s.node); n == nil || n.State != catalog.Serving {
			break
		}
		select {
		case <-applied:
		case <-known.Done():
		}
	}
	s.raft.HandOver(ctx)
	return nil
}

// leaderGone reports whether an error only means that this member has lost leadership.
func leaderGone(err error) bool {
	return errors.Is(err, dberr.NotLeader) || errors.Is(err, dberr.NoLeader) || errors.Is(err, dberr.StatementCompletionUnknown)
}

// ownNodeRecord returns the node record with which this process registers. If the process does not know its
// key ID, the registered one is kept.
func (s *Service) ownNodeRecord(known *catalog.Node) catalog.Node {
	self := s.peers.Self
	if self.Key == "" && known != nil {
		self.Key = known.Key
	}
	return self
}

// These are the initial and maximum pauses between attempts to register this process.
const (
	registerPause    = 50 * time.Millisecond
	registerMaxPause = 2 * time.Second
)

// registerUntilAccepted registers a process that is waiting to be added to the group. It retries until it
// succeeds or fails permanently.
func (s *Service) registerUntilAccepted(ctx context.Context) error {
	for attempt := 0; ; attempt++ {
		err := s.peers.Register(ctx, s.peers.Self)
		if err == nil || dberr.CodeOf(err).Safety() == dberr.Final {
			return err
		}
		s.log.Warn("could not register this process; retrying", "error", err)
		if !backoff.Sleep(ctx, backoff.Delay(attempt, registerPause, registerMaxPause)) {
			return context.Cause(ctx)
		}
	}
}

// askLeader asks the leader to register this process.
func (s *Service) askLeader(ctx context.Context, leader string) error {
	conn, err := s.Control(leader)
	if err != nil {
		return err
	}
	_, err = rpcclient.NewControl(conn).Join(ctx, rpcclient.JoinRequest{Node: s.peers.Self})
	return err
}

// keepRegistered keeps the catalog record of this process up to date. It writes the record itself
// while it is the leader, and otherwise asks the leader.
func (s *Service) keepRegistered(ctx context.Context) error {
	for failures := 0; ; {
		now, elected := s.leads.get()
		state, applied := s.group.Watch()
		var err error
		switch known := state.Catalog.Node(s.node); {
		case now.Leading && lacksRights(state):
			err = s.bootstrap(ctx)
		case known != nil && *known == asRegistered(s.ownNodeRecord(known), known):
			failures = 0
		case now.Leading:
			err = s.bootstrap(ctx)
		case now.Leader != "":
			if err = s.askLeader(ctx, now.Leader); err != nil && s.peers.Register != nil {
				err = s.peers.Register(ctx, s.peers.Self)
			}
		}
		var again <-chan time.Time
		if err != nil && ctx.Err() == nil {
			s.log.Warn("could not register this process; retrying", "error", err)
			again = time.After(backoff.Delay(failures, registerPause, registerMaxPause))
			failures++
			applied = nil
		}
		select {
		case <-elected:
		case <-applied:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}
