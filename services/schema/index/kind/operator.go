package kind

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// Operator describes a call that has one part of an index among its arguments. None of the other
// arguments depends on the row. Operators are identified by their functions, so a @> b and
// arraycontains(a, b) are the same.
type Operator struct {
	Part int // the position of the part in the index
	Func expr.FuncID
	Arg  int // the position of the part among the arguments
}

// Filtering is a kind that finds the rows for which an operator is true. It may find other rows
// too, so the condition is always checked again on each row.
type Filtering interface {
	Kind
	// Filters reports whether the index serves the operator as a condition, and estimates the
	// fraction of the rows that satisfy it.
	Filters(x *catalog.Index, op Operator) (selectivity float64, ok bool)
}

// Ordering is a kind that finds the first rows in the order of an operator, such as a distance.
type Ordering interface {
	Kind
	// Orders reports whether the index yields rows in the ascending order of the operator's result,
	// or in the descending order if desc is set.
	Orders(x *catalog.Index, op Operator, desc bool) bool
}

// Configurable is a kind that has session parameters.
type Configurable interface {
	Kind
	Settings() []Setting
}

// Setting describes a session parameter. It takes one of Values, or a number between Min and Max if
// Values is nil.
type Setting struct {
	Name, Default string
	Description   string // for SHOW ALL and pg_settings
	Values        []string
	Min, Max      float64
	Integer       bool
}

// Tuned is a kind whose searches depend on session parameters.
type Tuned interface {
	Kind
	// SearchSettings names the parameters. Their values follow the other arguments of a ranking term,
	// as text.
	SearchSettings() []string
}

// Substituting is a kind that builds something other than what some of its names ask for.
type Substituting interface {
	Kind
	// Notice returns a message for the client that creates x, or "" if there is nothing to report.
	Notice(x *catalog.Index) string
}
