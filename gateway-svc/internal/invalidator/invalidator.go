// Package invalidator follows the catalog and drops the plans that a change has
// made useless, and no others.
package invalidator

import (
	"context"

	"nodedb.internal/services/schema/catalog"
)

// Cache is what plans are dropped from: *plancache.Cache.
type Cache interface{ Drop(id catalog.ID) }

// Invalidator drops plans. Run it once.
type Invalidator struct {
	cache    Cache
	follower *catalog.Follower
}

// New returns an Invalidator.
func New(cache Cache, follower *catalog.Follower) *Invalidator {
	return &Invalidator{cache: cache, follower: follower}
}

// Run drops plans until ctx ends. Versions that it does not get to see are part
// of the difference to the next one that it does.
func (v *Invalidator) Run(ctx context.Context) error {
	old := v.follower.Current()
	for {
		next, err := v.follower.Newer(ctx, old.Version)
		if err != nil {
			return nil // ctx has ended
		}
		for _, id := range Changed(old, next) {
			v.cache.Drop(id)
		}
		old = next
	}
}

// Changed returns the collections that are gone or have another version.
func Changed(old, next *catalog.Snapshot) []catalog.ID {
	var ids []catalog.ID
	for _, c := range old.AllCollections() {
		if n := next.Collection(c.ID); n == nil || n.Version != c.Version {
			ids = append(ids, c.ID)
		}
	}
	return ids
}
