package planner

import (
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// AggregateRule says how a streaming view updates an aggregate, and which values make up its state.
type AggregateRule uint8

const (
	// Recomputed is an aggregate that must be computed from all rows of its group. Its state is its result.
	Recomputed AggregateRule = iota
	// Counted is count. Its state is its result.
	Counted
	// Least and Greatest are min and max, and also bool_and and bool_or. Their state is their result.
	Least
	Greatest
	// ExactSum is sum or avg of integers or numerics. Its state is the sum and the number of inputs that
	// are not NULL. For numerics, the sum of their scales follows.
	ExactSum
	// FloatSum is sum or avg of floating-point numbers. Its state is the sum and the number of inputs that
	// are not NULL.
	FloatSum
)

// StreamingAggregate describes an aggregate call of a streaming view.
type StreamingAggregate struct {
	Rule    AggregateRule
	Average bool       // the result is the sum divided by the count
	Type    value.Type // the type of the result
	Width   int        // the number of values in the state
}

func ruleOf(call *expr.AggCall) AggregateRule {
	switch name := expr.Lookup(call.Func).Name; {
	case name == "min" || name == "bool_and" || name == "every":
		return Least
	case name == "max" || name == "bool_or":
		return Greatest
	case call.Distinct || call.OrderBy != nil:
	case name == "count":
		return Counted
	case name != "sum" && name != "avg":
	case call.Typ.Kind == value.Int8 || call.Typ.Kind == value.Numeric:
		return ExactSum
	case call.Typ.Kind == value.Float4 || call.Typ.Kind == value.Float8:
		return FloatSum
	}
	return Recomputed
}

// mayRecompute reports whether ordinary changes can make a streaming view compute an aggregate from all rows
// of a group.
func mayRecompute(call *expr.AggCall) bool {
	rule := ruleOf(call)
	return rule != Counted && rule != ExactSum
}

// aggregateStates describes the aggregates of the query. It also returns the calls that compute the number
// of rows in a group, and then the states.
func (q *streamingQuery) aggregateStates() (aggregates []StreamingAggregate, calls []expr.AggCall, err error) {
	add := func(name string, filter expr.Expr, args ...expr.Expr) {
		if err != nil {
			return
		}
		types := make([]value.Type, len(args))
		for i, x := range args {
			types[i] = x.Type()
		}
		res, failed := expr.ResolveFunc(name, types, expr.CallShape{Kind: expr.KindAggregate})
		if err = failed; err == nil {
			calls = append(calls, expr.AggCall{Func: res.Func.ID, Args: slices.Clone(args), Filter: filter, Typ: res.Ret})
		}
	}
	add("count", nil)
	for i := 0; i < len(q.group.Calls) && err == nil; i++ {
		call, first := q.group.Calls[i], len(calls)
		a := StreamingAggregate{Rule: ruleOf(&call), Average: expr.Lookup(call.Func).Name == "avg", Type: call.Typ}
		if a.Rule != ExactSum && a.Rule != FloatSum {
			calls = append(calls, call)
		} else {
			input := call.Args[0]
			if a.Rule == FloatSum && input.Type().Kind != call.Typ.Kind { // avg of real adds with double precision.
				input = &expr.Cast{X: input, To: call.Typ}
			}
			add("sum", call.Filter, input)
			add("count", call.Filter, input)
			if input.Type().Kind == value.Numeric && err == nil {
				input, err = q.implicitCall("scale", []expr.Expr{input}, -1)
				add("sum", call.Filter, input)
			}
		}
		a.Width = len(calls) - first
		aggregates = append(aggregates, a)
	}
	return aggregates, calls, err
}
