// Package kv is the storage engine for key-value collections. Each key has one value, with no older
// versions, and may have an expiry time. SQL sees a key as a row if its value is a tuple.
package kv

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/document"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Engine stores values by key.
type Engine struct{}

func (Engine) Name() catalog.Engine { return catalog.KeyValue }
func (Engine) Noun() string         { return "a key-value collection" }

// Open compiles the descriptor of a collection.
func (Engine) Open(c *catalog.Collection) (engine.Table, error) {
	rows, err := document.NewTable(c, errEntries)
	if err != nil {
		return nil, err
	}
	return &table{rows}, nil
}

// errEntries is the error that SQL gets for a value that is not a tuple.
var errEntries error = dberr.New(dberr.FeatureNotSupported, "this is not supported on a key-value collection that has entries").
	WithHint("To empty it, run TRUNCATE by itself, outside a transaction block.")

// table adds the key-value operations to the row operations.
type table struct{ *document.Table }

func (t *table) Writer(op plan.Op, shard uint32, c *expr.Ctx, now int64) (engine.Writer, error) {
	switch op.(type) {
	case *plan.KVPut, *plan.KVDelete:
		return &writer{op: op, coll: t.Desc().ID, shard: shard, now: now}, nil
	}
	return t.Table.Writer(op, shard, c, now)
}

func (t *table) Query(op plan.Op, shard uint32, now int64) (engine.Query, error) {
	switch op := op.(type) {
	case *plan.KVGet:
		return &get{key: [1][]byte{mvcc.AppendRow(nil, shard, t.Desc().ID, op.Key.Key)}, now: now}, nil
	case *plan.KVScan:
		return &scan{coll: t.Desc().ID, now: now}, nil
	}
	return t.Table.Query(op, shard, now)
}
