package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// planCreateIndex plans CREATE INDEX.
func (b *binder) planCreateIndex(p *physical.Prepared, q *ast.CreateIndex) error {
	p.Command = "CREATE INDEX"
	c, err := b.findObject(&q.Table)
	if err != nil {
		return err
	}
	if err := b.authorizer().MayIndex(c); err != nil {
		return err
	}
	if len(q.Include) > 0 {
		return b.unsupportedError(q.Include[0].Pos(), "INCLUDE is not supported")
	}
	if _, err := index.Of(q.Using); err != nil {
		return err
	}
	if !c.HasRows() {
		return wrongKindError(c, "cannot create index on relation \"%s\"")
	}
	if err := c.CheckFeature(catalog.FeatureIndexes); err != nil {
		return err
	}
	if !c.Engine.Has(catalog.Indexes) {
		return b.errorf(-1, dberr.WrongObjectType, "%s collection \"%s\" cannot have indexes", c.Engine.Noun(), c.Name)
	}
	if q.Name != "" && b.relationExists(c.Schema, q.Name) {
		if !q.IfNotExists {
			return b.errorf(-1, dberr.DuplicateTable, "relation \"%s\" already exists", q.Name)
		}
		addNotice(p, dberr.DuplicateTable, "relation \"%s\" already exists, skipping", q.Name)
		p.Changes = []*catalog.Change{}
		return nil
	}
	if err := checkIndexParameters(q.Using, q.With); err != nil {
		return err
	}
	ix := catalog.Index{
		Name: q.Name, Method: q.Using, Options: indexOptions(q.With), Unique: q.Unique, NullsNotDistinct: q.Unique && q.NullsNotDistinct,
	}
	var labels []string
	for i := range q.Parts {
		if err := checkClassParameters(q.Using, &q.Parts[i]); err != nil {
			return err
		}
		part, name, err := b.indexPart(c, &q.Parts[i])
		if err != nil {
			return err
		}
		labels = append(labels, name)
		ix.Parts = append(ix.Parts, part)
	}
	if err := b.defineIndex(&ix); err != nil {
		return err
	}
	if k, ok := index.As[kind.Substituting](&ix); ok && k.Notice(&ix) != "" {
		addNotice(p, dberr.SuccessfulCompletion, "%s", k.Notice(&ix))
	}
	if q.Where != nil {
		if ix.Where, err = b.indexPredicate(c, q.Where); err != nil {
			return err
		}
	}
	if ix.Name == "" {
		ix.Name = chooseName(c.Name, joinLabels(labels), "idx", func(n string) bool { return b.relationExists(c.Schema, n) })
	}
	p.Changes = []*catalog.Change{{CreateIndex: &catalog.CreateIndex{Collection: c.ID, Version: c.Version, Index: ix, IfNotExists: q.IfNotExists}}}
	return nil
}

// defineIndex lets the kind of a new index check it, and checks that the extensions of its operator
// classes exist.
func (b *binder) defineIndex(ix *catalog.Index) error {
	if err := index.Define(ix); err != nil {
		return err
	}
	for i := range ix.Parts {
		p := &ix.Parts[i]
		name := index.ExtensionOf(ix, p)
		if name == "" || catalog.Extensions.Get(b.Snapshot, name) != nil {
			continue
		}
		e := b.errorf(-1, dberr.UndefinedObject, "operator class \"%s\" does not exist for access method \"%s\"", p.Class, ix.Method)
		if p.Class == "" {
			e = b.errorf(-1, dberr.UndefinedObject, "data type %s has no default operator class for access method \"%s\"", value.FormatType(p.Type.Bare()), ix.Method)
		}
		return e.WithHint("It is provided by an extension. Run CREATE EXTENSION %s.", expr.QuoteIdent(name))
	}
	return nil
}

// indexPredicate binds the condition of a partial index.
func (b *binder) indexPredicate(c *catalog.Collection, e ast.Expr) (*catalog.Expr, error) {
	x, err := b.bindStorable(b.rowScope(c, clauseIndexPredicate), e, "index predicate")
	if err != nil {
		return nil, err
	}
	if x, err = b.coerceToBool(x, "WHERE", startOffset(e)); err != nil {
		return nil, err
	}
	if expr.DeclaredVolatility(x) != expr.Immutable {
		return nil, b.errorf(-1, dberr.InvalidObjectDefinition, "functions in index predicate must be marked IMMUTABLE")
	}
	return b.toExpandedExpr(x, e, "an index")
}

