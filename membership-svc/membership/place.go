package membership

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/placement"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

const (
	// placePause is how long placement waits after a failure.
	placePause = time.Second
	// placeEvery is the polling interval of placement, which is not notified of liveness changes.
	placeEvery = 5 * time.Second
)

// runPlacement runs the placement loop while this member is the leader. It creates the shard map once
// there are enough storage processes, and then keeps the replicas where they should be.
func (s *Service) runPlacement(ctx context.Context) error {
	m := &movers{running: map[uint32]bool{}, ended: make(chan struct{}, 1), moving: &s.moving}
	defer m.wg.Wait()
	var r *leaderTerm
	defer func() { r.end() }()
	for {
		now, elected := s.leads.get()
		state, applied := s.group.Watch()
		if r != nil && (!now.Leading || now.Term != r.term) {
			r.end()
			r = nil
		}
		var again <-chan time.Time
		if now.Leading && state.Cluster != nil {
			if r == nil {
				r = newLeaderTerm(ctx, now.Term)
				s.absent.Store(r.absent)
			}
			again = time.After(placeEvery)
			now := time.Now()
			r.absent.observe(state.Catalog.Nodes(), s.isUnresponsive, now)
			s.promoteLearners(r.ctx, state, m)
			err := errors.Join(s.placeNow(r, state, m), s.removeStaleNodes(r.ctx, state, r.absent, now))
			if err != nil && ctx.Err() == nil && !leaderGone(err) {
				s.log.Warn("shard placement failed; retrying", "error", err)
				again, applied = time.After(placePause), nil
			}
		}
		select {
		case <-elected:
		case <-applied:
		case <-m.ended:
		case <-s.enrolled:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

// leaderTerm is a term in which this member is the leader. The steps that it started are canceled when
// it ends.
type leaderTerm struct {
	term   uint64
	ctx    context.Context
	cancel context.CancelFunc
	absent *nodeTimers
	copies *placement.CopyTracker
}

func newLeaderTerm(ctx context.Context, term uint64) *leaderTerm {
	r := &leaderTerm{term: term, absent: newNodeTimers(), copies: placement.NewCopies()}
	r.ctx, r.cancel = context.WithCancel(ctx)
	return r
}

func (r *leaderTerm) end() {
	if r != nil {
		r.cancel()
	}
}

// movers tracks the running placement steps, at most one per shard.
type movers struct {
	wg      sync.WaitGroup
	ended   chan struct{} // signals that a step has ended; capacity 1
	moving  *atomic.Int64 // the number of entries in running
	mu      sync.Mutex    // guards running
	running map[uint32]bool
}

// reserveShard reserves a shard. It returns false if the shard is already being moved.
func (m *movers) reserveShard(shard uint32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running[shard] {
		return false
	}
	m.running[shard] = true
	m.moving.Add(1)
	return true
}

// tryStep runs a step in the background, unless the shard already has a running step. After an error,
// the shard stays reserved for placePause.
func (m *movers) tryStep(ctx context.Context, shard uint32, step func() error) {
	if !m.reserveShard(shard) {
		return
	}
	m.wg.Go(func() {
		defer m.releaseShard(shard)
		if err := step(); err != nil {
			select {
			case <-time.After(placePause):
			case <-ctx.Done():
			}
		}
	})
}

func (m *movers) releaseShard(shard uint32) {
	m.mu.Lock()
	delete(m.running, shard)
	m.moving.Add(-1)
	m.mu.Unlock()
	select {
	case m.ended <- struct{}{}:
	default:
	}
}

func (s *Service) placeNow(r *leaderTerm, state *metagroup.State, m *movers) error {
	ctx := r.ctx
	if len(state.Catalog.Shards()) == 0 {
		return s.firstMap(ctx, state)
	}
	view, now := s.placementView(state), time.Now()
	view.Gone = func(node string) bool { return r.absent.unresponsiveLongerThan(node, s.cfg.ReplaceAfter, now) }
	view.Stuck, view.Avoid = r.copies.FindStalled(view.Shards, now)
	for _, step := range placement.Next(view) {
		m.tryStep(ctx, step.Shard, func() error {
			err := s.executeStep(ctx, step, r.copies)
			if err != nil && ctx.Err() == nil {
				s.log.Warn("placement step failed; retrying", "shard", step.Shard, "node", step.Node, "step", step.Do.String(), "error", err)
			}
			return err
		})
	}
	return nil
}

// placementView returns the input for placement decisions. It marks no node as Gone.
func (s *Service) placementView(state *metagroup.State) placement.View {
	return placement.View{
		Goal: placementGoal(state.Cluster), Shards: state.Catalog.Shards(), Nodes: state.Catalog.Nodes(),
		Down: s.isDead, Gone: func(string) bool { return false },
	}
}

// isDead reports whether a node is considered dead.
func (s *Service) isDead(node string) bool { return s.nodeLiveness(node) == rpcclient.Dead }

// executeStep executes one placement step in the shard's Raft group, and then records it in the catalog.
// Any part of it may already have been done by this leader or an earlier one. It reports the
// progress of a copy to copies.
func (s *Service) executeStep(ctx context.Context, step placement.Step, copies *placement.CopyTracker) error {
	sh, err := s.findShard(step.Shard)
	if err != nil {
		return err
	}
	switch step.Do {
	case placement.Finish:
		// The node opens its replica once it has received the catalog change.
		st, err := s.callReplica(ctx, step.Node, shardCall, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardLook})
		if err != nil {
			return err
		}
		copies.RecordProgress(sh.ID, step.Node, st.Applied, st.Copied)
		if _, err := s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardAddLearner, Node: step.Node}); err != nil {
			return err
		}
		if _, err := s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardPromote, Node: step.Node}); err != nil {
			return err
		}
	case placement.Abandon:
		if _, err := s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardRemove, Node: step.Node}); err != nil {
			return err
		}
	case placement.Lead:
		if _, err := s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardTransfer, Node: step.Node}); err != nil {
			return err
		}
	case placement.Remove:
		if err := s.removeReplica(ctx, sh, step.Node); err != nil {
			return err
		}
	case placement.Split:
		if sh.Split == nil {
			return nil // The split is already finished.
		}
		st, err := s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardSplit, Split: *sh.Split})
		if err != nil || st.Epoch == sh.Epoch {
			return err // The next attempt continues the split.
		}
	}
	_, err = s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		next, ok := placement.Apply(st.Catalog.Shards(), step)
		if !ok {
			return nil, nil // The step has already been recorded.
		}
		return []metagroup.Record{catalog.ShardMap.Put(&next)}, nil
	})
	if err == nil {
		s.log.Info("placement step completed", "shard", step.Shard, "node", step.Node, "step", step.Do.String())
	}
	return err
}

