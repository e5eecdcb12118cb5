package ast

// Reindex is REINDEX.
type Reindex struct {
	At
	Options      []Option
	Target       string // INDEX, TABLE, SCHEMA, DATABASE or SYSTEM
	Concurrently bool
	Name         Name
}

func (*Reindex) stmt() {}