// joinLabels builds the middle part of a generated index name. Duplicate labels get a number.
func joinLabels(labels []string) string {
	for i := range labels {
		labels[i] = numberedName(labels[i], func(n string) bool { return slices.Contains(labels[:i], n) })
	}
	return strings.Join(labels, "_")
}

// indexPart binds one key of an index. It also returns the label for that key in a generated index
// name.
func (b *binder) indexPart(c *catalog.Collection, p *ast.IndexPart) (catalog.IndexPart, string, error) {
	out := catalog.IndexPart{Desc: p.Desc, NullsFirst: nullsFirst(&ast.SortItem{Desc: p.Desc, Nulls: p.Nulls})}
	if p.OpClass != nil {
		out.Class = p.OpClass.Name
	}
	if p.Collation != nil {
		out.Collation = p.Collation.Name
	}
	e := p.Expr
	if e == nil {
		col := c.ColumnNamed(p.Column)
		if col != nil {
			out.Column, out.Type = col.ID, col.Type
			return out, col.Name, nil
		}
		if !c.Schemaless {
			return out, "", b.errorf(-1, dberr.UndefinedColumn, "column \"%s\" does not exist", p.Column)
		}
		e = &ast.ColumnRef{At: p.At, Parts: []string{p.Column}}
	}
	x, err := b.bindStorable(b.rowScope(c, clauseIndex), e, "index expression")
	if err != nil {
		return out, "", err
	}
	name := "expr"
	if p.Expr == nil {
		// A document field is indexed as text, which is the form that comparisons use.
		x, name = b.docAs(x, textType), p.Column
	}
	if x, err = b.defaultToText(x, startOffset(e)); err != nil {
		return out, "", err
	}
	if expr.DeclaredVolatility(x) != expr.Immutable {
		return out, "", b.errorf(-1, dberr.InvalidObjectDefinition, "functions in index expression must be marked IMMUTABLE")
	}
	out.Type = x.Type()
	if out.Expr, err = b.toExpandedExpr(x, e, "an index"); err != nil {
		return out, "", err
	}
	if n, _ := figureName(e); p.Expr != nil && n != "" {
		name = n
	}
	return out, name, nil
}

// indexOptions returns the options of WITH (...) as text, for the index's access method to
// interpret.
func indexOptions(with []ast.Option) map[string]string {
	if len(with) == 0 {
		return nil
	}
	all := map[string]string{}
	for i := range with {
		all[with[i].Name] = optionText(&with[i])
	}
	return all
}

// relationExists reports whether a table or an index has the name.
func (b *binder) relationExists(schema, name string) bool {
	if b.lookupIn(schema, name) != nil {
		return true
	}
	_, ix, pk := b.findIndex(schema, name)
	return ix != nil || pk
}

// findIndex finds an index by name. pk reports that the name belongs to a primary key.
func (b *binder) findIndex(schema, name string) (c *catalog.Collection, ix *catalog.Index, pk bool) {
	for _, c := range b.Snapshot.Collections() {
		if schema != "" && c.Schema != schema {
			continue
		}
		if !c.HiddenKey && c.PrimaryKeyName == name {
			return c, nil, true
		}
		for i := range c.Indexes {
			if c.Indexes[i].Name == name {
				return c, &c.Indexes[i], false
			}
		}
	}
	return nil, nil, false
}

// planDrop plans DROP for every kind of object except roles and policies.
func (b *binder) planDrop(p *physical.Prepared, q *ast.Drop) error {
	p.Command = "DROP " + string(q.Type)
	p.Changes = []*catalog.Change{}
	switch q.Type {
	case "TABLE", "COLLECTION", "TIMESERIES", ast.Topic, "SEQUENCE", "VIEW", "MATERIALIZED VIEW", ast.PropertyGraph, ast.Alert:
		return b.dropTables(p, q)
	case "INDEX":
		return b.dropIndexes(p, q)
	case "SCHEMA":
		return b.dropSchemas(p, q)
	case "TYPE", "DOMAIN":
		return b.planDropTypes(p, q)
	case ast.ChangeStream:
		return b.dropStreams(p, q)
	case "EXTENSION":
		return b.dropExtensions(p, q)
	}
	if q.IfExists {
		for i := range q.Names {
			addNotice(p, dberr.SuccessfulCompletion, "%s \"%s\" does not exist, skipping", lowerWords(string(q.Type)), q.Names[i].Name)
		}
		return nil
	}
	code, name := dberr.UndefinedObject, q.Names[0].Name
	switch q.Type {
	case "FOREIGN TABLE":
		code = dberr.UndefinedTable
	}
	return b.errorf(-1, code, "%s \"%s\" does not exist", lowerWords(string(q.Type)), name)
}

