package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

// plpgsql is the extension that every PostgreSQL database has. Schema dumps from PostgreSQL create
// it whether they use it or not.
const plpgsql = "plpgsql"

// planCreateExtension plans CREATE EXTENSION.
func (b *binder) planCreateExtension(p *physical.Prepared, q *ast.CreateExtension) (err error) {
	p.Command, p.Changes = "CREATE EXTENSION", []*catalog.Change{}
	known, there := extension.Named(q.Name), catalog.Extensions.Get(b.Snapshot, q.Name) != nil
	switch {
	case q.Name == plpgsql && q.IfNotExists:
		addNotice(p, dberr.DuplicateObject, "extension \"plpgsql\" already exists, skipping")
		return nil
	case q.Name == plpgsql:
		return b.errorf(-1, dberr.DuplicateObject, "extension \"plpgsql\" already exists")
	case known == nil:
		var names []string
		for _, e := range extension.All {
			names = append(names, e.Name)
		}
		return b.unsupportedError(-1, "extension \"%s\" is not available", q.Name).WithHint("The available extensions are %s.", strings.Join(names, ", "))
	case there && q.IfNotExists:
		addNotice(p, dberr.DuplicateObject, "extension \"%s\" already exists, skipping", q.Name)
		return nil
	case there:
		return b.errorf(-1, dberr.DuplicateObject, "extension \"%s\" already exists", q.Name)
	case q.Version != "" && q.Version != known.Version:
		return b.errorf(-1, dberr.InvalidParameterValue, "extension \"%s\" has no installation script nor update path for version \"%s\"", q.Name, q.Version)
	}
	e := &catalog.Extension{Name: q.Name, Schema: q.Schema, Owner: b.User, Comment: known.Comment}
	if q.Name == catalog.CronExtension {
		if e.Schema, err = catalog.CronSchema, b.planCronSchema(p, q.Schema); err != nil {
			return err
		}
	} else if e.Schema != "pg_catalog" {
		if e.Schema, err = b.creationSchema(&ast.Name{At: -1, Schema: q.Schema, Name: q.Name}); err != nil {
			return err
		}
	}
	if catalog.IsTemp(e.Schema) {
		return b.unsupportedError(-1, "extensions cannot be temporary")
	}
	p.Changes = append(p.Changes, &catalog.Change{Record: new(catalog.Extensions.Put(e))})
	return nil
}

// dropExtensions plans DROP EXTENSION.
func (b *binder) dropExtensions(p *physical.Prepared, q *ast.Drop) error {
	var names []string
	for i := range q.Names {
		name := q.Names[i].Name
		switch e := catalog.Extensions.Get(b.Snapshot, name); {
		case e != nil:
			if err := b.authorizer().MustOwn(e.Owner, "extension", name); err != nil {
				return err
			}
			names = append(names, name)
		case name == plpgsql:
			addWarning(p, dberr.Warning, "extension \"plpgsql\" is built in and is not dropped")
		case q.IfExists:
			addNotice(p, dberr.SuccessfulCompletion, "extension \"%s\" does not exist, skipping", name)
		default:
			return b.noExtension(name)
		}
	}
	return b.removeExtensions(p, names, nil, q.Cascade)
}

func (b *binder) noExtension(name string) error {
	return b.errorf(-1, dberr.UndefinedObject, "extension \"%s\" does not exist", name)
}

