package ast

// Topic is the object type of a topic, and its engine in CreateTable.
const Topic = "TOPIC"

// GroupName names a consumer group together with the change stream or topic that it reads.
type GroupName struct {
	Name   string
	Source Name
}

// CreateGroup is CREATE CONSUMER GROUP name ON source [WITH (...)].
type CreateGroup struct {
	At
	Group       GroupName
	IfNotExists bool
	Options     []Option
}

// AlterGroup is ALTER CONSUMER GROUP name ON source, followed by one of RESET, OWNER TO, SET (...), PAUSE
// and RESUME.
type AlterGroup struct {
	At
	Group GroupName
	// Reset is "earliest", "latest" or "snapshot", or "positions" for RESET TO 'position'.
	Reset         string
	Position      string
	Owner         string
	Options       []Option
	Pause, Resume bool
}

// DropGroup is DROP CONSUMER GROUP name ON source.
type DropGroup struct {
	At
	Group    GroupName
	IfExists bool
}

// CommitOffsets is COMMIT OFFSETS, or COMMIT OFFSET PARTITION ... AT ... if Partition is set.
type CommitOffsets struct {
	At
	Group               GroupName
	Partition, Position Expr
	Receipt             Expr // nil for the session's receipt
}

// GroupRead is TOPIC name CONSUMER GROUP group, or CHANGES(stream) CONSUMER GROUP group, in FROM.
type GroupRead struct {
	At
	Topic  *Name // nil if Stream is set
	Stream Expr
	Group  string
	Alias  Alias
}

// GroupRead returns the query's only FROM item if that is a GroupRead, and nil otherwise. q may be nil.
func (q *Select) GroupRead() *GroupRead {
	if q == nil || len(q.From) != 1 {
		return nil
	}
	read, _ := q.From[0].(*GroupRead)
	return read
}

func (*CreateGroup) stmt()    {}
func (*AlterGroup) stmt()     {}
func (*DropGroup) stmt()      {}
func (*CommitOffsets) stmt()  {}
func (*GroupRead) tableExpr() {}
