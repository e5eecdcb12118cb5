package planner

import (
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/sql/expr"
)

// subqueryClasses recognizes a subquery that a query repeats, for example in its select list and in
// GROUP BY. Each repetition is bound separately, because later steps rewrite subqueries in place, and
// all of them get the same expr.Subquery.Class.
//
// Two subqueries are the same if their texts are, after every column name has been replaced by the
// column that it resolved to. So "kind" and "k.kind" match, as they do in PostgreSQL.
type subqueryClasses struct {
	columns map[*ast.ColumnRef]int // the IDs of the columns that names in subqueries resolved to
	classes map[subqueryKey]subqueryClass
}

type subqueryKey struct {
	query *grouping // identifies the enclosing query
	text  string
}

type subqueryClass struct {
	number int
	first  *ast.Select
}

// matchesSubqueries reports whether a subquery in s may have to be matched with another one.
func (s *scope) matchesSubqueries() bool {
	return s.group != nil && (s.group.matches || s.inAgg) && s.clause != clauseWhere
}

// bindClassified binds q, a subquery of s, in its scope inner. It also returns the subquery's class.
func (b *binder) bindClassified(s, inner *scope, q *ast.Select) (r logical.Rel, class int, err error) {
	if !s.matchesSubqueries() {
		r, err = b.bindQuery(inner, q, nil)
		return r, 0, err
	}
	if b.repeated == nil {
		b.repeated = &subqueryClasses{columns: map[*ast.ColumnRef]int{}, classes: map[subqueryKey]subqueryClass{}}
	}
	firstColumn := b.opt.NextColumnID()
	if r, err = b.bindQuery(inner, q, nil); err != nil || b.opt.CallsVolatile(r) {
		return r, 0, err
	}
	key := subqueryKey{s.group, b.repeated.canonicalText(q, firstColumn)}
	c, seen := b.repeated.classes[key]
	switch d := b.defining; {
	case !seen:
		c = subqueryClass{len(b.repeated.classes) + 1, q}
		b.repeated.classes[key] = c
	case d != nil: // a view stores each subquery with aliases of its own, which would no longer match
		d.swaps[q] = d.replaceNode(c.first)
	}
	return r, c.number, nil
}

// noteColumn records that a name resolved to x. c may be nil.
func (c *subqueryClasses) noteColumn(name *ast.ColumnRef, x expr.Expr) {
	if col, ok := x.(*expr.Column); ok && c != nil {
		c.columns[name] = col.Index
	}
}

// canonicalText prints q with numbers for columns. The subquery's own columns, whose IDs start at
// firstColumn, are numbered from there, so they have the same numbers in each repetition.
func (c *subqueryClasses) canonicalText(q *ast.Select, firstColumn int) string {
	return format.Query(q, func(node any) any {
		name, _ := node.(*ast.ColumnRef)
		switch id, ok := c.columns[name]; {
		case !ok:
			return node
		case id < firstColumn:
			return &ast.ColumnRef{Parts: []string{"", "outer", itoa(id)}}
		default:
			return &ast.ColumnRef{Parts: []string{"", "own", itoa(id - firstColumn)}}
		}
	})
}
