package pgcatalog

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// describeDeclared is like describeType for a column that may have a user-defined type.
func (m *rowGenerator) describeDeclared(r cols, col *catalog.Column) {
	id, array := catalog.ElemOID(col.TypeOID())
	t := m.v.Snapshot.Type(id)
	if t == nil {
		describeType(r, col.Type)
		r["udt_catalog"], r["udt_schema"] = m.databaseName(), m.v.Snapshot.SchemaOfBuiltInType(col.Type)
		if col.Type.Kind.IsVector() {
			r["data_type"] = "USER-DEFINED"
		}
		return
	}
	r["data_type"], r["udt_catalog"], r["udt_schema"], r["udt_name"] = "USER-DEFINED", m.databaseName(), t.Schema, t.Name
	if array {
		r["data_type"], r["udt_name"] = "ARRAY", arrayName(t)
	}
}

// describeColumn completes a row of information_schema.columns. For a column of a domain type, it
// describes the domain's immediate base type.
func (m *rowGenerator) describeColumn(r cols, col *catalog.Column) {
	if t := m.v.Snapshot.Type(col.Domain); t != nil {
		r["domain_catalog"], r["domain_schema"], r["domain_name"] = m.databaseName(), t.Schema, t.Name
		if col = &t.Columns[0]; col.NotNull {
			r["is_nullable"] = "NO"
		}
	}
	m.describeDeclared(r, col)
}

func infoDomain(m *rowGenerator, t *catalog.Type) []cols {
	r, base := cols{"domain_catalog": m.databaseName(), "domain_schema": t.Schema, "domain_name": t.Name, "dtd_identifier": "1"}, &t.Columns[0]
	m.describeDeclared(r, base)
	if base.Type.Kind == value.Array && r["udt_schema"] == pgCatalog {
		r["data_type"] = value.FormatType(base.Type.Bare())
	}
	if defaultOf(base) != nil {
		r["domain_default"] = m.defaultText(t.AsTable(), base, false)
	}
	return []cols{r}
}

func infoDomainConstraints(m *rowGenerator, t *catalog.Type) (rows []cols) {
	for _, k := range t.Checks {
		rows = append(rows, cols{
			"constraint_catalog": m.databaseName(), "constraint_schema": t.Schema, "constraint_name": k.Name,
			"domain_catalog": m.databaseName(), "domain_schema": t.Schema, "domain_name": t.Name, "is_deferrable": "NO", "initially_deferred": "NO",
		})
	}
	return rows
}

func infoDomainChecks(m *rowGenerator, t *catalog.Type) (rows []cols) {
	if !m.hasPrivilegesOf(t.Owner) {
		return nil
	}
	for _, k := range t.Checks {
		rows = append(rows, cols{
			"constraint_catalog": m.databaseName(), "constraint_schema": t.Schema, "constraint_name": k.Name,
			"check_clause": "(" + inParens(deparse(m.objects(), t.AsTable(), &k.Expr, false), false) + ")",
		})
	}
	return rows
}

func infoDomainUsage(m *rowGenerator) error {
	var rows []cols
	for _, c := range m.v.Snapshot.Collections() {
		for _, col := range c.Columns {
			if t := m.v.Snapshot.Type(col.Domain); t != nil && col.State == catalog.Public && m.hasPrivilegesOf(t.Owner) {
				rows = append(rows, cols{
					"domain_catalog": m.databaseName(), "domain_schema": t.Schema, "domain_name": t.Name,
					"table_catalog": m.databaseName(), "table_schema": c.Schema, "table_name": c.Name, "column_name": col.Name,
				})
			}
		}
	}
	return m.emitEach(rows...)
}

func infoComposite(m *rowGenerator, t *catalog.Type) []cols {
	return []cols{{
		"user_defined_type_catalog": m.databaseName(), "user_defined_type_schema": t.Schema, "user_defined_type_name": t.Name,
		"user_defined_type_category": "STRUCTURED", "is_instantiable": "YES",
	}}
}

func infoAttributes(m *rowGenerator, t *catalog.Type) (rows []cols) {
	for i := range t.Columns {
		r := cols{
			"attribute_name": t.Columns[i].Name, "ordinal_position": i + 1, "is_nullable": "YES", "dtd_identifier": formatDecimal(i + 1),
			"is_derived_reference_attribute": "NO",
		}
		m.describeDeclared(r, &t.Columns[i])
		r["attribute_udt_catalog"], r["attribute_udt_schema"], r["attribute_udt_name"] = m.databaseName(), r["udt_schema"], r["udt_name"]
		r["udt_schema"], r["udt_name"] = t.Schema, t.Name
		rows = append(rows, r)
	}
	return rows
}
