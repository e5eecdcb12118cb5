package ast

// ChangeStream is the object type of a change stream in DROP, COMMENT and GRANT.
const ChangeStream ObjectType = "CHANGE STREAM"

// CreateStream is CREATE CHANGE STREAM name ON tables [WITH (options)].
type CreateStream struct {
	At
	Name        Name
	IfNotExists bool
	Tables      []StreamTable
	Options     []Option
}

// StreamTable is table [(columns)] [WHERE (condition)] in the definition of a change stream.
type StreamTable struct {
	Name    Name
	Columns []string
	Where   Expr
}

// AlterStream is ALTER CHANGE STREAM name, followed by one change. Exactly one of the fields after
// IfExists is set.
type AlterStream struct {
	At
	Name     Name
	IfExists bool

	AddTables, SetTables        []StreamTable
	DropTables                  []Name
	Options                     []Option
	RenameTo, OwnerTo, ToSchema string
}

func (*CreateStream) stmt() {}
func (*AlterStream) stmt()  {}
