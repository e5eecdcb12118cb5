package trigger

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

var eventsByName = map[string]catalog.TriggerEvents{
	"INSERT": catalog.InsertEvent, "DELETE": catalog.DeleteEvent, "UPDATE": catalog.UpdateEvent, "TRUNCATE": catalog.TruncateEvent,
}

// Define checks CREATE TRIGGER on c, and returns the trigger without its function and its condition,
// which the planner resolves.
func Define(c *catalog.Collection, q *ast.CreateTrigger) (*catalog.Trigger, error) {
	t := &catalog.Trigger{Name: q.Name, Timing: catalog.TriggerTiming(q.Timing), ForEachRow: q.ForEachRow, Args: q.Args, Mode: catalog.FiresOnOrigin}
	for _, name := range q.Events {
		t.Events |= eventsByName[name]
	}
	if err := checkClauses(c, t, q); err != nil {
		return nil, err
	}
	if k := q.Constraint; k != nil {
		t.Constraint, t.Deferrable, t.Deferred = true, k.Deferrable, k.InitiallyDeferred
	}
	for _, item := range q.Transitions {
		if err := addTransitionTable(c, t, q, item); err != nil {
			return nil, err
		}
	}
	for _, name := range q.UpdateOf {
		switch col := c.ColumnNamed(name); {
		case col == nil:
			return nil, dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, c.Name)
		case slices.Contains(t.UpdateOf, col.ID):
			return nil, dberr.New(dberr.DuplicateColumn, "column \"%s\" specified more than once", name)
		default:
			t.UpdateOf = append(t.UpdateOf, col.ID)
		}
	}
	return t, defineExecution(c, t, q.With)
}

func unsupportedError(message string) *dberr.Error {
	return dberr.New(dberr.FeatureNotSupported, "%s", message)
}

func definitionError(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InvalidObjectDefinition, format, args...)
}

func wrongKindError(c *catalog.Collection, detail string) error {
	return dberr.New(dberr.WrongObjectType, "\"%s\" is a %s", c.Name, c.Kind()).WithDetail("%s", detail)
}

// checkClauses returns an error for clauses that do not fit each other or the kind of relation.
func checkClauses(c *catalog.Collection, t *catalog.Trigger, q *ast.CreateTrigger) error {
	instead, truncates := t.Timing == catalog.InsteadOfTrigger, t.Events&catalog.TruncateEvent != 0
	switch k := q.Constraint; {
	case k != nil && q.Replace:
		return unsupportedError("CREATE OR REPLACE CONSTRAINT TRIGGER is not supported")
	case k != nil && k.NotValid:
		return unsupportedError("TRIGGER constraints cannot be marked NOT VALID")
	case k != nil && k.NoInherit:
		return unsupportedError("TRIGGER constraints cannot be marked NO INHERIT")
	case q.From != nil:
		return unsupportedError("FROM in CREATE CONSTRAINT TRIGGER is not supported").WithHint("Omit the clause. It does not affect when the trigger fires.")
	case instead && !c.IsView():
		return wrongKindError(c, "Tables cannot have INSTEAD OF triggers.")
	case c.IsView() && t.ForEachRow && !instead:
		return wrongKindError(c, "Views cannot have row-level BEFORE or AFTER triggers.")
	case c.IsView() && truncates:
		return wrongKindError(c, "Views cannot have TRUNCATE triggers.")
	case truncates && t.ForEachRow:
		return unsupportedError("TRUNCATE FOR EACH ROW triggers are not supported")
	case instead && !t.ForEachRow:
		return unsupportedError("INSTEAD OF triggers must be FOR EACH ROW")
	case instead && q.When != nil:
		return unsupportedError("INSTEAD OF triggers cannot have WHEN conditions")
	case instead && q.UpdateOf != nil:
		return unsupportedError("INSTEAD OF triggers cannot have column lists")
	}
	return nil
}

func addTransitionTable(c *catalog.Collection, t *catalog.Trigger, q *ast.CreateTrigger, item ast.Transition) error {
	name, word := &t.OldTable, "OLD"
	if item.New {
		name, word = &t.NewTable, "NEW"
	}
	switch {
	case item.Row:
		return unsupportedError("ROW variable naming in the REFERENCING clause is not supported").
			WithHint("Use OLD TABLE or NEW TABLE for naming transition tables.")
	case c.IsView():
		return wrongKindError(c, "Triggers on views cannot have transition tables.")
	case t.Timing != catalog.AfterTrigger:
		return definitionError("transition table name can only be specified for an AFTER trigger")
	case t.Events&catalog.TruncateEvent != 0:
		return unsupportedError("TRUNCATE triggers with transition tables are not supported")
	case len(q.Events) > 1:
		return unsupportedError("transition tables cannot be specified for triggers with more than one event")
	case q.UpdateOf != nil:
		return unsupportedError("transition tables cannot be specified for triggers with column lists")
	case item.New && t.Events == catalog.DeleteEvent:
		return definitionError("NEW TABLE can only be specified for an INSERT or UPDATE trigger")
	case !item.New && t.Events == catalog.InsertEvent:
		return definitionError("OLD TABLE can only be specified for a DELETE or UPDATE trigger")
	case *name != "":
		return definitionError("%s TABLE cannot be specified multiple times", word)
	case item.Name == t.OldTable || item.Name == t.NewTable:
		return definitionError("OLD TABLE name and NEW TABLE name cannot be the same")
	}
	*name = item.Name
	return nil
}

// CheckReference returns an error unless the WHEN condition of t may refer to a column or a row, which
// is numbered as in catalog.Trigger.When.
func CheckReference(c *catalog.Collection, t *catalog.Trigger, index int) error {
	const generated = "BEFORE trigger's WHEN condition cannot reference NEW generated columns"
	switch old := index >= catalog.OldRow; {
	case !t.ForEachRow:
		return definitionError("statement trigger's WHEN condition cannot reference column values")
	case old && t.Events&catalog.InsertEvent != 0:
		return definitionError("INSERT trigger's WHEN condition cannot reference OLD values")
	case !old && t.Events&catalog.DeleteEvent != 0:
		return definitionError("DELETE trigger's WHEN condition cannot reference NEW values")
	case old || t.Timing != catalog.BeforeTrigger:
	case index == catalog.WholeRow:
		if slices.ContainsFunc(c.Columns, func(col catalog.Column) bool { return col.Generated != nil }) {
			return definitionError(generated).WithDetail("A whole-row reference is used and the table contains generated columns.")
		}
	case c.Column(uint32(index)).Generated != nil:
		return definitionError(generated).WithDetail("Column \"%s\" is a generated column.", c.Column(uint32(index)).Name)
	}
	return nil
}
