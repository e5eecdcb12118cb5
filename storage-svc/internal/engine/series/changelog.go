package series

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/storage-svc/internal/engine"
)

// timeRange is the times from first to last.
type timeRange struct{ first, last int64 }

// appendChange appends a record of a written range if continuous aggregates need the collection's changes.
func (c *collection) appendChange(writes []engine.Write, desc *catalog.Collection, r timeRange) []engine.Write {
	if desc.Log == 0 {
		return writes
	}
	vshard := c.leader.FirstVShard
	key := series.AppendWrittenRange(nil, vshard, r.first, r.last)
	return append(writes, engine.NewChange(c.layout.Shard, desc.Log, desc.ID, vshard, key, &change.Body{Class: change.TimeRange}))
}

// appendIngestChanges appends a record for each slice that has one of the times. With a single range, one late
// row would make the aggregates recompute everything between it and the present.
func (c *collection) appendIngestChanges(writes []engine.Write, desc *catalog.Collection, times []int64) []engine.Write {
	if desc.Log == 0 {
		return writes
	}
	bySlice := map[uint32]*timeRange{}
	for _, t := range times {
		if r := bySlice[c.layout.SliceOf(t)]; r != nil {
			r.first, r.last = min(r.first, t), max(r.last, t)
		} else {
			bySlice[c.layout.SliceOf(t)] = &timeRange{t, t}
		}
	}
	for _, r := range bySlice {
		writes = c.appendChange(writes, desc, *r)
	}
	return writes
}
