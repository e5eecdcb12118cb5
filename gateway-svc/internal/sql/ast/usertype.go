package ast

// CreateComposite is CREATE TYPE ... AS (fields).
type CreateComposite struct {
	At
	Name   Name
	Fields []ColumnDef
}

// CreateDomain is CREATE DOMAIN. Value is an unnamed column definition that holds the base type and
// the constraints.
type CreateDomain struct {
	At
	Name  Name
	Value ColumnDef
}

// AlterType is ALTER TYPE or ALTER DOMAIN. It has either a Label or Actions. Actions are the same
// as for a table: the fields of a composite type are columns, and the value of a domain is an
// unnamed column. Renaming anything other than an enum label is a Rename.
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
