package api

import (
	"context"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/shard/locktable"
)

var _ rpcclient.Replicas = (*API)(nil)

// Waits receives the lock waits of a process and returns its deadlock victims. The leader of the
// first shard detects deadlocks that span processes, so Waits fails on any other process.
func (a *API) Waits(_ context.Context, w *wire.LockWaits) (wire.LockVictims, error) {
	d := firstShard(a.catalog.Current())
	if d == nil {
		return nil, dberr.New(dberr.NoLeader, "there is no shard map yet")
	}
	s, err := a.beginRequest(d.ID)
	if err != nil {
		return nil, err
	}
	defer a.requests.Done()
	if s == nil {
		return nil, dberr.New(dberr.NoLeader, "shard %d is not served here", d.ID)
	}
	if err := s.Leading(); err != nil {
		return nil, err
	}
	if w.Node != a.node {
		// Refresh the local waits first. Waits for session locks are among them and must not be
		// stale, because a session continues after it releases a lock.
		a.board.Report(s.Waits(time.Now()), time.Now())
	}
	return a.board.Report(w, time.Now()), nil
}

func firstShard(s *catalog.Snapshot) *catalog.Shard {
	if shards := s.Shards(); len(shards) > 0 {
		return &shards[0]
	}
	return nil
}

// hostsAllShards reports whether all shards are hosted only on this node, in which case the local detector
// sees every wait.
func (a *API) hostsAllShards(s *catalog.Snapshot) bool {
	for _, d := range s.Shards() {
		if len(d.Replicas) != 1 || d.Replicas[0] != a.node {
			return false
		}
	}
	return true
}

// FindDeadlocks periodically reports the waits in d while there are any, and aborts the victims. It
// runs until ctx ends.
func (a *API) FindDeadlocks(ctx context.Context, d *locktable.Detector) error {
	told := false
	for attempt := 0; ; {
		select {
		case <-d.Begun():
		case <-ctx.Done():
			return nil
		}
		for more := true; more; {
			select {
			case <-time.After(locktable.WaitsAgain):
			case <-ctx.Done():
				return nil
			}
			snap := a.catalog.Current()
			if a.hostsAllShards(snap) {
				break
			}
			waits, others := d.Waits(time.Now())
			more = len(waits) > 0 || others
			if len(waits) == 0 && !told {
				continue
			}
			told = len(waits) > 0
			victims, err := a.reportWaits(ctx, firstShard(snap), attempt, &wire.LockWaits{Node: a.node, Waits: waits})
			if err != nil {
				attempt++
				continue
			}
			attempt = 0
			d.Refuse(victims)
		}
	}
}

// reportWaits reports waits to the leader of a shard.
func (a *API) reportWaits(ctx context.Context, d *catalog.Shard, attempt int, w *wire.LockWaits) (wire.LockVictims, error) {
	if d == nil || len(d.Replicas) == 0 {
		return nil, dberr.New(dberr.NoLeader, "there is no shard map yet")
	}
	node := a.leaders.chooseReplica(d, a.node, attempt)
	victims, err := a.waitsAt(ctx, node, w)
	if err != nil {
		a.leaders.recordRefusal(d.ID, node, err)
	}
	return victims, err
}

func (a *API) waitsAt(ctx context.Context, node string, w *wire.LockWaits) (wire.LockVictims, error) {
	if node == a.node {
		return a.Waits(ctx, w)
	}
	r, ok := a.directory.Storage(node).(rpcclient.Replicas)
	if !ok {
		return nil, dberr.New(dberr.FeatureNotSupported, "%s does not support deadlock detection", node)
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return r.Waits(ctx, w)
}
