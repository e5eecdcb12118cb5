package planner

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// planCreateView plans CREATE [OR REPLACE] VIEW.
func (b *binder) planCreateView(p *physical.Prepared, q *ast.CreateView) error {
	p.Command = "CREATE VIEW"
	query, options, how := q.Query, q.With, q.Persistence
	if q.Recursive {
		query = &ast.Select{
			With:    &ast.With{Recursive: true, CTEs: []ast.CTE{{At: -1, Name: q.Name.Name, Columns: q.Columns, Stmt: q.Query}}},
			Targets: []ast.Target{{X: &ast.ColumnRef{Star: true}}}, From: []ast.TableExpr{&ast.Table{Name: ast.Name{Name: q.Name.Name}}},
		}
	}
	c := &catalog.Collection{Name: q.Name.Name, Owner: b.User, Engine: catalog.Viewed}
	err := b.defineView(c, query, q.Columns)
	if err != nil {
		return err
	}
	if q.CheckOption != "" {
		word := &ast.Literal{Kind: ast.StringLiteral, Text: strings.ToLower(q.CheckOption)}
		options = append(slices.Clip(options), ast.Option{Name: "check_option", Value: word})
	}
	if err := setViewOptions(c.View, options, false); err != nil {
		return err
	}
	switch {
	case how == ast.Unlogged:
		return b.errorf(-1, dberr.SyntaxError, "views cannot be unlogged because they do not have storage")
	case how == ast.Permanent && b.usesTemp(c.View):
		how = ast.Temporary
		addNotice(p, dberr.SuccessfulCompletion, "view \"%s\" will be a temporary view", c.Name)
	}
	if c.Schema, err = b.schemaForNewRelation(&ast.Name{At: -1, Schema: q.Name.Schema, Name: c.Name}, how); err != nil {
		return err
	}
	if old := b.lookupIn(c.Schema, c.Name); old != nil && q.Replace {
		return b.replaceView(p, old, c)
	}
	if b.relationExists(c.Schema, c.Name) {
		return b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", c.Name)
	}
	p.Changes = []*catalog.Change{{CreateCollection: &catalog.CreateCollection{Collection: *c}}}
	return nil
}

// defineView sets the query and the columns of c. names gives the names of the leading columns.
func (b *binder) defineView(c *catalog.Collection, q *ast.Select, names []string) error {
	switch {
	case q.Into != nil:
		return b.unsupportedError(-1, "views must not contain SELECT INTO")
	case q.With.Writes():
		return b.unsupportedError(-1, "views must not contain data-modifying statements in WITH")
	}
	v, r, err := b.defineQuery(q)
	if err != nil {
		return err
	}
	cols := r.Columns()
	switch {
	case len(names) > len(cols) && c.IsView():
		return b.errorf(-1, dberr.SyntaxError, "CREATE VIEW specifies more column names than columns")
	case len(names) > len(cols):
		return b.errorf(-1, dberr.SyntaxError, "too many column names were specified")
	}
	c.View = v
	for i, col := range cols {
		if i < len(names) {
			col.Name = names[i]
		}
		if c.ColumnNamed(col.Name) != nil {
			return b.errorf(-1, dberr.DuplicateColumn, "column \"%s\" specified more than once", col.Name)
		}
		own := catalog.Column{Type: col.Type, Domain: b.castDomain(r, col.ID), State: catalog.Public}
		if of := b.Snapshot.Collection(col.Table); of != nil && of.Column(col.Attr) != nil {
			own = typedLike(of.Column(col.Attr))
		}
		own.ID, own.Name = uint32(i+1), col.Name
		c.Columns = append(c.Columns, own)
	}
	// Verify that the stored form can be bound again.
	again, back := newBinder(b.Context, ""), logical.Rel(nil)
	err = again.inView(c, func(q *ast.Select) (err error) {
		_, back, err = again.defineQuery(q)
		return err
	})
	switch code := dberr.CodeOf(err); {
	case code == dberr.StatementTooComplex || code == dberr.SchemaChanged:
		return err
	case err != nil:
		return b.unsupportedError(-1, "this query is not supported in a view").WithDetail("The stored form of the query cannot be read back: %v.", err)
	case !slices.Equal(logical.TypesOf(back.Columns()), logical.TypesOf(cols)):
		return b.unsupportedError(-1, "this query is not supported in a view").WithDetail("The stored form of the query returns different columns.")
	}
	return nil
}

