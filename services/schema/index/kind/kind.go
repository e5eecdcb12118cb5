// Package kind is what an index kind is made of: the interface, and what passes
// through it.
//
// The kinds are in the packages beside this one. Package index lists them, and
// computes the values that they make entries of. A Kind keeps nothing between
// calls and may be asked by many at once.
package kind

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Kind is a way to keep entries of rows, and to find the rows by them.
type Kind interface {
	// Names are what CREATE INDEX ... USING and pg_am call the access method. The first
	// one is its own; it stands in for the others.
	Names() []string
	// Catalog has the kind's rows of pg_am, pg_opclass and what belongs to them, in
	// the form of package pgcatalog's data/rows.txt.
	Catalog() string
	// Define checks the types, operator classes and options of a new index, and
	// removes from it what makes no difference to this kind.
	Define(x *catalog.Index) error
	// Match tells how the index serves a query; false if it does not.
	Match(x *catalog.Index, q *Query) (Access, bool)
	// Span returns the entries that an access reads; none tells that there are none.
	Span(x *catalog.Index, r *Range) (s plan.Span, none bool)
	// Entry appends the key of a row's entry to dst, which ends with the header of
	// the index. val is what the entry holds: the row's key, by which reads of a
	// span find the row.
	Entry(dst []byte, x *catalog.Index, r *Row) (key, val []byte)
}

// Query is what a scan asks of an index.
type Query struct {
	// Conds are the conditions on each part of the index.
	Conds []Conds
	// Order is the wanted order of rows; nil: any.
	Order []Order
}

// Conds tells with what a part of an index is compared.
type Conds struct{ Equal, Lower, Upper bool }

// Order is a part that rows are sorted by.
type Order struct {
	Part             int
	Desc, NullsFirst bool
	NotNull          bool // there are no NULLs to be put first or last
}

// Access is a way to find rows by an index. What it uses of the conditions is
// fulfilled by all rows that it finds.
type Access struct {
	Equal        int  // so many leading parts equal a value each
	Lower, Upper bool // the part behind them has these bounds
	Reverse      bool // the wanted order is that from the last entry to the first
}

// Range has the values of an Access.
type Range struct {
	Equal []value.Value
	// Bounded tells that the part behind Equal is compared at all, which NULLs never
	// pass: a bound beyond the part's type bounds nothing else.
	Bounded      bool
	Lower, Upper Bound
}

// Bound is an end of a range. A NULL leaves it open.
type Bound struct {
	Value     value.Value
	Inclusive bool
}

// Row is what an entry is made of.
type Row struct {
	Parts  []value.Value // of the index, in its order
	VShard uint16
	Key    []byte // primary key
}

// AppendPlace appends what tells the entries of equal rows apart, and ends every
// entry's key: the row's vshard and primary key.
func (r *Row) AppendPlace(dst []byte) []byte {
	return append(append(dst, byte(r.VShard>>8), byte(r.VShard)), r.Key...)
}
