package pgcatalog

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// yesNo returns a Boolean value as information_schema shows it.
func yesNo(b bool) string {
	if b {
		return "YES"
	}
	return "NO"
}

func infoCatalogName(m *rowGenerator) error { return m.emitRow(cols{"catalog_name": m.databaseName()}) }

func infoSchemata(m *rowGenerator) error {
	var rows []cols
	for _, s := range append([]string{information, pgCatalog}, userSchemaNames(m.v.Snapshot)...) {
		if g := schemaSecurable(m.v.Snapshot, s); m.canSee(g, anyRight) {
			rows = append(rows, cols{"catalog_name": m.databaseName(), "schema_name": s, "schema_owner": m.ownerName(g.owner)})
		}
	}
	return m.emitEach(rows...)
}

// readableSystemTables returns the system tables that the current role may read.
func (m *rowGenerator) readableSystemTables() []*table {
	me := m.objects().currentRole()
	return slices.DeleteFunc(slices.Clone(m.t.of.list), func(t *table) bool { return t.Refuses(me) != nil })
}

func infoTables(m *rowGenerator) error {
	add := func(schema, name, typ string, writable bool) error {
		if !m.mayMatch("table_name", name) || !m.mayMatch("table_schema", schema) {
			return nil
		}
		if catalog.IsTemp(schema) {
			typ = "LOCAL TEMPORARY"
		}
		return m.emitRow(cols{
			"table_catalog": m.databaseName(), "table_schema": schema, "table_name": name, "table_type": typ,
			"is_insertable_into": yesNo(writable), "is_typed": "NO",
		})
	}
	for _, t := range m.readableSystemTables() {
		typ := "BASE TABLE"
		if t.kind == "v" {
			typ = "VIEW"
		}
		if err := add(t.schema, t.name, typ, false); err != nil {
			return err
		}
	}
	for _, c := range append(m.ofKind("", "view"), m.ofKind("", "table")...) {
		if !m.mayMatch("table_name", c.Name) || !m.canSeeRelation(c, anyRight) {
			continue
		}
		typ, writable := "BASE TABLE", true
		if c.View != nil {
			typ, writable = "VIEW", viewdef.Updatable(m.v.Snapshot, c)
		}
		if err := add(c.Schema, c.Name, typ, writable); err != nil {
			return err
		}
	}
	return nil
}

// infoViews generates the rows of information_schema.views, for system views and user-defined
// views.
func infoViews(m *rowGenerator) error {
	for _, t := range m.readableSystemTables() {
		if t.kind != "v" || !m.mayMatch("table_schema", t.schema) {
			continue
		}
		err := m.emitRow(cols{
			"table_catalog": m.databaseName(), "table_schema": t.schema, "table_name": t.name, "check_option": "NONE",
			"is_updatable": "NO", "is_insertable_into": "NO", "is_trigger_updatable": "NO",
			"is_trigger_deletable": "NO", "is_trigger_insertable_into": "NO",
		})
		if err != nil {
			return err
		}
	}
	return infoUserViews(m)
}

