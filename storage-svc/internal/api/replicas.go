package api

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/shard"
)

const (
	// statusTimeout is the timeout for a status request to another replica.
	statusTimeout = time.Second
	// caughtUp is the maximum number of entries by which a learner may lag when it is promoted to
	// voter.
	caughtUp = 1000
)

// Shard executes an administrative request, from the placement driver or an operator, on a shard's
// replica.
func (a *API) Shard(ctx context.Context, req *wire.ShardRequest) (*wire.ShardStatus, error) {
	s, err := a.beginRequest(req.Shard)
	if err != nil {
		return nil, err
	}
	defer a.requests.Done()
	switch {
	case s == nil && !a.whole.Load():
		return nil, dberr.New(dberr.CannotConnectNow, "%s is starting", a.node)
	case s == nil:
		return nil, dberr.New(dberr.NoLeader, "shard %d is not served here", req.Shard)
	}
	if req.Action == wire.ShardLook {
		return s.Status(), nil
	}
	if err := s.Leading(); err != nil {
		return nil, err
	}
	g := s.Group()
	switch req.Action {
	case wire.ShardStatusOf:
	case wire.ShardAddLearner:
		err = g.AddLearner(ctx, req.Node)
	case wire.ShardPromote:
		if err = a.checkCaughtUp(ctx, s, req.Node); err == nil {
			err = g.Promote(ctx, req.Node)
		}
	case wire.ShardRemove:
		err = g.Remove(ctx, req.Node)
	case wire.ShardTransfer:
		err = s.Transfer(ctx, req.Node, shard.TransferGrace)
	case wire.ShardSplit:
		err = splitFor(ctx, s, req.Split)
	default:
		err = dberr.New(dberr.FeatureNotSupported, "unknown shard action %d", req.Action)
	}
	if err != nil {
		return nil, err
	}
	return a.StatusOf(ctx, s), nil
}

// splitTime is how long one request works on a split. The next request continues it.
const splitTime = 10 * time.Second

// splitFor advances the split of a shard for at most splitTime.
func splitFor(ctx context.Context, s *shard.Shard, sp catalog.Split) error {
	working, cancel := context.WithTimeout(ctx, splitTime)
	defer cancel()
	err := s.Split(working, sp)
	if err != nil && working.Err() != nil && ctx.Err() == nil {
		return nil
	}
	return err
}

// StatusOf returns the status of a shard whose leader is on this node, including the progress that
// each replica reports.
func (a *API) StatusOf(ctx context.Context, s *shard.Shard) *wire.ShardStatus {
	st := s.Status()
	var wg sync.WaitGroup
	for i := range st.Replicas {
		r := &st.Replicas[i]
		if r.Node == a.node {
			r.Reached, r.Applied = true, st.Applied
			continue
		}
		wg.Go(func() {
			if other, err := a.LookAt(ctx, s.ID(), r.Node); err == nil {
				r.Reached, r.Applied = true, other.Applied
			}
		})
	}
	wg.Wait()
	return st
}

// LookAt requests the status of one replica.
func (a *API) LookAt(ctx context.Context, id uint32, node string) (*wire.ShardStatus, error) {
	r, ok := a.directory.Storage(node).(rpcclient.Replicas)
	if !ok {
		return nil, dberr.New(dberr.FeatureNotSupported, "%s does not report the status of its replicas", node)
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return r.Shard(ctx, &wire.ShardRequest{Shard: id, Action: wire.ShardLook})
}

// checkCaughtUp rejects the promotion of a learner that lags so far that it would delay commits.
func (a *API) checkCaughtUp(ctx context.Context, s *shard.Shard, node string) error {
	commit := s.Group().CommitIndex()
	st, err := a.LookAt(ctx, s.ID(), node)
	if err != nil {
		return dberr.Wrap(err, dberr.ObjectNotInPrerequisiteState, "the replica of shard %d on %s does not respond", s.ID(), node)
	}
	if st.Applied+caughtUp < commit {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "the replica of shard %d on %s has not caught up: it has applied %d of %d log entries",
			s.ID(), node, st.Applied, commit)
	}
	return nil
}

// Look queries a shard's replicas on the given nodes, except this node, and returns the status
// reported by the leader. It fails if none of the queried replicas is the leader.
func (a *API) Look(ctx context.Context, id uint32, nodes []string) (*wire.ShardStatus, error) {
	var mu sync.Mutex
	var found *wire.ShardStatus
	var wg sync.WaitGroup
	for _, n := range nodes {
		if n == a.node {
			continue
		}
		wg.Go(func() {
			st, err := a.LookAt(ctx, id, n)
			mu.Lock()
			defer mu.Unlock()
			if err == nil && st.Leading && (found == nil || st.Term > found.Term) {
				found = st
			}
		})
	}
	wg.Wait()
	if found == nil {
		return nil, dberr.New(dberr.NoLeader, "no replica of shard %d is the leader", id)
	}
	return found, nil
}
