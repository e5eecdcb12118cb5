package plancache

import (
	"context"

	"nodedb.internal/services/schema/catalog"
)

// EvictStale follows the catalog until ctx ends, and drops the plans that depend on a
// collection that has changed. It may skip catalog versions, because it compares
// the last snapshot that it saw with the newest one.
func (c *Cache) EvictStale(ctx context.Context, follower *catalog.Follower) error {
	old := follower.Current()
	for {
		next, err := follower.Newer(ctx, old.Version)
		if err != nil {
			return nil // ctx has ended
		}
		for _, id := range changedCollections(old, next) {
			c.Drop(id)
		}
		old = next
	}
}

// changedCollections returns the collections that were dropped or have a new version.
func changedCollections(old, next *catalog.Snapshot) []catalog.ID {
	var ids []catalog.ID
	for _, c := range old.AllCollections() {
		if n := next.Collection(c.ID); n == nil || n.Version != c.Version {
			ids = append(ids, c.ID)
		}
	}
	return ids
}
