package security

import (
	"maps"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// loadRetention returns the retention policies that are not paused, by the ID of their collection.
func loadRetention(store *catalog.Snapshot) map[catalog.ID]catalog.RetentionPolicy {
	policies := map[catalog.ID]catalog.RetentionPolicy{}
	for _, c := range store.Collections() {
		if c.Retention != nil && !c.Retention.Paused {
			policies[c.ID] = *c.Retention
		}
	}
	return policies
}

// WithRetention returns the IDs of the collections that have an active retention policy, in ascending order.
func (r *Snapshot) WithRetention() []catalog.ID { return slices.Sorted(maps.Keys(r.retention)) }
