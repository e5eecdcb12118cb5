package catalog

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// TriggerTiming says when a trigger fires. Its value is that of TG_WHEN.
type TriggerTiming string

const (
	BeforeTrigger    TriggerTiming = "BEFORE"
	AfterTrigger     TriggerTiming = "AFTER"
	InsteadOfTrigger TriggerTiming = "INSTEAD OF"
)

// TriggerEvents is a set of the kinds of write that fire a trigger. The bits are those of
// pg_trigger.tgtype.
type TriggerEvents uint8

const (
	InsertEvent TriggerEvents = 4 << iota
	DeleteEvent
	UpdateEvent
	TruncateEvent

	AllEvents = InsertEvent | DeleteEvent | UpdateEvent | TruncateEvent
)

// Names returns the keywords of the events, in the order in which PostgreSQL prints them.
func (e TriggerEvents) Names() (names []string) {
	for i, name := range [...]string{"INSERT", "DELETE", "UPDATE", "TRUNCATE"} {
		if e&(InsertEvent<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// String returns the events as CREATE TRIGGER lists them.
func (e TriggerEvents) String() string { return strings.Join(e.Names(), " OR ") }

// TriggerMode says for which values of session_replication_role a trigger fires. Its values are those
// of pg_trigger.tgenabled.
type TriggerMode string

const (
	FiresOnOrigin  TriggerMode = "O"
	FiresOnReplica TriggerMode = "R"
	FiresAlways    TriggerMode = "A"
	FiresNever     TriggerMode = "D"
)

// Fires reports whether a trigger in this mode fires. replica is true if session_replication_role
// is replica.
func (m TriggerMode) Fires(replica bool) bool {
	return m == FiresAlways || m == FiresOnReplica && replica || m == FiresOnOrigin && !replica
}

// In the WHEN condition of a trigger, the index of a column of NEW is the column's ID, and WholeRow
// stands for NEW itself. Adding OldRow gives the corresponding index for OLD.
const (
	WholeRow = 0
	OldRow   = 1 << 16
)

// Trigger calls a function when a table or a view is written.
type Trigger struct {
	ID   ID     `json:"id"`
	Name string `json:"name"`
	// Function is the OID of a routine or of a built-in trigger function. Args becomes TG_ARGV.
	Function   ID            `json:"function"`
	Args       []string      `json:"args,omitempty"`
	Timing     TriggerTiming `json:"timing"`
	Events     TriggerEvents `json:"events"`
	ForEachRow bool          `json:"for_each_row,omitempty"`
	// UpdateOf restricts the UPDATE event to statements that assign one of these columns.
	UpdateOf []uint32 `json:"update_of,omitempty"`
	// When is the condition, or nil. WhenColumns lists the columns that it names.
	When        *Expr    `json:"when,omitempty"`
	WhenColumns []uint32 `json:"when_columns,omitempty"`
	// OldTable and NewTable are the names of the transition tables, if the trigger has any.
	OldTable string `json:"old_table,omitempty"`
	NewTable string `json:"new_table,omitempty"`

	// Constraint is true for a constraint trigger. Its constraint has the same name and the OID
	// ConstraintID. Deferrable and Deferred are as in ForeignKey.
	Constraint   bool `json:"constraint,omitempty"`
	ConstraintID ID   `json:"constraint_id,omitempty"`
	Deferrable   bool `json:"deferrable,omitempty"`
	Deferred     bool `json:"deferred,omitempty"`

	// Async is set for a trigger that fires after the commit, from the table's change log.
	Async *AsyncTrigger `json:"async,omitempty"`

	Mode    TriggerMode `json:"mode"`
	Comment string      `json:"comment,omitempty"`
}

// AsyncTrigger holds what only an asynchronous trigger has.
type AsyncTrigger struct {
	// Since is the commit timestamp of the transaction that created or restarted the trigger. Only later
	// changes fire it. It is 0 until that transaction has ended.
	Since uint64 `json:"since,omitempty"`
	// Revision rises with each change of the trigger. Unlike the table's version, it survives a rewrite.
	Revision uint64 `json:"revision,omitempty"`
}

// CheckAsync returns an error if the trigger is asynchronous but cannot be so on collection c.
func (t *Trigger) CheckAsync(c *Collection) error {
	switch {
	case t.Async == nil:
		return nil
	case t.Timing != AfterTrigger || !t.ForEachRow || t.Constraint || t.OldTable+t.NewTable != "":
		return dberr.New(dberr.InvalidObjectDefinition, "trigger \"%s\" cannot be asynchronous", t.Name).
			WithDetail("An asynchronous trigger fires AFTER and FOR EACH ROW. It is not a constraint and has no transition tables.")
	}
	return c.CheckCapture()
}

// AlterTrigger sets the properties of a trigger that only the owner of its table may change. It
// keeps those whose field is empty.
type AlterTrigger struct {
	ID      ID          `json:"id"`
	Name    string      `json:"name,omitempty"`
	Mode    TriggerMode `json:"mode,omitempty"`
	Comment *string     `json:"comment,omitempty"`
}

// UsesColumn reports whether the trigger names a column of its table.
func (t *Trigger) UsesColumn(id uint32) bool {
	return slices.Contains(t.UpdateOf, id) || slices.Contains(t.WhenColumns, id)
}

// Trigger returns the trigger with that ID, nil if there is none.
func (c *Collection) Trigger(id ID) *Trigger {
	if i := slices.IndexFunc(c.Triggers, func(t Trigger) bool { return t.ID == id }); i >= 0 {
		return &c.Triggers[i]
	}
	return nil
}

// TriggerNamed returns the trigger of that name, nil if there is none.
func (c *Collection) TriggerNamed(name string) *Trigger {
	if i := slices.IndexFunc(c.Triggers, func(t Trigger) bool { return t.Name == name }); i >= 0 {
		return &c.Triggers[i]
	}
	return nil
}

// ConstraintTriggerNamed returns the constraint trigger of that name, nil if there is none.
func (c *Collection) ConstraintTriggerNamed(name string) *Trigger {
	if t := c.TriggerNamed(name); t != nil && t.Constraint {
		return t
	}
	return nil
}

// HasAsyncTrigger reports whether the collection has an asynchronous trigger, even a disabled one.
func (c *Collection) HasAsyncTrigger() bool {
	return slices.ContainsFunc(c.Triggers, func(t Trigger) bool { return t.Async != nil })
}

// TriggerEvents returns the events for which the collection has a synchronous trigger that is not disabled.
func (c *Collection) TriggerEvents() (events TriggerEvents) {
	for i := range c.Triggers {
		if t := &c.Triggers[i]; t.Mode != FiresNever && t.Async == nil {
			events |= t.Events
		}
	}
	return events
}

// HasInsteadOf reports whether a view has an INSTEAD OF trigger for an event, even a disabled one.
func (c *Collection) HasInsteadOf(event TriggerEvents) bool {
	return slices.ContainsFunc(c.Triggers, func(t Trigger) bool { return t.Timing == InsteadOfTrigger && t.Events&event != 0 })
}

// CheckTriggerSupport returns an error unless the collection can have triggers.
func (c *Collection) CheckTriggerSupport() error {
	switch {
	case c.Kind() != "table" && c.Kind() != "view":
		return dberr.New(dberr.WrongObjectType, "relation \"%s\" cannot have triggers", c.Name).
			WithDetail("This operation is not supported for %ss.", c.Kind())
	case c.Engine.Lacks(Triggers):
		return dberr.New(dberr.FeatureNotSupported, "%s collection \"%s\" cannot have triggers", c.Engine.Noun(), c.Name).
			WithDetail("Only tables, document collections and views can have triggers.")
	}
	return nil
}

// TableTrigger is a trigger and its table or view.
type TableTrigger struct {
	Table *Collection
	*Trigger
}

// Triggers returns the triggers of all tables and views for which f is true.
func (s *Snapshot) Triggers(f func(*Trigger) bool) (all []TableTrigger) {
	for _, c := range s.AllCollections() {
		for i := 0; i < len(c.Triggers) && (c.Life == InUse || c.Life == Rewriting); i++ {
			if f(&c.Triggers[i]) {
				all = append(all, TableTrigger{c, &c.Triggers[i]})
			}
		}
	}
	return all
}