// removeExtensions drops extensions, and the objects that call their functions. It ignores the
// collections in gone, which are dropped anyway.
func (b *binder) removeExtensions(p *physical.Prepared, names []string, gone []catalog.ID, cascade bool) error {
	if len(names) == 0 {
		return nil
	}
	var lost, why []string
	calls := func(e *catalog.Expr, what string) bool {
		f := extensionCallIn(e, names)
		if f != nil {
			lost, why = append(lost, what), append(why, what+" depends on function "+f.Name+"("+expr.FormatArgs(f)+")")
		}
		return f != nil
	}
	for _, d := range b.Snapshot.Dependents(gone...) {
		gone = append(slices.Clip(gone), d.ID)
	}
	var views []*catalog.Collection
	dropped := map[catalog.ID]bool{}
	for _, c := range b.Snapshot.Collections() {
		if slices.Contains(gone, c.ID) {
			dropped[c.ID] = true
		} else if f := viewdef.Calls(c.View, names); f != "" {
			views, why = append(views, c), append(why, c.Kind()+" "+b.displayName(c.Schema, c.Name)+" depends on function "+f)
		} else {
			b.dropExpressions(p, c, calls)
			for _, ix := range dropIndexesOfExtensions(p, c, names) {
				what := "index " + b.displayName(c.Schema, ix.Name)
				lost, why = append(lost, what), append(why, what+" depends on an operator class of the extension")
			}
			for _, col := range b.dropColumnsOfExtensions(p, c, names) {
				what := "column " + col.Name + " of table " + b.displayName(c.Schema, c.Name)
				lost, why = append(lost, what), append(why, what+" depends on type "+value.FormatType(col.Type.Bare()))
			}
		}
	}
	for _, what := range b.dropPolicies(dropped, func(p *catalog.Policy) bool {
		return viewdef.Calls(p.Using, names)+viewdef.Calls(p.Check, names) != ""
	}) {
		lost, why = append(lost, what), append(why, what+" depends on a function of the extension")
	}
	for _, what := range b.dropTriggers(dropped, func(t *catalog.Trigger) bool {
		return isExtensionFunction(expr.Lookup(expr.FuncID(t.Function)), names) || extensionCallIn(t.When, names) != nil
	}) {
		lost, why = append(lost, what), append(why, what+" depends on a function of the extension")
	}
	if len(why) > 0 && !cascade {
		return b.dependentsError("extension", names, why)
	}
	noticeCascades(p, lost)
	if ids := b.dropViews(p, dropped, views...); ids != nil {
		p.Changes = append(p.Changes, &catalog.Change{DropCollections: &catalog.DropCollections{IDs: ids}})
	}
	if slices.Contains(names, catalog.CronExtension) {
		b.dropCronJobs(p)
	}
	for _, name := range names {
		p.Changes = append(p.Changes, &catalog.Change{Record: new(catalog.Extensions.Drop(name))})
	}
	return nil
}

// dropIndexesOfExtensions drops the indexes of a table that use an operator class of one of the
// extensions, and returns those that p did not drop already.
func dropIndexesOfExtensions(p *physical.Prepared, c *catalog.Collection, extensions []string) (dropped []*catalog.Index) {
	for i := range c.Indexes {
		ix := &c.Indexes[i]
		uses := func(k catalog.IndexPart) bool { return slices.Contains(extensions, index.ExtensionOf(ix, &k)) }
		drops := func(x *catalog.Change) bool {
			return x.DropIndexes != nil && slices.Contains(x.DropIndexes.Indexes, ix.ID)
		}
		if slices.ContainsFunc(ix.Parts, uses) && !slices.ContainsFunc(p.Changes, drops) {
			p.Changes, dropped = append(p.Changes, &catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{ix.ID}}}), append(dropped, ix)
		}
	}
	return dropped
}

// dropColumnsOfExtensions drops the columns of a table whose types belong to one of the extensions,
// and returns them.
func (b *binder) dropColumnsOfExtensions(p *physical.Prepared, c *catalog.Collection, extensions []string) (dropped []*catalog.Column) {
	if c.View != nil {
		return nil
	}
	var actions []catalog.Action
	for i := range c.Columns {
		col := &c.Columns[i]
		if e := b.Snapshot.ExtensionOfType(col.Type); e == nil || !slices.Contains(extensions, e.Name) {
			continue
		}
		dropped = append(dropped, col)
		for _, a := range b.dropColumn(p, c, col, true) { // This includes the columns that are generated from col.
			if a.DropColumn == 0 || !slices.ContainsFunc(actions, func(x catalog.Action) bool { return x.DropColumn == a.DropColumn }) {
				actions = append(actions, a)
			}
		}
	}
	if len(actions) > 0 {
		p.Changes = append(p.Changes, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: c.ID, Actions: actions}})
	}
	return dropped
}

