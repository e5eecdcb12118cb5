package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// NewAggregate returns the initial state of an aggregate call. The state applies the call's
// DISTINCT and ORDER BY.
func NewAggregate(call *AggCall) (Aggregate, error) {
	f := Lookup(call.Func)
	if f == nil {
		return nil, dberr.New(dberr.UndefinedFunction, "function with OID %d does not exist", call.Func)
	}
	start, ok := f.impl.(fn.Start)
	if call.Steps != nil {
		start, ok = func(fn.Aggregation) Aggregate { return &definedState{steps: call.Steps} }, true
	}
	if !ok {
		return nil, dberr.New(dberr.WrongObjectType, "function %s is not an aggregate", f.Name)
	}
	if len(call.Args) == 0 && len(f.Args) > 0 && f.Direct < 0 && call.Steps == nil {
		return nil, dberr.New(dberr.Internal, "aggregate %s called without arguments", f.Name)
	}
	g := fn.Aggregation{Name: f.Name, Args: f.Args, Ret: call.Typ, Desc: len(call.OrderBy) > 0 && call.OrderBy[0].Desc}
	if len(call.Args) > 0 {
		if last, ok := call.Args[len(call.Args)-1].(*Const); ok {
			g.Last = &last.Value
		}
	}
	state := start(g)
	if f.Direct < 0 && (call.Distinct || len(call.OrderBy) > 0) {
		return newSorted(call, state), nil
	}
	return state, nil
}

// AggInputs returns the expressions whose values are passed to Add: the arguments, followed by the
// ORDER BY keys.
func AggInputs(call *AggCall) []Expr {
	in := append([]Expr(nil), call.Args...)
	for _, k := range call.OrderBy {
		in = append(in, k.X)
	}
	return in
}

// Splittable reports whether partial states of the call can be merged into the full result, so that
// each shard can aggregate its own rows. This holds for count, sum, avg, min, max and the boolean,
// bit and statistical aggregates, unless the call has DISTINCT or ORDER BY. Sums of floats depend
// on the row order whether or not they are split.
func Splittable(call *AggCall) bool { return PartialTypes(call) != nil }

// PartialTypes returns the types of the values that AppendPartial produces, or nil if the call is
// not Splittable.
func PartialTypes(call *AggCall) []value.Type {
	if call.Distinct || len(call.OrderBy) > 0 {
		return nil
	}
	a, err := NewAggregate(call)
	if err != nil {
		return nil
	}
	if s, ok := a.(fn.Splittable); ok {
		return s.PartialTypes()
	}
	return nil
}
