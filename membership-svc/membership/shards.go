package membership

import (
	"context"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

const (
	// shardCall is the timeout for a request that a replica can serve immediately.
	shardCall = 2 * time.Second
	// shardChange is the timeout for a change of a shard's replicas.
	shardChange = 30 * time.Second
)

// callReplica sends a request to one replica of a shard.
func (s *Service) callReplica(ctx context.Context, node string, timeout time.Duration, req wire.ShardRequest) (*wire.ShardStatus, error) {
	r, ok := s.storage(node).(rpcclient.Replicas)
	if !ok {
		return nil, dberr.New(dberr.FeatureNotSupported, "%s does not support requests about its replicas", node)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return r.Shard(ctx, &req)
}

// callShardLeader sends a request to the leader of a shard. It tries each replica and each leader hint at
// most once.
func (s *Service) callShardLeader(ctx context.Context, sh *catalog.Shard, req wire.ShardRequest) (st *wire.ShardStatus, err error) {
	err = dberr.New(dberr.NoLeader, "shard %d has no replicas", sh.ID)
	asked := map[string]bool{}
	queue := append([]string(nil), sh.Replicas...)
	for len(queue) > 0 {
		node := queue[0]
		if queue = queue[1:]; asked[node] {
			continue
		}
		asked[node] = true
		if st, err = s.callReplica(ctx, node, shardChange, req); err == nil {
			return st, nil
		}
		e, ok := dberr.As(err)
		switch {
		case ctx.Err() != nil:
			return nil, err
		case ok && e.Code == dberr.NotLeader && e.Leader != "":
			queue = append([]string{e.Leader}, queue...)
		case ok && (e.Code.Safety() == dberr.Safe || e.Code == dberr.ConnectionFailure || e.Code == dberr.StatementTimeout):
		default:
			return nil, err
		}
	}
	return nil, err
}

// maxConcurrentLookups is the number of status requests that run concurrently.
const maxConcurrentLookups = 16

// Shards returns the shard map, together with the leaders that the replicas report.
func (s *Service) Shards(ctx context.Context) []rpcclient.ShardStatus {
	if s.checkReady() != nil {
		return nil
	}
	shards := s.group.State().Catalog.Shards()
	all := make([]rpcclient.ShardStatus, len(shards))
	slots := make(chan struct{}, maxConcurrentLookups)
	var wg sync.WaitGroup
	for i := range shards {
		sh := &shards[i]
		all[i] = rpcclient.ShardStatus{
			ID: sh.ID, First: uint32(sh.First), Last: uint32(sh.Last), Epoch: sh.Epoch, Replicas: sh.Replicas, Learner: sh.Learner, Leaving: sh.Leaving,
		}
		if sh.Split != nil {
			all[i].SplitInto = []uint32{sh.Split.Lower, sh.Split.Upper}
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			all[i].Leader, all[i].Term, all[i].Lags = s.shardLeadership(ctx, sh)
		})
	}
	wg.Wait()
	return all
}

// shardLeadership returns a shard's leader. It prefers a replica that reports itself as the leader, and
// otherwise takes the leader that a replica names, in both cases for the highest term. lags holds
// the number of entries by which each responding replica lags.
func (s *Service) shardLeadership(ctx context.Context, sh *catalog.Shard) (leader string, term uint64, lags map[string]uint64) {
	var mu sync.Mutex
	var sure bool
	commit, applied := uint64(0), map[string]uint64{}
	var wg sync.WaitGroup
	for _, node := range sh.Replicas {
		wg.Go(func() {
			st, err := s.callReplica(ctx, node, shardCall, wire.ShardRequest{Shard: sh.ID, Action: wire.ShardLook})
			if err != nil {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			commit, applied[node] = max(commit, st.Commit), st.Applied
			if st.Leader == "" && !st.Leading {
				return
			}
			if st.Leading && !sure || st.Leading == sure && st.Term >= term {
				leader, term, sure = st.Leader, st.Term, st.Leading
				if st.Leading {
					leader = st.Node
				}
			}
		})
	}
	wg.Wait()
	for node, at := range applied {
		applied[node] = commit - min(at, commit)
	}
	return leader, term, applied
}

// findShard returns a shard of the newest map.
func (s *Service) findShard(id uint32) (*catalog.Shard, error) {
	shards := s.group.State().Catalog.Shards()
	for i := range shards {
		if shards[i].ID == id {
			return &shards[i], nil
		}
	}
	return nil, dberr.New(dberr.UndefinedObject, "there is no shard %d", id)
}

// TransferShard transfers leadership of a shard to a replica. If to is empty, it chooses the most
// up-to-date one.
func (s *Service) TransferShard(ctx context.Context, id uint32, to string) error {
	if err := s.checkReady(); err != nil {
		return err
	}
	sh, err := s.findShard(id)
	if err != nil {
		return err
	}
	if to != "" && !sh.On(to) {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "%q has no voting replica of shard %d", to, id)
	}
	_, err = s.callShardLeader(ctx, sh, wire.ShardRequest{Shard: id, Action: wire.ShardTransfer, Node: to})
	return err
}
