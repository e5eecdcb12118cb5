package planner

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// cte is one query of a WITH.
type cte struct {
	name  string
	stmt  *ast.Select
	write ast.Stmt // instead of stmt
	cols  []string
	ctes  *cteScope // what its own query sees
	out   []relCol  // names and types of its columns
	rel   rel       // bound; used as it is by the only user
	uses  int
	// shared queries are read once per execution: their number among the plan's,
	// -1 while undecided.
	number     int
	always     bool // MATERIALIZED
	never      bool
	correlated bool
	names      colset        // see mentioned
	locks      bool          // its query locks rows
	volatile   bool          // its query calls a volatile function
	lazy       bool          // it is shared, and read no further than a user asks
	working    *recursiveRel // set while the recursive term is bound
	// around is the scope of WITH while the query is not bound: with RECURSIVE one
	// further on may be used before its turn.
	around  *scope
	binding bool
	offset  int
}

// cteScope is a chain of CTEs, newest first.
type cteScope struct {
	next *cteScope
	cte  *cte
}

func (s *cteScope) find(name string) *cte {
	for ; s != nil; s = s.next {
		if s.cte.name == name {
			return s.cte
		}
	}
	return nil
}

func (s *cteScope) has(c *cte) bool { return s != nil && (s.cte == c || s.next.has(c)) }

// with binds the CTEs of a query into its scope.
func (b *binder) with(s *scope, w *ast.With) error {
	if w == nil {
		return nil
	}
	seen := map[string]bool{}
	var list []*cte
	for i := range w.CTEs {
		c := &w.CTEs[i]
		if seen[c.Name] {
			return b.errorf(c.Pos(), dberr.DuplicateAlias, "WITH query name \"%s\" specified more than once", c.Name)
		}
		seen[c.Name] = true
		q, reads := c.Stmt.(*ast.Select)
		if c.Search != nil || c.Cycle != nil {
			return b.unsupported(c.Pos(), "SEARCH and CYCLE are not supported")
		}
		n := &cte{name: c.Name, stmt: q, cols: c.Columns, ctes: s.ctes, number: -1, around: s, offset: c.Pos(),
			always: c.Materialize == ast.MaterializeAlways, never: c.Materialize == ast.MaterializeNever}
		if !reads {
			if err := b.mayWrite(w, c); err != nil {
				return err
			}
			n.write = c.Stmt
		}
		if b.parts != nil && b.parts.with == w { // a write is lowered before all uses are counted
			n.always, n.never = true, false
		}
		list = append(list, n)
		if !w.Recursive {
			if err := b.bindCTE(n, false); err != nil {
				return err
			}
		}
		s.ctes = &cteScope{next: s.ctes, cte: n}
	}
	if !w.Recursive {
		return nil
	}
	for _, n := range list {
		n.ctes = s.ctes
	}
	for _, n := range list {
		if err := b.bindCTE(n, true); err != nil {
			return err
		}
	}
	return nil
}

// bindCTE binds a query of WITH unless it is bound.
func (b *binder) bindCTE(n *cte, recursive bool) error {
	switch {
	case n.around == nil:
		return nil
	case n.binding && n.write != nil:
		return b.errorf(n.offset, dberr.InvalidRecursion, "recursive query \"%s\" must not contain data-modifying statements", n.name)
	case n.binding:
		return b.unsupported(n.offset, "mutual recursion between WITH items is not implemented")
	}
	n.binding = true
	inner := &scope{parent: n.around, ctes: n.ctes, part: true}
	var err error
	if n.write != nil {
		err = b.writeCTE(n)
	} else if recursive && mentions(n.stmt, n.name) {
		err = b.recursive(inner, n, n.stmt, n.offset)
	} else {
		n.rel, err = b.query(inner, n.stmt, nil)
	}
	if err != nil {
		return err
	}
	n.correlated, n.locks, n.volatile = inner.correlated, locks(n.rel), b.callsVolatile(n.rel)
	n.out = append([]relCol(nil), n.rel.cols()...)
	if len(n.cols) > len(n.out) {
		return b.errorf(n.offset, dberr.InvalidColumnReference, "WITH query \"%s\" has %d columns available but %d columns specified", n.name, len(n.out), len(n.cols))
	}
	for j, name := range n.cols {
		n.out[j].name = name
	}
	n.around = nil
	b.allCTEs = append(b.allCTEs, n)
	return nil
}

