package pgcatalog

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr/extension"
)

func generateExtensions(m *rowGenerator) error {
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
