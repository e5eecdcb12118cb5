// Package sequence is the engine for sequences. A sequence is a collection with a single value: its
// state, as encoded by services/sql/sequence. The leases on allocated values are not stored, and
// only the shard's leader knows them.
package sequence

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/document"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Engine stores the state of sequences.
type Engine struct{}

func (Engine) Name() catalog.Engine { return catalog.Sequence }
func (Engine) Noun() string         { return "a sequence" }

// Open compiles the descriptor of a sequence.
func (Engine) Open(c *catalog.Collection) (engine.Table, error) {
	rows, err := document.NewTable(c, nil)
	if err != nil {
		return nil, err
	}
	return &table{rows}, nil
}

// table adds the sequence operations to the row operations.
type table struct{ *document.Table }

func (t *table) Writer(op plan.Op, shard uint32, c *expr.Ctx, now int64) (engine.Writer, error) {
	switch op.(type) {
	case *plan.DrawValues, *plan.SetSequence, *plan.ReturnValues:
		return &writer{table: t, op: op, shard: shard}, nil
	}
	return t.Table.Writer(op, shard, c, now)
}

func (t *table) Query(op plan.Op, shard uint32, now int64) (engine.Query, error) {
	if _, ok := op.(*plan.ReadSequence); ok {
		return &read{key: [1][]byte{t.statePrefix(shard)}, start: t.Desc().Sequence.Start}, nil
	}
	return t.Table.Query(op, shard, now)
}

// statePrefix returns the prefix at which the sequence's state is stored.
func (t *table) statePrefix(shard uint32) []byte {
	return mvcc.AppendRow(nil, shard, t.Desc().ID, nil)
}

// stateOf decodes the stored state of a sequence.
func stateOf(v mvcc.Version) (sequence.State, error) {
	if !v.Exists() {
		return sequence.State{}, nil // No value has been allocated yet.
	}
	s, err := sequence.Decode(v.Payload())
	if err != nil {
		return s, dberr.Wrap(err, dberr.DataCorrupted, "a sequence cannot be read")
	}
	return s, nil
}

var int8 = value.Of(value.Int8)

func int8Value(n int64) value.Value { return value.NewInt(value.Int8, n) }
