package planner

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// definedAggregateCall returns the call of a user-defined aggregate, without its clauses.
func (b *binder) definedAggregateCall(c *boundCall) (call expr.AggCall, _ error) {
	r, steps := c.routine, c.routine.Aggregate
	switch {
	case c.WithinGroup:
		return call, b.errorf(c.Pos(), dberr.WrongObjectType, "%s is not an ordered-set aggregate, so it cannot have WITHIN GROUP", c.Name)
	case len(c.args) == 0 && !c.Star:
		return call, b.errorf(c.Pos(), dberr.WrongObjectType, "%s(*) must be used to call a parameterless aggregate function", c.Name)
	case len(c.shape.Names) > 0:
		return call, b.unsupportedError(c.Pos(), "aggregates cannot use named arguments")
	}
	args, types, err := b.arrangeArguments(c)
	if err != nil {
		return call, err
	}
	state, err := types.Resolve(steps.State.Type)
	if err != nil {
		return call, err
	}
	b.needFunction(expr.FuncID(r.ID))
	operands, nulls := []expr.Expr{expr.AggOperand(0, state)}, []expr.Expr{expr.AggOperand(0, state)}
	for i, x := range args {
		if operands = append(operands, expr.AggOperand(i+1, x.Type())); steps.FinalExtra {
			nulls = append(nulls, &expr.Const{Typ: x.Type()})
		}
	}
	var initial expr.Expr
	if steps.Initial != nil {
		if initial, err = b.coerce(&expr.Const{Value: value.NewString(value.Unknown, *steps.Initial), Typ: unknownType}, state, expr.Explicit, -1); err != nil {
			return call, err
		}
	}
	transition, strict, err := b.callStep(r, steps.Transition, operands)
	final := operands[0]
	if err == nil && steps.Final != 0 {
		final, _, err = b.callStep(r, steps.Final, nulls)
	}
	if err != nil {
		return call, err
	}
	call = expr.AggCall{Func: expr.DefinedAggregateFunc, Args: args, Typ: final.Type().Bare(), Steps: &expr.AggSteps{Routine: uint32(r.ID), Name: r.Name, Strict: strict}}
	return call, call.Steps.Compile(len(args), initial, transition, final)
}

// callStep returns a call of one of the functions of an aggregate, and whether that function is strict. As
// in PostgreSQL, the owner of the aggregate needs the privilege to execute it.
func (b *binder) callStep(aggregate *catalog.Routine, id catalog.ID, args []expr.Expr) (x expr.Expr, strict bool, err error) {
	need := plan.RequiredPrivilege{Privileges: catalog.ExecutePrivilege, Function: id}
	if b.Snapshot.User(aggregate.Owner) != nil {
		need.As = aggregate.Owner
	}
	b.findOrAddNeed(need)
	var declared, actual []value.Type
	for _, x := range args {
		actual = append(actual, x.Type())
	}
	if f := expr.Lookup(expr.FuncID(id)); f != nil {
		match, err := expr.ResolveAs(f, actual)
		if err == nil {
			x, err = match.Build(args, 0)
		}
		b.callsOnce = b.callsOnce || f.Once
		return x, f.Strict, err
	}
	r := b.Snapshot.Routine(id)
	if r == nil {
		return nil, false, errNoRoutine(id)
	}
	for _, p := range r.Inputs() {
		declared = append(declared, p.Type)
	}
	types, err := expr.Unify(declared, actual)
	if err != nil {
		return nil, false, err
	}
	call, err := b.newInvoke(r, args, types, 0)
	if err != nil {
		return nil, false, err
	}
	if x = b.inline(r, call); x == nil {
		b.markInvoked(id)
		x = call
	}
	return x, r.Strict, nil
}
