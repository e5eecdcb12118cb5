package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// bindFrom binds a FROM clause and adds its items to s.
func (b *binder) bindFrom(s *scope, list []ast.TableExpr) (logical.Rel, error) {
	var out logical.Rel
	for _, t := range list {
		before := len(s.items)
		r, items, lateral, err := b.tableExpr(s, t, s.items)
		if err != nil {
			return nil, err
		}
		if err := b.checkDistinctNames(s.items[:before], items, t.Pos()); err != nil {
			return nil, err
		}
		s.items = append(s.items[:before:before], items...)
		if out == nil {
			out = r
		} else {
			out = &logical.Join{Left: out, Right: r, Lateral: lateral}
		}
	}
	if out == nil {
		return logical.OneRow{}, nil
	}
	return out, nil
}

// checkDistinctNames returns an error if two FROM items have the same name.
func (b *binder) checkDistinctNames(have, items []*scopeItem, offset int) error {
	for _, it := range items {
		if !it.byQualifiedName || it.name == "" {
			continue
		}
		for _, h := range have {
			if h.byQualifiedName && h.name == it.name && (h.schema == it.schema || h.schema == "" || it.schema == "") {
				return b.errorf(-1, dberr.DuplicateAlias, "table name \"%s\" specified more than once", it.name)
			}
		}
	}
	return nil
}

// tableExpr binds one FROM item. left holds the items to its left, which a LATERAL item may refer
// to. The third result reports whether it does.
func (b *binder) tableExpr(s *scope, t ast.TableExpr, left []*scopeItem) (logical.Rel, []*scopeItem, bool, error) {
	if err := b.enterNesting(t.Pos()); err != nil {
		return nil, nil, false, err
	}
	defer b.leaveNesting()
	r, items, lateral, err := b.fromItem(s, t, left)
	if _, table := r.(*logical.Scan); err == nil && !table { // newScan records tables
		b.relevance.relations = append(b.relevance.relations, r)
	}
	if err == nil && b.defining != nil {
		err = b.defineItem(s, t, items)
	}
	return r, items, lateral, err
}

func (b *binder) fromItem(s *scope, t ast.TableExpr, left []*scopeItem) (logical.Rel, []*scopeItem, bool, error) {
	switch t := b.asTopicRead(s, t).(type) {
	case *ast.Table:
		r, it, err := b.bindTable(s, t)
		if err != nil {
			return nil, nil, false, err
		}
		return r, []*scopeItem{it}, false, nil
	case *ast.SubqueryTable:
		return b.bindDerivedTable(s, t, left)
	case *ast.FuncTable:
		if call := graphCall(t); call != nil {
			return newGraphBinder(b, s, left).bindFunction(s, t, call)
		}
		if call := b.changesCall(t); call != nil {
			return b.bindChanges(s, t, call, left)
		}
		return b.funcTable(s, t, left)
	case *ast.Changes:
		return b.bindTopicRead(s, t, left)
	case *ast.GroupRead:
		return b.bindGroupRead(t)
	case *ast.GraphTable:
		return newGraphBinder(b, s, left).bindTable(s, t)
	case *ast.Join:
		return b.bindJoin(s, t, left)
	}
	return nil, nil, false, b.unsupportedError(t.Pos(), "this kind of FROM item is not supported")
}

