package pgcatalog

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// namespaceOID returns the OID of a schema, or 0 if it does not exist.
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

// userSchemaNames returns the names of the schemas other than the system schemas.
func userSchemaNames(snap *catalog.Snapshot) (all []string) {
	for _, s := range snap.Schemas() {
		all = append(all, s.Name)
	}
	return all
}

func systemNamespaces(m *rowGenerator) error {
	if err := m.emitRow(cols{"oid": pgCatalogOID, "nspname": pgCatalog, "nspowner": firstSuperuser}); err != nil {
		return err
	}
	return m.emitRow(cols{"oid": infoOID, "nspname": information, "nspowner": firstSuperuser})
}

// tempSchema returns the name of a session's temporary schema, or "" if it has none.
func tempSchema(s any) string {
	if t, ok := s.(interface{ TempSchema() string }); ok {
		return t.TempSchema()
	}
	return ""
}

// isHiddenSchema reports whether a schema is hidden from this table. information_schema hides the
// temporary schemas of other sessions.
func (m *rowGenerator) isHiddenSchema(schema string) bool {
	return m.t.schema == information && catalog.IsTemp(schema) && (m.v.C == nil || schema != tempSchema(m.v.C.Session))
}

// markTemporary sets relpersistence in the emitted rows of pg_class whose schema is temporary. This
// stays in effect until the returned function is called.
func (m *rowGenerator) markTemporary() func() {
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

// emitSchemaDependency emits the dependency of a relation on its schema. pg_dump starts from these
// rows when it determines the order in which to refresh materialized views.
func (m *rowGenerator) emitSchemaDependency(c *catalog.Collection) error {
	return m.emitRow(cols{
		"classid": classOID, "objid": c.ID, "deptype": "n",
		"refclassid": m.t.of.mustTable("pg_namespace").id, "refobjid": namespaceOID(m.v.Snapshot, c.Schema),
	})
}

func generateNamespaces(m *rowGenerator) error {
	for _, s := range m.v.Snapshot.Schemas() {
		acl := m.objects().aclOf(schemaSecurable(m.v.Snapshot, s.Name))
		if err := m.emitRow(cols{"oid": s.ID, "nspname": s.Name, "nspowner": ownerOID(m.v.Snapshot, s.Owner), "nspacl": acl}); err != nil {
			return err
		}
	}
	return nil
}
