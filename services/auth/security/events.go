package security

import (
	"maps"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// This file has the registries of the event plane, from which gateways list their background tasks.
// Each entry is a copy of its record, so that the recovery check has something to compare it with.

// addEventRegistries creates the registries of this file.
func (rs *Registries) addEventRegistries() {
	rs.Streams = addRegistry(rs, "change streams", loadRecords(catalog.Streams, func(s *catalog.Stream) catalog.ID { return s.ID }),
		func(r *Snapshot) *map[catalog.ID]*catalog.Stream { return &r.streams }).builtFrom(catalog.Streams)
	rs.Groups = addRegistry(rs, "consumer groups", loadRecords(catalog.Groups, func(g *catalog.Group) catalog.ID { return g.ID }),
		func(r *Snapshot) *map[catalog.ID]*catalog.Group { return &r.groups }).builtFrom(catalog.Groups)
	rs.Schedules = addRegistry(rs, "schedules", loadRecords(catalog.Schedules, func(s *catalog.Schedule) catalog.ID { return s.ID }),
		func(r *Snapshot) *map[catalog.ID]*catalog.Schedule { return &r.schedules }).builtFrom(catalog.Schedules)
	rs.StreamingViews = addRegistry(rs, "streaming views", loadCollections((*catalog.Collection).IsStreamingView),
		func(r *Snapshot) *map[catalog.ID]*catalog.Collection { return &r.streamingViews }).builtFrom(catalog.Collections)
	rs.Alerts = addRegistry(rs, "alerts", loadCollections((*catalog.Collection).IsAlert),
		func(r *Snapshot) *map[catalog.ID]*catalog.Collection { return &r.alerts }).builtFrom(catalog.Collections)
}

// loadRecords returns the loader of a registry that has every record of a kind.
func loadRecords[V any](k *catalog.Kind[V], id func(*V) catalog.ID) func(*catalog.Snapshot) map[catalog.ID]*V {
	return func(store *catalog.Snapshot) map[catalog.ID]*V {
		entries := map[catalog.ID]*V{}
		for _, v := range k.All(store) {
			entries[id(v)] = new(*v)
		}
		return entries
	}
}

// loadCollections returns the loader of a registry that has the selected collections.
func loadCollections(selected func(*catalog.Collection) bool) func(*catalog.Snapshot) map[catalog.ID]*catalog.Collection {
	return func(store *catalog.Snapshot) map[catalog.ID]*catalog.Collection {
		entries := map[catalog.ID]*catalog.Collection{}
		for _, c := range store.Collections() {
			if selected(c) {
				entries[c.ID] = new(*c)
			}
		}
		return entries
	}
}

func sortedByID[V any](entries map[catalog.ID]*V) []*V {
	all := make([]*V, 0, len(entries))
	for _, id := range slices.Sorted(maps.Keys(entries)) {
		all = append(all, entries[id])
	}
	return all
}

// Streams returns all change streams, sorted by ID.
func (r *Snapshot) Streams() []*catalog.Stream { return sortedByID(r.streams) }

// Groups returns all consumer groups, sorted by ID.
func (r *Snapshot) Groups() []*catalog.Group { return sortedByID(r.groups) }

// Schedules returns all schedules, sorted by ID.
func (r *Snapshot) Schedules() []*catalog.Schedule { return sortedByID(r.schedules) }

// StreamingViews returns all streaming materialized views and continuous aggregates, sorted by ID.
func (r *Snapshot) StreamingViews() []*catalog.Collection { return sortedByID(r.streamingViews) }

// Alerts returns all alerts, sorted by ID.
func (r *Snapshot) Alerts() []*catalog.Collection { return sortedByID(r.alerts) }