// useCTE reads a CTE in FROM. Every use has columns of its own.
func (b *binder) useCTE(s *scope, c *cte, t *ast.Table) (rel, *scopeItem, error) {
	if err := b.bindCTE(c, true); err != nil {
		return nil, nil, err
	}
	if c.write != nil && len(c.out) == 0 {
		return nil, nil, b.unsupported(t.Pos(), "WITH query \"%s\" does not have a RETURNING clause", c.name)
	}
	c.uses++
	for ; c.correlated && s != nil && s.ctes.has(c); s = s.parent { // up to the query of its WITH
		s.correlated = true
	}
	var out []relCol
	for _, col := range c.out {
		n := b.newCol(col.name, col.typ)
		if row := b.rows[col.id]; row != nil {
			b.noteRow(n.id, row)
		}
		out = append(out, n)
	}
	it := itemOf(c.name, "", out)
	if c.working != nil {
		// Within the recursive term: the rows of the step before.
		if c.working.used {
			return nil, nil, b.errorf(t.Pos(), dberr.InvalidRecursion, "recursive reference to query \"%s\" must not appear more than once", c.name)
		}
		c.working.used, it.working = true, true
		return &workRel{rec: c.working, out: out}, it, b.alias(it, &t.Alias, c.name)
	}
	return &cteRel{cte: c, out: out}, it, b.alias(it, &t.Alias, c.name)
}

// recursive binds a query that refers to itself: a term that does not, UNION
// [ALL] one that does.
func (b *binder) recursive(s *scope, n *cte, q *ast.Select, offset int) error {
	if q.Op != ast.Union || mentions(q.Left, n.name) {
		return b.errorf(offset, dberr.InvalidRecursion, "recursive query \"%s\" does not have the form non-recursive-term UNION [ALL] recursive-term", n.name)
	}
	switch {
	case len(q.OrderBy) > 0:
		return b.unsupported(start(q.OrderBy[0].X), "ORDER BY in a recursive query is not implemented")
	case q.Offset != nil:
		return b.unsupported(start(q.Offset), "OFFSET in a recursive query is not implemented")
	case q.Limit != nil:
		return b.unsupported(start(q.Limit), "LIMIT in a recursive query is not implemented")
	case len(q.Locking) > 0:
		return b.unsupported(q.Locking[0].Pos(), "FOR UPDATE/SHARE in a recursive query is not implemented")
	}
	if err := b.with(s, q.With); err != nil {
		return err
	}
	first, err := b.query(&scope{parent: s, ctes: s.ctes}, q.Left, nil)
	if err != nil {
		return err
	}
	rec := &recursiveRel{name: n.name, all: q.All, first: first}
	for i, c := range first.cols() {
		name := c.name
		if i < len(n.cols) {
			name = n.cols[i]
		}
		rec.out = append(rec.out, b.newCol(name, c.typ))
		if !q.All && !value.Orderable(c.typ) {
			return b.unsupported(q.Pos(), "could not implement recursive UNION: all column datatypes must be hashable")
		}
	}
	self := *n
	self.out, self.working, self.around = rec.out, rec, nil
	inner := &scope{parent: s, ctes: &cteScope{next: s.ctes, cte: &self}}
	if rec.step, err = b.query(inner, q.Right, typesOf(rec.out)); err != nil {
		return err
	}
	if inner.correlated {
		s.correlated = true
	}
	step := rec.step.cols()
	if len(step) != len(rec.out) {
		return b.errorf(setOffset(q.Right), dberr.SyntaxError, "each UNION query must have the same number of columns")
	}
	xs := make([]expr.Expr, len(step))
	for i := range step {
		t, err := expr.CommonType("UNION", []value.Type{rec.out[i].typ, step[i].typ})
		if err != nil {
			return b.at(err, targetOffset(q.Right, i))
		}
		if t.Bare() != rec.out[i].typ.Bare() {
			return b.errorf(targetOffset(q.Left, i), dberr.DatatypeMismatch, "recursive query \"%s\" column %d has type %s in non-recursive term but type %s overall", n.name, i+1, value.FormatType(rec.out[i].typ), value.FormatType(t)).
				WithHint("Cast the output of the non-recursive term to the correct type.")
		}
		xs[i] = step[i].column()
		if step[i].typ != rec.out[i].typ {
			if xs[i], err = b.coerce(xs[i], rec.out[i].typ, expr.Implicit, targetOffset(q.Right, i)); err != nil {
				return err
			}
		}
	}
	rec.step = b.converted(rec.step, xs)
	n.rel = rec
	return nil
}

// mentions reports whether a query names a table that could be itself.
func mentions(q *ast.Select, name string) bool {
	if q == nil {
		return false
	}
	if q.Op != ast.NoSetOp {
		return mentions(q.Left, name) || mentions(q.Right, name)
	}
	var inTable func(t ast.TableExpr) bool
	inTable = func(t ast.TableExpr) bool {
		switch t := t.(type) {
		case *ast.Table:
			return t.Name.Schema == "" && t.Name.Name == name
		case *ast.SubqueryTable:
			return mentions(t.Query, name)
		case *ast.Join:
			return inTable(t.Left) || inTable(t.Right)
		}
		return false
	}
	for _, t := range q.From {
		if inTable(t) {
			return true
		}
	}
	return false
}
