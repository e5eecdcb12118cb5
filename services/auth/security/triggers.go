package security

import (
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// Triggers says which writes to a table can run code that a user has written. A plan knows the triggers
// of its own table from the descriptor. It cannot know those of other tables, because a new trigger
// on a child table does not change the version of the parent.
type Triggers struct {
	// Own holds the events for which the table has a trigger.
	Own catalog.TriggerEvents
	// Cascading holds the events whose referential actions can reach a trigger or a call of a
	// user-defined function, directly or through further actions.
	Cascading catalog.TriggerEvents
}

// loadTriggers marks the tables that have triggers, and then follows foreign keys from children to
// parents until no mark is added.
func loadTriggers(store *catalog.Snapshot) map[catalog.ID]Triggers {
	type write struct {
		table *catalog.Collection
		event catalog.TriggerEvents
	}
	marks := map[catalog.ID]Triggers{}
	var todo []write // the writes that run code, and whose parents are not marked yet
	typesCall := slices.ContainsFunc(catalog.Types.All(store), func(t *catalog.Type) bool { return callsRoutine(t.AsTable(), false) })
	for _, c := range store.Collections() {
		events := c.TriggerEvents()
		if events != 0 {
			marks[c.ID] = Triggers{Own: events}
		}
		if slices.ContainsFunc(c.ForeignKeys, updatesChildren) && callsRoutine(c, typesCall) {
			events |= catalog.UpdateEvent
		}
		for _, e := range [...]catalog.TriggerEvents{catalog.DeleteEvent, catalog.UpdateEvent} {
			if events&e != 0 {
				todo = append(todo, write{c, e})
			}
		}
	}
	for ; len(todo) > 0; todo = todo[1:] {
		child := todo[0]
		for _, k := range child.table.ForeignKeys {
			for _, e := range [...]catalog.TriggerEvents{catalog.DeleteEvent, catalog.UpdateEvent} {
				parent, m := store.Collection(k.Parent), marks[k.Parent]
				if parent != nil && childEvent(k, e) == child.event && m.Cascading&e == 0 {
					m.Cascading |= e
					marks[parent.ID], todo = m, append(todo, write{parent, e})
				}
			}
		}
	}
	return marks
}

// childEvent returns the event that the action of a foreign key causes on the child table after an
// event on the parent table. It returns 0 if the action does not write.
func childEvent(k catalog.ForeignKey, onParent catalog.TriggerEvents) catalog.TriggerEvents {
	action := k.OnUpdate
	if onParent == catalog.DeleteEvent {
		action = k.OnDelete
	}
	switch action {
	case catalog.RefCascade:
		return onParent
	case catalog.RefSetNull, catalog.RefSetDefault:
		return catalog.UpdateEvent
	}
	return 0
}

func updatesChildren(k catalog.ForeignKey) bool {
	return (childEvent(k, catalog.DeleteEvent)|childEvent(k, catalog.UpdateEvent))&catalog.UpdateEvent != 0
}

// callsRoutine reports whether a default or a check of a table may call a user-defined function.
// typesCall is true if one of a user-defined type does.
func callsRoutine(c *catalog.Collection, typesCall bool) bool {
	calls := func(stored *catalog.Expr) bool {
		if stored == nil {
			return false
		}
		x, _, err := expr.Decode(stored.Bound)
		return err == nil && expr.HasInvoke(x)
	}
	return slices.ContainsFunc(c.Checks, func(k catalog.Check) bool { return calls(&k.Expr) }) ||
		slices.ContainsFunc(c.Columns, func(col catalog.Column) bool {
			return calls(col.Default) || calls(col.Generated) || typesCall && (col.Domain != 0 || col.Type.Ref != 0)
		})
}

// Triggers returns the marks of a table. They are empty if no write to it can run a user's code.
func (r *Snapshot) Triggers(table catalog.ID) Triggers { return r.triggers[table] }

// TablesWithTriggers returns the number of tables and views that have a trigger that is not disabled.
func (r *Snapshot) TablesWithTriggers() (n int) {
	for _, m := range r.triggers {
		if m.Own != 0 {
			n++
		}
	}
	return n
}
