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

// Decommission empties a storage process, or stops doing so, and tells how far it
// has come. What it notes in the catalog placement carries out, whoever leads.
func (s *Service) Decommission(ctx context.Context, node string, cancel bool) (*rpcclient.Decommissioning, error) {
	if err := s.leading(); err != nil {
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
			if err := placement.CheckDecommission(s.view(st), node); err != nil {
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
	d.Done = !cancel && !hosts(st.Catalog.Shards(), node)
	return d, nil
}

// MoveReplica begins to move a replica; placement goes on with it, whoever leads.
func (s *Service) MoveReplica(ctx context.Context, shard uint32, from, to string) error {
	if err := s.leading(); err != nil {
		return err
	}
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		if err := placement.CheckMove(s.view(st), shard, from, to); err != nil {
			return nil, err
		}
		next, ok := placement.Apply(st.Catalog.Shards(), placement.Step{Shard: shard, Node: to, Do: placement.Begin, From: from})
		if !ok {
			return nil, dberr.New(dberr.ObjectInUse, "a replica of shard %d is being moved already", shard)
		}
		return []metagroup.Record{catalog.ShardMap.Put(&next)}, nil
	})
	return err
}

// SplitShard begins to split a shard at a vshard, 0 for its middle; placement goes on
// with it, whoever leads.
func (s *Service) SplitShard(ctx context.Context, shard uint32, at uint16) (*catalog.Split, error) {
	if err := s.leading(); err != nil {
		return nil, err
	}
	if err := s.grownUp(ctx, shard); err != nil {
		return nil, err
	}
	var split *catalog.Split
	_, err := s.group.Update(ctx, func(st *metagroup.State) ([]metagroup.Record, error) {
		var err error
		if split, err = placement.CheckSplit(s.view(st), shard, at); err != nil {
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

// grownUp refuses a shard that came out of a split which some node has not finished: it
// may yet need what this shard is made of.
func (s *Service) grownUp(ctx context.Context, shard uint32) error {
	sh, err := s.shard(shard)
	if err != nil || sh.Parent == 0 {
		return err
	}
	for _, node := range sh.Replicas {
		_, err := s.replica(ctx, node, shardCall, wire.ShardRequest{Shard: sh.Parent, Action: wire.ShardLook})
		if dberr.CodeOf(err) != dberr.NoLeader {
			return dberr.Wrap(err, dberr.ObjectInUse, "shard %d came out of shard %d, and %s has not finished that split", shard, sh.Parent, node).
				WithHint("Try again when all its replicas are up.")
		}
	}
	return nil
}

// counts returns how many replicas, and leads, the nodes have or get.
func counts(shards []catalog.Shard) (replicas, leads map[string]uint32) {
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
