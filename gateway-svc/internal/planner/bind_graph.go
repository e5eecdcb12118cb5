package planner

import (
	"cmp"
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/graph/match"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/planner/optimize"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// graphBinder binds an item of FROM that reads a property graph. It implements match.Binder.
type graphBinder struct {
	b *binder
	// around holds the items to the left, which the item may refer to. inner holds the variables.
	around, inner *scope
}

// graphVariable is what a scopeItem has instead of columns if it is a variable of a graph pattern.
type graphVariable struct {
	match.Variable
	stored string // the variable's name in the stored form of the view that is being defined
}

func newGraphBinder(b *binder, s *scope, left []*scopeItem) graphBinder {
	around := lateralScope(s, left, true)
	return graphBinder{b, around, &scope{parent: around, ctes: s.ctes, clause: clauseGraph}}
}

// bindTable binds GRAPH_TABLE. Its results are those of binder.fromItem.
func (g graphBinder) bindTable(s *scope, t *ast.GraphTable) (logical.Rel, []*scopeItem, bool, error) {
	c, err := g.b.findRelation(&t.Graph)
	if err != nil {
		return nil, nil, false, err
	}
	graph, err := g.openGraph(c, t.Graph.Pos())
	if err != nil {
		return nil, nil, false, err
	}
	r, columns, err := match.BindTable(g, graph, t)
	if err != nil {
		return nil, nil, false, err
	}
	it, err := g.finishItem(s, r, "graph_table", &t.Alias)
	if d := g.b.defining; d != nil && err == nil {
		stored := *t
		stored.Columns, stored.Alias, d.swaps[t] = columns, d.assignAlias(it, t.Alias.Columns != nil), &stored
		d.view.Sources, d.read = append(d.view.Sources, catalog.ViewSource{ID: c.ID, Alias: stored.Alias.Name}), append(d.read, nil)
		for _, path := range t.Paths {
			renamed := *path
			renamed.Variable, d.swaps[path] = g.storedName(path.Variable), &renamed
			g.renameElements(path.Elements)
		}
	}
	return r, []*scopeItem{it}, g.inner.correlated, err
}

// storedName returns the name of a variable in the stored form of a view. Like the aliases of tables,
// it is unique in the whole query.
func (g graphBinder) storedName(variable string) string {
	if at := slices.IndexFunc(g.inner.items, func(it *scopeItem) bool { return it.name == variable }); at >= 0 {
		return g.inner.items[at].variable.stored
	}
	return ""
}

func (g graphBinder) renameElements(elements []*ast.PathElement) {
	for _, e := range elements {
		renamed := *e
		renamed.Variable, g.b.defining.swaps[e] = g.storedName(e.Variable), &renamed
		g.renameElements(e.Elements)
	}
}

func (g graphBinder) openGraph(c *catalog.Collection, offset int) (*graphdef.Graph, error) {
	if !c.IsGraph() {
		return nil, g.b.errorf(offset, dberr.WrongObjectType, "\"%s\" is not a property graph", c.Name)
	}
	g.b.requirePrivilege(g.b.newRelationUse(c), catalog.SelectPrivilege)
	if err := g.b.countView(c); err != nil {
		return nil, err
	}
	for _, s := range c.View.Sources { // The plan also depends on the names of tables that it does not read.
		if table := g.b.Snapshot.Collection(s.ID); table != nil {
			g.b.addDependency(table)
		}
	}
	return graphdef.Open(g.b.Snapshot, c, nil)
}

func (g graphBinder) finishItem(s *scope, r logical.Rel, name string, alias *ast.Alias) (*scopeItem, error) {
	s.correlated = s.correlated || g.around.correlated
	it := itemOf(name, "", r.Columns())
	return it, g.b.applyAlias(it, alias, name)
}

// graphCall returns the call in t if it has the name of a table function over graphs, and nil otherwise.
func graphCall(t *ast.FuncTable) *ast.Func {
	if call, ok := t.Funcs[0].Func.(*ast.Func); ok && match.IsFunction(call) {
		return call
	}
	return nil
}

// bindFunction binds a call that graphCall has returned. If its first argument names no graph, it may
// be the call of a user-defined function with the same name.
func (g graphBinder) bindFunction(s *scope, t *ast.FuncTable, call *ast.Func) (logical.Rel, []*scopeItem, bool, error) {
	c, err := g.graphOfCall(call)
	if err != nil || !c.IsGraph() {
		r, items, lateral, plain := g.b.funcTable(s, t, g.around.items)
		if dberr.CodeOf(plain) != dberr.UndefinedFunction {
			return r, items, lateral, plain
		}
	}
	if err != nil {
		return nil, nil, false, err
	}
	if len(t.Funcs) > 1 || t.Ordinality || len(t.Defs)+len(t.Funcs[0].Defs) > 0 || call.Variadic || call.Distinct || call.OrderBy != nil {
		return nil, nil, false, g.b.unsupportedError(call.Pos(), "%s must be a plain call, without ROWS FROM, WITH ORDINALITY or a column definition list", call.Name)
	}
	graph, err := g.openGraph(c, startOffset(call.Args[0]))
	if err != nil {
		return nil, nil, false, err
	}
	if d := g.b.defining; d != nil {
		d.view.Sources, d.read = append(d.view.Sources, catalog.ViewSource{ID: c.ID}), append(d.read, nil)
		d.swaps[call.Args[0]] = &ast.Param{Number: len(d.view.Sources)}
	} else if d := g.b.routines.body; d != nil && g.b.inViews == 0 {
		name := viewdef.Qualified(c.Schema, c.Name)
		d.view.Sources = append(d.view.Sources, catalog.ViewSource{ID: c.ID, Alias: name})
		d.swaps[call.Args[0]] = &ast.Cast{X: &ast.Literal{Kind: ast.StringLiteral, Text: name}, Type: &ast.TypeName{Name: "regclass"}}
	}
	g.inner.clause = clauseFunctionFrom
	r, err := match.BindFunction(g, graph, call)
	if err != nil {
		return nil, nil, false, err
	}
	it, err := g.finishItem(s, r, call.Name, &t.Alias)
	return r, []*scopeItem{it}, g.inner.correlated, err
}

// graphOfCall returns the relation that the first argument of a call names. The argument must be a
// constant, because the privileges and policies of a statement are fixed when it is planned.
func (g graphBinder) graphOfCall(call *ast.Func) (*catalog.Collection, error) {
	var arg ast.Expr
	if len(call.Args) > 0 {
		arg = call.Args[0]
	}
	if named, ok := arg.(*ast.NamedArg); ok && named.Name == "graph" {
		arg = named.X
	}
	cast, isCast := arg.(*ast.Cast)
	if isCast && cast.Type.Name == "regclass" {
		arg = cast.X
	}
	l, ok := arg.(*ast.Literal)
	if !ok || l.Kind != ast.StringLiteral {
		return nil, g.b.unsupportedError(call.Pos(), "the first argument of %s must be a string constant that names a property graph", call.Name)
	}
	if id, err := strconv.ParseUint(l.Text, 10, 32); err == nil && isCast {
		if c := g.b.Snapshot.Collection(catalog.ID(id)); c != nil {
			g.b.addDependency(c)
			return c, nil
		}
	}
	name := ast.Name{At: l.At, Name: l.Text}
	if x, err := sql.ParseExpr(l.Text); err == nil {
		if ref, ok := x.(*ast.ColumnRef); ok && !ref.Star && len(ref.Parts) <= 3 {
			parts := append([]string{"", ""}, ref.Parts...)[len(ref.Parts)-1:]
			name.Catalog, name.Schema, name.Name = parts[0], parts[1], parts[2]
		}
	}
	return g.b.findRelation(&name)
}

// bindPathLength binds path_length(variable). It returns nil if e is any other call.
func bindPathLength(b *binder, s *scope, e *ast.Func) (expr.Expr, error) {
	if e.Name != "path_length" || len(e.Args) != 1 || e.Over != nil {
		return nil, nil
	}
	ref, ok := e.Args[0].(*ast.ColumnRef)
	if !ok || ref.Star || len(ref.Parts) != 1 {
		return nil, nil
	}
	it, level, _ := b.findItem(s, "", ref.Parts[0], ref.Pos())
	if it == nil || it.variable == nil {
		return nil, nil
	}
	if markCorrelated(s, level); b.defining != nil {
		b.defining.swaps[ref] = &ast.ColumnRef{Parts: []string{it.variable.stored}}
	}
	return it.variable.PathLength(ref.Pos())
}

// bareVariableError returns the error for a variable of a graph pattern that is used as a value.
func bareVariableError(b *binder, it *scopeItem, offset int) error {
	return b.unsupportedError(offset, "variable \"%s\" of a graph pattern cannot be used as a value", it.name).
		WithHint("Refer to one of its properties.")
}

func (g graphBinder) Errorf(offset int, code dberr.Code, format string, args ...any) *dberr.Error {
	return g.b.errorf(offset, code, format, args...)
}

func (g graphBinder) Optimizer() *optimize.Optimizer { return &g.b.opt }

func (g graphBinder) Declare(name string, v match.Variable) {
	it := &scopeItem{name: name, byQualifiedName: true, variable: &graphVariable{Variable: v}}
	if d := g.b.defining; d != nil {
		it.variable.stored = d.aliases.Fresh(name)
	}
	g.inner.items = append(g.inner.items, it)
}

func (g graphBinder) BindExpr(x ast.Expr) (expr.Expr, error) { return g.b.bindExpr(g.inner, x) }

func (g graphBinder) BindCondition(x ast.Expr) (expr.Expr, error) {
	return g.b.bindCondition(g.inner, x, "WHERE")
}

func (g graphBinder) BindColumn(t ast.Target) (expr.Expr, string, error) {
	x, err := g.BindExpr(t.X)
	if err == nil {
		x, err = g.b.defaultToText(x, t.Pos())
	}
	return x, cmp.Or(t.Name, columnName(t.X)), err
}

func (g graphBinder) Coerce(x expr.Expr, to value.Type, offset int) (expr.Expr, error) {
	if t := x.Type(); !isUntyped(t) && !expr.CanCast(t, to, expr.Implicit) {
		return nil, g.b.errorf(offset, dberr.DatatypeMismatch, "the argument must be type %s, not type %s", value.FormatType(to), value.FormatType(t))
	}
	return g.b.coerce(x, to, expr.Implicit, offset)
}

func (g graphBinder) Unify(what string, xs []expr.Expr) (value.Type, error) {
	return g.b.coerceToCommonType(what, xs, slices.Repeat([]int{-1}, len(xs)))
}

func (g graphBinder) Equal(l, r expr.Expr) (expr.Expr, error) { return g.b.bindInfix("=", l, r, -1) }

func (g graphBinder) TypeOf(e *graphdef.Element, x ast.Expr) (value.Type, error) {
	b := newBinder(g.b.Context, "")
	t := elementTable{b: b, stored: e.Stored, item: rowItem(e.Table, e.Name, b.newScan(e.Table).Out)}
	bound, err := t.Bind(x)
	if err != nil {
		return value.Type{}, err
	}
	return bound.Type(), nil
}

// maxElementReads limits the reads of element tables in one statement. Each vertex pattern and edge
// pattern reads every table that it can match, so a short pattern can have a very large plan.
const maxElementReads = 2048

// elementReadSize is the estimated memory for planning one read of an element table, in bytes.
const elementReadSize = 16 << 10

func (g graphBinder) OpenTable(e *graphdef.Element) (match.Table, error) {
	if g.b.elementTables++; g.b.elementTables > maxElementReads {
		return nil, dberr.New(dberr.StatementTooComplex, "the graph patterns of a statement can read element tables at most %d times", maxElementReads).
			WithHint("Use labels to limit the tables that each vertex and edge can match.")
	}
	if err := g.b.Meter.Add(elementReadSize); err != nil {
		return nil, err
	}
	if g.b.defining != nil {
		return describedTable{g, e}, nil
	}
	return openElementTable(g.b, e)
}

// describedTable is an element table while a view is defined. The view depends only on the graph, so
// it needs nothing but the types of the table's expressions.
type describedTable struct {
	g graphBinder
	e *graphdef.Element
}

func (describedTable) Rel() logical.Rel { return logical.OneRow{} }

func (t describedTable) Bind(x ast.Expr) (expr.Expr, error) {
	typ, err := t.g.TypeOf(t.e, x)
	return &expr.Const{Typ: typ}, err
}

// elementTable implements match.Table.
type elementTable struct {
	b      *binder
	stored *catalog.View
	rel    logical.Rel
	item   *scopeItem
}

func openElementTable(b *binder, e *graphdef.Element) (t *elementTable, err error) {
	t = &elementTable{b: b, stored: e.Stored}
	err = b.inStoredText(e.Stored, "", b.as, func() (err error) {
		t.rel, t.item, err = b.bindTable(&scope{}, e.From())
		return err
	})
	return t, err
}

func (t *elementTable) Rel() logical.Rel { return t.rel }

func (t *elementTable) Bind(x ast.Expr) (bound expr.Expr, _ error) {
	err := t.b.inStoredText(t.stored, "", t.b.as, func() (err error) {
		bound, err = bindProperty(t.b, t.item, x)
		return err
	})
	return bound, err
}

// bindProperty binds the expression of a property over the rows of its element table.
func bindProperty(b *binder, table *scopeItem, x ast.Expr) (expr.Expr, error) {
	bound, err := b.bindExpr(&scope{items: []*scopeItem{table}, clause: clauseProperty}, x)
	switch {
	case err != nil:
		return nil, err
	case logical.HasSubquery(bound) || expr.IsVolatile(bound):
		return nil, b.unsupportedError(startOffset(x), "a property cannot contain a subquery or call a volatile function")
	}
	return b.defaultToText(bound, startOffset(x))
}
