package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// bindValues binds a VALUES list, and converts each column to the common type of its values.
func (b *binder) bindValues(s *scope, q *ast.Select, want []value.Type) (logical.Rel, error) {
	s.clause, q = clauseValues, b.expandValueStars(s, q)
	n := len(q.Values[0])
	rows := make([][]expr.Expr, len(q.Values))
	for i, row := range q.Values {
		if len(row) != n {
			return nil, b.errorf(startOffset(row[0]), dberr.SyntaxError, "VALUES lists must all be the same length")
		}
		rows[i] = make([]expr.Expr, n)
		for j, e := range row {
			x, err := b.bindExpr(s, e)
			if err != nil {
				return nil, err
			}
			rows[i][j] = x
		}
	}
	v := &logical.Values{Rows: rows}
	col := make([]expr.Expr, len(rows))
	offsets := make([]int, len(rows))
	for j := range n {
		for i := range rows {
			col[i], offsets[i] = rows[i][j], startOffset(q.Values[i][j])
		}
		t, err := b.unifyColumn("VALUES", col, offsets, j, want)
		if err != nil {
			return nil, err
		}
		for i := range rows {
			rows[i][j] = col[i]
		}
		v.Out = append(v.Out, b.opt.NewColumn("column"+itoa(j+1), t))
	}
	if len(q.Locking) > 0 {
		return nil, b.unsupportedError(-1, "%s cannot be applied to VALUES", lockName(q.Locking[0].Strength))
	}
	return b.orderOutput(s, q, v)
}

// unifyColumn converts the values of one VALUES column to a common type. If all of them are
// untyped, they get the type in want.
func (b *binder) unifyColumn(what string, col []expr.Expr, offsets []int, j int, want []value.Type) (value.Type, error) {
	open := true
	for _, x := range col {
		open = open && isUntyped(x.Type())
	}
	if !open {
		return b.coerceToCommonType(what, col, offsets)
	}
	to := textType
	if j < len(want) && want[j].Kind != value.Null {
		to = want[j]
	}
	for i := range col {
		x, err := b.coerce(col[i], to, expr.Assignment, offsets[i])
		if err != nil {
			return to, err
		}
		col[i] = x
	}
	return to, nil
}

// setOperation binds UNION, INTERSECT and EXCEPT.
func (b *binder) setOperation(s *scope, q *ast.Select, want []value.Type) (logical.Rel, error) {
	names := [...]string{ast.Union: "UNION", ast.Intersect: "INTERSECT", ast.Except: "EXCEPT"}
	kinds := [...]logical.SetKind{ast.Union: logical.Union, ast.Intersect: logical.Intersect, ast.Except: logical.Except}
	what := names[q.Op]
	if len(q.Locking) > 0 {
		return nil, b.unsupportedError(-1, "%s is not allowed with UNION/INTERSECT/EXCEPT", lockName(q.Locking[0].Strength))
	}
	side := func(q *ast.Select) (logical.Rel, error) {
		inner := &scope{parent: s.parent, ctes: s.ctes, open: true}
		r, err := b.bindQuery(inner, q, nil)
		if inner.correlated {
			s.correlated = true
		}
		return r, err
	}
	l, err := side(q.Left)
	if err != nil {
		return nil, err
	}
	r, err := side(q.Right)
	if err != nil {
		return nil, err
	}
	lc, rc := l.Columns(), r.Columns()
	if len(lc) != len(rc) {
		return nil, b.errorf(setOffset(q.Right), dberr.SyntaxError, "each %s query must have the same number of columns", what)
	}
	out := &logical.SetOp{Kind: kinds[q.Op], All: q.All}
	lx, rx := make([]expr.Expr, len(lc)), make([]expr.Expr, len(rc))
	for i := range lc {
		t, err := expr.CommonType(what, []value.Type{lc[i].Type, rc[i].Type})
		if err != nil {
			return nil, b.withPosition(err, targetOffset(q.Right, i))
		}
		if lx[i], err = b.sideColumn(l, lc[i], t, targetOffset(q.Left, i)); err != nil {
			return nil, err
		}
		if rx[i], err = b.sideColumn(r, rc[i], t, targetOffset(q.Right, i)); err != nil {
			return nil, err
		}
		if !(q.Op == ast.Union && q.All) && !value.Orderable(t) {
			return nil, b.errorf(targetOffset(q.Left, i), dberr.UndefinedFunction, "could not identify an equality operator for type %s", value.FormatType(t))
		}
		out.Out = append(out.Out, b.opt.NewColumn(lc[i].Name, t))
	}
	out.Left, out.Right = b.projectConverted(l, lx), b.projectConverted(r, rx)
	return b.orderOutput(s, q, out)
}

// sideColumn converts a column of one input of a set operation to type t.
func (b *binder) sideColumn(side logical.Rel, c logical.Column, t value.Type, offset int) (expr.Expr, error) {
	if isUntyped(c.Type) {
		err := b.setOutputType(side, c.ID, t, offset)
		c.Type = t
		return c.Ref(), err
	}
	return b.coerce(c.Ref(), t, expr.Implicit, offset)
}

// setOutputType assigns type t to the output column id of r, which is a literal or parameter that the
// select list left untyped.
func (b *binder) setOutputType(r logical.Rel, id int, t value.Type, offset int) error {
	p, ok := r.(*logical.Project)
	if !ok {
		return b.setOutputType(logical.Inputs(r)[0], id, t, offset)
	}
	for i := range p.Out {
		if p.Out[i].ID != id {
			continue
		}
		var err error
		if c, ok := p.Exprs[i].(*expr.Column); ok {
			err = b.setOutputType(p.Input, c.Index, t, offset)
			p.Exprs[i] = &expr.Column{Index: c.Index, Typ: t, Name: c.Name}
		} else {
			p.Exprs[i], err = b.coerce(p.Exprs[i], t, expr.Implicit, offset)
		}
		p.Out[i].Type = t
		return err
	}
	return nil
}

// isUntyped reports whether t is the type of a literal or parameter whose type is not determined
// yet.
func isUntyped(t value.Type) bool { return t.Kind == value.Unknown || t.Kind == value.Null }

// projectConverted returns a projection of in to xs, or in itself if xs are simply its columns.
func (b *binder) projectConverted(in logical.Rel, xs []expr.Expr) logical.Rel {
	same := true
	for i, x := range xs {
		_, ok := x.(*expr.Column)
		same = same && ok && x.Type() == in.Columns()[i].Type
	}
	if same {
		return in
	}
	p := &logical.Project{Input: in, Exprs: xs}
	for _, x := range xs {
		p.Out = append(p.Out, b.opt.NewColumn("", x.Type()))
	}
	return p
}

func setOffset(q *ast.Select) int {
	for q.Op != ast.NoSetOp {
		q = q.Left
	}
	if len(q.Targets) == 0 {
		return -1
	}
	return targetOffset(q, 0)
}

func targetOffset(q *ast.Select, i int) int {
	for q.Op != ast.NoSetOp {
		q = q.Left
	}
	switch {
	case q.Values != nil:
		return -1
	case i < len(q.Targets):
		return startOffset(q.Targets[i].X)
	case len(q.Targets) > 0:
		return startOffset(q.Targets[len(q.Targets)-1].X) // columns expanded from a star have the position of the star
	}
	return q.Pos()
}
