package pgcatalog

import (
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/extension"
	"nodedb.internal/services/sql/value"
)

// triggerOID is the OID of pg_trigger.
const triggerOID = 2620

// triggerType returns the value of pg_trigger.tgtype.
func triggerType(t *catalog.Trigger) int {
	const row, before, instead = 1, 2, 64
	bits := int(t.Events) | map[catalog.TriggerTiming]int{catalog.BeforeTrigger: before, catalog.InsteadOfTrigger: instead}[t.Timing]
	if t.ForEachRow {
		bits |= row
	}
	return bits
}

func triggerLevel(t *catalog.Trigger) string {
	if t.ForEachRow {
		return "ROW"
	}
	return "STATEMENT"
}

// nameOrNull returns a name for a column that is NULL if there is none.
func nameOrNull(name string) any {
	if name == "" {
		return nil
	}
	return name
}

func generateTriggers(m *rowGenerator) error {
	var rows []cols
	for _, c := range m.relations("tgrelid") {
		for i := range c.Triggers {
			t, args := &c.Triggers[i], ""
			for _, arg := range t.Args {
				args += arg + "\x00"
			}
			r := cols{
				"oid": t.ID, "tgrelid": c.ID, "tgname": t.Name, "tgfoid": t.Function, "tgtype": triggerType(t), "tgenabled": string(t.Mode),
				"tgconstraint": t.ConstraintID, "tgdeferrable": t.Deferrable, "tginitdeferred": t.Deferred, "tgnargs": len(t.Args),
				"tgattr": columnNumbers(t.UpdateOf), "tgargs": args, "tgoldtable": nameOrNull(t.OldTable), "tgnewtable": nameOrNull(t.NewTable),
			}
			if t.When != nil {
				r["tgqual"] = expr.NodeTree(m.objects().triggerCondition(c, t, false), m.objects().triggerCondition(c, t, true))
			}
			rows = append(rows, r)
		}
	}
	return m.emitEach(rows...)
}

// triggerConstraints emits the rows of pg_constraint for the constraint triggers of a table.
func (m *rowGenerator) triggerConstraints(c *catalog.Collection, base func(oid catalog.ID, name, typ string, key []int64) cols) error {
	var rows []cols
	for i := range c.Triggers {
		if t := &c.Triggers[i]; t.Constraint {
			r := base(t.ConstraintID, t.Name, "t", nil)
			r["conkey"], r["connoinherit"], r["condeferrable"], r["condeferred"] = nil, true, t.Deferrable, t.Deferred
			rows = append(rows, r)
		}
	}
	return m.emitEach(rows...)
}

// triggerDependencies emits the rows of pg_depend that make pg_dump write a table's triggers after the
// objects that they use.
func (m *rowGenerator) triggerDependencies(c *catalog.Collection) error {
	var rows []cols
	for i := range c.Triggers {
		t := &c.Triggers[i]
		on := func(class, id catalog.ID, column uint32, kind string) {
			rows = append(rows, cols{"classid": triggerOID, "objid": t.ID, "refclassid": class, "refobjid": id, "refobjsubid": column, "deptype": kind})
		}
		on(classOID, c.ID, 0, "a")
		if catalog.IsRoutineID(t.Function) {
			on(procOID, t.Function, 0, "n")
		}
		for _, column := range slices.Concat(t.UpdateOf, t.WhenColumns) {
			on(classOID, c.ID, column, "n")
		}
		if t.Constraint {
			rows = append(rows, cols{"classid": constraintOID, "objid": t.ConstraintID, "refclassid": triggerOID, "refobjid": t.ID, "deptype": "i"})
		}
	}
	return m.emitEach(rows...)
}

// findTrigger returns the trigger that has the given OID, or whose constraint has it.
func (o *Objects) findTrigger(oid uint32) (catalog.TableTrigger, bool) {
	t, ok := o.objectIndex().triggers[oid]
	return t, ok
}

// triggerDefinition implements pg_get_triggerdef.
func (o *Objects) triggerDefinition(oid uint32, pretty bool) (string, bool) {
	t, ok := o.findTrigger(oid)
	if !ok || t.ID != catalog.ID(oid) {
		return "", false
	}
	words := []string{"CREATE"}
	add := func(present bool, more ...string) {
		if present {
			words = append(words, more...)
		}
	}
	table := expr.QuoteIdent(t.Table.Schema) + "." + expr.QuoteIdent(t.Table.Name)
	if pretty {
		table = o.RegName(value.Regclass, uint32(t.Table.ID))
	}
	add(t.Constraint, "CONSTRAINT")
	add(true, "TRIGGER", expr.QuoteIdent(t.Name), string(t.Timing), triggerEvents(t), "ON", table)
	add(t.Constraint && !t.Deferrable, "NOT")
	add(t.Constraint, "DEFERRABLE INITIALLY", map[bool]string{true: "DEFERRED", false: "IMMEDIATE"}[t.Deferred])
	add(t.OldTable+t.NewTable != "", "REFERENCING")
	add(t.OldTable != "", "OLD TABLE AS", expr.QuoteIdent(t.OldTable))
	add(t.NewTable != "", "NEW TABLE AS", expr.QuoteIdent(t.NewTable))
	add(true, "FOR EACH", triggerLevel(t.Trigger))
	if t.When != nil {
		add(true, "WHEN ("+o.triggerCondition(t.Table, t.Trigger, pretty)+")")
	}
	add(t.Async != nil, "WITH (execution = async)")
	return strings.Join(append(words, o.triggerAction(t.Trigger)), " "), true
}