// bindTable binds a table name: a CTE, a collection or a virtual table.
func (b *binder) bindTable(s *scope, t *ast.Table) (logical.Rel, *scopeItem, error) {
	if t.Sample != nil {
		return nil, nil, b.unsupportedError(t.Sample.Pos(), "TABLESAMPLE is not supported")
	}
	if t.Name.Schema == "" {
		if c := s.ctes.find(t.Name.Name); c != nil {
			return b.useCTE(s, c, t)
		}
		if table := b.findTransitionTable(&t.Name); table != nil {
			return b.bindTransitionTable(table, t)
		}
	}
	c, v, schema, err := b.lookupRelation(&t.Name)
	if err != nil {
		return nil, nil, err
	}
	if c != nil && c.IsGraph() {
		return nil, nil, b.errorf(t.Name.Pos(), dberr.WrongObjectType, "\"%s\" is a property graph", c.Name).WithHint("Use GRAPH_TABLE to query it.")
	}
	if c != nil && c.IsTopic() {
		return nil, nil, b.errorf(t.Name.Pos(), dberr.WrongObjectType, "\"%s\" is a topic", c.Name).WithHint("Use FROM TOPIC to read it.")
	}
	u := b.newRelationUse(c)
	b.requirePrivilege(u, catalog.SelectPrivilege)
	if c != nil && c.IsSequence() {
		b.addDependency(c)
		c, v = nil, sequenceTable{c}
	}
	var r logical.Rel
	var cols []logical.Column
	switch {
	case v != nil:
		if err := b.needVirtual(v); err != nil {
			return nil, nil, err
		}
		vr := b.scanVirtual(v, t.Name.Name)
		r, cols = vr, vr.Out[:len(vr.Out)-1]
	case c != nil && c.View != nil && b.defining == nil: // a view definition needs only the view's columns
		if r, cols, err = b.readView(u); err != nil {
			return nil, nil, err
		}
	case c != nil:
		b.addDependency(c)
		sr := b.newScan(c)
		r, cols, sr.Use = sr, sr.Out, u
		if err := b.restrictRead(sr, catalog.SelectPrivilege); err != nil {
			return nil, nil, err
		}
	default:
		return nil, nil, b.noRelation(&t.Name)
	}
	it := itemOf(t.Name.Name, schema, cols)
	it.table = t.Name.Name
	it.requireSelectOn(u)
	if c != nil && c.Schemaless {
		if i := indexCol(it, "doc"); i >= 0 {
			it.doc = &it.cols[i]
		}
	}
	if err := b.applyAlias(it, &t.Alias, t.Name.Name); err != nil {
		return nil, nil, err
	}
	if vr, ok := r.(*logical.VirtualScan); ok {
		c := &vr.Out[len(vr.Out)-1]
		it.cols = append(it.cols, scopeCol{name: c.Name, id: c.ID, typ: c.Type, hidden: true})
	}
	return r, it, nil
}

func indexCol(it *scopeItem, name string) int {
	for i := range it.cols {
		if it.cols[i].name == name {
			return i
		}
	}
	return -1
}

// newScan returns a scan of all public columns of a collection.
func (b *binder) newScan(c *catalog.Collection) *logical.Scan {
	r := &logical.Scan{Collection: c, RowKey: -1, Out: make([]logical.Column, 0, len(c.Columns))}
	for i := range c.Columns {
		col := &c.Columns[i]
		if col.State != catalog.Public {
			continue
		}
		rc := b.opt.NewColumn(col.Name, col.Type)
		rc.Table, rc.Attr = c.ID, col.ID
		r.Out = append(r.Out, rc)
	}
	b.relevance.relations = append(b.relevance.relations, r)
	return r
}

// scanVirtual returns a scan of all columns of a virtual table, followed by tableoid, which * does
// not include.
func (b *binder) scanVirtual(v physical.VirtualTable, name string) *logical.VirtualScan {
	r := &logical.VirtualScan{Table: v, Name: name}
	b.showsKept = b.showsKept || v.ReadsSessionObjects()
	for i, c := range v.Columns() {
		rc := b.opt.NewColumn(c.Name, c.Type)
		rc.Table, rc.Attr = v.ID(), uint32(i+1)
		r.Out = append(r.Out, rc)
	}
	r.Out = append(r.Out, b.opt.NewColumn("tableoid", value.Of(value.OID)))
	return r
}

