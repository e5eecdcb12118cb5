package planner

import (
	"cmp"
	"maps"
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// A definition collects information while the query of a new view is bound. It produces a stored
// form of the query that keeps its meaning when objects are later renamed or added. See
// catalog.View.
type definition struct {
	view    catalog.View
	read    [][]scopeCol // the columns of view.Sources
	swaps   map[any]any  // the replacements for syntax nodes in the stored form
	stars   map[ast.Expr][]ast.Expr
	aliases viewdef.Names
	pinned  map[string]bool
	fields  map[string]bool       // field names selected from rows, which may be rows of the sources
	whole   map[*expr.Column]bool // columns referenced only as part of a whole row, which follows its table's definition
	// literals holds the replacements for session-dependent literals, by byte offset.
	literals map[int]ast.Expr
}

func (b *binder) beginDefinition() *definition {
	d := &definition{
		swaps: map[any]any{}, stars: map[ast.Expr][]ast.Expr{}, aliases: viewdef.Names{}, pinned: map[string]bool{},
		fields: map[string]bool{}, whole: map[*expr.Column]bool{}, literals: map[int]ast.Expr{},
	}
	b.defining, d.view.Types = d, map[string]catalog.ID{}
	return d
}

// defineQuery binds a view's query. It returns the stored form and the logical plan.
func (b *binder) defineQuery(q *ast.Select) (*catalog.View, logical.Rel, error) {
	d, s := b.beginDefinition(), &scope{parent: &scope{}}
	r, err := b.bindQuery(s, q, nil)
	if err != nil {
		return nil, nil, err
	}
	if b.noParams != nil {
		return nil, nil, b.noParams
	}
	if d.view.Fixed = b.whyNotUpdatable(s, q); d.view.Fixed == "" {
		for _, c := range r.Columns() {
			d.view.Base = append(d.view.Base, c.Attr)
		}
	}
	if err := b.readLiterals(r); err != nil {
		return nil, nil, err
	}
	d.view.Query, d.view.Pinned = format.Query(q, d.replaceNode), slices.Sorted(maps.Keys(d.pinned))
	d.columnsUsed(b.refs)
	return &d.view, r, nil
}

func (d *definition) replaceNode(node any) any {
	switch n := node.(type) {
	case *ast.Literal:
		if x := d.literals[n.Pos()]; x != nil && n.Kind == ast.StringLiteral {
			return x
		}
	case *ast.Cast:
		if _, literal := n.X.(*ast.Literal); literal {
			switch x := d.replaceNode(n.X).(type) {
			case *ast.Param: // a parameter is rendered with its own cast
				return x
			case *ast.Func: // a call cannot be written in the prefix form of a cast
				return &ast.Cast{X: x, Type: n.Type}
			}
		}
	case *ast.Field:
		d.pinned[n.Name], d.fields[n.Name] = true, true
	}
	return cmp.Or(d.swaps[node], node)
}

func (d *definition) columnsUsed(refs []colRef) {
	var used logical.ColumnSet
	for _, r := range refs {
		if !d.whole[r.c] || d.fields[lastPart(r.c.Name)] {
			used.Add(r.c.Index)
		}
	}
	for i, cols := range d.read {
		s := &d.view.Sources[i]
		s.Names = map[uint32]string{}
		for _, c := range cols {
			if used.Has(c.id) {
				s.Columns = append(s.Columns, c.attr)
			}
			if name := c.stored.Parts[1]; used.Has(c.id) || d.pinned[name] {
				s.Names[c.attr] = name
			}
		}
	}
}

// readLiterals evaluates the literals that another session could interpret differently: dates,
// times and relation names.
func (b *binder) readLiterals(r logical.Rel) (err error) {
	rels := []logical.Rel{r}
	for _, s := range b.opt.Subqueries {
		rels = append(rels, s.Rel)
	}
	for _, c := range b.allCTEs {
		rels = append(rels, c.Rel)
	}
	for _, r := range rels {
		logical.WalkExprs(r, func(x expr.Expr) {
			expr.Walk(x, func(x expr.Expr) bool {
				if c, ok := x.(*expr.Cast); ok && err == nil {
					err = b.readLiteral(c)
				}
				return err == nil
			})
		})
	}
	return err
}

func (b *binder) readLiteral(c *expr.Cast) error {
	v, ok, err := b.readSessionLiteral(c)
	if !ok {
		return nil
	}
	d, at := b.defining, b.literalOffset(c.X.(*expr.Const), -1)
	switch {
	case err != nil:
		return b.withPosition(err, at)
	case c.To.Kind == value.Regclass && b.Snapshot.Collection(catalog.ID(v.Int())) != nil:
		d.view.Sources = append(d.view.Sources, catalog.ViewSource{ID: catalog.ID(v.Int())})
		d.literals[at] = &ast.Param{Number: len(d.view.Sources)}
	case c.To.Kind != value.Regclass && c.To.Elem != value.Regclass:
		d.literals[at] = &ast.Literal{Kind: ast.StringLiteral, Text: value.TextOf(v, nil)}
	}
	return nil
}

// defineItem records a FROM item in the view definition.
func (b *binder) defineItem(s *scope, t ast.TableExpr, items []*scopeItem) error {
	d, it := b.defining, items[0]
	switch t := t.(type) {
	case *ast.Table:
		n := *t
		n.Alias, d.swaps[t] = d.assignAlias(it, t.Alias.Columns != nil), &n
		if t.Name.Schema == "" && s.ctes.find(t.Name.Name) != nil {
			return nil
		}
		c, _, schema, err := b.lookupRelation(&t.Name)
		if n.Name = (ast.Name{Schema: schema, Name: t.Name.Name}); c == nil {
			return err
		}
		d.pinNames(n.Alias.Columns[:len(t.Alias.Columns)])
		d.view.Sources = append(d.view.Sources, catalog.ViewSource{ID: c.ID, Alias: n.Alias.Name, Unnamed: t.Alias.Name == ""})
		if d.read = append(d.read, nil); !c.IsSequence() {
			d.read[len(d.read)-1] = it.cols
		}
	case *ast.SubqueryTable:
		n := *t
		n.Alias, d.swaps[t] = d.assignAlias(it, t.Alias.Columns != nil), &n
	case *ast.FuncTable:
		n := *t
		n.Alias, d.swaps[t] = d.assignAlias(it, t.Defs == nil), &n
	case *ast.Join:
		if t.Alias.Name == "" {
			return nil
		}
		if t.Alias.Columns != nil {
			return b.unsupportedError(t.Alias.Pos(), "column aliases of a join are not supported in a view")
		}
		n := *d.replaceNode(t).(*ast.Join)
		n.Alias.Name, d.swaps[t] = d.assignAlias(it, false).Name, &n
		for _, c := range it.cols {
			d.pinned[c.name] = true
		}
	}
	return nil
}

func (d *definition) pinNames(names []string) {
	for _, n := range names {
		d.pinned[n] = true
	}
}

// assignAlias gives an item a unique alias, and gives its columns distinct names.
func (d *definition) assignAlias(it *scopeItem, listed bool) ast.Alias {
	a, names := ast.Alias{Name: d.aliases.Fresh(it.name)}, viewdef.Names{}
	for i := range it.cols {
		c := &it.cols[i]
		name := names.Fresh(c.name)
		if c.stored = (&ast.ColumnRef{Parts: []string{a.Name, name}}); !c.hidden {
			a.Columns, listed = append(a.Columns, name), listed || name != c.name
		}
	}
	if !listed {
		a.Columns = nil
	}
	return a
}

// aliasOf returns the alias that assignAlias has given to an item.
func aliasOf(it *scopeItem) string {
	if len(it.cols) == 0 {
		return it.name
	}
	return it.cols[0].stored.Parts[0]
}

// recordUsing records a join with USING or NATURAL. If a merged column is not simply a column of one
// side, the USING clause gets an alias.
func (d *definition) recordUsing(t *ast.Join, names []string, merged []scopeCol) {
	n := *t
	if n.Natural, n.Using, d.swaps[t] = false, names, &n; len(names) == 0 {
		n.On = &ast.Literal{Kind: ast.BoolLiteral, Int: 1}
	}
	if d.pinNames(names); t.UsingAlias.Name != "" || slices.ContainsFunc(merged, func(c scopeCol) bool { return c.stored == nil }) {
		n.UsingAlias = d.assignAlias(&scopeItem{name: cmp.Or(t.UsingAlias.Name, "joined"), cols: merged}, false)
	}
}

// defineColumn records in the view definition that the name e resolved to x.
func (b *binder) defineColumn(s *scope, e *ast.ColumnRef, x expr.Expr) {
	d, parts := b.defining, slices.Concat([]string{"", ""}, e.Parts)
	schema, table, name := parts[len(parts)-3], parts[len(parts)-2], parts[len(parts)-1]
	for level := s; level != nil && !e.Star; level = level.parent {
		var docs []*scopeItem
		for _, it := range level.items {
			if table == "" && !it.byBareName || table != "" && (!it.byQualifiedName || it.name != table || schema != "" && it.schema != schema) {
				continue
			}
			if it.variable != nil {
				d.swaps[e] = &ast.ColumnRef{Parts: []string{it.variable.stored, name}}
				return
			}
			if c, _ := it.findColumn(name); c != nil {
				d.swaps[e] = c.stored
				return
			}
			if it.doc != nil {
				docs = append(docs, it)
			}
		}
		if len(docs) == 1 {
			d.swaps[e] = &ast.ColumnRef{Parts: []string{aliasOf(docs[0]), name}}
			return
		}
	}
	if it, _, _ := b.findItem(s, table, name, -1); it != nil {
		d.swaps[e], d.pinned[aliasOf(it)] = &ast.ColumnRef{Parts: []string{aliasOf(it)}, Star: e.Star}, true
		expr.Columns(x, func(c *expr.Column) { d.whole[c] = true })
	}
}

// defineSelect records a query's select list, with stars expanded and all columns named, and the
// tables in its locking clauses.
func (b *binder) defineSelect(s *scope, q *ast.Select, targets []target) {
	d, n := b.defining, *q
	n.Targets, n.Locking, d.swaps[q] = nil, nil, &n
	for _, t := range q.Targets {
		all, star := d.stars[t.X]
		if !star {
			all = []ast.Expr{t.X}
		}
		for _, x := range all {
			n.Targets = append(n.Targets, ast.Target{X: x, Name: targets[len(n.Targets)].name})
		}
	}
	for _, l := range q.Locking {
		l.Of = slices.Clone(l.Of)
		for i, name := range l.Of {
			if it, _, _ := b.findItem(s, name.Schema, name.Name, -1); it != nil {
				l.Of[i] = ast.Name{Name: aliasOf(it)}
			}
		}
		n.Locking = append(n.Locking, l)
	}
}

// recordStar records the targets that a star expands to. d may be nil.
func (d *definition) recordStar(e ast.Expr, targets []target) {
	if d == nil {
		return
	}
	d.stars[e] = nil
	for _, t := range targets {
		var x ast.Expr = t.stored
		if f, ok := e.(*ast.FieldStar); ok {
			x = &ast.Field{X: f.X, Name: t.name}
		}
		d.stars[e] = append(d.stars[e], x)
	}
}

// expandRow stores a row constructor with the columns that its stars stand for now. d may be nil.
func (d *definition) expandRow(e *ast.RowCtor) {
	if d == nil || !slices.ContainsFunc(e.Fields, isStar) {
		return
	}
	row := &ast.RowCtor{Explicit: true}
	for _, f := range e.Fields {
		if isStar(f) {
			row.Fields = append(row.Fields, d.stars[f]...)
		} else {
			row.Fields = append(row.Fields, f)
		}
	}
	d.swaps[e] = row
}

// recordType records the user-defined type that a name resolved to. d may be nil.
func (d *definition) recordType(n *ast.TypeName, t *catalog.Type, array bool) {
	if d == nil {
		return
	}
	stored := &ast.TypeName{Schema: t.Schema, Name: t.Name}
	if array {
		stored.ArrayDims = 1
	}
	d.swaps[n], d.view.Types[viewdef.Qualified(t.Schema, t.Name)] = stored, t.ID
}

// recordKeyDependency records that GROUP BY relies on the primary key of a table. d may be nil.
func (d *definition) recordKeyDependency(id catalog.ID) {
	for i := 0; d != nil && i < len(d.view.Sources); i++ {
		if s := &d.view.Sources[i]; s.ID == id {
			s.Keyed = true
		}
	}
}
