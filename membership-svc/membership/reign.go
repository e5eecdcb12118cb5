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

// leadership is who leads the metadata group, as something to wait on.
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

// settle waits until this member can answer: until it leads a cluster, which it
// makes if there is none; or until it is one of several in a cluster that it
// knows.
func (s *Service) settle(ctx context.Context) error {
	for {
		now, elected := s.leads.get()
		state, applied := s.group.Watch()
		switch {
		case now.Leading && state.Cluster == nil && s.yields(ctx):
		case now.Leading:
			err := s.bootstrap(ctx)
			if err == nil || !leaderGone(err) {
				return err
			}
		case state.Cluster != nil && !s.raft.Sole():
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

// yieldPatience is how long a leader tries to leave the making of the cluster to
// the first of the initial members.
const yieldPatience = 5 * time.Second

// yields hands the lead to the first of the initial members, so that it is the one
// that makes the cluster, and up the first password, where operators look for it.
// It reports whether it did.
func (s *Service) yields(ctx context.Context) bool {
	if len(s.cfg.InitialMembers) == 0 || s.cfg.InitialMembers[0] == s.node {
		return false
	}
	first := s.cfg.InitialMembers[0]
	ctx, cancel := context.WithTimeout(ctx, yieldPatience)
	defer cancel()
	err := s.raft.Transfer(ctx, first)
	if err != nil {
		s.log.Info("the first member cannot make the cluster, so that this one does", "first", first, "error", err)
	}
	return err == nil
}

// announceTime is how long a leader that stops waits until that is known.
const announceTime = 300 * time.Millisecond

// handOver gives the lead away before this process stops, and before that has its
// announcement enter the catalog: without a leader it would not.
func (s *Service) handOver(ctx context.Context) error {
	if s.leading() != nil || s.raft.Sole() {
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

// leaderGone reports whether an error says only that this member leads no more.
func leaderGone(err error) bool {
	return errors.Is(err, dberr.NotLeader) || errors.Is(err, dberr.NoLeader) || errors.Is(err, dberr.StatementCompletionUnknown)
}

// self is this process as it registers itself: its key is known to whoever has
// admitted it.
func (s *Service) self(known *catalog.Node) catalog.Node {
	self := s.peers.Self
	if self.Key == "" && known != nil {
		self.Key = known.Key
	}
	return self
}

// Pauses between attempts to register this process.
const (
	registerPause    = 50 * time.Millisecond
	registerMaxPause = 2 * time.Second
)

// introduce has this process registered, which waits to be added to the group.
func (s *Service) introduce(ctx context.Context) error {
	for attempt := 0; ; attempt++ {
		err := s.peers.Register(ctx, s.peers.Self)
		if err == nil || dberr.CodeOf(err).Safety() == dberr.Final {
			return err
		}
		s.log.Warn("this process is not registered yet", "error", err)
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

// keepRegistered has this process in the catalog as it is: by itself while it
// leads, and else by asking who does.
func (s *Service) keepRegistered(ctx context.Context) error {
	for failures := 0; ; {
		now, elected := s.leads.get()
		state, applied := s.group.Watch()
		var err error
		switch known := state.Catalog.Node(s.node); {
		case now.Leading && lacksRights(state):
			err = s.bootstrap(ctx)
		case known != nil && *known == asRegistered(s.self(known), known):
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
			s.log.Warn("this process is not registered yet", "error", err)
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
