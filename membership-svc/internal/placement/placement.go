package placement

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// Goal is what the cluster was asked for at its first start.
type Goal struct {
	// Shards is how many shards the first map has.
	Shards int
	// Replication is how many replicas a shard should have.
	Replication int
	// StorageNodes is how many storage processes there must be before the first map
	// is made.
	StorageNodes int
}

// storage returns the nodes that may get replicas, by name.
func storage(nodes []*catalog.Node) []string {
	var names []string
	for _, n := range nodes {
		if n.Hosts(catalog.RoleStorage) && n.State == catalog.Serving && !n.Decommissioning {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// First returns the first shard map, nil while there are too few storage
// processes. Each shard has as many replicas as the goal says, or as there are
// nodes; replicas and first leaders are spread within one of each other.
func First(g Goal, nodes []*catalog.Node) []catalog.Shard {
	names := storage(nodes)
	if len(names) < max(g.StorageNodes, 1) {
		return nil
	}
	shards := catalog.EvenShards(g.Shards)
	n, r := len(names), min(max(g.Replication, 1), len(names))
	leads := make([]int, n)
	for i := range shards {
		// The slots of all shards go around once after the other, so that no node has
		// two more than another; a shard's are neighbours, so that none has two of it.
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
