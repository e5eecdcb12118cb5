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
	// Columns are all columns that are written, ascending by ID.
	Columns []RowColumn
	Types   []value.Type // of Columns
	IDs     []uint32     // of Columns
	Checks  []Check
	// Policy sees Columns, and fails at a row that row policies refuse; nil: none do.
	Policy *exec.Compiled
	keyAt  []int // positions of the primary key's columns
}

// RowColumn says where a column's value comes from: column Input of the input,
// or, where that is negative, Default, or Generated, or NULL.
type RowColumn struct {
	Column    *catalog.Column
	Input     int
	Default   *exec.Compiled // sees no row
	Generated *exec.Compiled // sees the row's Columns
	NotNull   bool
}

// Check is a CHECK constraint over the row's Columns.
type Check struct {
	Name string
	Expr exec.Compiled
}

// Init completes m from Columns.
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

// Fill fills rows, reset to the maker's columns, from the rows of in.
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
	return m.check(x, rows)
}

func (m *RowMaker) check(x *Execution, rows *value.Batch) error {
	for r := range rows.N {
		if m.Policy != nil {
			if _, err := m.Policy.Eval(x.C, rows, r); err != nil {
				return err
			}
		}
		for i := range m.Columns {
			if m.Columns[i].NotNull && rows.Cols[i].IsNull(r) {
				e := dberr.New(dberr.NotNullViolation, "null value in column \"%s\" of relation \"%s\" violates not-null constraint", m.Columns[i].Column.Name, m.Coll.Name).
					WithRow(m.shown(x, rows, r)).On(m.Coll.Schema, m.Coll.Name)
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
					WithRow(m.shown(x, rows, r)).On(m.Coll.Schema, m.Coll.Name)
				e.Constraint = m.Checks[i].Name
				return x.AtInputRow(r, e)
			}
		}
	}
	return nil
}

// AtInputRow adds to an error where row i comes from, if the execution was given its rows.
func (x *Execution) AtInputRow(i int, err error) error {
	if e, ok := dberr.As(err); ok && x.Input != nil && e.Context == "" {
		return e.WithContext("%s", x.Input.Places().Row(i))
	}
	return err
}

// shown returns row r as errors have it.
func (m *RowMaker) shown(x *Execution, rows *value.Batch, r int) (row []string) {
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

// Encode appends the rows to dst. hidden holds a row ID for each where the
// collection has no primary key.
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
		row := plan.Row{VShard: k.VShard, Key: k.Key, Tuple: value.AppendTupleNulls(nil, m.IDs, vals, m.nulls(vals)...)}
		if err := wire.CheckRow(row.Key, row.Tuple); err != nil {
			return nil, x.AtInputRow(r, err)
		}
		dst = append(dst, row)
	}
	return dst, nil
}

// nulls are the columns whose NULL must be written: a row without the column
// would read as what rows have that are older than it.
func (m *RowMaker) nulls(vals []value.Value) []uint32 {
	var ids []uint32
	for i := range m.Columns {
		if vals[i].IsNull() && m.Columns[i].Column.Missing != nil {
			ids = append(ids, m.IDs[i])
		}
	}
	return ids
}
