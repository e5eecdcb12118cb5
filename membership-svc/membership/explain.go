package membership

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/membership-svc/internal/explain"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// Explain returns the cluster's problems. It requires leadership, unless there is no leader, which
// it then reports as the problem.
func (s *Service) Explain(ctx context.Context) ([]rpcclient.Finding, error) {
	if err := s.checkLeader(); err != nil {
		if e, ok := dberr.As(err); ok && (e.Code == dberr.NoLeader || e.Code == dberr.NotLeader && e.Leader == "") {
			return explain.Leaderless(s.node, s.Members()), nil
		}
		return nil, err
	}
	return explain.Explain(s.gatherFacts(ctx, s.group.State())), nil
}

// gatherFacts gathers the status of all nodes and shards. Each request is limited to shardCall.
func (s *Service) gatherFacts(ctx context.Context, state *metagroup.State) *explain.Facts {
	g := placementGoal(state.Cluster)
	f := &explain.Facts{
		Now: time.Now(), Members: s.Members(), Replication: g.Replication, StorageNodes: g.StorageNodes, ReplaceAfter: s.cfg.ReplaceAfter,
		Nodes: make([]explain.Node, len(state.Catalog.Nodes())), Shards: make([]explain.Shard, len(state.Catalog.Shards())),
	}
	if s.keys != nil {
		if c := s.keys.Credentials(); c != nil && len(c.CAs) > 0 {
			f.CAExpiry = c.CAs[0].NotAfter
		}
	}
	slots := make(chan struct{}, maxConcurrentLookups)
	var wg sync.WaitGroup
	look := func(ask func(context.Context)) {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			ctx, cancel := context.WithTimeout(ctx, shardCall)
			defer cancel()
			ask(ctx)
		})
	}
	absent := s.absent.Load()
	view, err := s.View(ctx)
	if err != nil {
		view = &rpcclient.View{} // The findings then omit which nodes reported a failure.
	}
	for i, n := range state.Catalog.Nodes() {
		look(func(ctx context.Context) { f.Nodes[i] = s.aboutNode(ctx, n, view, absent, f.Now) })
	}
	for i, sh := range state.Catalog.Shards() {
		look(func(ctx context.Context) { f.Shards[i] = s.aboutShard(ctx, sh) })
	}
	wg.Wait()
	return f
}

func (s *Service) aboutNode(ctx context.Context, n *catalog.Node, v *rpcclient.View, a *nodeTimers, now time.Time) explain.Node {
	about := explain.Node{Node: *n, Liveness: s.nodeLiveness(n.Name), Seen: v.Of(n.Name)}
	if a != nil {
		about.Unresponsive, about.Draining = a.elapsedTimes(n.Name, now)
	}
	conn, err := s.Control(n.Name)
	if err == nil {
		about.Process, err = rpcclient.QueryProcess(ctx, conn)
	}
	about.Err = err
	return about
}

func (s *Service) aboutShard(ctx context.Context, sh catalog.Shard) explain.Shard {
	about := explain.Shard{Shard: sh}
	st, err := s.callShardLeader(ctx, &sh, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardStatusOf})
	if err != nil {
		return about
	}
	about.Leader, about.Lags = st.Node, map[string]uint64{}
	for _, r := range st.Replicas {
		if r.Reached {
			about.Lags[r.Node] = st.Commit - min(r.Applied, st.Commit)
		}
	}
	return about
}
