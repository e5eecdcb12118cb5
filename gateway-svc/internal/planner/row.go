package planner

import (
	"cmp"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// isWritable reports whether writes must store a value for the column.
func isWritable(c *catalog.Column) bool { return c.State != catalog.DeleteOnly }

// newRowMaker returns a RowMaker for a collection. input maps column IDs to positions in the input
// rows. Columns that are not in input get their defaults.
func (b *binder) newRowMaker(c *catalog.Collection, input map[uint32]int) (*physical.RowMaker, error) {
	if input == nil { // the maker only describes rows, so defaults and checks need no privileges
		defer b.discardNeedsAfter(len(b.needs))
	}
	m := &physical.RowMaker{Coll: c}
	pos := map[int]int{}
	for i := range c.Columns {
		col := &c.Columns[i]
		if !isWritable(col) {
			continue
		}
		pos[int(col.ID)] = len(m.Columns)
		rc := physical.RowColumn{Column: col, Input: -1, NotNull: col.NotNull || col.NotNullState != ""}
		if at, ok := input[col.ID]; ok {
			rc.Input = at
		} else if col.Generated == nil && (col.Default != nil || col.Sequence != 0 || b.domainDefault(col) != nil) {
			e, err := b.defaultOf(col)
			if err != nil {
				return nil, err
			}
			d, err := exec.Compile(e)
			if err != nil {
				return nil, err
			}
			rc.Default = &d
		}
		m.Columns = append(m.Columns, rc)
	}
	for i := range m.Columns {
		col := m.Columns[i].Column
		if err := b.guardRows(m, i); err != nil {
			return nil, err
		}
		if col.Generated == nil {
			continue
		}
		g, err := b.compileStored(col.Generated, pos)
		if err != nil {
			return nil, err
		}
		m.Columns[i].Input, m.Columns[i].Generated = -1, g
	}
	for i := range c.Checks {
		k, err := b.compileStored(&c.Checks[i].Expr, pos)
		if err != nil {
			return nil, err
		}
		m.Checks = append(m.Checks, physical.Check{Name: c.Checks[i].Name, Expr: *k})
	}
	return m.Init(), nil
}

// guardRows adds a check of the ith column's values against its domain constraints.
func (b *binder) guardRows(m *physical.RowMaker, i int) error {
	col := m.Columns[i].Column
	if col.Domain == 0 && col.Type.Kind != value.Record && col.Type.Elem != value.Record {
		return nil
	}
	x, err := b.withDomainChecks(col, &expr.Column{Index: i, Typ: col.Type})
	if err != nil {
		return err
	}
	k, err := exec.Compile(evalAsTrue(x))
	m.Checks = append(m.Checks, physical.Check{Expr: k})
	return err
}

// compileStored compiles a stored expression. pos maps column IDs to positions in the row.
func (b *binder) compileStored(s *catalog.Expr, pos map[int]int) (*exec.Compiled, error) {
	e, err := b.loadStored(s)
	if err != nil {
		return nil, err
	}
	c, err := exec.Compile(expr.MapColumns(e, func(id int) int { return pos[id] }))
	return &c, err
}

func decodeStored(s *catalog.Expr) (expr.Expr, error) {
	e, _, err := expr.Decode(s.Bound)
	if err != nil {
		return nil, dberr.Wrap(err, dberr.Internal, "could not decode stored expression %s", s.SQL)
	}
	return e, nil
}

// coerceForAssignment converts a value to a column's type by the rules of assignment.
func (b *binder) coerceForAssignment(col *catalog.Column, x expr.Expr, offset int) (expr.Expr, error) {
	t := x.Type()
	if docPath(x) != nil {
		x = b.docAs(x, col.Type)
		t = x.Type()
	}
	if !isUntyped(t) && t.Bare() != col.Type.Bare() && !expr.CanCast(t, col.Type, expr.Assignment) {
		return nil, b.errorf(offset, dberr.DatatypeMismatch, "column \"%s\" is of type %s but expression is of type %s", col.Name, value.FormatType(col.Type.Bare()), value.FormatType(t.Bare())).
			WithHint("You will need to rewrite or cast the expression.")
	}
	return b.coerce(x, col.Type, expr.Assignment, offset)
}

// noColumn returns the error for a column that the target table does not have.
func (b *binder) noColumn(c *catalog.Collection, name string, offset int) error {
	return b.errorf(offset, dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, c.Name)
}

// generatedOnly returns the error for a value that is assigned to a generated column.
func (b *binder) generatedOnly(col *catalog.Column, verb string, offset int) error {
	return b.errorf(-1, dberr.GeneratedAlways, "%s", verb).WithDetail("Column \"%s\" is a generated column.", col.Name)
}

func isDefault(e ast.Expr) bool {
	_, ok := e.(*ast.Default)
	return ok
}

// defaultOf returns the expression for a column's default.
func (b *binder) defaultOf(col *catalog.Column) (expr.Expr, error) {
	switch {
	case col.Default == nil && col.Sequence != 0:
		return b.nextvalDefault(col)
	case col.Default == nil && b.domainDefault(col) != nil:
		return b.storedDefault(b.domainDefault(col))
	case col.Default == nil:
		return &expr.Const{Typ: col.Type}, nil
	}
	return b.storedDefault(col.Default)
}

// storedDefault decodes a default that the statement may evaluate.
func (b *binder) storedDefault(s *catalog.Expr) (expr.Expr, error) {
	e, err := b.loadStored(s)
	if err == nil { // Each row of VALUES that says DEFAULT gets its own copy.
		err = cmp.Or(b.countCopy(e), b.countConstant(e))
	}
	if err != nil {
		return nil, err
	}
	b.noteOnceCalls(e)
	return e, nil
}

// noteOnceCalls sets callsOnce if a stored expression calls a function that is marked Once.
func (b *binder) noteOnceCalls(e expr.Expr) {
	expr.Walk(e, func(x expr.Expr) bool {
		if c, ok := x.(*expr.Call); ok {
			f := expr.Lookup(c.Func)
			b.callsOnce = b.callsOnce || f != nil && f.Once
		}
		return true
	})
}
