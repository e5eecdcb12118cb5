// Package document is the gateway's half of the engine of tables and document collections. The planner
// and package physical handle these collections natively, so only backup and restore are here.
package document

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Engine implements engine.Engine for tables and document collections.
type Engine struct{ engine.Defaults }

func (Engine) Name() catalog.Engine { return catalog.Document }

// restoreBytes is the approximate size of one write to a shard.
const restoreBytes = 256 << 10

// layoutOf returns the columns that a backup has of c: the hidden key, if any, and all others.
func layoutOf(c *catalog.Collection) *engine.Layout {
	l := &engine.Layout{}
	if c.HiddenKey {
		l.IDs, l.Types = []uint32{catalog.RowID}, []value.Type{value.Of(value.Int8)}
	}
	for _, col := range c.Columns {
		l.IDs, l.Types = append(l.IDs, col.ID), append(l.Types, col.Type)
	}
	for _, id := range c.PrimaryKey {
		l.Key = append(l.Key, slices.Index(l.IDs, id))
	}
	return l
}

// appendKeyValues appends the primary key columns of a row to dst.
func appendKeyValues(dst []value.Value, l *engine.Layout, row []value.Value) []value.Value {
	for _, at := range l.Key {
		dst = append(dst, row[at])
	}
	return dst
}

// BackUp sends rows in primary key order.
func (Engine) BackUp(ctx context.Context, b *engine.Backup) error {
	c, l := b.Coll, layoutOf(b.Coll)
	scan := &plan.RangeScan{Source: plan.Source{Table: physical.TableOf(c), Columns: l.IDs, Types: l.Types}}
	if len(b.After) > 0 {
		scan.Span.Lower = append(slices.Clone(b.After), 0)
	}
	var key []value.Value
	return b.SendOrdered(ctx, scan, l, func(row []value.Value) []byte {
		key = appendKeyValues(key[:0], l, row)
		return c.AppendKey(nil, key)
	})
}

// Restore groups the rows by shard and upserts each group.
func (Engine) Restore(_ context.Context, r *engine.Restore) error {
	c, l := r.Coll, layoutOf(r.Coll)
	batches, sizes := map[uint32]*plan.BatchInsert{}, map[uint32]int{} // by shard
	var key []value.Value
	err := l.Decode(r.Rows, func(vals []value.Value, size int) error {
		key = appendKeyValues(key[:0], l, vals)
		ids := l.IDs
		if c.HiddenKey {
			ids, vals = ids[1:], vals[1:]
		}
		row := plan.Row{VShard: c.VShardOf(key), Key: c.AppendKey(nil, key), Tuple: value.AppendTuple(nil, ids, vals)}
		shard, err := r.ShardOf(row.VShard)
		if err != nil {
			return err
		}
		op := batches[shard]
		if op == nil {
			op = &plan.BatchInsert{Write: plan.Write{Table: physical.TableOf(c), Overwrite: true}}
			batches[shard] = op
		}
		op.Rows = append(op.Rows, row)
		if sizes[shard] += len(row.Key) + size; sizes[shard] >= restoreBytes {
			r.Write(op)
			delete(batches, shard)
			delete(sizes, shard)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, op := range batches {
		r.Write(op)
	}
	return nil
}
