// Package match plans GRAPH_TABLE and the table functions over property graphs.
//
// A path pattern of fixed length whose elements each match one table in one direction becomes plain
// joins, which the optimizer orders like any others. Every other path pattern becomes a
// logical.Traversal, and later a node of package traverse. Patterns that share a variable are joined
// on the identity of its element.
//
// The package leaves names, types, privileges and row policies to the planner, which it reaches through
// Binder. It binds a property only when the query refers to it, so that a query needs privileges only
// on the columns that it uses. Nothing in the package is safe for concurrent use.
package match

import (
	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Binder is the planner's binder for one item of FROM. Offsets are byte offsets into the statement, or -1.
type Binder interface {
	Errorf(offset int, code dberr.Code, format string, args ...any) *dberr.Error
	Optimizer() *optimize.Optimizer
	// OpenTable starts a read of an element table, with the privileges and policies of the current role.
	OpenTable(e *graphdef.Element) (Table, error)
	// TypeOf returns the type of an expression over an element table. It requires no privilege.
	TypeOf(e *graphdef.Element, x ast.Expr) (value.Type, error)

	// Declare makes a variable visible to the expressions that are bound afterwards.
	Declare(name string, v Variable)
	BindExpr(x ast.Expr) (expr.Expr, error)
	BindCondition(x ast.Expr) (expr.Expr, error)
	// BindColumn binds an entry of COLUMNS, and returns it with its name.
	BindColumn(t ast.Target) (expr.Expr, string, error)
	Coerce(x expr.Expr, to value.Type, offset int) (expr.Expr, error)
	// Unify converts the expressions to their common type, in place.
	Unify(what string, xs []expr.Expr) (value.Type, error)
	Equal(l, r expr.Expr) (expr.Expr, error)
}

// Table is a read of an element table.
type Table interface {
	Rel() logical.Rel
	// Bind binds an expression of the graph's definition over the rows of Rel.
	Bind(x ast.Expr) (expr.Expr, error)
}

// Variable is a variable of a graph pattern.
type Variable interface {
	// Property binds variable.name.
	Property(name string, offset int) (expr.Expr, error)
	// PathLength binds path_length(variable).
	PathLength(offset int) (expr.Expr, error)
}

// source is the read of one element table for one vertex pattern or edge pattern.
type source struct {
	*graphdef.Element
	table Table
	rel   *logical.Project
	// key and ends hold the columns of rel for the element's key and, for an edge, its two vertices.
	// An edge has no key here unless the query needs it.
	key  []logical.Column
	ends [2][]logical.Column
	// bound holds the columns of rel that are plain table columns.
	bound map[*catalog.Column]logical.Column
}

func openSource(b Binder, e *graphdef.Element) (s *source, err error) {
	if err := e.CheckKeys(); err != nil {
		return nil, err
	}
	s = &source{Element: e, bound: map[*catalog.Column]logical.Column{}}
	if s.table, err = b.OpenTable(e); err != nil {
		return nil, err
	}
	if s.rel = (&logical.Project{Input: s.table.Rel()}); !e.IsEdge() {
		return s, s.bindKey(b)
	}
	for i := 0; err == nil && i < len(s.ends); i++ {
		s.ends[i], err = s.bindColumns(b, e.Ends[i].Columns)
	}
	return s, err
}

func (s *source) bindKey(b Binder) (err error) {
	s.key, err = s.bindColumns(b, s.Key)
	return err
}

func (s *source) bindColumns(b Binder, columns []*catalog.Column) (out []logical.Column, _ error) {
	for _, c := range columns {
		if _, ok := s.bound[c]; !ok {
			x, err := s.table.Bind(graphdef.ColumnRef(c.Name))
			if err != nil {
				return nil, err
			}
			s.bound[c] = b.Optimizer().NewColumn(s.Name+"."+c.Name, x.Type())
			s.provide(s.bound[c], x)
		}
		out = append(out, s.bound[c])
	}
	return out, nil
}

// provide adds an output column to the read.
func (s *source) provide(c logical.Column, x expr.Expr) {
	s.rel.Exprs, s.rel.Out = append(s.rel.Exprs, x), append(s.rel.Out, c)
}

// showsAllRows reports whether the read returns every row of a table.
func (s *source) showsAllRows() bool {
	scan, ok := s.table.Rel().(*logical.Scan)
	return ok && len(scan.Policy) == 0 && s.Table.View == nil
}

func openSources(b Binder, tables []*graphdef.Element) (all []*source, _ error) {
	for _, e := range tables {
		s, err := openSource(b, e)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// inputOf returns the input of a traversal that reads the sources.
func inputOf(sources []*source) (in logical.TraversalInput) {
	for _, s := range sources {
		in.Tables = append(in.Tables, s.rel)
	}
	return in
}
