package placement

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// Goal holds the placement settings from the cluster's first start.
type Goal struct {
	// Shards is the number of shards in the initial shard map.
	Shards int
	// Replication is how many replicas a shard should have.
	Replication int
	// StorageNodes is how many storage processes must exist before the first shard map is created.
	StorageNodes int
}

// eligibleStorageNodes returns the sorted names of the nodes that may receive replicas.
func eligibleStorageNodes(nodes []*catalog.Node) []string {
	var names []string
	for _, n := range nodes {
		if n.Hosts(catalog.RoleStorage) && n.State == catalog.Serving && !n.Decommissioning {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// First returns the first shard map, or nil while there are too few storage processes. Each shard
// gets the goal's number of replicas, limited by the number of nodes. The counts of replicas and of
// initial leaders per node differ by at most one.
func First(g Goal, nodes []*catalog.Node) []catalog.Shard {
	names := eligibleStorageNodes(nodes)
	if len(names) < max(g.StorageNodes, 1) {
		return nil
	}
	shards := catalog.EvenShards(g.Shards)
	n, r := len(names), min(max(g.Replication, 1), len(names))
	leads := make([]int, n)
	for i := range shards {
		// Replicas are assigned round-robin, which keeps the nodes balanced. A shard's replicas go to
		// consecutive nodes, so no node gets two of them.
		slots := make([]int, r)
		for k := range slots {
			slots[k] = (i*r + k) % n
		}
		first := 0
		for k := range slots {
			if leads[slots[k]] < leads[slots[first]] {
				first = k
			}
		}
		leads[slots[first]]++
		slots[0], slots[first] = slots[first], slots[0]
		for _, s := range slots {
			shards[i].Replicas = append(shards[i].Replicas, names[s])
		}
	}
	return shards
}
