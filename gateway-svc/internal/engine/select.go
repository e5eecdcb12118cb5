package engine

import (
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// Selector is an Engine that stores rows in groups, ordered by one column, and has no keys or indexes.
// Its shards select rows by conditions on whole groups and by a range of the ordering column. They then
// apply a plan.Source, so the planner pushes down filters, aggregates, sorts and limits as for a table.
type Selector interface {
	// ColumnKind returns how conditions on a column can select rows.
	ColumnKind(col *catalog.Column) ColumnKind
	// PlanSelection returns what finds the rows of a physical.Read.
	PlanSelection(s *Selection) physical.Selection
	// PlanSelectionDelete plans a DELETE, or refuses it. The node makes one write request.
	PlanSelectionDelete(d *SelectionDelete) (physical.Node, error)
	// DeleteAll returns the operation for a TRUNCATE that may be rolled back.
	DeleteAll(c *catalog.Collection) plan.Op
}

// ColumnKind is the part that a column has in a Selection.
type ColumnKind uint8

const (
	// RowColumn has to be filtered row by row.
	RowColumn ColumnKind = iota
	// GroupColumn has the same value in all rows of a group.
	GroupColumn
	// RangeColumn orders the rows of a group. A collection has one, and it is never NULL.
	RangeColumn
)

// Selection has the conditions of a scan that need not be evaluated for each row.
type Selection struct {
	// Policy and Groups are conditions on the group columns among those of the plan.Source. The engine
	// must evaluate Groups and the source only where all of Policy is true.
	Policy, Groups []expr.Expr
	Bounds         []Bound
}

// Bound is the condition "range column Op Value". Op is not expr.NE.
type Bound struct {
	Op expr.CompareOp
	// Value has the column's type and needs no row. The gateway evaluates it.
	Value *exec.Compiled
	// Text is the condition as EXPLAIN shows it.
	Text string
}

// SelectionDelete describes a DELETE statement to a Selector.
type SelectionDelete struct {
	Coll      *catalog.Collection
	Returning bool
	// Selection is nil unless it covers all joins, conditions and row policies of the statement.
	Selection *Selection
	Source    plan.Source
}
