package executor

import (
	"slices"

	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// layout is the columns of a collection's rows in a backup.
type layout struct {
	c     *catalog.Collection
	table plan.Table
	ids   []uint32 // ascending
	types []value.Type
	key   []int // where the columns of the key are among them
	// entries: the columns are not the collection's, but key, value and expiry as shards keep them.
	entries bool
}

func newLayout(c *catalog.Collection) *layout {
	l := &layout{c: c, table: plan.Table{ID: c.ID, Version: c.Version}, entries: c.Engine.Has(catalog.Entries)}
	if l.entries {
		l.ids = []uint32{backup.KeyColumn, backup.ValueColumn, backup.ExpiryColumn}
		l.types = []value.Type{value.Of(value.Bytea), value.Of(value.Bytea), value.Of(value.Int8)}
		l.key = []int{0}
		return l
	}
	if c.HiddenKey {
		l.ids, l.types = []uint32{catalog.RowID}, []value.Type{value.Of(value.Int8)}
	}
	for _, col := range c.Columns {
		l.ids, l.types = append(l.ids, col.ID), append(l.types, col.Type)
	}
	for _, id := range c.PrimaryKey {
		l.key = append(l.key, slices.Index(l.ids, id))
	}
	return l
}

// scan returns the operation that reads the rows behind a key, in the order of keys.
func (l *layout) scan(after []byte) plan.Op {
	if l.entries {
		return &plan.KVScan{Table: l.table, After: after}
	}
	span := plan.Span{}
	if len(after) > 0 {
		span.Lower = append(slices.Clone(after), 0)
	}
	return &plan.RangeScan{Source: plan.Source{Table: l.table, Columns: l.ids, Types: l.types}, Span: span}
}

// keyOf returns the encoded key of a row.
func (l *layout) keyOf(vals []value.Value) []byte {
	if l.entries {
		return []byte(vals[0].Str())
	}
	key := make([]value.Value, len(l.key))
	for i, at := range l.key {
		key[i] = vals[at]
	}
	return l.c.AppendKey(nil, key)
}

// vshardOf returns where a row belongs.
func (l *layout) vshardOf(vals []value.Value, key []byte) (uint16, error) {
	of := make([]value.Value, len(l.c.PrimaryKey))
	for i, id := range l.c.PrimaryKey {
		if !l.entries {
			of[i] = vals[l.key[i]]
			continue
		}
		var err error
		if of[i], key, err = value.DecodeKey(l.c.KeyType(id), key, false, false); err != nil {
			return 0, err
		}
	}
	return l.c.VShardOf(of), nil
}

// putEntry returns the operation that restores an entry; nil if that has expired by now, in µs.
func (l *layout) putEntry(key plan.Key, vals []value.Value, now int64) *plan.KVPut {
	op := &plan.KVPut{Table: l.table, Key: key, Value: []byte(vals[1].Str())}
	if !vals[2].IsNull() {
		if op.TTL = (vals[2].Int() - now) / 1000; op.TTL <= 0 {
			return nil
		}
	}
	return op
}