// applyAlias applies [AS] name [(columns)] to an item.
func (b *binder) applyAlias(it *scopeItem, a *ast.Alias, table string) error {
	if a.Name != "" {
		it.name, it.schema = a.Name, ""
	}
	if len(a.Columns) > len(it.cols) {
		return b.errorf(-1, dberr.InvalidColumnReference, "table \"%s\" has %d columns available but %d columns specified", it.name, len(it.cols), len(a.Columns))
	}
	for i, n := range a.Columns {
		it.cols[i].name = n
	}
	if len(a.Columns) > 0 {
		it.doc = nil
	}
	return nil
}

// lateralScope returns the scope for a FROM item. If lateral is set, the item may refer to the
// items to its left.
func lateralScope(s *scope, left []*scopeItem, lateral bool) *scope {
	if !lateral {
		// An item that is not LATERAL sees only the outer queries.
		return &scope{parent: s.parent, ctes: s.ctes, clause: s.clause, unseen: left}
	}
	return &scope{parent: s.parent, ctes: s.ctes, items: left, clause: s.clause}
}

func (b *binder) bindDerivedTable(s *scope, t *ast.SubqueryTable, left []*scopeItem) (logical.Rel, []*scopeItem, bool, error) {
	if t.Alias.Name == "" {
		at := t.Pos()
		if i := strings.IndexByte(b.text[at:], '('); i >= 0 {
			at += i
		}
		if t.Query.Values != nil {
			return nil, nil, false, b.errorf(at, dberr.SyntaxError, "VALUES in FROM must have an alias").
				WithHint("For example, FROM (VALUES ...) [AS] foo.")
		}
		return nil, nil, false, b.errorf(at, dberr.SyntaxError, "subquery in FROM must have an alias").
			WithHint("For example, FROM (SELECT ...) [AS] foo.")
	}
	around := lateralScope(s, left, t.Lateral)
	inner := &scope{parent: around, ctes: s.ctes, part: true}
	r, err := b.bindQuery(inner, t.Query, nil)
	if err != nil {
		return nil, nil, false, err
	}
	if around.correlated {
		s.correlated = true
	}
	it := itemOf(t.Alias.Name, "", r.Columns())
	for i := range it.cols {
		it.cols[i].table, it.cols[i].attr = 0, 0
	}
	if err := b.applyAlias(it, &t.Alias, t.Alias.Name); err != nil {
		return nil, nil, false, err
	}
	return r, []*scopeItem{it}, t.Lateral && inner.correlated, nil
}

