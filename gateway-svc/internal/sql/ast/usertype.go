package ast

// CreateComposite is CREATE TYPE ... AS (fields).
type CreateComposite struct {
	At
	Name   Name
	Fields []ColumnDef
}

// CreateDomain is CREATE DOMAIN; Value has the type and the constraints, and no name.
type CreateDomain struct {
	At
	Name  Name
	Value ColumnDef
}

// AlterType is ALTER TYPE or DOMAIN with a Label, or with Actions as a table has them: fields are
// columns, and the value of a domain is one without a name. Other renaming is a Rename.
type AlterType struct {
	At
	Type    ObjectType
	Name    Name
	Label   *AlterLabel
	Actions []AlterAction
}

// AlterLabel is ADD VALUE Text [BEFORE|AFTER Other], or RENAME VALUE Other TO Text.
type AlterLabel struct {
	Text, Other           string
	IfNotExists           bool
	Before, After, Rename bool
}

func (*CreateComposite) stmt() {}
func (*CreateDomain) stmt()    {}
func (*AlterType) stmt()       {}
