package fn

import "nodedb.internal/services/sql/value"

// Rows yields the rows of a set-returning call, one at a time.
type Rows interface {
	// Next stores a row's columns in dst and returns true, or false at the end.
	Next(c *Ctx, dst []value.Value) (bool, error)
}

// Values yields precomputed single-column rows.
type Values struct {
	Vals []value.Value
	i    int
}

// Next yields the next element of Vals.
func (r *Values) Next(_ *Ctx, dst []value.Value) (bool, error) {
	if r.i >= len(r.Vals) {
		return false, nil
	}
	dst[0] = r.Vals[r.i]
	r.i++
	return true, nil
}

// SetColumn is a column of a set-returning function.
type SetColumn struct {
	Name string
	Type value.Type
}

// DefinedColumns returns the columns that the statement defines for a function
// that returns records: the fields of the call's last argument.
func DefinedColumns(row value.Value) []SetColumn {
	cols := make([]SetColumn, value.RecordLen(row))
	for i := range cols {
		cols[i] = SetColumn{Name: value.RecordFieldName(row, i), Type: value.RecordFieldType(row, i)}
	}
	return cols
}