// funcTable binds function calls in FROM. A function that does not return a set produces one row.
func (b *binder) funcTable(s *scope, t *ast.FuncTable, left []*scopeItem) (logical.Rel, []*scopeItem, bool, error) {
	if len(t.Defs) > 0 && (t.Ordinality || len(t.Funcs) > 1) {
		return nil, nil, false, b.errorf(t.Defs[0].Pos(), dberr.SyntaxError, "WITH ORDINALITY cannot be used with a column definition list").
			WithHint("Put the column definition list inside ROWS FROM().")
	}
	t = expandUnnest(t)
	around := lateralScope(s, left, true)
	around.clause = clauseFunctionFrom
	r := &logical.SetFunc{Input: logical.OneRow{}, Ordinality: t.Ordinality}
	name := t.Alias.Name
	declared := map[int]*catalog.Column{} // the columns of column definition lists, by column ID
	for i := range t.Funcs {
		f := &t.Funcs[i]
		defs := f.Defs
		if len(t.Defs) > 0 {
			defs = t.Defs
		}
		fn, ok := f.Func.(*ast.Func)
		around.sets, b.routines.inFrom = &setCalls{}, fn
		x, err := b.bindExpr(around, f.Func)
		if err != nil {
			return nil, nil, false, err
		}
		fname := columnName(f.Func)
		if ok {
			fname = fn.Name
		}
		if name == "" {
			name = fname
		}
		column := fname
		if len(t.Funcs) == 1 {
			column = name
		}
		if len(around.sets.calls) > 0 && expr.InvokeOf(x) != nil {
			return nil, nil, false, b.errorf(startOffset(f.Func), dberr.FeatureNotSupported, "set-returning functions must appear at top level of FROM")
		}
		if c, cols, err := b.defineColumns(x, defs, column, startOffset(f.Func)); err != nil {
			return nil, nil, false, err
		} else if c != nil {
			r.Calls = append(r.Calls, c)
			for i := range cols {
				col := b.opt.NewColumn(cols[i].Name, cols[i].Type)
				r.Added, declared[col.ID] = append(r.Added, col), &cols[i]
			}
			continue
		}
		if n := len(around.sets.calls); n > 0 {
			top := n == 1 && isSetColumn(x, around.sets)
			if !top {
				return nil, nil, false, b.errorf(startOffset(f.Func), dberr.FeatureNotSupported, "set-returning functions must appear at top level of FROM")
			}
			r.Calls = append(r.Calls, around.sets.calls[0])
			cols := around.sets.out
			if n, ok := outNames[fname]; ok {
				cols[0].Name = n
			} else if len(cols) == 1 {
				cols[0].Name = fname
				if len(t.Funcs) == 1 && t.Alias.Name != "" && cols[0].Type.Kind != value.Record {
					cols[0].Name = t.Alias.Name
				}
			}
			r.Added = append(r.Added, cols...)
			continue
		}
		// A function that does not return a set becomes a projection of one row.
		if len(t.Funcs) > 1 || t.Ordinality {
			return nil, nil, false, b.unsupportedError(startOffset(f.Func), "only set-returning functions are supported here")
		}
		if x, err = b.defaultToText(x, startOffset(f.Func)); err != nil {
			return nil, nil, false, err
		}
		colName := fname
		if t.Alias.Name != "" {
			colName = t.Alias.Name
		}
		c := b.opt.NewColumn(colName, x.Type())
		p, err := b.expandComposites(&logical.Project{Input: logical.OneRow{}, Exprs: []expr.Expr{x}, Out: []logical.Column{c}}, nil)
		if err != nil {
			return nil, nil, false, err
		}
		it := itemOf(name, "", p.Columns())
		if err := b.applyAlias(it, &t.Alias, name); err != nil {
			return nil, nil, false, err
		}
		if around.correlated {
			s.correlated = true
		}
		return p, []*scopeItem{it}, refersTo(x, left), nil
	}
	if t.Ordinality {
		r.Added = append(r.Added, b.opt.NewColumn("ordinality", int8Type))
	}
	if around.correlated {
		s.correlated = true
	}
	lateral := false
	for _, c := range r.Calls {
		lateral = lateral || refersTo(c, left)
	}
	out, err := b.expandComposites(r, declared)
	if err != nil {
		return nil, nil, false, err
	}
	it := itemOf(name, "", out.Columns())
	if err := b.applyAlias(it, &t.Alias, name); err != nil {
		return nil, nil, false, err
	}
	it.scalar = len(r.Added) == 1 && (len(declared) == 0 || r.Calls[0].Invoke != nil && !r.Calls[0].Invoke.Expand) && r.Added[0].Type.Kind != value.Record
	return out, []*scopeItem{it}, lateral, nil
}

// expandUnnest replaces each unnest(a, b) by unnest(a), unnest(b), as if written in ROWS FROM.
func expandUnnest(t *ast.FuncTable) *ast.FuncTable {
	out := *t
	out.Funcs = nil
	for _, item := range t.Funcs {
		call, ok := item.Func.(*ast.Func)
		if !ok || call.Name != "unnest" || len(call.Args) < 2 || len(item.Defs) > 0 {
			out.Funcs = append(out.Funcs, item)
			continue
		}
		for _, arg := range call.Args {
			one := *call
			one.Args = []ast.Expr{arg}
			out.Funcs = append(out.Funcs, ast.FuncItem{Func: &one})
		}
	}
	if len(out.Funcs) == len(t.Funcs) {
		return t
	}
	return &out
}

