package physical

import (
	"cmp"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// RowMaker turns values into rows to write: it fills in defaults and generated
// columns, checks constraints and encodes. It is immutable.
type RowMaker struct {
	Coll *catalog.Collection
	// Columns lists all columns that are written, in ascending order of ID.
	Columns []RowColumn
	Types   []value.Type // the types of Columns
	IDs     []uint32     // the IDs of Columns
	Checks  []Check
	// Policy is evaluated over Columns, and returns an error for a row that the row policies reject.
	// It is nil if no policy applies.
	Policy *exec.Compiled
	// Folded holds the assignments of the BEFORE INSERT triggers that are not fired (see trigger.Fold).
	// All of them are evaluated over the row as it is after its defaults.
	Folded []FoldedColumn
	keyAt  []int // positions of the primary key's columns
}

// RowColumn describes the source of a column's value. Input is the position of the value in the
// input row. If Input is negative, the value comes from Default or Generated, or is NULL.
type RowColumn struct {
	Column    *catalog.Column
	Input     int
	Default   *exec.Compiled // evaluated without an input row
	Generated *exec.Compiled // evaluated over the row's Columns
	NotNull   bool
}

// FoldedColumn is the value that triggers assign to the column at position At.
type FoldedColumn struct {
	At    int
	Value exec.Compiled
}

// Check is a CHECK constraint over the row's Columns.
type Check struct {
	Name string
	Expr exec.Compiled
}

// Init computes the derived fields of m from Columns, and returns m.
func (m *RowMaker) Init() *RowMaker {
	for i := range m.Columns {
		m.Types = append(m.Types, m.Columns[i].Column.Type)
		m.IDs = append(m.IDs, m.Columns[i].Column.ID)
	}
	if !m.Coll.HiddenKey {
		for _, id := range m.Coll.PrimaryKey {
			for i := range m.IDs {
				if m.IDs[i] == id {
					m.keyAt = append(m.keyAt, i)
				}
			}
		}
	}
	return m
}

// Fill resets rows to the maker's columns, fills it with complete rows built from in, and checks
// them.
func (m *RowMaker) Fill(x *Execution, in, rows *value.Batch) error {
	rows.Reset(m.Types)
	for i := range m.Columns {
		c := &m.Columns[i]
		switch {
		case c.Input >= 0:
			rows.Cols[i].AppendVec(&in.Cols[c.Input])
		case c.Default != nil:
			for range in.N {
				v, err := c.Default.Eval(x.C, nil, 0)
				if err != nil {
					return err
				}
				rows.Cols[i].Append(v)
			}
		default:
			for range in.N {
				rows.Cols[i].Append(value.Value{})
			}
		}
	}
	rows.N = in.N
	return m.completeRows(x, rows)
}

// appendGivenRow appends to dst one row of in with its defaults, as Fill would before it completes the row.
func (m *RowMaker) appendGivenRow(x *Execution, dst []value.Value, in []value.Vec, row int) (_ []value.Value, err error) {
	for i := range m.Columns {
		var v value.Value
		if c := &m.Columns[i]; c.Input >= 0 {
			v = in[c.Input].At(row)
		} else if c.Default != nil {
			if v, err = c.Default.Eval(x.C, nil, 0); err != nil {
				return nil, err
			}
		}
		dst = append(dst, v)
	}
	return dst, nil
}

// clearGenerated sets the generated columns of a row to NULL, which is how BEFORE triggers see them.
func (m *RowMaker) clearGenerated(row []value.Value) {
	for i := range m.Columns {
		if m.Columns[i].Generated != nil {
			row[i] = value.Value{}
		}
	}
}

// completeRows applies the folded triggers to rows that have their defaults, computes their generated
// columns and checks them.
func (m *RowMaker) completeRows(x *Execution, rows *value.Batch) (err error) {
	folded := make([]value.Vec, len(m.Folded))
	for i := range m.Folded {
		if folded[i], err = m.computeColumn(x, rows, m.Folded[i].At, &m.Folded[i].Value); err != nil {
			// If the triggers were fired, an error in an earlier row would come first.
			rows.Truncate(folded[i].Len())
			return cmp.Or(m.completeRows(x, rows), err)
		}
	}
	for i := range m.Folded {
		rows.Cols[m.Folded[i].At] = folded[i]
	}
	for i := range m.Columns {
		if g := m.Columns[i].Generated; g != nil {
			if rows.Cols[i], err = m.computeColumn(x, rows, i, g); err != nil {
				return err
			}
		}
	}
	return m.checkRows(x, rows)
}

// computeColumn evaluates the values of the column at position at.
func (m *RowMaker) computeColumn(x *Execution, rows *value.Batch, at int, e *exec.Compiled) (value.Vec, error) {
	v := value.NewVec(m.Types[at], rows.N)
	for r := range rows.N {
		val, err := e.Eval(x.C, rows, r)
		if err != nil {
			return v, x.AtInputRow(r, err)
		}
		v.Append(val)
	}
	return v, nil
}

func (m *RowMaker) checkRows(x *Execution, rows *value.Batch) error {
	for r := range rows.N {
		if m.Policy != nil {
			if _, err := m.Policy.Eval(x.C, rows, r); err != nil {
				return err
			}
		}
		for i := range m.Columns {
			if m.Columns[i].NotNull && rows.Cols[i].IsNull(r) {
				e := dberr.New(dberr.NotNullViolation, "null value in column \"%s\" of relation \"%s\" violates not-null constraint", m.Columns[i].Column.Name, m.Coll.Name).
					WithRow(m.rowForError(x, rows, r)).On(m.Coll.Schema, m.Coll.Name)
				e.Column = m.Columns[i].Column.Name
				return x.AtInputRow(r, e)
			}
		}
		for i := range m.Checks {
			v, err := m.Checks[i].Expr.Eval(x.C, rows, r)
			if err != nil {
				return x.AtInputRow(r, err)
			}
			if !v.IsNull() && !v.Bool() {
				e := dberr.New(dberr.CheckViolation, "new row for relation \"%s\" violates check constraint \"%s\"", m.Coll.Name, m.Checks[i].Name).
					WithRow(m.rowForError(x, rows, r)).On(m.Coll.Schema, m.Coll.Name)
				e.Constraint = m.Checks[i].Name
				return x.AtInputRow(r, e)
			}
		}
	}
	return nil
}

// AtInputRow adds the input location of row i to an error, if the rows come from COPY FROM.
func (x *Execution) AtInputRow(i int, err error) error {
	if e, ok := dberr.As(err); ok && x.Input != nil && e.Context == "" {
		return e.WithContext("%s", x.Input.Places().Row(x.inputRow+i))
	}
	return err
}

// rowForError returns row r for an error detail, as alternating column names and values.
func (m *RowMaker) rowForError(x *Execution, rows *value.Batch, r int) (row []string) {
	for i := range m.Columns {
		if m.Columns[i].Column.State != catalog.Public {
			continue
		}
		text := "null"
		if v := rows.Cols[i].At(r); !v.IsNull() {
			text = value.TextOf(v, x.C.Env)
		}
		row = append(row, m.Columns[i].Column.Name, text)
	}
	return row
}

// Encode encodes the rows and appends them to dst. If the collection has no primary key, hidden
// holds a row ID for each row.
func (m *RowMaker) Encode(x *Execution, rows *value.Batch, hidden []int64, dst []plan.Row) ([]plan.Row, error) {
	vals := make([]value.Value, 0, len(m.Columns))
	key := make([]value.Value, len(m.keyAt), len(m.keyAt)+1)
	if m.Coll.HiddenKey {
		key = key[:1]
	}
	for r := range rows.N {
		vals = rows.Row(vals[:0], r)
		for i, at := range m.keyAt {
			key[i] = vals[at]
		}
		if m.Coll.HiddenKey {
			key[0] = value.NewInt(value.Int8, hidden[r])
		}
		k := KeyOf(m.Coll, key)
		row := plan.Row{VShard: k.VShard, Key: k.Key, Tuple: value.AppendTupleNulls(nil, m.IDs, vals, m.explicitNulls(vals)...)}
		if err := wire.CheckRow(row.Key, row.Tuple); err != nil {
			return nil, x.AtInputRow(r, err)
		}
		dst = append(dst, row)
	}
	return dst, nil
}

// explicitNulls returns the columns whose NULL must be stored explicitly. If such a column were
// omitted, it would be read as the value for rows that predate the column (Column.Missing).
func (m *RowMaker) explicitNulls(vals []value.Value) []uint32 {
	var ids []uint32
	for i := range m.Columns {
		if vals[i].IsNull() && m.Columns[i].Column.Missing != nil {
			ids = append(ids, m.IDs[i])
		}
	}
	return ids
}
