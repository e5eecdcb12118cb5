package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// withQuery is one query of a WITH clause, with the state that binding it needs.
type withQuery struct {
	logical.CTE
	stmt    *ast.Select
	write   ast.Stmt // set instead of stmt for INSERT, UPDATE and DELETE
	cols    []string
	ctes    *cteScope          // the WITH queries that this query can refer to
	out     []logical.Column   // names and types of its columns
	working *logical.Recursive // set while the recursive term is bound
	// around is the scope of the WITH clause until the query is bound. With RECURSIVE,
	// an earlier query may refer to a later one.
	around  *scope
	binding bool
	offset  int
}

// cteScope is a chain of CTEs, newest first.
type cteScope struct {
	next *cteScope
	cte  *withQuery
}

func (s *cteScope) find(name string) *withQuery {
	for ; s != nil; s = s.next {
		if s.cte.Name == name {
			return s.cte
		}
	}
	return nil
}

func (s *cteScope) has(c *withQuery) bool { return s != nil && (s.cte == c || s.next.has(c)) }

// bindWith binds the queries of a WITH clause and adds them to the scope s.
func (b *binder) bindWith(s *scope, w *ast.With) error {
	if w == nil {
		return nil
	}
	seen := map[string]bool{}
	var list []*withQuery
	for i := range w.CTEs {
		c := &w.CTEs[i]
		if seen[c.Name] {
			return b.errorf(c.Pos(), dberr.DuplicateAlias, "WITH query name \"%s\" specified more than once", c.Name)
		}
		seen[c.Name] = true
		q, reads := c.Stmt.(*ast.Select)
		if c.Search != nil || c.Cycle != nil {
			return b.unsupportedError(c.Pos(), "SEARCH and CYCLE are not supported")
		}
		n := &withQuery{stmt: q, cols: c.Columns, ctes: s.ctes, around: s, offset: c.Pos()}
		n.CTE = logical.CTE{Name: c.Name, Number: -1, Materialized: c.Materialize == ast.MaterializeAlways, NotMaterialized: c.Materialize == ast.MaterializeNever}
		if !reads {
			if err := b.checkWriteInWith(w, c); err != nil {
				return err
			}
			n.write = c.Stmt
		}
		if b.parts != nil && b.parts.with == w { // Materialize the CTE, because a write is lowered before all uses are counted.
			n.Materialized, n.NotMaterialized = true, false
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

// bindCTE binds a WITH query unless it is already bound.
func (b *binder) bindCTE(n *withQuery, recursive bool) error {
	switch {
	case n.around == nil:
		return nil
	case n.binding && n.write != nil:
		return b.errorf(n.offset, dberr.InvalidRecursion, "recursive query \"%s\" must not contain data-modifying statements", n.Name)
	case n.binding:
		return b.unsupportedError(n.offset, "mutual recursion between WITH items is not implemented")
	}
	n.binding = true
	inner := &scope{parent: n.around, ctes: n.ctes, part: true}
	var err error
	if n.write != nil {
		err = b.writeCTE(n)
	} else if recursive && mentionsTable(n.stmt, n.Name) {
		err = b.bindRecursive(inner, n, n.stmt, n.offset)
	} else {
		n.Rel, err = b.bindQuery(inner, n.stmt, nil)
	}
	if err != nil {
		return err
	}
	n.Correlated, n.Locks, n.Volatile = inner.correlated, logical.LocksRows(n.Rel), b.opt.CallsVolatile(n.Rel)
	n.out = append([]logical.Column(nil), n.Rel.Columns()...)
	if len(n.cols) > len(n.out) {
		return b.errorf(n.offset, dberr.InvalidColumnReference, "WITH query \"%s\" has %d columns available but %d columns specified", n.Name, len(n.out), len(n.cols))
	}
	for j, name := range n.cols {
		n.out[j].Name = name
	}
	n.around = nil
	b.allCTEs = append(b.allCTEs, n)
	return nil
}

// useCTE binds a reference to a CTE in FROM. Each reference gets its own column IDs.
func (b *binder) useCTE(s *scope, c *withQuery, t *ast.Table) (logical.Rel, *scopeItem, error) {
	if err := b.bindCTE(c, true); err != nil {
		return nil, nil, err
	}
	if c.write != nil && len(c.out) == 0 {
		return nil, nil, b.unsupportedError(t.Pos(), "WITH query \"%s\" does not have a RETURNING clause", c.Name)
	}
	c.Uses++
	for ; c.Correlated && s != nil && s.ctes.has(c); s = s.parent { // mark the scopes up to the query that has the WITH clause
		s.correlated = true
	}
	var out []logical.Column
	for _, col := range c.out {
		n := b.opt.NewColumn(col.Name, col.Type)
		if row := b.rows[col.ID]; row != nil {
			b.noteRow(n.ID, row)
		}
		out = append(out, n)
	}
	it := itemOf(c.Name, "", out)
	if c.working != nil {
		// Within the recursive term, the name refers to the work table.
		if c.working.Used {
			return nil, nil, b.errorf(t.Pos(), dberr.InvalidRecursion, "recursive reference to query \"%s\" must not appear more than once", c.Name)
		}
		c.working.Used, it.working = true, true
		return &logical.WorkRead{Recursive: c.working, Out: out}, it, b.applyAlias(it, &t.Alias, c.Name)
	}
	return &logical.CTERead{CTE: &c.CTE, Out: out}, it, b.applyAlias(it, &t.Alias, c.Name)
}

// bindRecursive binds a recursive WITH query, which must have the form non-recursive-term UNION [ALL]
// recursive-term.
func (b *binder) bindRecursive(s *scope, n *withQuery, q *ast.Select, offset int) error {
	if q.Op != ast.Union || mentionsTable(q.Left, n.Name) {
		return b.errorf(offset, dberr.InvalidRecursion, "recursive query \"%s\" does not have the form non-recursive-term UNION [ALL] recursive-term", n.Name)
	}
	switch {
	case len(q.OrderBy) > 0:
		return b.unsupportedError(startOffset(q.OrderBy[0].X), "ORDER BY in a recursive query is not implemented")
	case q.Offset != nil:
		return b.unsupportedError(startOffset(q.Offset), "OFFSET in a recursive query is not implemented")
	case q.Limit != nil:
		return b.unsupportedError(startOffset(q.Limit), "LIMIT in a recursive query is not implemented")
	case len(q.Locking) > 0:
		return b.unsupportedError(q.Locking[0].Pos(), "FOR UPDATE/SHARE in a recursive query is not implemented")
	}
	if err := b.bindWith(s, q.With); err != nil {
		return err
	}
	first, err := b.bindQuery(&scope{parent: s, ctes: s.ctes}, q.Left, nil)
	if err != nil {
		return err
	}
	rec := &logical.Recursive{Name: n.Name, All: q.All, First: first}
	for i, c := range first.Columns() {
		name := c.Name
		if i < len(n.cols) {
			name = n.cols[i]
		}
		rec.Out = append(rec.Out, b.opt.NewColumn(name, c.Type))
		if !q.All && !value.Orderable(c.Type) {
			return b.unsupportedError(q.Pos(), "could not implement recursive UNION: all column datatypes must be hashable")
		}
	}
	self := *n
	self.out, self.working, self.around = rec.Out, rec, nil
	inner := &scope{parent: s, ctes: &cteScope{next: s.ctes, cte: &self}}
	if rec.Step, err = b.bindQuery(inner, q.Right, logical.TypesOf(rec.Out)); err != nil {
		return err
	}
	if inner.correlated {
		s.correlated = true
	}
	step := rec.Step.Columns()
	if len(step) != len(rec.Out) {
		return b.errorf(setOffset(q.Right), dberr.SyntaxError, "each UNION query must have the same number of columns")
	}
	xs := make([]expr.Expr, len(step))
	for i := range step {
		t, err := expr.CommonType("UNION", []value.Type{rec.Out[i].Type, step[i].Type})
		if err != nil {
			return b.withPosition(err, targetOffset(q.Right, i))
		}
		// If only the non-recursive term had a typmod, it would round or truncate the values of the
		// recursive term.
		if want := rec.Out[i].Type; t.Bare() != want.Bare() || want.Mod != 0 && t != want {
			return b.errorf(targetOffset(q.Left, i), dberr.DatatypeMismatch, "recursive query \"%s\" column %d has type %s in non-recursive term but type %s overall", n.Name, i+1, value.FormatType(rec.Out[i].Type), value.FormatType(t)).
				WithHint("Cast the output of the non-recursive term to the correct type.")
		}
		xs[i] = step[i].Ref()
		if step[i].Type != rec.Out[i].Type {
			if xs[i], err = b.coerce(xs[i], rec.Out[i].Type, expr.Implicit, targetOffset(q.Right, i)); err != nil {
				return err
			}
		}
	}
	rec.Step = b.projectConverted(rec.Step, xs)
	n.Rel = rec
	return nil
}

// mentionsTable reports whether the FROM clauses of q contain the unqualified table name.
func mentionsTable(q *ast.Select, name string) bool {
	if q == nil {
		return false
	}
	if q.Op != ast.NoSetOp {
		return mentionsTable(q.Left, name) || mentionsTable(q.Right, name)
	}
	var inTable func(t ast.TableExpr) bool
	inTable = func(t ast.TableExpr) bool {
		switch t := t.(type) {
		case *ast.Table:
			return t.Name.Schema == "" && t.Name.Name == name
		case *ast.SubqueryTable:
			return mentionsTable(t.Query, name)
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
