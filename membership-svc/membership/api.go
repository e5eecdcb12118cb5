package membership

import (
	"context"
	"time"

	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// lostAfter is how long a member may be without a leader before it disconnects its catalog
// watchers, so that they try another member. Most elections are shorter.
const lostAfter = 3 * time.Second

// Watch passes the current catalog snapshot to f, and then each later one. If several versions are
// published while f runs, only the last is passed.
//
// Watch fails with CannotConnectNow when this member cannot expect newer versions. That happens
// after lostAfter without being ready or without a leader, and immediately if the member knows that
// it was removed (a removed member does not always find out). Even without a leader, Watch first
// sends the snapshot that it has, because all members may be partitioned from each other.
func (s *Service) Watch(ctx context.Context, f func(*catalog.Snapshot) error) error {
	select {
	case <-s.ready:
	case <-time.After(lostAfter): // A member may wait a long time to be added.
		return dberr.New(dberr.CannotConnectNow, "the membership service is starting")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	s.watchers.Add(1)
	defer s.watchers.Add(-1)
	var sent *catalog.Snapshot
	var lost <-chan time.Time // runs while no leader is known
	for {
		leader, elected := s.leads.get()
		state, changed := s.group.Watch()
		switch {
		case !s.isMember(s.node):
			return dberr.New(dberr.CannotConnectNow, "%s is no longer a member of the metadata group", s.node)
		case leader.Leader != "":
			lost = nil
		case lost == nil:
			lost = time.After(lostAfter)
		}
		if snap := state.Catalog; sent == nil || snap.Version > sent.Version {
			sent = snap
			if err := f(snap); err != nil {
				return err
			}
		}
		select {
		case <-changed:
		case <-elected:
		case <-lost:
			return dberr.New(dberr.CannotConnectNow, "%s has no contact with a leader of the metadata group", s.node)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Change executes one catalog change and waits briefly for it to reach the processes that serve
// clients. See jobs.Engine.
func (s *Service) Change(ctx context.Context, c *catalog.Change) (uint64, error) {
	if err := s.checkReady(); err != nil {
		return 0, err
	}
	version, err := s.engine.Change(ctx, c)
	if err == nil {
		s.propagateCatalog(ctx, version)
	}
	return version, err
}

// propagateCatalog waits briefly until other processes have received a catalog version.
func (s *Service) propagateCatalog(ctx context.Context, version uint64) {
	if s.peers.Spread != nil {
		// Followers learn that an entry is committed from the next entry.
		_ = s.raft.Barrier(ctx) // A failure only delays them.
		s.peers.Spread(ctx, version)
	}
}

// Timestamps issues n timestamps. See oracle.Oracle.
func (s *Service) Timestamps(ctx context.Context, n int, oldest uint64) (uint64, error) {
	if err := s.checkReady(); err != nil {
		return 0, err
	}
	return s.oracle.Fetch(ctx, n, oldest)
}

// Horizon returns the timestamp below which old row versions may be garbage collected. The setting
// gc_window determines how far it stays behind the clock.
func (s *Service) Horizon(ctx context.Context) (uint64, error) {
	if err := s.checkReady(); err != nil {
		return 0, err
	}
	return s.oracle.Horizon(ctx, s.gcWindow())
}

func (s *Service) gcWindow() time.Duration {
	if v, ok := s.group.State().Catalog.Setting(schema.GCWindow); ok {
		if d, err := time.ParseDuration(v); err == nil {
			return max(d, schema.MinGCWindow)
		}
	}
	return schema.DefaultGCWindow
}

func (s *Service) checkReady() error {
	select {
	case <-s.ready:
		return nil
	default:
		return dberr.New(dberr.CannotConnectNow, "the membership service is starting")
	}
}
