package logical

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
)

// Traversal follows the edges of a property graph. The optimizer pushes conditions into its inputs
// and finds their access paths. Everything that is specific to graphs is left to Plan.
type Traversal struct {
	Inputs []TraversalInput
	Args   []expr.Expr // evaluated once for each run
	Out    []Column
	// Plan is shared by all copies of the operator.
	Plan TraversalPlan
}

// TraversalInput holds the rows that one vertex pattern or edge pattern can match.
type TraversalInput struct {
	Tables []Rel // one for each element table
	// Filterable holds the output columns of the Traversal that all Tables provide under the same
	// IDs. A condition on only these columns may be applied to Tables instead of the output.
	Filterable ColumnSet
	// IsEnd is set for the first and the last vertex of a path, at which a traversal can start.
	IsEnd bool
	// Filtered is set if Tables have conditions other than row policies.
	Filtered bool
}

// TraversalPlan estimates and lowers a Traversal.
type TraversalPlan interface {
	Estimate(t *Traversal, lo TraversalLowerer) Estimate
	// Lower returns a node that produces the columns out, which are a subset of t.Out.
	Lower(t *Traversal, lo TraversalLowerer, out []Column) (physical.Node, error)
	// IgnoreDuplicates reports that the result of the statement does not depend on how often the
	// traversal returns a row.
	IgnoreDuplicates()
}

// TraversalLowerer is the part of the optimizer that a TraversalPlan uses.
type TraversalLowerer interface {
	Estimate(r Rel) Estimate
	// EstimateLookup estimates a read of r for one value of keys. It returns false if no index can use them.
	EstimateLookup(r Rel, keys []Column) (Estimate, bool)
	// LowerRead lowers a read of the columns out of r. If keys is not nil, it adds a lookup by them.
	LowerRead(r Rel, keys, out []Column) (physical.KeyedRead, error)
	// CompileArg compiles an expression without an input row.
	CompileArg(x expr.Expr) (exec.Compiled, error)
	NewSlot() int
}

func (r *Traversal) Columns() []Column { return r.Out }

// tables returns the relations of all inputs.
func (r *Traversal) tables() (all []Rel) {
	for i := range r.Inputs {
		all = append(all, r.Inputs[i].Tables...)
	}
	return all
}

// IgnoreDuplicates tells the traversals in r that only the set of rows of r matters, and not how often
// each row occurs.
func IgnoreDuplicates(r Rel) {
	if AnyExpr(r, expr.IsVolatile) {
		return
	}
	switch r := r.(type) {
	case *Traversal:
		r.Plan.IgnoreDuplicates()
	case *CTERead:
		if r.CTE.IsTransparent() {
			IgnoreDuplicates(r.CTE.Rel)
		}
	case *Join:
		if IgnoreDuplicates(r.Left); !r.Single { // A second row is an error for a scalar subquery.
			IgnoreDuplicates(r.Right)
		}
	case *SetOp:
		if r.Kind != Except {
			IgnoreDuplicates(r.Left)
			IgnoreDuplicates(r.Right)
		}
	case *Project, *Filter, *Sort:
		IgnoreDuplicates(Inputs(r)[0])
	}
}

// DuplicateBlindInputs returns the inputs of r whose duplicate rows do not affect the result of r.
func DuplicateBlindInputs(r Rel) []Rel {
	switch r := r.(type) {
	case *Distinct:
		return Inputs(r)
	case *SetOp:
		if !r.All {
			return Inputs(r)
		}
	case *Join:
		if r.Kind == exec.SemiJoin || r.Kind == exec.AntiJoin {
			return []Rel{r.Right}
		}
	case *Group:
		if !slices.ContainsFunc(r.Calls, countsDuplicates) && !AnyExpr(r, expr.IsVolatile) {
			return Inputs(r)
		}
	}
	return nil
}

func countsDuplicates(c expr.AggCall) bool {
	switch expr.Lookup(c.Func).Name {
	case "min", "max", "bool_and", "bool_or", "every", "bit_and", "bit_or":
		return false
	}
	return !c.Distinct
}
