package pgcatalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// rewriteOID is the OID of pg_rewrite. In that table, a view's only rule has the OID of the view.
const rewriteOID = 2618

// ofKind is like relations, but returns only the given kinds, as catalog.Collection.Kind names
// them.
func (m *rowGenerator) ofKind(column string, kinds ...string) []*catalog.Collection {
	return slices.DeleteFunc(m.relations(column), func(c *catalog.Collection) bool { return !slices.Contains(kinds, c.Kind()) })
}

// viewClass turns the pg_class row of a table into that of a view.
func viewClass(r cols, c *catalog.Collection) {
	r["relkind"], r["relhasrules"], r["relispopulated"] = "m", true, !c.View.Unpopulated
	if c.IsView() {
		r["relkind"], r["relam"], r["relfilenode"], r["relreplident"], r["reltuples"] = "v", 0, 0, "n", -1
	}
	if c.IsGraph() {
		r["relkind"], r["relhasrules"] = "g", false
	}
	if c.IsAlert() { // pg_dump skips a kind that it does not know.
		r["relkind"], r["relhasrules"] = "a", false
	}
	if len(c.View.Options) > 0 {
		r["reloptions"] = c.View.Options
	}
}

func (o *Objects) viewDefinition(oid uint32) (string, bool) {
	c := o.snap.Collection(catalog.ID(oid))
	if c == nil || c.View == nil || c.IsGraph() {
		return "", false
	}
	text, err := viewdef.Text(o.snap, c, visibleTo(o))
	return " " + text + ";", err == nil
}

func (o *Objects) graphDefinition(oid uint32) (string, bool) {
	c := o.snap.Collection(catalog.ID(oid))
	if c == nil || !c.IsGraph() {
		return "", false
	}
	text, err := graphdef.Text(o.snap, c, visibleTo(o))
	return text, err == nil
}

func visibleTo(session expr.Catalog) viewdef.Visible {
	return func(k value.Kind, id catalog.ID) bool {
		visible, _ := session.Visible(k, uint32(id))
		return visible
	}
}

// Writable reports whether a column of a relation can be written. Column 0 means any column, and -1
// asks whether rows can be deleted.
func (o *Objects) Writable(oid uint32, column int) bool {
	switch c := o.snap.Collection(catalog.ID(oid)); {
	case c == nil:
		t := o.schema.byID[catalog.ID(oid)]
		return t != nil && t.kind == "r"
	case column < 0 || c.View == nil:
		return viewdef.Writable(o.snap, c, 0)
	case column == 0:
		return viewdef.Updatable(o.snap, c)
	default:
		return column <= len(c.Columns) && viewdef.Writable(o.snap, c, uint32(column))
	}
}

// eachView emits a row for each view of the given kind that the query may select. column is the
// column that holds the view's name.
func (m *rowGenerator) eachView(kind, column string, row func(c *catalog.Collection, definition string) cols) error {
	for _, c := range m.ofKind("", kind) {
		if !m.mayMatch(column, c.Name) || m.t.schema == information && !m.canSeeRelation(c, anyRight) {
			continue
		}
		text, _ := m.objects().Definition("pg_get_viewdef", uint32(c.ID), 0, false)
		r := row(c, text)
		r[column] = c.Name
		if err := m.emitRow(r); err != nil {
			return err
		}
	}
	return nil
}

func generateViews(m *rowGenerator) error {
	return m.eachView("view", "viewname", func(c *catalog.Collection, text string) cols {
		return cols{"schemaname": c.Schema, "viewowner": m.ownerName(c.Owner), "definition": text}
	})
}

func materializedViews(m *rowGenerator) error {
	return m.eachView("materialized view", "matviewname", func(c *catalog.Collection, text string) cols {
		return cols{
			"schemaname": c.Schema, "matviewowner": m.ownerName(c.Owner), "definition": text,
			"hasindexes": len(c.Indexes) > 0, "ispopulated": !c.View.Unpopulated,
		}
	})
}

