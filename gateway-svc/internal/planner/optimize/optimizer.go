package optimize

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Inputs is everything that the optimizer knows about a statement besides its logical
// plan. The first six fields have the meanings that planner.Context gives them.
type Inputs struct {
	Snapshot     *catalog.Snapshot
	ReadAt       uint64
	Stats        func(*catalog.Collection) *stats.Table
	Params       []value.Value
	WrittenOrder bool
	LookupKeys   int

	Text Text
	// Security is where the optimizer records that the gateway evaluates a row policy.
	Security *physical.Security
	// Meter counts the memory of the lowered expressions. It may be nil.
	Meter *planmem.Meter
}

// Text locates parts of a statement in its SQL text, for error messages.
type Text interface {
	// ColumnPosition returns the 1-based character position of a column reference, or 0
	// if the reference is not in the text.
	ColumnPosition(c *expr.Column) int
}

// Optimizer holds the state of optimizing one statement. Set Inputs before using it.
type Optimizer struct {
	Inputs
	// Subqueries are the subqueries in the statement's expressions, indexed by expr.Subquery.ID.
	Subqueries []*Subquery
	// HasTraversals is set if the statement contains a logical.Traversal of a path pattern.
	HasTraversals bool
	nextCol       int
	cache         *memo // created by the first estimate
}

// Subquery is a subquery of an expression.
type Subquery struct {
	Rel        logical.Rel
	Correlated bool
	Volatile   bool
	copies     int // how many times it was lowered
	plan       int // its index in Prepared.Subplans plus 1, once it is lowered
}

// NewColumn returns a column whose ID is unique in the statement.
func (opt *Optimizer) NewColumn(name string, t value.Type) logical.Column {
	opt.nextCol++
	return logical.Column{ID: opt.nextCol - 1, Name: name, Type: t}
}

// NextColumnID returns the ID that NewColumn will assign next. IDs are assigned in ascending order.
func (opt *Optimizer) NextColumnID() int { return opt.nextCol }

// NewLowerer returns a lowerer that adds the subplans and shared WITH queries that it meets to
// p. p may be nil for expressions without subqueries.
func (opt *Optimizer) NewLowerer(p *physical.Prepared) *Lowerer {
	return &Lowerer{opt: opt, Plan: p}
}

// unsupportedError returns the error for a query that NodeDB cannot plan.
func unsupportedError(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.FeatureNotSupported, format, args...)
}
