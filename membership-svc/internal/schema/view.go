package schema

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// maxViewQuery is the size of the longest query of a view, in bytes.
const maxViewQuery = 256 << 10

// checkView validates the query of a view. Every object that it uses must exist and have no running
// job. It accepts a collection that is not a view.
func (b *changeBuilder) checkView(c *catalog.Collection) error {
	v := c.View
	switch {
	case v == nil && !c.IsView():
		return nil
	case v == nil || v.Fixed == "" && (len(v.Sources) == 0 || len(v.Base) != len(c.Columns)):
		return dberr.New(dberr.InvalidObjectDefinition, "view %q has no query that matches its columns", c.Name)
	case v.Alert != nil && v.Alert.Check() != nil:
		return v.Alert.Check()
	case len(v.Query) > maxViewQuery:
		return dberr.New(dberr.ProgramLimitExceeded, "the query of view %q has more than %d bytes", c.Name, maxViewQuery)
	case v.Uses(c.ID, 0) || slices.ContainsFunc(b.s.Catalog.Dependents(c.ID), func(d catalog.Dependent) bool { return v.Uses(d.ID, 0) }):
		return dberr.New(dberr.InvalidObjectDefinition, "infinite recursion detected in rules for relation %q", c.Name)
	}
	return b.checkSources(v)
}

// checkSources checks that the collections and columns that a stored query uses exist and have no
// running job.
func (b *changeBuilder) checkSources(v *catalog.View) error {
	for _, s := range v.Sources {
		of, err := b.idleCollection(s.ID)
		if err != nil {
			return err
		}
		for _, id := range s.Columns {
			if _, err := publicColumn(of, id); err != nil {
				return errSchemaChanged("a column of %s no longer exists", describeCollection(of))
			}
		}
	}
	return nil
}

// prepareView validates an action against the views that it affects: n itself and the views that
// use n.
func (b *changeBuilder) prepareView(n *catalog.Collection, a *catalog.Action) error {
	if err := b.checkColumnNotInBodies(n, a); err != nil {
		return err
	}
	switch {
	case a.SetView != nil:
		if n.View == nil || a.SetView.View == nil || n.IsGraph() != (a.SetView.View.Graph != nil) || n.IsAlert() != (a.SetView.View.Alert != nil) {
			return dberr.New(dberr.WrongObjectType, "%q is not a view", n.Name)
		}
		after := nextVersion(n, func(n *catalog.Collection) { applyAction(n, a) })
		if err := defineColumns(after); err != nil {
			return err
		}
		return b.checkView(after)
	case a.DropColumn != 0:
		if views, column := b.viewsUsingColumn(n, a.DropColumn); len(views) > 0 {
			var lines []string
			for _, v := range views {
				lines = append(append(lines, describeCollection(v)+" depends on column "+expr.QuoteIdent(column)+" of "+describeCollection(n)), b.describeDependents(v.ID)...)
			}
			return stillUsed("column "+expr.QuoteIdent(column)+" of "+describeCollection(n)+" because other objects depend on it", lines)
		}
	case a.SetType != nil:
		if views := b.s.Catalog.FixingTypeOf(n.ID, a.SetType.Column); len(views) > 0 && n.Column(a.SetType.Column) != nil {
			column := n.Column(a.SetType.Column).Name
			detail := "rule _RETURN on %s depends on column %q"
			if views[0].IsGraph() {
				detail = "Other objects depend on %s, which uses column %q."
			}
			return dberr.New(dberr.FeatureNotSupported, "cannot alter type of a column used by a view or rule").
				WithDetail(detail, describeCollection(views[0]), column)
		}
	}
	return nil
}

// viewsUsingColumn returns the views that use a column, and the column's name.
func (b *changeBuilder) viewsUsingColumn(c *catalog.Collection, column uint32) ([]*catalog.Collection, string) {
	if col := c.Column(column); col != nil {
		return b.s.Catalog.Viewing(c.ID, column), col.Name
	}
	return nil, ""
}

// checkNoDependentViews returns an error if a remaining view or policy uses a dropped collection. named holds
// the collections that the statement names, and all also includes those dropped with them.
func (b *changeBuilder) checkNoDependentViews(named, all []catalog.ID) error {
	lines := b.describeDependents(all...)
	for _, id := range all {
		if c := b.s.Catalog.Collection(id); c != nil {
			lines = append(lines, b.policiesOn(id, 0, describeCollection(c), all)...)
		}
	}
	if len(lines) == 0 {
		return nil
	}
	if len(named) == 1 && b.s.Catalog.Collection(named[0]) != nil {
		return stillUsed(describeCollection(b.s.Catalog.Collection(named[0]))+" because other objects depend on it", lines)
	}
	return stillUsed("desired object(s) because other objects depend on them", lines)
}

func (b *changeBuilder) describeDependents(ids ...catalog.ID) (lines []string) {
	for _, d := range b.s.Catalog.Dependents(ids...) {
		lines = append(lines, describeEntity(d.Entity)+" depends on "+describeEntity(d.On))
	}
	return lines
}

// maxReported is the maximum number of dependent objects that an error lists.
const maxReported = 100

func stillUsed(what string, lines []string) error {
	return dberr.New(dberr.DependentObjectsStillExist, "cannot drop %s", what).
		WithDetail("%s", strings.Join(lines[:min(len(lines), maxReported)], "\n")).
		WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

func describeCollection(c *catalog.Collection) string {
	return c.Kind() + " " + expr.QuoteIdent(c.Name)
}

func describeEntity(e catalog.Entity) string {
	return e.Type + " " + expr.QuoteIdent(e.Name) + e.InputTypes()
}
