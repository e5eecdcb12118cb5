// Package kind defines the interface that each kind of index implements, and the types that it
// uses.
//
// The implementations are in sibling packages. Package index lists them and computes the values
// from which they build entries. A Kind is stateless and safe for concurrent use.
package kind

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// Kind is an index access method. The other interfaces in this package say how it stores rows and
// which queries it serves, and a kind implements those that apply to it.
type Kind interface {
	// Names returns the names of the access method in CREATE INDEX ... USING and pg_am. The first is
	// its own name, and the others are methods that it substitutes for.
	Names() []string
	// Catalog returns this kind's rows of pg_am, pg_opclass and related catalogs, in the format of
	// data/rows.txt in package pgcatalog.
	Catalog() string
	// Define checks the types, operator classes and options of a new index, and removes the properties
	// that have no effect for this kind.
	Define(x *catalog.Index) error
}

// Ranged is a kind that stores one entry per row, and finds rows by ranges of entries.
type Ranged interface {
	Kind
	// Match returns how the index can serve a query, or false if it cannot.
	Match(x *catalog.Index, q *Query) (Access, bool)
	// Span returns the range of entries that an access reads. none is true if the range is empty.
	Span(x *catalog.Index, r *Range) (s plan.Span, none bool)
	// Entry appends the key of a row's index entry to dst, which must end with the header of the
	// index. val is the entry's value: the row's key, which a range scan uses to find the row.
	Entry(dst []byte, x *catalog.Index, r *Row) (key, val []byte)
}

// Covering is a Ranged kind whose entries contain the values of the parts. A read that needs only those
// values and the primary key does not look up the rows.
type Covering interface {
	Ranged
	// DecodeParts stores the first len(dst) parts of an entry in dst. key is the entry's key without
	// the header of the index. A value is exact if value.KeyExact holds for its type.
	DecodeParts(dst []value.Value, x *catalog.Index, key []byte) error
}

// Query holds the conditions and the order that a scan needs from an index.
type Query struct {
	// Conds are the conditions on each part of the index.
	Conds []Conds
	// Order is the requested row order, or nil if any order will do.
	Order []Order
}

// Conds describes the comparisons that a query makes on one part of an index.
type Conds struct{ Equal, Lower, Upper bool }

// Order describes one index part by which rows are sorted.
type Order struct {
	Part             int
	Desc, NullsFirst bool
	NotNull          bool // the part has no NULLs, so their order is irrelevant
}

// Access is a way to find rows through an index. Every row that it finds satisfies the conditions
// that it uses.
type Access struct {
	Equal        int  // number of leading parts that are compared for equality
	Lower, Upper bool // bounds on the next part
	Reverse      bool // read the entries backwards
}

// Range holds the values that an Access searches for.
type Range struct {
	Equal []value.Value
	// Bounded is true if the part after Equal is compared at all, which excludes NULLs. That matters
	// when a bound is outside the range of the part's type and is therefore left open.
	Bounded      bool
	Lower, Upper Bound
}

// Bound is one end of a range. A NULL value means that the range is unbounded at that end.
type Bound struct {
	Value     value.Value
	Inclusive bool
}

// Row is the input from which an entry is built.
type Row struct {
	Parts  []value.Value // the values of the index's parts, in order
	VShard uint16
	Key    []byte // primary key
}

// AppendPlace appends the row's vshard and primary key. They end every entry's key, and distinguish
// the entries of rows with equal values.
func (r *Row) AppendPlace(dst []byte) []byte {
	return append(append(dst, byte(r.VShard>>8), byte(r.VShard)), r.Key...)
}
