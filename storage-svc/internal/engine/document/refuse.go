package document

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

func notNull(t *Table, column int, vals []value.Value) error {
	name := t.desc.Columns[column].Name
	e := dberr.New(dberr.NotNullViolation, "null value in column %q of relation %q violates not-null constraint", name, t.desc.Name).
		WithRow(t.describeRow(vals)).On(t.desc.Schema, t.desc.Name)
	e.Column = name
	return e
}

// describeRow returns a row's column names and values for an error message.
func (t *Table) describeRow(vals []value.Value) (row []string) {
	for i, v := range vals {
		text := "null"
		if !v.IsNull() {
			text = value.TextOf(v, nil)
		}
		row = append(row, t.desc.Columns[i].Name, text)
	}
	return row
}

// errDuplicateKey returns the error for an insert whose primary key already exists.
func (w *writer) errDuplicateKey(r *plan.Row) error {
	d := w.table.desc
	vals, err := w.table.decode(nil, r.Tuple)
	if err != nil {
		return err
	}
	var names, texts []string
	for _, id := range d.PrimaryKey {
		p := w.table.columnPosition(id)
		if p < 0 { // the hidden key
			continue
		}
		names = append(names, d.Columns[p].Name)
		texts = append(texts, value.TextOf(vals[p], nil))
	}
	e := dberr.New(dberr.UniqueViolation, "duplicate key value violates unique constraint %q", d.PrimaryKeyName).
		On(d.Schema, d.Name).WithConstraint(d.PrimaryKeyName)
	if len(names) > 0 {
		e = e.WithDetail("Key (%s)=(%s) already exists.", strings.Join(names, ", "), strings.Join(texts, ", "))
	}
	return e
}