// castDomain returns the domain to which a column of r is cast, or 0. When a view's query depends
// on a primary key that is restored later, a dump first declares the view with such casts of NULL.
func (b *binder) castDomain(r logical.Rel, column int) catalog.ID {
	if p, ok := r.(*logical.Project); ok {
		at := slices.IndexFunc(p.Out, func(c logical.Column) bool { return c.ID == column })
		if at < 0 {
			return 0
		}
		if c, ok := p.Exprs[at].(*expr.Column); ok {
			return b.castDomain(p.Input, c.Index)
		}
		_, oid := expr.GuardOf(p.Exprs[at])
		id, _ := catalog.ElemOID(catalog.ID(oid))
		if t := b.Snapshot.Type(id); t != nil && t.Form == catalog.Domain {
			return catalog.ID(oid)
		}
	} else if in := logical.Inputs(r); len(in) == 1 {
		return b.castDomain(in[0], column)
	}
	return 0
}

func (b *binder) usesTemp(v *catalog.View) bool {
	return slices.ContainsFunc(v.Sources, func(s catalog.ViewSource) bool { return catalog.IsTemp(b.Snapshot.Collection(s.ID).Schema) })
}

// replaceView replaces the query of the view old with that of c, which may have additional columns.
func (b *binder) replaceView(p *physical.Prepared, old, c *catalog.Collection) error {
	if err := b.authorizer().Owns(old); err != nil {
		return err
	}
	if err := checkKind(old, "VIEW"); err != nil {
		return err
	}
	if len(c.Columns) < len(old.Columns) {
		return b.errorf(-1, dberr.InvalidTableDefinition, "cannot drop columns from view")
	}
	for i, was := range old.Columns {
		switch is := c.Columns[i]; {
		case was.Name != is.Name:
			return b.errorf(-1, dberr.InvalidTableDefinition, "cannot change name of view column \"%s\" to \"%s\"", was.Name, is.Name).
				WithHint("Use ALTER VIEW ... RENAME COLUMN ... to change name of view column instead.")
		case was.Type != is.Type:
			return b.errorf(-1, dberr.InvalidTableDefinition, "cannot change data type of view column \"%s\" from %s to %s",
				was.Name, value.FormatType(was.Type), value.FormatType(is.Type))
		}
	}
	b.addAlterActions(p, old, []catalog.Action{{SetView: &catalog.SetView{View: c.View, Added: c.Columns[len(old.Columns):]}}})
	return nil
}

// setViewOptions sets or resets options of a view.
func setViewOptions(v *catalog.View, list []ast.Option, reset bool) error {
	values := indexOptions(list)
	for i, o := range list {
		v.Options = slices.DeleteFunc(slices.Clone(v.Options), func(s string) bool { return strings.HasPrefix(s, o.Name+"=") })
		switch val := values[o.Name]; {
		case reset:
			continue
		case slices.ContainsFunc(list[:i], func(before ast.Option) bool { return before.Name == o.Name }):
			return dberr.New(dberr.InvalidParameterValue, "parameter \"%s\" specified more than once", o.Name)
		case o.Name == "check_option":
			if !strings.EqualFold(val, "local") && !strings.EqualFold(val, "cascaded") {
				return dberr.New(dberr.InvalidParameterValue, "invalid value for enum option \"%s\": %s", o.Name, val).
					WithDetail("Valid values are \"local\" and \"cascaded\".")
			}
		case o.Name == "security_barrier" || o.Name == "security_invoker":
			if _, err := value.Parse(boolType, val, nil); err != nil {
				return dberr.New(dberr.InvalidParameterValue, "invalid value for boolean option \"%s\": %s", o.Name, val)
			}
		default:
			return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
		}
		v.Options = append(v.Options, o.Name+"="+values[o.Name])
	}
	if viewdef.Option(v, "check_option") != "" && cmp.Or(v.Base...) == 0 {
		return dberr.New(dberr.FeatureNotSupported, "WITH CHECK OPTION is supported only on automatically updatable views").
			WithHint("%s", cmp.Or(v.Fixed, noColumnsToWrite))
	}
	return nil
}

// alterView plans one ALTER clause on c, the statement's private copy of a view. done is false for
// clauses that are planned in the same way as for a table.
func (b *binder) alterView(c *catalog.Collection, a *ast.AlterAction) (_ []catalog.Action, done bool, err error) {
	plain := c.Kind() == "view"
	switch options := a.Kind == ast.SetOptions || a.Kind == ast.ResetOptions; {
	case plain && options:
		v := *c.View
		c.View = &v
		return []catalog.Action{{SetView: &catalog.SetView{View: &v}}}, true, setViewOptions(&v, a.Options, a.Kind == ast.ResetOptions)
	case a.Kind == ast.OwnerTo, a.Kind == ast.SetSchema, a.Kind == ast.AlterOther,
		plain && (a.Kind == ast.SetDefault || a.Kind == ast.DropDefault),
		!c.IsView() && (options || a.Kind == ast.SetStatistics || a.Kind == ast.SetStorage || a.Kind == ast.Tune):
		return nil, false, nil
	}
	return nil, true, wrongKindError(c, "this ALTER action cannot be performed on relation \"%s\"")
}