// dropExpressions drops the indexes, constraints, defaults and generated columns of a table for
// whose expression goes returns true.
func (b *binder) dropExpressions(p *physical.Prepared, c *catalog.Collection, goes func(e *catalog.Expr, what string) bool) {
	table := "table " + b.displayName(c.Schema, c.Name)
	for _, ix := range c.Indexes {
		what := "index " + b.displayName(c.Schema, ix.Name)
		if goes(ix.Where, what) || slices.ContainsFunc(ix.Parts, func(k catalog.IndexPart) bool { return goes(k.Expr, what) }) {
			p.Changes = append(p.Changes, &catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{ix.ID}}})
		}
	}
	var actions []catalog.Action
	for _, k := range c.Checks {
		if goes(&k.Expr, "constraint "+k.Name+" on "+table) {
			actions = append(actions, catalog.Action{DropCheck: k.Name})
		}
	}
	for _, col := range c.Columns {
		switch what := "column " + col.Name + " of " + table; {
		case goes(col.Default, "default value for "+what):
			actions = append(actions, catalog.Action{SetDefault: &catalog.SetDefault{Column: col.ID}})
		case goes(col.Generated, what):
			actions = append(actions, catalog.Action{DropColumn: col.ID})
		}
	}
	if len(actions) > 0 {
		p.Changes = append(p.Changes, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: c.ID, Actions: actions}})
	}
}

// extensionCallIn returns a function that the stored expression calls and that belongs to one of the
// extensions, or nil if there is none.
func extensionCallIn(e *catalog.Expr, extensions []string) (found *expr.Overload) {
	if e == nil {
		return nil
	}
	x, err := decodeStored(e)
	if err != nil {
		return nil
	}
	expr.Walk(x, func(x expr.Expr) bool {
		if c, ok := x.(*expr.Call); ok && isExtensionFunction(expr.Lookup(c.Func), extensions) {
			found = expr.Lookup(c.Func)
		}
		return found == nil
	})
	return found
}

// isExtensionFunction reports whether f belongs to one of the extensions. f may be nil.
func isExtensionFunction(f *expr.Overload, extensions []string) bool {
	return f != nil && extension.Of(f.Name) != nil && slices.Contains(extensions, extension.Of(f.Name).Name)
}

// virtualSchemaOf returns the schema in which to look for a virtual table with the name n. A view
// that is named after its extension is in pg_catalog, but can also be qualified with the
// extension's schema.
func (b *binder) virtualSchemaOf(n *ast.Name) string {
	if e := catalog.Extensions.Get(b.Snapshot, n.Name); e != nil && e.Schema == n.Schema {
		return "pg_catalog"
	}
	return n.Schema
}

// checkCallable returns an error if a called function is not in the schema that the call names, or if
// its extension has not been created.
func (b *binder) checkCallable(e *ast.Func) error {
	system := e.Schema == "" || e.Schema == "pg_catalog" || e.Schema == "information_schema" && e.Name == "_pg_expandarray"
	of := extension.Of(e.Name)
	if e.Name == "gen_random_uuid" && !system { // pgcrypto also provides this function
		of = extension.Named("pgcrypto")
	}
	if of == nil && !system {
		of = extension.Sharing(e.Name)
	}
	if of == nil && system {
		return nil
	}
	if !system && !b.hasSchema(e.Schema) {
		return b.noSchema(e.Schema, e.Pos())
	}
	missing := b.errorf(e.Pos(), dberr.UndefinedFunction, "function %s does not exist", strings.TrimPrefix(e.Schema+"."+e.Name, "."))
	if of == nil {
		return missing
	}
	switch there := catalog.Extensions.Get(b.Snapshot, of.Name); {
	case there == nil:
		return missing.WithHint("It is provided by an extension. Run CREATE EXTENSION %s.", expr.QuoteIdent(of.Name))
	case e.Schema != "" && e.Schema != there.Schema:
		return missing
	case e.Schema == "" && of.Name == catalog.CronExtension && !slices.Contains(b.SearchPath, there.Schema): // Its names are common words.
		return missing
	case !expr.Known(e.Name):
		return b.unsupportedError(e.Pos(), "function %s of extension \"%s\" is not supported", e.Name, of.Name)
	}
	return nil
}
