package pgcatalog

import "nodedb.internal/services/catalog"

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

func namespaces(m *maker) error {
	for _, s := range m.v.Snapshot.Schemas() {
		if err := m.emit(cols{"oid": s.ID, "nspname": s.Name, "nspowner": ownerOID(m.v.Snapshot, s.Owner)}); err != nil {
			return err
		}
	}
	return nil
}