// wrongKindError returns the error for an operation that this kind of collection does not support.
// format must have one verb, for the collection's name.
func wrongKindError(c *catalog.Collection, format string) error {
	return dberr.New(dberr.WrongObjectType, format, c.Name).WithDetail("This operation is not supported for %ss.", c.Kind())
}

// isView reports whether objects of the type are stored as a catalog.View.
func isView(t ast.ObjectType) bool {
	return t == "VIEW" || t == "MATERIALIZED VIEW" || t == ast.PropertyGraph || t == ast.Alert
}

// checkKind returns an error unless a collection is of the object type that the statement names.
func checkKind(c *catalog.Collection, t ast.ObjectType) *dberr.Error {
	if t == "TIMESERIES" {
		wrong, _ := dberr.As(c.RequireTimeSeries())
		return wrong
	}
	if t == "COLLECTION" {
		t = "TABLE"
	}
	if strings.EqualFold(c.Kind(), string(t)) {
		return nil
	}
	return dberr.New(dberr.WrongObjectType, "\"%s\" is not %s", c.Name, withArticle(lowerWords(string(t))))
}

// withArticle returns the word for a kind of relation after its indefinite article.
func withArticle(kind string) string {
	if kind == "alert" {
		return "an " + kind
	}
	return "a " + kind
}

// dropViewsOf drops the views and routines that depend on a column.
func (b *binder) dropViewsOf(p *physical.Prepared, c *catalog.Collection, col *catalog.Column) {
	gone := map[catalog.ID]bool{}
	b.addOwnedSequences(gone, c.ID, col.ID)
	for _, e := range b.routinesUsingColumn(c, col) {
		if !dropsRecord(p, e) {
			dropRecords(p, []catalog.Entity{e})
			noticeCascades(p, []string{b.displayEntity(e)})
		}
	}
	b.dropViewsOnce(p, gone, b.Snapshot.Viewing(c.ID, col.ID))
}

// dropViewsOnce drops views and their dependents, except for those that the statement already
// drops.
func (b *binder) dropViewsOnce(p *physical.Prepared, gone map[catalog.ID]bool, views []*catalog.Collection) {
	for _, change := range p.Changes {
		for i := 0; change.DropCollections != nil && i < len(change.DropCollections.IDs); i++ {
			gone[change.DropCollections.IDs[i]] = true
		}
	}
	first := slices.DeleteFunc(views, func(v *catalog.Collection) bool { return gone[v.ID] })
	if ids := b.dropViews(p, gone, first...); ids != nil {
		p.Changes = append(p.Changes, &catalog.Change{DropCollections: &catalog.DropCollections{IDs: ids}})
	}
}

// dropViews adds the views in first to gone, and then everything that depends on an object in gone.
// It reports these objects in a notice, and returns the IDs of the collections among them for the
// caller to drop. It drops the other dependents itself.
func (b *binder) dropViews(p *physical.Prepared, gone map[catalog.ID]bool, first ...*catalog.Collection) (ids []catalog.ID) {
	for _, c := range first {
		gone[c.ID] = true
	}
	var lost []string
	for _, c := range first {
		ids, lost = append(ids, c.ID), append(lost, c.Kind()+" "+b.displayName(c.Schema, c.Name))
	}
	var others []catalog.Entity
	for _, d := range b.Snapshot.Dependents(slices.Sorted(maps.Keys(gone))...) {
		if gone[d.ID] = true; dropsRecord(p, d.Entity) {
			continue
		}
		lost = append(lost, b.displayEntity(d.Entity))
		if d.Collection != nil {
			ids = append(ids, d.ID)
		} else {
			others = append(others, d.Entity)
		}
	}
	dropRecords(p, others)
	noticeCascades(p, append(lost, b.dropPolicies(gone, func(p *catalog.Policy) bool {
		return slices.ContainsFunc(p.Conditions(), func(v *catalog.View) bool {
			return slices.ContainsFunc(v.Sources, func(s catalog.ViewSource) bool { return gone[s.ID] })
		})
	})...))
	return ids
}
