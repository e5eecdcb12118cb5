package expr

import "nodedb.internal/services/sql/value"

// AggCall is one aggregate over the rows of a group.
type AggCall struct {
	Func     FuncID
	Args     []Expr // none for count(*)
	Distinct bool
	Filter   Expr // nil if there is no FILTER clause
	OrderBy  []SortKey
	Typ      value.Type
	// Steps is set for a user-defined aggregate, which only gateways can compute.
	Steps *AggSteps
}

// SortKey orders rows by X. NullsFirst already includes PostgreSQL's default, which is NULLS LAST
// for ascending and NULLS FIRST for descending order.
type SortKey struct {
	X          Expr
	Desc       bool
	NullsFirst bool
}
