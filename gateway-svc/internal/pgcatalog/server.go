package pgcatalog

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// utf8 is the value of pg_database.encoding for UTF-8.
const utf8 = 6

func generateDatabases(m *rowGenerator) error {
	g := databaseSecurable(m.v.Snapshot)
	return m.emitRow(cols{
		"datdba": ownerOID(m.v.Snapshot, g.owner), "datacl": m.objects().aclOf(g),
		"oid": databaseOID, "datname": m.databaseName(), "encoding": utf8, "datlocprovider": "c",
		"datallowconn": true, "datconnlimit": -1, "dattablespace": defaultSpace, "datcollate": "C", "datctype": "C",
	})
}

// settingRows generates the rows of pg_settings: all parameters, with the session's values.
func settingRows(m *rowGenerator) error {
	for _, p := range settings.All() {
		if !m.mayMatch("name", p.Name) {
			continue
		}
		v := p.Default
		if m.v.C != nil && m.v.C.Session != nil {
			if s, ok := m.v.C.Session.Setting(strings.ToLower(p.Name)); ok {
				v = s
			}
		}
		about, source := "user", "default"
		if !p.Changeable() {
			about = "internal"
		}
		if v != p.Default {
			source = "session"
		}
		err := m.emitRow(cols{
			"name": p.Name, "setting": v, "category": "Customized Options", "short_desc": p.Short, "context": about,
			"vartype": "string", "source": source, "boot_val": p.Default, "reset_val": p.Default, "pending_restart": false,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// timestampFromUnixMicros converts microseconds since 1970 to a timestamptz.
func timestampFromUnixMicros(micros int64) value.Value {
	const y2000 = 946684800 * 1e6
	return value.NewInt(value.Timestamptz, micros-y2000)
}

func databaseStatistics(m *rowGenerator) error {
	return m.emitRow(cols{"datid": databaseOID, "datname": m.databaseName()})
}

// tableStatistics generates a statistics row for each table. NodeDB does not collect the counters.
func tableStatistics(m *rowGenerator) error {
	for _, c := range m.ofKind("relid", "table", "materialized view") {
		if !m.mayMatch("relname", c.Name) {
			continue
		}
		if err := m.emitRow(cols{"relid": c.ID, "schemaname": c.Schema, "relname": c.Name}); err != nil {
			return err
		}
	}
	return nil
}

func indexStatistics(m *rowGenerator) error {
	for _, c := range m.collections("relid") {
		for _, x := range indexesOf(c) {
			err := m.emitRow(cols{
				"relid": c.ID, "indexrelid": x.id, "schemaname": c.Schema, "relname": c.Name, "indexrelname": x.name,
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func systemTables(m *rowGenerator) error {
	for _, t := range m.t.of.list {
		if t.kind != "r" {
			continue
		}
		err := m.emitRow(cols{
			"schemaname": t.schema, "tablename": t.name, "hasindexes": false, "hasrules": false, "hastriggers": false,
			"rowsecurity": false,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func systemViews(m *rowGenerator) error {
	for _, t := range m.t.of.list {
		if t.kind != "v" {
			continue
		}
		if err := m.emitRow(cols{"schemaname": t.schema, "viewname": t.name}); err != nil {
			return err
		}
	}
	return nil
}

func generateTables(m *rowGenerator) error {
	for _, c := range m.ofKind("", "table") {
		if !m.mayMatch("tablename", c.Name) {
			continue
		}
		err := m.emitRow(cols{
			"schemaname": c.Schema, "tablename": c.Name, "tableowner": m.ownerName(c.Owner),
			"hasindexes": !c.HiddenKey || len(c.Indexes) > 0, "hasrules": false, "hastriggers": len(c.Triggers) > 0, "rowsecurity": c.RowSecurity,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func indexViews(m *rowGenerator) error {
	for _, c := range m.collections("") {
		if !m.mayMatch("tablename", c.Name) {
			continue
		}
		for _, x := range indexesOf(c) {
			err := m.emitRow(cols{
				"schemaname": c.Schema, "tablename": c.Name, "indexname": x.name, "indexdef": x.definition(m.objects(), false, false),
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// generateDependencies generates the rows of pg_depend that clients use. For example, an index depends on
// its constraint, a default on its column, and a sequence on the column that owns it.
func generateDependencies(m *rowGenerator) error {
	for _, c := range m.v.Snapshot.Collections() {
		if err := m.emitSchemaDependency(c); err != nil {
			return err
		}
		if err := m.ruleDependencies(c); err != nil {
			return err
		}
		if err := m.triggerDependencies(c); err != nil {
			return err
		}
		if err := m.policyDependencies(c); err != nil {
			return err
		}
		if c.IsSequence() {
			if err := m.emitOwnership(c); err != nil {
				return err
			}
			continue
		}
		for _, x := range indexesOf(c) {
			if x.constraint == 0 {
				continue
			}
			err := m.emitRow(cols{
				"classid": classOID, "objid": x.id, "refclassid": constraintOID, "refobjid": x.constraint,
				"deptype": "i",
			})
			if err != nil {
				return err
			}
			for _, id := range x.columnNumbers() {
				err := m.emitRow(cols{
					"classid": constraintOID, "objid": x.constraint, "refclassid": classOID, "refobjid": c.ID,
					"refobjsubid": id, "deptype": "a",
				})
				if err != nil {
					return err
				}
			}
		}
		for i := range c.Columns {
			col := &c.Columns[i]
			def := defaultOf(col)
			if def == nil || col.State != catalog.Public {
				continue
			}
			err := m.emitRow(cols{
				"classid": attrdefOID, "objid": defaultOID(c, col.ID), "refclassid": classOID, "refobjid": c.ID,
				"refobjsubid": col.ID, "deptype": "a",
			})
			if err != nil {
				return err
			}
			e, _, err := expr.Decode(def.Bound)
			if err != nil {
				continue // the default is shown as it was written
			}
			for _, oid := range relationsOf(e) {
				err := m.emitRow(cols{
					"classid": attrdefOID, "objid": defaultOID(c, col.ID), "refclassid": classOID, "refobjid": oid, "deptype": "n",
				})
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}
