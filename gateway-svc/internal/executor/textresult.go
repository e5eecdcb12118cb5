package executor

import (
	"errors"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// table is a small in-memory result whose columns are all text.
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

// sendTable sends a table to the sink and sets the command tag.
func (x *execution) sendTable(t *table, tag string) error {
	if err := x.sendColumns(t.columns); err != nil {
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

// sendRows sends any number of rows to the sink, in batches.
func (x *execution) sendRows(cols []rpcclient.Column, rows [][]string, tag string) error {
	const atOnce = 1024
	err := x.sendTable(newTable(cols...), tag)
	for ; err == nil && len(rows) > 0; rows = rows[min(atOnce, len(rows)):] {
		t := newTable(cols...)
		for _, row := range rows[:min(atOnce, len(rows))] {
			t.add(row...)
		}
		err = x.sink.Batch(t.batch)
	}
	if errors.Is(err, rpcclient.ErrEnough) {
		return nil
	}
	return err
}

func textColumns(names ...string) []rpcclient.Column {
	cols := make([]rpcclient.Column, len(names))
	for i, n := range names {
		cols[i] = textColumn(n)
	}
	return cols
}