func (b *binder) dropTables(p *physical.Prepared, q *ast.Drop) error {
	var ids []catalog.ID
	for i := range q.Names {
		n := &q.Names[i]
		c, v, schema, err := b.lookupRelation(n)
		if err != nil {
			return err
		}
		if v != nil {
			return b.errorf(-1, dberr.InsufficientPrivilege, "permission denied: \"%s\" is a system catalog", n.Name).On(schema, n.Name)
		}
		if c == nil {
			if !q.IfExists && n.Schema != "" && !b.hasSchema(n.Schema) {
				return b.noSchema(n.Schema, -1)
			}
			if !q.IfExists {
				return b.errorf(-1, dberr.UndefinedTable, "%s \"%s\" does not exist", lowerWords(string(q.Type)), n.Name)
			}
			addNotice(p, dberr.SuccessfulCompletion, "%s \"%s\" does not exist, skipping", lowerWords(string(q.Type)), n.Name)
			continue
		}
		b.addDependency(c)
		if wrong := checkKind(c, q.Type); wrong != nil {
			return wrong.WithHint("Use DROP %s to remove %s.", strings.ToUpper(c.Kind()), withArticle(c.Kind()))
		}
		if err := b.authorizer().MayDrop(c.Owner, c.Schema, c.Kind(), c.Name); err != nil {
			return err
		}
		ids = append(ids, c.ID)
	}
	return b.dropCollections(p, ids, q.Cascade)
}

// dropCollections drops collections. With cascade, it also drops the objects that depend on them.
func (b *binder) dropCollections(p *physical.Prepared, ids []catalog.ID, cascade bool) error {
	if len(ids) == 0 {
		return nil
	}
	if cascade {
		gone := map[catalog.ID]bool{}
		for _, id := range ids {
			gone[id] = true
			b.addOwnedSequences(gone, id, 0)
		}
		ids = append(ids, b.dropViews(p, gone)...)
		b.dropDefaults(p, gone)
		b.dropForeignKeys(p, func(r catalog.Reference) bool { return gone[r.Key.Parent] && !gone[r.Child.ID] })
	}
	p.Changes = append(p.Changes, &catalog.Change{DropCollections: &catalog.DropCollections{IDs: ids}})
	return nil
}

func (b *binder) dropIndexes(p *physical.Prepared, q *ast.Drop) error {
	var ids []catalog.ID
	for i := range q.Names {
		n := &q.Names[i]
		c, ix, pk, err := b.namedIndex(n)
		if c != nil {
			err = b.authorizer().MayDrop(c.Owner, c.Schema, "index", n.Name)
		}
		if err != nil {
			return err
		}
		switch {
		case pk:
			return b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop index %s because constraint %s on table %s requires it", n.Name, n.Name, c.Name).
				WithHint("You can drop constraint %s on table %s instead.", n.Name, c.Name)
		case ix == nil && !q.IfExists:
			return b.errorf(-1, dberr.UndefinedObject, "index \"%s\" does not exist", n.Name)
		case ix == nil:
			addNotice(p, dberr.SuccessfulCompletion, "index \"%s\" does not exist, skipping", n.Name)
		case ix.Constraint:
			return b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop index %s because constraint %s on table %s requires it", n.Name, n.Name, c.Name).
				WithHint("You can drop constraint %s on table %s instead.", n.Name, c.Name)
		default:
			b.addDependency(c)
			ids = append(ids, ix.ID)
		}
	}
	if q.Cascade {
		b.dropForeignKeys(p, func(r catalog.Reference) bool { return slices.Contains(ids, r.Key.Index) })
	}
	if len(ids) > 0 {
		p.Changes = append(p.Changes, &catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: ids}})
	}
	return nil
}

func (b *binder) namedIndex(n *ast.Name) (*catalog.Collection, *catalog.Index, bool, error) {
	if err := b.needSchema(b.schemaOf(n.Schema), -1); err != nil {
		return nil, nil, false, err
	}
	for _, s := range b.searchedSchemas(n.Schema) {
		if c, ix, pk := b.findIndex(s, n.Name); c != nil {
			return c, ix, pk, nil
		}
		if b.lookupIn(s, n.Name) != nil {
			return nil, nil, false, b.errorf(-1, dberr.WrongObjectType, "\"%s\" is not an index", n.Name).
				WithHint("Use DROP TABLE to remove a table.")
		}
		if err := b.Snapshot.Rewriting(s, n.Name); err != nil {
			return nil, nil, false, err
		}
	}
	return nil, nil, false, nil
}
