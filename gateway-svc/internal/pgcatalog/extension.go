package pgcatalog

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr/extension"
)

// plpgsqlExtension is the OID of the extension that provides PL/pgSQL in PostgreSQL. Tools look for it, and
// pg_dump omits it because of its low OID.
const plpgsqlExtension = 13559

func generateExtensions(m *rowGenerator) error {
	err := m.emitRow(cols{"oid": plpgsqlExtension, "extname": "plpgsql", "extowner": firstSuperuser, "extnamespace": pgCatalogOID, "extversion": "1.0"})
	if err != nil {
		return err
	}
	for _, known := range extension.All {
		e := catalog.Extensions.Get(m.v.Snapshot, known.Name)
		if e == nil {
			continue
		}
		err := m.emitRow(cols{
			"oid": e.ID, "extname": e.Name, "extowner": ownerOID(m.v.Snapshot, e.Owner), "extnamespace": namespaceOID(m.v.Snapshot, e.Schema),
			"extrelocatable": true, "extversion": known.Version,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func availableExtensions(m *rowGenerator) error {
	err := m.emitRow(cols{"name": "plpgsql", "default_version": "1.0", "installed_version": "1.0", "comment": "PL/pgSQL procedural language"})
	if err != nil {
		return err
	}
	for _, e := range extension.All {
		r := cols{"name": e.Name, "default_version": e.Version, "comment": e.Comment}
		if catalog.Extensions.Get(m.v.Snapshot, e.Name) != nil {
			r["installed_version"] = e.Version
		}
		if err := m.emitRow(r); err != nil {
			return err
		}
	}
	return nil
}
