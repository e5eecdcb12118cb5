package api

import (
	"errors"

	"nodedb.internal/services/rpcclient"
	"nodedb.internal/services/value"
)

// table is a small result of texts that is made in memory.
type table struct {
	columns []rpcclient.Column
	batch   *value.Batch
}

func newTable(cols ...rpcclient.Column) *table {
	types := make([]value.Type, len(cols))
	for i := range cols {
		types[i] = cols[i].Type
	}
	return &table{cols, value.NewBatch(types, 1)}
}

// add adds a row.
func (t *table) add(texts ...string) {
	row := make([]value.Value, len(texts))
	for i, s := range texts {
		row[i] = value.NewText(s)
	}
	t.batch.AppendRow(row)
}

// yield hands a table to the sink.
func (x *execution) yield(t *table, tag string) error {
	if err := x.describe(t.columns); err != nil {
		return err
	}
	x.res.Tag = tag
	if t.batch.N == 0 {
		return nil
	}
	if err := x.sink.Batch(t.batch); !errors.Is(err, rpcclient.ErrEnough) {
		return err
	}
	return nil
}
