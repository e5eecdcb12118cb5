package ast

// At is the position of a node, as a byte offset into the text.
type At int32

// Pos returns the byte offset of the node. As in PostgreSQL, that is the offset of the operator for
// an operator expression, and the offset of `::` or CAST for a cast. See also Start.
func (a At) Pos() int { return int(a) }

// Stmt is a statement. Only this package can implement it.
type Stmt interface {
	Pos() int
	stmt()
}

// Expr is an expression. Only this package can implement it.
type Expr interface {
	Pos() int
	expr()
}

// TableExpr is an item of FROM: *Table, *FuncTable, *SubqueryTable, *GraphTable or *Join.
type TableExpr interface {
	Pos() int
	tableExpr()
}

// Spanned is a statement with the byte range [Start, End) of its text. The range excludes the
// semicolon and any comments before or after the statement.
type Spanned struct {
	Stmt       Stmt
	Start, End int
}

// Name is a possibly qualified name of a relation or another object.
type Name struct {
	At
	Catalog, Schema, Name string // Catalog and Schema may be empty
}

// TypeName is the name of a type. Types that have their own syntax, such as int and character
// varying, are represented by PostgreSQL's internal names in the schema pg_catalog, such as int4,
// varchar, bpchar and timestamptz.
type TypeName struct {
	At
	Schema, Name string
	Mods         []Expr // typmods: varchar(10), numeric(10,2), interval(3)
	// Interval holds the fields of an INTERVAL type as a typmod mask, or 0 if none are given.
	Interval IntervalFields
	// ArrayDims is the number of array dimensions. As in PostgreSQL, their sizes are ignored.
	ArrayDims int
	SetOf     bool
	PctType   bool // name.column%TYPE; Name is the whole dotted name
}

// IntervalFields is a set of interval fields, with the bit values of PostgreSQL's typmod.
type IntervalFields uint16

const (
	IntervalMonth  IntervalFields = 1 << 1
	IntervalYear   IntervalFields = 1 << 2
	IntervalDay    IntervalFields = 1 << 3
	IntervalHour   IntervalFields = 1 << 10
	IntervalMinute IntervalFields = 1 << 11
	IntervalSecond IntervalFields = 1 << 12
)

// Option is one element of a parenthesised list of options: name, name value,
// or name = value.
type Option struct {
	At
	Namespace, Name string // Namespace is "toast" in toast.autovacuum_enabled, and usually empty
	// Value is nil if the option has no value. An unquoted word is a string Literal with Word set. A
	// number may have a sign.
	Value Expr
	List  []string // (a, b) of COPY's FORCE_* options
	Star  bool     // *
}

// Alias is [AS] name [(columns)]. Name is empty if there is no alias.
type Alias struct {
	At
	Name    string
	Columns []string
}

// Unsupported is a statement that the parser recognizes but NodeDB does not execute. Only its first
// words were parsed.
type Unsupported struct {
	At
	Name string // in the form of a command tag, such as "CREATE FUNCTION"
}

func (*Unsupported) stmt() {}

// Text returns the option's value as text, and "" if it has none.
func (o *Option) Text() string { return constantText(o.Value) }

// Text returns the option's number as text, and "" if it has none.
func (o *SequenceOption) Text() string { return constantText(o.Value) }

func constantText(x Expr) string {
	switch v := x.(type) {
	case *Literal:
		return v.Text
	case *Unary:
		if l, ok := v.X.(*Literal); ok {
			return v.Op + l.Text
		}
	}
	return ""
}

// String returns the fields as they are written after INTERVAL, with a leading space.
func (m IntervalFields) String() string {
	units := [...]struct {
		mask IntervalFields
		word string
	}{{IntervalYear, "year"}, {IntervalMonth, "month"}, {IntervalDay, "day"}, {IntervalHour, "hour"},
		{IntervalMinute, "minute"}, {IntervalSecond, "second"}}
	first, last := "", ""
	for _, u := range units {
		if m&u.mask != 0 {
			if first == "" {
				first = u.word
			}
			last = u.word
		}
	}
	switch {
	case first == "":
		return ""
	case first == last:
		return " " + first
	}
	return " " + first + " to " + last
}