func infoColumns(m *rowGenerator) error {
	for _, t := range m.readableSystemTables() {
		if !m.mayMatch("table_name", t.name) || !m.mayMatch("table_schema", t.schema) {
			continue
		}
		for i, c := range t.columns {
			r := m.informationColumnRow(t.schema, t.name, i+1, c.Name, c.Type, c.NotNull)
			r["is_updatable"] = "NO"
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
	}
	for _, c := range m.ofKind("", "table", "view") {
		if !m.mayMatch("table_name", c.Name) || !m.mayMatch("table_schema", c.Schema) {
			continue
		}
		for i := range c.Columns {
			col := &c.Columns[i]
			if col.State != catalog.Public || !m.canSeeColumn(c, col.ID) {
				continue
			}
			r := m.informationColumnRow(c.Schema, c.Name, int(col.ID), col.Name, col.Type, col.NotNull || c.IsKey(col.ID))
			r["is_updatable"] = yesNo(viewdef.Writable(m.v.Snapshot, c, col.ID))
			m.describeColumn(r, col)
			if collations[col.Collation] != 0 {
				r["collation_catalog"], r["collation_schema"], r["collation_name"] = m.databaseName(), pgCatalog, col.Collation
			}
			switch {
			case col.Generated != nil:
				r["is_generated"], r["generation_expression"], r["is_updatable"] = "ALWAYS", m.defaultText(c, col, false), "NO"
			case defaultOf(col) != nil:
				r["column_default"] = m.defaultText(c, col, false)
			case col.Identity != catalog.NoIdentity:
				m.describeIdentity(r, col)
			}
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
	}
	return nil
}

// informationColumnRow returns a row of information_schema.columns.
func (m *rowGenerator) informationColumnRow(schema, table string, number int, name string, t value.Type, notNull bool) cols {
	r := cols{
		"table_catalog": m.databaseName(), "table_schema": schema, "table_name": table, "column_name": name,
		"ordinal_position": number, "is_nullable": yesNo(!notNull), "is_self_referencing": "NO", "is_identity": "NO",
		"identity_cycle": "NO", "is_generated": "NEVER", "is_updatable": "YES", "dtd_identifier": formatDecimal(number),
		"udt_catalog": m.databaseName(), "udt_schema": pgCatalog,
	}
	describeType(r, t)
	return r
}

// describeType fills in the columns of r that describe a data type.
func describeType(r cols, t value.Type) {
	r["data_type"] = value.FormatType(t.Bare())
	r["udt_name"] = t.Kind.String()
	if t.Kind == value.Array {
		r["data_type"], r["udt_name"] = "ARRAY", "_"+t.Elem.String()
		return
	}
	precision := func(bits, radix, scale int) {
		r["numeric_precision"], r["numeric_precision_radix"], r["numeric_scale"] = bits, radix, scale
	}
	switch t.Kind {
	case value.Text:
		r["character_octet_length"] = 1 << 30
	case value.Varchar, value.Bpchar:
		r["character_octet_length"] = 1 << 30
		if m := t.Typmod(); m >= 0 {
			r["character_maximum_length"], r["character_octet_length"] = int(m)-4, (int(m)-4)*4
		}
	case value.Bit, value.Varbit:
		if m := t.Typmod(); m >= 0 {
			r["character_maximum_length"] = int(m)
		}
	case value.Int2:
		precision(16, 2, 0)
	case value.Int4:
		precision(32, 2, 0)
	case value.Int8:
		precision(64, 2, 0)
	case value.Float4:
		precision(24, 2, 0)
		r["numeric_scale"] = nil
	case value.Float8:
		precision(53, 2, 0)
		r["numeric_scale"] = nil
	case value.Numeric:
		r["numeric_precision_radix"] = 10
		if t.Mod != 0 {
			p, s := value.NumericTypmod(t)
			precision(p, 10, s)
		}
	case value.Date:
		r["datetime_precision"] = 0
	case value.Time, value.TimeTZ, value.Timestamp, value.Timestamptz, value.Interval:
		r["datetime_precision"] = value.MaxTimePrecision
		if m := t.Typmod(); m >= 0 && t.Kind != value.Interval {
			r["datetime_precision"] = int(m)
		}
	}
}

func formatDecimal(n int) string { return value.TextOf(value.NewInt(value.Int8, int64(n)), nil) }

// constraint is one of a collection's constraints.
type constraint struct {
	table   *catalog.Collection
	name    string
	kind    string // constraint_type in table_constraints
	columns []int64
	check   string
	index   *indexView // the index that implements it, or nil
	foreign *catalog.ForeignKey
	parent  *catalog.Collection // the table that foreign references
}

// usedColumns returns the table and columns that constraint_column_usage lists for the constraint.
// For a foreign key, they are the referenced ones.
func (k *constraint) usedColumns() (*catalog.Collection, []int64) {
	if k.foreign != nil {
		return k.parent, columnNumbers(k.foreign.ParentColumns(k.parent))
	}
	return k.table, k.columns
}

// eachConstraint calls f for the constraints of all tables. If nulls is set, it includes NOT NULL
// constraints, which information_schema shows as CHECK constraints.
func eachConstraint(m *rowGenerator, nulls bool, f func(k *constraint) error) error {
	for _, c := range m.collections("") {
		if !m.mayMatch("table_name", c.Name) || !m.mayMatch("table_schema", c.Schema) {
			continue
		}
		var all []constraint
		for _, x := range indexesOf(c) {
			if x.constraint == 0 {
				continue
			}
			k := constraint{table: c, name: x.name, kind: "UNIQUE", columns: x.columnNumbers(), index: &x}
			if x.primary {
				k.kind = "PRIMARY KEY"
			}
			all = append(all, k)
		}
		for i := range c.ForeignKeys {
			k := &c.ForeignKeys[i]
			if parent := m.v.Snapshot.Collection(k.Parent); parent != nil {
				all = append(all, constraint{table: c, name: k.Name, kind: "FOREIGN KEY", columns: columnNumbers(catalog.AsWritten(k, k.Columns)), foreign: k, parent: parent})
			}
		}
		for i := range c.Checks {
			k := &c.Checks[i]
			all = append(all, constraint{table: c, name: k.Name, kind: "CHECK", columns: columnsOf(&k.Expr), check: "(" + inParens(deparse(m.objects(), c, &k.Expr, false), false) + ")"})
		}
		for i := range c.Columns {
			col := &c.Columns[i]
			if !nulls || col.State != catalog.Public || !col.NotNull && !c.IsKey(col.ID) {
				continue
			}
			all = append(all, constraint{
				table: c, name: formatDecimal(int(namespaceOID(m.v.Snapshot, c.Schema))) + "_" + formatDecimal(int(c.ID)) + "_" + formatDecimal(int(col.ID)) + "_not_null",
				kind: "CHECK", check: expr.QuoteIdent(col.Name) + " IS NOT NULL",
			})
		}
		for i := range all {
			if err := f(&all[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func infoConstraints(m *rowGenerator) error {
	return eachConstraint(m, true, func(k *constraint) error {
		if !m.canSeeRelation(k.table, anyButSelect) {
			return nil
		}
		r := cols{
			"constraint_catalog": m.databaseName(), "constraint_schema": k.table.Schema, "constraint_name": k.name,
			"table_catalog": m.databaseName(), "table_schema": k.table.Schema, "table_name": k.table.Name,
			"constraint_type": k.kind, "is_deferrable": "NO", "initially_deferred": "NO", "enforced": "YES",
		}
		if k.foreign != nil {
			r["is_deferrable"], r["initially_deferred"] = yesNo(k.foreign.Deferrable), yesNo(k.foreign.Deferred)
		}
		if k.kind == "UNIQUE" {
			r["is_deferrable"], r["initially_deferred"] = yesNo(k.index.deferrable), yesNo(k.index.deferred)
			r["nulls_distinct"] = yesNo(!k.index.nullsNotDistinct)
		}
		return m.emitRow(r)
	})
}

func infoChecks(m *rowGenerator) error {
	return eachConstraint(m, true, func(k *constraint) error {
		if k.kind != "CHECK" || !m.hasPrivilegesOf(k.table.Owner) {
			return nil
		}
		return m.emitRow(cols{
			"constraint_catalog": m.databaseName(), "constraint_schema": k.table.Schema, "constraint_name": k.name,
			"check_clause": k.check,
		})
	})
}

func infoKeyColumns(m *rowGenerator) error {
	return eachConstraint(m, false, func(k *constraint) error {
		if k.index == nil && k.foreign == nil {
			return nil
		}
		for i, id := range k.columns {
			if !m.canSeeColumn(k.table, uint32(id)) {
				continue
			}
			r := cols{
				"constraint_catalog": m.databaseName(), "constraint_schema": k.table.Schema, "constraint_name": k.name,
				"table_catalog": m.databaseName(), "table_schema": k.table.Schema, "table_name": k.table.Name,
				"column_name": columnName(k.table, id), "ordinal_position": i + 1,
			}
			if k.foreign != nil {
				r["position_in_unique_constraint"] = slices.Index(k.foreign.Columns, uint32(id)) + 1
			}
			if err := m.emitRow(r); err != nil {
				return err
			}
		}
		return nil
	})
}

func columnName(c *catalog.Collection, id int64) string {
	if col := c.Column(uint32(id)); col != nil {
		return col.Name
	}
	return ""
}

func infoConstraintColumns(m *rowGenerator) error {
	return eachConstraint(m, false, func(k *constraint) error {
		table, columns := k.usedColumns()
		if !m.hasPrivilegesOf(table.Owner) {
			return nil
		}
		for _, id := range columns {
			err := m.emitRow(cols{
				"constraint_catalog": m.databaseName(), "constraint_schema": k.table.Schema, "constraint_name": k.name,
				"table_catalog": m.databaseName(), "table_schema": table.Schema, "table_name": table.Name,
				"column_name": columnName(table, id),
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func infoConstraintTables(m *rowGenerator) error {
	return eachConstraint(m, false, func(k *constraint) error {
		table, _ := k.usedColumns()
		if k.index == nil && k.foreign == nil || !m.hasPrivilegesOf(table.Owner) {
			return nil
		}
		return m.emitRow(cols{
			"constraint_catalog": m.databaseName(), "constraint_schema": k.table.Schema, "constraint_name": k.name,
			"table_catalog": m.databaseName(), "table_schema": table.Schema, "table_name": table.Name,
		})
	})
}

func infoReferences(m *rowGenerator) error {
	return eachConstraint(m, false, func(k *constraint) error {
		if k.foreign == nil || !m.canSeeRelation(k.table, anyButSelect) {
			return nil
		}
		match := "NONE"
		if k.foreign.MatchFull {
			match = "FULL"
		}
		r := cols{
			"constraint_catalog": m.databaseName(), "constraint_schema": k.table.Schema, "constraint_name": k.name,
			"match_option": match, "update_rule": refWords[k.foreign.OnUpdate], "delete_rule": refWords[k.foreign.OnDelete],
		}
		for _, x := range indexesOf(k.parent) {
			if x.constraint != 0 && x.id == cmp.Or(k.foreign.Index, k.parent.PrimaryKeyID) {
				r["unique_constraint_catalog"], r["unique_constraint_schema"], r["unique_constraint_name"] = m.databaseName(), k.parent.Schema, x.name
			}
		}
		return m.emitRow(r)
	})
}

func infoCharacterSets(m *rowGenerator) error {
	return m.emitRow(cols{
		"character_set_name": "UTF8", "character_repertoire": "UCS", "form_of_use": "UTF8",
		"default_collate_catalog": m.databaseName(), "default_collate_schema": pgCatalog, "default_collate_name": "C",
	})
}

var collationNames = []string{"default", "C", "POSIX", "ucs_basic"}

func infoCollations(m *rowGenerator) error {
	for _, name := range collationNames {
		err := m.emitRow(cols{
			"collation_catalog": m.databaseName(), "collation_schema": pgCatalog, "collation_name": name, "pad_attribute": "NO PAD",
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func specificName(f *expr.Overload) string { return f.Name + "_" + formatDecimal(int(f.ID)) }

func infoRoutines(m *rowGenerator) error {
	for _, f := range expr.Functions() {
		if f.Kind == expr.KindAggregate || !m.mayMatch("routine_name", f.Name) || !m.mayMatch("routine_schema", pgCatalog) {
			continue
		}
		if !m.objects().hasAnyPrivilege(functionSecurable(uint32(f.ID)), anyRight) {
			continue
		}
		r := cols{
			"specific_catalog": m.databaseName(), "specific_schema": pgCatalog, "specific_name": specificName(f),
			"routine_catalog": m.databaseName(), "routine_schema": pgCatalog, "routine_name": f.Name, "routine_type": "FUNCTION",
			"type_udt_catalog": m.databaseName(), "type_udt_schema": pgCatalog, "dtd_identifier": "0",
			"routine_body": "EXTERNAL", "external_name": f.Name, "external_language": "INTERNAL", "parameter_style": "GENERAL",
			"is_deterministic": yesNo(f.Volatility == expr.Immutable), "sql_data_access": "MODIFIES",
			"is_null_call": yesNo(f.Strict), "schema_level_routine": "YES", "max_dynamic_result_sets": 0,
			"is_user_defined_cast": "NO", "is_implicitly_invocable": "NO", "security_type": "INVOKER",
			"as_locator": "NO", "is_udt_dependent": "NO",
		}
		t := cols{}
		describeType(t, f.Ret)
		r["data_type"], r["type_udt_name"] = t["data_type"], t["udt_name"]
		if err := m.emitRow(r); err != nil {
			return err
		}
	}
	return nil
}

func generateSizing(m *rowGenerator) error {
	for _, x := range []struct {
		id   int
		name string
		size int
	}{
		{30, "MAXIMUM COLUMN NAME LENGTH", 63}, {34, "MAXIMUM CATALOG NAME LENGTH", 63},
		{32, "MAXIMUM SCHEMA NAME LENGTH", 63}, {35, "MAXIMUM TABLE NAME LENGTH", 63},
		{101, "MAXIMUM COLUMNS IN TABLE", 1600}, {107, "MAXIMUM USER NAME LENGTH", 63},
	} {
		if err := m.emitRow(cols{"sizing_id": x.id, "sizing_name": x.name, "supported_value": x.size}); err != nil {
			return err
		}
	}
	return nil
}
