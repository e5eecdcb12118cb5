package physical

import (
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
	generated := false
	for i := range m.Columns {
		c := &m.Columns[i]
		switch {
		case c.Input >= 0:
			rows.Cols[i].AppendVec(&in.Cols[c.Input])
		case c.Generated != nil:
			generated = true
			for range in.N {
				rows.Cols[i].Append(value.Value{})
			}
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
	if generated {
		for i := range m.Columns {
			g := m.Columns[i].Generated
			if g == nil {
				continue
			}
			v := value.NewVec(m.Types[i], rows.N)
			for r := range rows.N {
				val, err := g.Eval(x.C, rows, r)
				if err != nil {
					return x.AtInputRow(r, err)
				}
				v.Append(val)
			}
			rows.Cols[i] = v
		}
	}
	return m.checkRows(x, rows)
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
		return e.WithContext("%s", x.Input.Places().Row(i))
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
