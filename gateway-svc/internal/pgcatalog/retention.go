package pgcatalog

import "nodedb.internal/services/schema/catalog"

// retentionPolicies generates the rows of nodedb_retention_policies.
func retentionPolicies(m *rowGenerator) error {
	emit := func(id catalog.ID, schema, name string, p *catalog.RetentionPolicy, column string) error {
		return m.emitRow(cols{
			"relid": id, "schema_name": schema, "collection_name": name,
			"policy_name": p.Name, "drop_after": p.Interval(), "paused": p.Paused, "column_name": nameOrNull(column),
		})
	}
	for _, c := range m.v.Snapshot.Collections() {
		if c.Retention == nil {
			continue
		}
		column := ""
		if id := c.Retention.Column; id != 0 && c.Column(id) != nil {
			column = c.Column(id).Name
		}
		if err := emit(c.ID, c.Schema, c.Name, c.Retention, column); err != nil {
			return err
		}
	}
	for _, s := range catalog.Streams.All(m.v.Snapshot) {
		if s.RetentionPolicy == "" {
			continue
		}
		if err := emit(s.ID, s.Schema, s.Name, &catalog.RetentionPolicy{Name: s.RetentionPolicy, DropAfter: s.Retention}, ""); err != nil {
			return err
		}
	}
	return nil
}
