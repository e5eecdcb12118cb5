package membership

import (
	"context"
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/placement"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// Decommission starts or cancels moving all replicas off a storage process, and reports the
// progress. It only records the request in the catalog. The placement loop of whichever member is
// the leader executes it.
func (s *Service) Decommission(ctx context.Context, node string, cancel bool) (*rpcclient.Decommissioning, error) {
	if err := s.checkLeader(); err != nil {
		return nil, err
	}
	st, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		n := st.Catalog.Node(node)
		switch {
		case n == nil:
			return nil, dberr.New(dberr.UndefinedObject, "there is no node %q", node)
		case n.Decommissioning == !cancel:
			return nil, nil
		case !cancel:
			if err := placement.CheckDecommission(s.placementView(st), node); err != nil {
				return nil, err
			}
		}
		next := *n
		next.Decommissioning = !cancel
		return []metagroup.Record{catalog.Nodes.Put(&next)}, nil
	})
	if err != nil {
		return nil, err
	}
	d := &rpcclient.Decommissioning{}
	for _, sh := range st.Catalog.Shards() {
		if sh.On(node) {
			d.Replicas++
			if sh.Replicas[0] == node {
				d.Leads++
			}
		}
		if sh.Leaving == node {
			d.Moving = append(d.Moving, sh.ID)
		}
	}
	d.Done = !cancel && !hostsAnyShard(st.Catalog.Shards(), node)
	return d, nil
}

// MoveReplica starts moving a replica. The placement loop of whichever member is the leader
// completes the move.
func (s *Service) MoveReplica(ctx context.Context, shard uint32, from, to string) error {
	if err := s.checkLeader(); err != nil {
		return err
	}
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		if err := placement.CheckMove(s.placementView(st), shard, from, to); err != nil {
			return nil, err
		}
		next, ok := placement.Apply(st.Catalog.Shards(), placement.Step{Shard: shard, Node: to, Do: placement.Begin, From: from})
		if !ok {
			return nil, dberr.New(dberr.ObjectInUse, "a replica of shard %d is already being moved", shard)
		}
		return []metagroup.Record{catalog.ShardMap.Put(&next)}, nil
	})
	return err
}

// SplitShard starts splitting a shard at a vshard, or in the middle if at is 0. The placement loop
// of whichever member is the leader completes the split.
func (s *Service) SplitShard(ctx context.Context, shard uint32, at uint16) (*catalog.Split, error) {
	if err := s.checkLeader(); err != nil {
		return nil, err
	}
	if err := s.checkParentSplitFinished(ctx, shard); err != nil {
		return nil, err
	}
	var split *catalog.Split
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		var err error
		if split, err = placement.CheckSplit(s.placementView(st), shard, at); err != nil {
			return nil, err
		}
		next := slices.Clone(st.Catalog.Shards())
		for i := range next {
			if next[i].ID == shard {
				next[i].Split = split
			}
		}
		return []metagroup.Record{catalog.ShardMap.Put(&next)}, nil
	})
	return split, err
}

// checkParentSplitFinished returns an error if a replica has not yet finished the split that created this shard.
// That replica may still need the shard's data.
func (s *Service) checkParentSplitFinished(ctx context.Context, shard uint32) error {
	sh, err := s.findShard(shard)
	if err != nil || sh.Parent == 0 {
		return err
	}
	for _, node := range sh.Replicas {
		_, err := s.callReplica(ctx, node, shardCall, wire.ShardRequest{Shard: sh.Parent, Action: wire.ShardLook})
		if dberr.CodeOf(err) != dberr.NoLeader {
			return dberr.Wrap(err, dberr.ObjectInUse, "shard %d was split from shard %d, and %s has not finished that split", shard, sh.Parent, node).
				WithHint("Try again when all its replicas are up.")
		}
	}
	return nil
}

// countReplicasAndLeaders returns the number of replicas, including learners, and of preferred leaders on each node.
func countReplicasAndLeaders(shards []catalog.Shard) (replicas, leads map[string]uint32) {
	replicas, leads = map[string]uint32{}, map[string]uint32{}
	for i := range shards {
		for _, r := range shards[i].Replicas {
			replicas[r]++
		}
		if l := shards[i].Learner; l != "" {
			replicas[l]++
		}
		if len(shards[i].Replicas) > 0 {
			leads[shards[i].Replicas[0]]++
		}
	}
	return replicas, leads
}
