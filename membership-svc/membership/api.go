package membership

import (
	"context"
	"time"

	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// lostAfter is for how long a member may know no leader before it sends those who watch
// its catalog to another one. Most elections are shorter.
const lostAfter = 3 * time.Second

// Watch sends the catalog's snapshot, then each later one. Versions that follow each
// other while f runs are left out but for the last.
//
// It ends with CannotConnectNow where nothing newer would come: after lostAfter in which
// this member is not ready, or knows no leader; and at once if it knows that it was
// removed, which not all learn who are. Without a leader it sends what it has before
// that: all members may have lost each other.
func (s *Service) Watch(ctx context.Context, f func(*catalog.Snapshot) error) error {
	select {
	case <-s.ready:
	case <-time.After(lostAfter): // who waits to be added may do so for long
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
			return dberr.New(dberr.CannotConnectNow, "%s is no member of the metadata group any more", s.node)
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
			return dberr.New(dberr.CannotConnectNow, "%s hears nobody who leads the metadata group", s.node)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Change makes one change of the catalog, and has it seen wherever clients are. See
// jobs.Engine.
func (s *Service) Change(ctx context.Context, c *catalog.Change) (uint64, error) {
	if err := s.up(); err != nil {
		return 0, err
	}
	version, err := s.engine.Change(ctx, c)
	if err == nil {
		s.spread(ctx, version)
	}
	return version, err
}

// spread waits, not for long, until others have the catalog of a version.
func (s *Service) spread(ctx context.Context, version uint64) {
	if s.peers.Spread != nil {
		// Members that follow learn what is agreed on with the next entry.
		_ = s.raft.Barrier(ctx) // else it takes them longer
		s.peers.Spread(ctx, version)
	}
}

// Timestamps issues n timestamps. See oracle.Oracle.
func (s *Service) Timestamps(ctx context.Context, n int, oldest uint64) (uint64, error) {
	if err := s.up(); err != nil {
		return 0, err
	}
	return s.oracle.Fetch(ctx, n, oldest)
}

// Horizon returns the timestamp below which old versions are not needed; the
// setting gc_window says how far behind the clock it stays.
func (s *Service) Horizon(ctx context.Context) (uint64, error) {
	if err := s.up(); err != nil {
		return 0, err
	}
	return s.oracle.Horizon(ctx, s.window())
}

func (s *Service) window() time.Duration {
	if v, ok := s.group.State().Catalog.Setting(schema.GCWindow); ok {
		if d, err := time.ParseDuration(v); err == nil {
			return max(d, schema.MinGCWindow)
		}
	}
	return schema.DefaultGCWindow
}

func (s *Service) up() error {
	select {
	case <-s.ready:
		return nil
	default:
		return dberr.New(dberr.CannotConnectNow, "the membership service is starting")
	}
}
