package pgcatalog

import (
	"maps"
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
)

// specificColumns returns the columns by which information_schema identifies a routine.
func (m *rowGenerator) specificColumns(prefix string, r *catalog.Routine) cols {
	return m.nameColumns(prefix, r.Schema, r.Name+"_"+r.ID.Key())
}

// routineColumns is like specificColumns, and adds the name of the routine.
func (m *rowGenerator) routineColumns(r *catalog.Routine) cols {
	row := m.specificColumns("specific", r)
	maps.Copy(row, m.nameColumns("routine", r.Schema, r.Name))
	return row
}

// describeSignatureType adds the columns that name a type. The names of its udt columns have a prefix.
func (m *rowGenerator) describeSignatureType(row cols, prefix string, t catalog.DeclaredType) {
	described := cols{}
	m.describeDeclared(described, &catalog.Column{Type: t.Type, Domain: t.Domain})
	row["data_type"] = described["data_type"]
	for _, name := range []string{"udt_catalog", "udt_schema", "udt_name"} {
		row[prefix+name] = described[name]
	}
}

func infoRoutine(m *rowGenerator, r *catalog.Routine) []cols {
	if !m.canSee(routineSecurable(r), anyRight) {
		return nil
	}
	row := m.routineColumns(r)
	maps.Copy(row, cols{
		"routine_body": "EXTERNAL", "external_language": strings.ToUpper(string(r.Language)), "parameter_style": "GENERAL",
		"is_deterministic": yesNo(r.Volatility == catalog.Immutable), "sql_data_access": "MODIFIES", "schema_level_routine": "YES",
		"max_dynamic_result_sets": 0, "security_type": "INVOKER", "as_locator": "NO", "is_udt_dependent": "NO",
	})
	if r.Kind == catalog.Aggregate {
		row["external_language"] = "INTERNAL"
	} else {
		row["routine_type"] = strings.ToUpper(string(r.Kind))
	}
	if r.Kind != catalog.Procedure {
		row["dtd_identifier"], row["is_null_call"] = "0", yesNo(r.Strict)
		m.describeSignatureType(row, "type_", r.Result)
	}
	if r.Language == catalog.SQL {
		row["routine_body"] = "SQL"
	}
	if r.SecurityDefiner {
		row["security_type"] = "DEFINER"
	}
	if m.hasPrivilegesOf(r.Owner) {
		row["routine_definition"] = r.Source
	}
	return []cols{row}
}

var parameterModes = map[catalog.ParamMode]string{
	catalog.In: "IN", catalog.Variadic: "IN", catalog.Out: "OUT", catalog.TableColumn: "OUT", catalog.InOut: "INOUT",
}

func infoParameters(m *rowGenerator, r *catalog.Routine) (rows []cols) {
	if !m.canSee(routineSecurable(r), anyRight) {
		return nil
	}
	for i, p := range r.Params {
		row := m.specificColumns("specific", r)
		maps.Copy(row, cols{
			"ordinal_position": i + 1, "parameter_mode": parameterModes[p.Mode], "is_result": "NO", "as_locator": "NO",
			"dtd_identifier": formatDecimal(i + 1),
		})
		if m.describeSignatureType(row, "", p.DeclaredType); p.Name != "" {
			row["parameter_name"] = p.Name
		}
		if p.Default != nil && m.hasPrivilegesOf(r.Owner) {
			row["parameter_default"] = m.objects().parameterDefault(&p)
		}
		rows = append(rows, row)
	}
	return rows
}

func infoRoutineGrants(m *rowGenerator, r *catalog.Routine) []cols {
	return m.privilegeRows(m.objects().grantsOn(routineSecurable(r)), r.Owner, anyRight, m.routineColumns(r))
}

// infoRoutineUsage generates the rows of the views that list the tables, columns, sequences and routines that
// a routine depends on.
func infoRoutineUsage(m *rowGenerator, r *catalog.Routine) (rows []cols) {
	snap := m.v.Snapshot
	add := func(view, owner string, used cols) {
		if m.t.name == view && m.hasPrivilegesOf(owner) {
			row := m.routineColumns(r)
			maps.Copy(row, used)
			rows = append(rows, row)
		}
	}
	for _, id := range r.Dependencies() {
		switch c, called := snap.Collection(id), snap.Routine(id); {
		case called != nil && r.Aggregate == nil:
			add("routine_routine_usage", called.Owner, m.specificColumns("routine", called))
		case c != nil && c.IsSequence():
			add("routine_sequence_usage", c.Owner, m.nameColumns("sequence", c.Schema, c.Name))
		case c != nil && r.Body.Uses(id, 0):
			add("routine_table_usage", c.Owner, m.nameColumns("table", c.Schema, c.Name))
			for _, col := range slices.DeleteFunc(slices.Clone(c.Columns), func(col catalog.Column) bool { return !r.Body.Uses(id, col.ID) }) {
				used := m.nameColumns("table", c.Schema, c.Name)
				used["column_name"] = col.Name
				add("routine_column_usage", c.Owner, used)
			}
		}
	}
	return rows
}

// infoCallers generates the rows of view_routine_usage or check_constraint_routine_usage.
func infoCallers(m *rowGenerator) error {
	var rows []cols
	for _, u := range usertype.AllCalls(m.v.Snapshot) {
		r := m.v.Snapshot.Routine(u.Of)
		if r == nil || !m.hasPrivilegesOf(r.Owner) {
			continue
		}
		row := m.specificColumns("specific", r)
		switch views := m.t.name == "view_routine_usage"; {
		case views && u.Table.IsView() && u.Column == nil && u.Trigger == nil:
			maps.Copy(row, m.nameColumns("table", u.Table.Schema, u.Table.Name))
		case !views && u.Check != nil:
			maps.Copy(row, m.nameColumns("constraint", u.Table.Schema, u.Check.Name))
		default:
			continue
		}
		rows = append(rows, row)
	}
	return m.emitEach(rows...)
}
