package planner

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// values binds VALUES: its rows have the common types of their columns.
func (b *binder) values(s *scope, q *ast.Select, want []value.Type) (rel, error) {
	s.clause = clauseValues
	n := len(q.Values[0])
	rows := make([][]expr.Expr, len(q.Values))
	for i, row := range q.Values {
		if len(row) != n {
			return nil, b.errorf(start(row[0]), dberr.SyntaxError, "VALUES lists must all be the same length")
		}
		rows[i] = make([]expr.Expr, n)
		for j, e := range row {
			x, err := b.expr(s, e)
			if err != nil {
				return nil, err
			}
			rows[i][j] = x
		}
	}
	v := &valuesRel{rows: rows}
	col := make([]expr.Expr, len(rows))
	offsets := make([]int, len(rows))
	for j := range n {
		for i := range rows {
			col[i], offsets[i] = rows[i][j], start(q.Values[i][j])
		}
		t, err := b.unifyColumn("VALUES", col, offsets, j, want)
		if err != nil {
			return nil, err
		}
		for i := range rows {
			rows[i][j] = col[i]
		}
		v.out = append(v.out, b.newCol("column"+itoa(j+1), t))
	}
	if len(q.Locking) > 0 {
		return nil, b.unsupported(-1, "%s cannot be applied to VALUES", lockName(q.Locking[0].Strength))
	}
	return b.orderOutput(s, q, v)
}

// unifyColumn converts a column of VALUES; one of undecided literals only takes
// the type that is wanted.
func (b *binder) unifyColumn(what string, col []expr.Expr, offsets []int, j int, want []value.Type) (value.Type, error) {
	open := true
	for _, x := range col {
		open = open && undecided(x.Type())
	}
	if !open {
		return b.unify(what, col, offsets)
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
func (b *binder) setOperation(s *scope, q *ast.Select, want []value.Type) (rel, error) {
	names := [...]string{ast.Union: "UNION", ast.Intersect: "INTERSECT", ast.Except: "EXCEPT"}
	kinds := [...]setKind{ast.Union: unionSet, ast.Intersect: intersectSet, ast.Except: exceptSet}
	what := names[q.Op]
	if len(q.Locking) > 0 {
		return nil, b.unsupported(-1, "%s is not allowed with UNION/INTERSECT/EXCEPT", lockName(q.Locking[0].Strength))
	}
	side := func(q *ast.Select) (rel, error) {
		inner := &scope{parent: s.parent, ctes: s.ctes, open: true}
		r, err := b.query(inner, q, nil)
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
	lc, rc := l.cols(), r.cols()
	if len(lc) != len(rc) {
		return nil, b.errorf(setOffset(q.Right), dberr.SyntaxError, "each %s query must have the same number of columns", what)
	}
	out := &setRel{kind: kinds[q.Op], all: q.All}
	lx, rx := make([]expr.Expr, len(lc)), make([]expr.Expr, len(rc))
	for i := range lc {
		t, err := expr.CommonType(what, []value.Type{lc[i].typ, rc[i].typ})
		if err != nil {
			return nil, b.at(err, targetOffset(q.Right, i))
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
		out.out = append(out.out, b.newCol(lc[i].name, t))
	}
	out.l, out.r = b.converted(l, lx), b.converted(r, rx)
	return b.orderOutput(s, q, out)
}

// sideColumn converts a column of one side of a set operation.
func (b *binder) sideColumn(side rel, c relCol, t value.Type, offset int) (expr.Expr, error) {
	if undecided(c.typ) {
		err := b.decide(side, c.id, t, offset)
		c.typ = t
		return c.column(), err
	}
	return b.coerce(c.column(), t, expr.Implicit, offset)
}

// decide gives a type to a literal or parameter that a SELECT list left open: the
// column id of r.
func (b *binder) decide(r rel, id int, t value.Type, offset int) error {
	p, ok := r.(*projectRel)
	if !ok {
		return b.decide(inputs(r)[0], id, t, offset)
	}
	for i := range p.out {
		if p.out[i].id != id {
			continue
		}
		var err error
		if c, ok := p.exprs[i].(*expr.Column); ok {
			err = b.decide(p.in, c.Index, t, offset)
			p.exprs[i] = &expr.Column{Index: c.Index, Typ: t, Name: c.Name}
		} else {
			p.exprs[i], err = b.coerce(p.exprs[i], t, expr.Implicit, offset)
		}
		p.out[i].typ = t
		return err
	}
	return nil
}

// undecided tells of the type of a literal or parameter that has none yet.
func undecided(t value.Type) bool { return t.Kind == value.Unknown || t.Kind == value.Null }

// converted projects in to xs, unless these are its columns.
func (b *binder) converted(in rel, xs []expr.Expr) rel {
	same := true
	for i, x := range xs {
		_, ok := x.(*expr.Column)
		same = same && ok && x.Type() == in.cols()[i].typ
	}
	if same {
		return in
	}
	p := &projectRel{in: in, exprs: xs}
	for _, x := range xs {
		p.out = append(p.out, b.newCol("", x.Type()))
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
		return start(q.Targets[i].X)
	case len(q.Targets) > 0:
		return start(q.Targets[len(q.Targets)-1].X) // a star's columns stand where it does
	}
	return q.Pos()
}
