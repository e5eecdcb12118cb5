package ast

// CreateTrigger is CREATE [OR REPLACE] [CONSTRAINT] TRIGGER.
type CreateTrigger struct {
	At
	Replace bool
	Name    string
	Timing  string   // BEFORE, AFTER or INSTEAD OF
	Events  []string // INSERT, UPDATE, DELETE and TRUNCATE, each at most once
	// UpdateOf lists the columns of UPDATE OF.
	UpdateOf    []string
	Table       Name
	Transitions []Transition
	ForEachRow  bool
	When        Expr // may be nil
	With        []Option
	Function    Name
	Args        []string

	// Constraint has the deferral clauses of a constraint trigger, and is nil for other triggers. From
	// is the table after FROM, or nil.
	Constraint *Constraint
	From       *Name
}

// Transition is one item of REFERENCING: OLD or NEW, then TABLE or ROW, and a name.
type Transition struct {
	New, Row bool
	Name     string
}

// RenameTrigger is ALTER TRIGGER ... RENAME TO.
type RenameTrigger struct {
	At
	Name  string
	Table Name
	To    string
}

// RestartTrigger is ALTER TRIGGER ... RESTART.
type RestartTrigger struct {
	At
	Name  string
	Table Name
}

// DropTrigger is DROP TRIGGER.
type DropTrigger struct {
	At
	Name     string
	Table    Name
	IfExists bool
}

func (*CreateTrigger) stmt()  {}
func (*RenameTrigger) stmt()  {}
func (*DropTrigger) stmt()    {}
func (*RestartTrigger) stmt() {}