// defineColumns returns the call of a function that returns records, and the columns that the
// statement defines for it. The call is nil if x is not such a call, nor that of a user-defined function.
// column names the result of a user-defined function that does not return a row.
func (b *binder) defineColumns(x expr.Expr, defs []ast.ColumnDef, column string, offset int) (*expr.Call, []catalog.Column, error) {
	c, ok := x.(*expr.Call)
	if ok && c.Invoke != nil {
		return b.routineInFrom(c, defs, column, offset)
	}
	if !ok || !expr.Lookup(c.Func).AnyRecord() {
		if len(defs) > 0 && x.Type() == value.Of(value.Record) && (!ok || len(expr.Lookup(c.Func).Columns) == 0) {
			return nil, nil, b.unsupportedError(defs[0].Pos(), "a column definition list is not supported for this function").
				WithHint("Use json_to_record or json_to_recordset, or pass a value of a composite type.")
		}
		if len(defs) > 0 {
			return nil, nil, b.errorf(defs[0].Pos(), dberr.SyntaxError, "a column definition list is only allowed for functions returning \"record\"")
		}
		return nil, nil, nil
	}
	cols, err := b.definedColumns(defs, offset)
	if err != nil {
		return nil, nil, err
	}
	names, types := make([]string, len(cols)), make([]value.Type, len(cols))
	for i := range cols {
		names[i], types[i] = cols[i].Name, cols[i].Type
	}
	row := value.NewNamedRecord(names, types, make([]value.Value, len(defs)))
	d := *c
	d.Args = append(c.Args[:len(c.Args):len(c.Args)], &expr.Const{Value: row, Typ: value.Of(value.Record)})
	return &d, cols, nil
}

// definedColumns resolves a column definition list.
func (b *binder) definedColumns(defs []ast.ColumnDef, offset int) (cols []catalog.Column, _ error) {
	if len(defs) == 0 {
		return nil, b.errorf(offset, dberr.SyntaxError, "a column definition list is required for functions returning \"record\"")
	}
	if len(defs) > maxColumns {
		return nil, b.errorf(defs[0].Pos(), dberr.TooManyColumns, "column definition lists can have at most %d entries", maxColumns)
	}
	for i := range defs {
		if slices.ContainsFunc(cols, func(c catalog.Column) bool { return c.Name == defs[i].Name }) {
			return nil, b.errorf(-1, dberr.DuplicateColumn, "column name \"%s\" specified more than once", defs[i].Name)
		}
		col, err := b.declaredType(defs[i].Type)
		if err != nil {
			return nil, err
		}
		col.Name = defs[i].Name
		cols = append(cols, col)
	}
	return cols, nil
}

// outNames maps functions that have a named output column to that name. For these functions, an
// alias names only the table and not the column.
var outNames = map[string]string{
	"json_array_elements": "value", "json_array_elements_text": "value",
	"jsonb_array_elements": "value", "jsonb_array_elements_text": "value",
	"pg_partition_ancestors": "relid",
}

// isSetColumn reports whether x is exactly the result of the only call in sets.
func isSetColumn(x expr.Expr, sets *setCalls) bool {
	switch x := x.(type) {
	case *expr.Column:
		return x.Index == sets.out[0].ID
	case *expr.RowCtor:
		c, ok := x.Fields[0].(*expr.Column)
		return ok && c.Index == sets.out[0].ID && len(x.Fields) == len(sets.out)
	}
	return false
}

// refersTo reports whether x refers to a column of one of the items.
func refersTo(x expr.Expr, items []*scopeItem) bool {
	var set logical.ColumnSet
	for _, it := range items {
		for i := range it.cols {
			set.Add(it.cols[i].id)
			if m := it.cols[i].merged; m != nil {
				expr.Columns(m, func(c *expr.Column) { set.Add(c.Index) })
			}
		}
	}
	found := false
	expr.Columns(x, func(c *expr.Column) { found = found || set.Has(c.Index) })
	return found
}