func triggerEvents(t catalog.TableTrigger) string {
	if len(t.UpdateOf) == 0 {
		return t.Events.String()
	}
	var names []string
	for _, id := range t.UpdateOf {
		names = append(names, expr.QuoteIdent(columnName(t.Table, int64(id))))
	}
	return strings.Replace(t.Events.String(), "UPDATE", "UPDATE OF "+strings.Join(names, ", "), 1)
}

func (o *Objects) triggerCondition(c *catalog.Collection, t *catalog.Trigger, pretty bool) string {
	return deparser{table: c, pretty: pretty, names: o, inTrigger: true}.render(t.When)
}

// triggerColumn returns a reference in a WHEN condition, which is numbered as in catalog.Trigger.When.
func triggerColumn(c *catalog.Collection, index int) string {
	row, id := "new.", index%catalog.OldRow
	if index >= catalog.OldRow {
		row = "old."
	}
	if id == catalog.WholeRow {
		return row + "*"
	}
	return row + expr.QuoteIdent(columnName(c, int64(id)))
}

// triggerAction returns the clause EXECUTE FUNCTION of a trigger.
func (o *Objects) triggerAction(t *catalog.Trigger) string {
	name := strings.TrimSuffix(o.RegName(value.Regprocedure, uint32(t.Function)), "()")
	if f := expr.Lookup(expr.FuncID(t.Function)); f != nil && extension.Of(f.Name) != nil {
		name = f.Name
		if e := catalog.Extensions.Get(o.snap, extension.Of(f.Name).Name); e != nil && !slices.Contains(o.effectiveSearchPath(), e.Schema) {
			name = expr.QuoteIdent(e.Schema) + "." + name
		}
	}
	args := make([]string, len(t.Args))
	for i, arg := range t.Args {
		args[i] = quoteLiteral(arg)
	}
	return "EXECUTE FUNCTION " + name + "(" + strings.Join(args, ", ") + ")"
}

// triggerConstraintDefinition implements pg_get_constraintdef for a constraint trigger.
func triggerConstraintDefinition(t *catalog.Trigger) string {
	switch {
	case t.Deferred:
		return "TRIGGER DEFERRABLE INITIALLY DEFERRED"
	case t.Deferrable:
		return "TRIGGER DEFERRABLE"
	}
	return "TRIGGER"
}

// infoTriggerRow returns the columns that information_schema.triggers and triggered_update_columns share.
func (m *rowGenerator) infoTriggerRow(c *catalog.Collection, t *catalog.Trigger) cols {
	return cols{
		"trigger_catalog": m.databaseName(), "trigger_schema": c.Schema, "trigger_name": t.Name,
		"event_object_catalog": m.databaseName(), "event_object_schema": c.Schema, "event_object_table": c.Name,
	}
}

// infoTriggers has a row for each event of a trigger, except for TRUNCATE, which is not in the SQL standard.
func infoTriggers(m *rowGenerator) error {
	var rows []cols
	for _, c := range m.relations("") {
		if len(c.Triggers) == 0 || !m.canSeeRelation(c, anyButSelect) {
			continue
		}
		order := map[[3]string]int{}
		for i := range c.Triggers {
			t := &c.Triggers[i]
			for _, event := range (t.Events &^ catalog.TruncateEvent).Names() {
				r, group := m.infoTriggerRow(c, t), [3]string{event, triggerLevel(t), string(t.Timing)}
				order[group]++
				r["event_manipulation"], r["action_orientation"], r["action_timing"], r["action_order"] = group[0], group[1], group[2], order[group]
				r["action_statement"] = m.objects().triggerAction(t)
				r["action_reference_old_table"], r["action_reference_new_table"] = nameOrNull(t.OldTable), nameOrNull(t.NewTable)
				if t.When != nil && m.hasPrivilegesOf(c.Owner) {
					r["action_condition"] = m.objects().triggerCondition(c, t, false)
				}
				rows = append(rows, r)
			}
		}
	}
	return m.emitEach(rows...)
}

func infoTriggeredColumns(m *rowGenerator) error {
	var rows []cols
	for _, c := range m.relations("") {
		for i := range c.Triggers {
			for _, id := range c.Triggers[i].UpdateOf {
				if m.canSee(relationSecurable(c).withColumn(id), catalog.ColumnPrivileges&anyButSelect) {
					r := m.infoTriggerRow(c, &c.Triggers[i])
					r["event_object_column"] = columnName(c, int64(id))
					rows = append(rows, r)
				}
			}
		}
	}
	return m.emitEach(rows...)
}
