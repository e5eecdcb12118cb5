package ast

// At is where a node begins: a byte offset into the text.
type At int32

// Pos returns the byte offset of the node. Of operators it is the operator's,
// of casts that of `::` or CAST, as PostgreSQL reports it; see Start.
func (a At) Pos() int { return int(a) }

// Stmt is a statement. The set is closed.
type Stmt interface {
	Pos() int
	stmt()
}

// Expr is an expression. The set is closed.
type Expr interface {
	Pos() int
	expr()
}

// TableExpr is an item of FROM: *Table, *FuncTable, *SubqueryTable or *Join.
type TableExpr interface {
	Pos() int
	tableExpr()
}

// Spanned is a statement and the bytes [Start, End) of the text that hold it,
// without the semicolon, comments before it included in neither.
type Spanned struct {
	Stmt       Stmt
	Start, End int
}

// Name is a possibly qualified name of a relation or another object.
type Name struct {
	At
	Catalog, Schema, Name string // Catalog and Schema may be empty
}

// TypeName names a type. Names that the grammar knows (int, character varying,
// ...) arrive as PostgreSQL's internal ones with schema pg_catalog: int4,
// varchar, bpchar, timestamptz.
type TypeName struct {
	At
	Schema, Name string
	Mods         []Expr // typmods: varchar(10), numeric(10,2), interval(3)
	// Interval is the mask of INTERVAL's fields in typmod form; 0: none given.
	Interval IntervalFields
	// ArrayDims counts [] or ARRAY; sizes are not kept, as in PostgreSQL.
	ArrayDims int
	SetOf     bool
	PctType   bool // name.column%TYPE; Name is the whole dotted name
}

// IntervalFields is a set of interval fields as PostgreSQL's typmod has them.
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
	Namespace, Name string // Namespace of toast.autovacuum_enabled; else empty
	// Value is nil if there is none. A bare word is a string Literal with Word
	// set; a sign is part of a number.
	Value Expr
	List  []string // (a, b) of COPY's FORCE_* options
	Star  bool     // *
}

// Alias is [AS] name [(columns)]. An empty Name is no alias.
type Alias struct {
	At
	Name    string
	Columns []string
}

// Unsupported is a statement that is known, but that NodeDB does not carry out.
// Only its beginning was looked at.
type Unsupported struct {
	At
	Name string // as a command tag: "CREATE FUNCTION"
}

func (*Unsupported) stmt() {}

// Text returns the option's value as text, and "" if it has none.
func (o *Option) Text() string { return constant(o.Value) }

// Text returns the option's number as text, and "" if it has none.
func (o *SequenceOption) Text() string { return constant(o.Value) }

func constant(x Expr) string {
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

// String returns the fields as they follow INTERVAL, with a blank before them.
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