// removeReplica removes a replica from its Raft group. If the replica is the leader, leadership is
// transferred first.
func (s *Service) removeReplica(ctx context.Context, sh *catalog.Shard, node string) error {
	st, err := s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardStatusOf})
	if err != nil {
		return err
	}
	if st.Node == node {
		heir := sh.Replicas[0]
		if heir == node || s.isDead(heir) {
			heir = "" // Choose the most up-to-date replica.
		}
		if _, err := s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardTransfer, Node: heir}); err != nil {
			return err
		}
	}
	_, err = s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardRemove, Node: node})
	return err
}

// firstMap creates the shard map if there is none and enough nodes have joined.
func (s *Service) firstMap(ctx context.Context, state *metagroup.State) error {
	edit := func(st *metagroup.State) ([]metagroup.Record, error) {
		if st.Cluster == nil {
			return nil, dberr.New(dberr.Internal, "shards are placed before there is a cluster")
		}
		if len(st.Catalog.Shards()) > 0 {
			return nil, nil
		}
		shards := placement.First(placementGoal(st.Cluster), st.Catalog.Nodes())
		if shards == nil {
			return nil, nil
		}
		return []metagroup.Record{catalog.ShardMap.Put(&shards)}, nil
	}
	if records, err := edit(state); err != nil || records == nil {
		return err
	}
	_, err := s.group.Update(ctx, edit)
	return err
}
