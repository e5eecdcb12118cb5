package expr

import (
	"nodedb.internal/services/sql/expr/array"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/json"
	"nodedb.internal/services/sql/expr/text"
)

// These aliases let callers use the types of the subpackages without importing them.
type (
	FuncID     = fn.ID
	Ctx        = fn.Ctx
	Memory     = fn.Memory
	Session    = fn.Session
	Catalog    = fn.Catalog
	Sequences  = fn.Sequences
	Privileges = fn.Privileges
	Rows       = fn.Rows
	SetColumn  = fn.SetColumn
	Aggregate  = fn.Aggregate
	CompareOp  = compare.Op
)

// The results of Comparison.
const (
	NoCompare = compare.NoCompare
	EQ        = compare.EQ
	NE        = compare.NE
	LT        = compare.LT
	LE        = compare.LE
	GT        = compare.GT
	GE        = compare.GE
)

// Functions that the planner calls when it rewrites statements.
const (
	ArraySet    = array.ArraySet
	JSONBAssign = json.JSONBAssign
	NameChar    = text.NameChar
)

// QuoteIdent quotes an identifier if it needs quotes.
func QuoteIdent(s string) string { return text.QuoteIdent(s) }

// QuoteLiteral quotes s as an SQL string literal, with an E prefix if it contains a backslash.
func QuoteLiteral(s string) string { return text.QuoteLiteral(s) }