func infoUserViews(m *rowGenerator) error {
	return m.eachView("view", "table_name", func(c *catalog.Collection, text string) cols {
		writable := yesNo(viewdef.Updatable(m.v.Snapshot, c))
		var definition any
		if m.hasPrivilegesOf(c.Owner) {
			definition = text
		}
		return cols{
			"table_catalog": m.databaseName(), "table_schema": c.Schema, "view_definition": definition,
			"check_option": strings.ToUpper(cmp.Or(viewdef.Option(c.View, "check_option"), "none")),
			"is_updatable": writable, "is_insertable_into": writable,
			"is_trigger_updatable": yesNo(c.HasInsteadOf(catalog.UpdateEvent)), "is_trigger_deletable": yesNo(c.HasInsteadOf(catalog.DeleteEvent)),
			"is_trigger_insertable_into": yesNo(c.HasInsteadOf(catalog.InsertEvent)),
		}
	})
}

// usedByView returns the distinct columns that a view uses. A relation is listed with column 0 if
// none of its columns is used, or if columns is false.
func usedByView(v *catalog.View, columns bool) (all []catalog.ColumnRef) {
	for _, s := range v.Sources {
		if len(s.Columns) == 0 || !columns {
			all = append(all, catalog.ColumnRef{Collection: s.ID})
			continue
		}
		for _, id := range s.Columns {
			all = append(all, catalog.ColumnRef{Collection: s.ID, Column: id})
		}
	}
	slices.SortFunc(all, func(a, b catalog.ColumnRef) int {
		return cmp.Or(cmp.Compare(a.Collection, b.Collection), cmp.Compare(a.Column, b.Column))
	})
	return slices.Compact(all)
}

// infoViewUsage generates the rows of view_column_usage or view_table_usage.
func infoViewUsage(m *rowGenerator) error {
	_, columns := m.t.index["column_name"]
	for _, c := range m.ofKind("", "view") {
		for _, u := range usedByView(c.View, columns) {
			of := m.v.Snapshot.Collection(u.Collection)
			if of == nil || of.Kind() != "table" && of.Kind() != "view" || columns && u.Column == 0 || !m.hasPrivilegesOf(of.Owner) {
				continue
			}
			r := cols{
				"view_catalog": m.databaseName(), "view_schema": c.Schema, "view_name": c.Name,
				"table_catalog": m.databaseName(), "table_schema": of.Schema, "table_name": of.Name,
			}
			if columns {
				r["column_name"] = columnName(of, int64(u.Column))
			}
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
	}
	return nil
}

func generateRules(m *rowGenerator) error {
	for _, c := range m.ofKind("ev_class", "view", "materialized view") {
		err := m.emitRow(cols{"oid": c.ID, "rulename": "_RETURN", "ev_class": c.ID, "ev_type": "1", "ev_enabled": "O", "is_instead": true, "ev_qual": "<>"})
		if err != nil {
			return err
		}
	}
	return nil
}

// ruleDependencies emits the rows of pg_depend by which pg_dump orders views.
func (m *rowGenerator) ruleDependencies(c *catalog.Collection) (err error) {
	if c.View == nil || c.IsGraph() || c.IsAlert() {
		return nil
	}
	on := func(class int, id catalog.ID, column uint32, kind string) {
		if err == nil {
			err = m.emitRow(cols{"classid": rewriteOID, "objid": c.ID, "refclassid": class, "refobjid": id, "refobjsubid": column, "deptype": kind})
		}
	}
	on(classOID, c.ID, 0, "i")
	for _, u := range usedByView(c.View, true) {
		on(classOID, u.Collection, u.Column, "n")
	}
	for _, s := range c.View.Sources {
		if of := m.v.Snapshot.Collection(s.ID); s.Keyed && of != nil {
			on(constraintOID, indexesOf(of)[0].constraint, 0, "n")
		}
	}
	for _, id := range slices.Sorted(maps.Values(c.View.Types)) {
		on(typeClassOID, id, 0, "n")
	}
	return err
}
