package schema

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// These limits apply to the number of a table's triggers, and to the total size of their conditions
// and arguments in bytes.
const (
	maxTriggers    = 256
	maxTriggerText = maxViewQuery
)

// prepareTriggers validates an action against the triggers of n.
func (b *changeBuilder) prepareTriggers(n *catalog.Collection, a *catalog.Action) error {
	switch {
	case a.PutTrigger != nil:
		a.PutTrigger = new(*a.PutTrigger)
		return b.defineTrigger(n, a.PutTrigger)
	case a.AlterTrigger != nil:
		return checkAlterTrigger(n, a.AlterTrigger)
	case a.DropTrigger != 0:
		if n.Trigger(a.DropTrigger) == nil {
			return errTriggerGone(n)
		}
	case a.DropColumn != 0 && n.Column(a.DropColumn) != nil:
		what := "column " + expr.QuoteIdent(n.Column(a.DropColumn).Name) + " of " + describeCollection(n)
		if lines := triggersUsing(n, a.DropColumn, what); lines != nil {
			return stillUsed(what+" because other objects depend on it", lines)
		}
	case a.SetType != nil && n.Column(a.SetType.Column) != nil:
		if lines := triggersUsing(n, a.SetType.Column, `column "`+n.Column(a.SetType.Column).Name+`"`); lines != nil {
			return dberr.New(dberr.FeatureNotSupported, "cannot alter type of a column used in a trigger definition").WithDetail("%s", lines[0])
		}
	}
	return nil
}

func errTriggerGone(n *catalog.Collection) error {
	return errSchemaChanged("a trigger of relation %q no longer exists", n.Name)
}

// defineTrigger validates a trigger of collection n, and assigns its IDs if the trigger is new.
func (b *changeBuilder) defineTrigger(n *catalog.Collection, t *catalog.Trigger) error {
	if err := cmp.Or(checkTriggerName(n, t, t.Name), checkTriggerMode(t.Mode), b.checkTriggerFunction(t), t.CheckAsync(n)); err != nil {
		return err
	}
	timed := t.Timing == catalog.BeforeTrigger || t.Timing == catalog.AfterTrigger || t.Timing == catalog.InsteadOfTrigger && n.IsView()
	if !timed || t.Events == 0 || t.Events&^catalog.AllEvents != 0 {
		return dberr.New(dberr.InvalidObjectDefinition, "trigger %q needs a valid timing and at least one event", t.Name)
	}
	for _, id := range slices.Concat(t.UpdateOf, t.WhenColumns) {
		if _, err := publicColumn(n, id); err != nil {
			return err
		}
	}
	if t.When != nil {
		if x, _, err := expr.Decode(t.When.Bound); err != nil || x == nil {
			return dberr.New(dberr.InvalidParameterValue, "the WHEN condition of trigger %q cannot be read", t.Name)
		}
	}
	switch {
	case t.ID == 0:
		t.ID = b.allocateID()
	case n.Trigger(t.ID) == nil:
		return errTriggerGone(n)
	}
	if t.ConstraintID = 0; t.Constraint {
		t.ConstraintID = b.allocateID()
	}
	return checkTriggerLimits(nextVersion(n, func(n *catalog.Collection) { putTrigger(n, t) }))
}

// checkTriggerFunction returns an error unless the trigger's function exists and returns trigger.
func (b *changeBuilder) checkTriggerFunction(t *catalog.Trigger) error {
	if r := b.s.Catalog.Routine(t.Function); r != nil && r.Result.Type.Kind == value.Trigger {
		return nil
	}
	if f := expr.Lookup(expr.FuncID(t.Function)); f != nil && f.Ret.Kind == value.Trigger {
		return nil
	}
	return errSchemaChanged("the function of trigger %q no longer exists", t.Name)
}

// checkTriggerName returns an error unless trigger t of collection n can have the given name.
func checkTriggerName(n *catalog.Collection, t *catalog.Trigger, name string) error {
	switch same := n.TriggerNamed(name); {
	case same != nil && same.ID != t.ID:
		return dberr.New(dberr.DuplicateObject, "trigger %q for relation %q already exists", name, n.Name)
	case same == nil && t.Constraint && n.HasConstraint(name):
		return duplicateConstraint(n, name)
	}
	return checkName("trigger", name)
}

func checkTriggerMode(m catalog.TriggerMode) error {
	if m != catalog.FiresNever && !m.Fires(false) && !m.Fires(true) {
		return dberr.New(dberr.InvalidParameterValue, "%q is not a firing mode of a trigger", m)
	}
	return nil
}

func checkAlterTrigger(n *catalog.Collection, a *catalog.AlterTrigger) error {
	t := n.Trigger(a.ID)
	if t == nil {
		return errTriggerGone(n)
	}
	return cmp.Or(checkTriggerName(n, t, cmp.Or(a.Name, t.Name)), checkTriggerMode(cmp.Or(a.Mode, t.Mode)))
}

func checkTriggerLimits(n *catalog.Collection) error {
	size := 0
	for i := range n.Triggers {
		t := &n.Triggers[i]
		if t.When != nil {
			size += len(t.When.SQL) + len(t.When.Bound)
		}
		for _, arg := range t.Args {
			size += len(arg) + 1
		}
	}
	if len(n.Triggers) > maxTriggers || size > maxTriggerText {
		return dberr.New(dberr.ProgramLimitExceeded, "a table can have at most %d triggers, with %d kB of conditions and arguments", maxTriggers, maxTriggerText>>10)
	}
	return nil
}

func dropTrigger(n *catalog.Collection, id catalog.ID) {
	n.Triggers = slices.DeleteFunc(slices.Clone(n.Triggers), func(t catalog.Trigger) bool { return t.ID == id })
}

// putTrigger adds or replaces a trigger. Triggers are sorted by name, which is the order in which
// they fire.
func putTrigger(n *catalog.Collection, t *catalog.Trigger) {
	stored := *t
	if old := n.Trigger(t.ID); t.Async != nil && old != nil && old.Async != nil {
		stored.Async = &catalog.AsyncTrigger{Since: t.Async.Since, Revision: old.Async.Revision + 1}
	}
	dropTrigger(n, t.ID)
	n.Triggers = append(n.Triggers, stored)
	slices.SortFunc(n.Triggers, func(a, b catalog.Trigger) int { return strings.Compare(a.Name, b.Name) })
}

func alterTrigger(n *catalog.Collection, a *catalog.AlterTrigger) {
	old := n.Trigger(a.ID)
	if old == nil {
		return
	}
	t := *old
	t.Name, t.Mode, t.Comment = cmp.Or(a.Name, t.Name), cmp.Or(a.Mode, t.Mode), *cmp.Or(a.Comment, &t.Comment)
	putTrigger(n, &t)
}

// triggersUsing returns one line of error detail for each trigger of n that uses a column, which what
// names.
func triggersUsing(n *catalog.Collection, column uint32, what string) (lines []string) {
	for i := range n.Triggers {
		if t := &n.Triggers[i]; t.UsesColumn(column) {
			lines = append(lines, "trigger "+t.Name+" on "+describeCollection(n)+" depends on "+what)
		}
	}
	return lines
}
