package pgcatalog

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// namespaceOID is the OID of a schema, 0 if there is none.
func namespaceOID(snap *catalog.Snapshot, schema string) uint32 {
	switch schema {
	case pgCatalog:
		return pgCatalogOID
	case information:
		return infoOID
	}
	if s := snap.SchemaNamed(schema); s != nil {
		return uint32(s.ID)
	}
	return 0
}

// schemas are the schemas of the user's, by name.
func schemas(snap *catalog.Snapshot) (all []string) {
	for _, s := range snap.Schemas() {
		all = append(all, s.Name)
	}
	return all
}

func systemNamespaces(m *maker) error {
	if err := m.emit(cols{"oid": pgCatalogOID, "nspname": pgCatalog, "nspowner": firstSuperuser}); err != nil {
		return err
	}
	return m.emit(cols{"oid": infoOID, "nspname": information, "nspowner": firstSuperuser})
}

// tempSchema is the name of a session's temporary schema; empty: it has none.
func tempSchema(s any) string {
	if t, ok := s.(interface{ TempSchema() string }); ok {
		return t.TempSchema()
	}
	return ""
}

// hidden tells a schema that information_schema does not show: another session's temporary one.
func (m *maker) hidden(schema string) bool {
	return m.t.schema == information && catalog.IsTemp(schema) && (m.v.C == nil || schema != tempSchema(m.v.C.Session))
}

// markTemporary has rows of pg_class say whether their schema is a temporary one, until the
// function is called that it returns.
func (m *maker) markTemporary() func() {
	temp, out := map[int64]bool{}, m.out
	for _, s := range m.v.Snapshot.Schemas() {
		temp[int64(s.ID)] = catalog.IsTemp(s.Name)
	}
	m.out = func(row []value.Value) error {
		if temp[row[m.t.index["relnamespace"]].Int()] {
			row[m.t.index["relpersistence"]] = value.NewInt(value.Char, 't')
		}
		return out(row)
	}
	return func() { m.out = out }
}

// inSchema is the dependency of a relation on its schema. From there pg_dump finds the order in
// which materialized views are filled.
func (m *maker) inSchema(c *catalog.Collection) error {
	return m.emit(cols{
		"classid": classOID, "objid": c.ID, "deptype": "n",
		"refclassid": m.t.of.named("pg_namespace").id, "refobjid": namespaceOID(m.v.Snapshot, c.Schema),
	})
}

func namespaces(m *maker) error {
	for _, s := range m.v.Snapshot.Schemas() {
		acl := m.objects().aclOf(guardedSchema(m.v.Snapshot, s.Name))
		if err := m.emit(cols{"oid": s.ID, "nspname": s.Name, "nspowner": ownerOID(m.v.Snapshot, s.Owner), "nspacl": acl}); err != nil {
			return err
		}
	}
	return nil
}
