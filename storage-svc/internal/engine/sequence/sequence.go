// Package sequence is the engine of sequences: collections of one value, a state as services/sql/sequence
// encodes it. Who may still use what was drawn only the shard's leader knows.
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

// Engine keeps where sequences stand.
type Engine struct{}

func (Engine) Name() catalog.Engine { return catalog.Sequence }
func (Engine) Noun() string         { return "a sequence" }

// Open makes a sequence ready.
func (Engine) Open(c *catalog.Collection) (engine.Table, error) {
	rows, err := document.NewTable(c, nil)
	if err != nil {
		return nil, err
	}
	return &table{rows}, nil
}

// table adds the operations on a sequence to those about rows.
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
		return &read{key: [1][]byte{t.key(shard)}, start: t.Desc().Sequence.Start}, nil
	}
	return t.Table.Query(op, shard, now)
}

// key returns where a sequence's state is.
func (t *table) key(shard uint32) []byte {
	return mvcc.AppendRow(nil, shard, t.Desc().ID, nil)
}

// stateOf decodes what is there.
func stateOf(v mvcc.Version) (sequence.State, error) {
	if !v.Exists() {
		return sequence.State{}, nil // nothing was drawn yet
	}
	s, err := sequence.Decode(v.Payload())
	if err != nil {
		return s, dberr.Wrap(err, dberr.DataCorrupted, "a sequence cannot be read")
	}
	return s, nil
}

var int8 = value.Of(value.Int8)

func number(n int64) value.Value { return value.NewInt(value.Int8, n) }
