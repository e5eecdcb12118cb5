package expr

import (
	"slices"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// DefinedAggregateFunc is the Func of every AggCall that has Steps.
const DefinedAggregateFunc FuncID = 23812

var definedAggregate = &Overload{
	ID: DefinedAggregateFunc, Name: "aggregate", Args: fn.Types(value.Any), Variadic: true, Ret: value.Of(value.Any),
	Volatility: Stable, Kind: KindAggregate, Direct: -1,
}

// AggSteps holds the compiled steps of a user-defined aggregate. It is immutable.
type AggSteps struct {
	Routine uint32
	Name    string
	// Strict is set if the transition function is strict. Rows with a NULL are then skipped, and the
	// first row becomes the state if there is no initial value.
	Strict                     bool
	hasInitial                 bool
	args                       int
	initial, transition, final Func
}

// AggOperand returns the expression by which a step of an aggregate refers to its state, which has
// index 0, or to one of its arguments.
func AggOperand(index int, t value.Type) Expr { return &OuterRef{Depth: 1, Index: index, Typ: t} }

// Compile sets the steps of an aggregate with the given number of arguments. initial may be nil.
func (s *AggSteps) Compile(args int, initial, transition, final Expr) error {
	if s.args, s.hasInitial = args, initial != nil; initial == nil {
		initial = &Const{Typ: transition.Type()}
	}
	steps, err := CompileAll([]Expr{initial, transition, final})
	if err == nil {
		s.initial, s.transition, s.final = steps[0], steps[1], steps[2]
	}
	return err
}

// definedState is the state of a user-defined aggregate over one group.
type definedState struct {
	fn.Whole
	steps *AggSteps
	// operands holds the state and the arguments of the current row. It is nil before the first step.
	operands []value.Value
	seeded   bool // the state has had a value
}

func (a *definedState) start(c *Ctx) (err error) {
	if a.operands == nil {
		a.operands, a.seeded = make([]value.Value, 1+a.steps.args), a.steps.hasInitial
		a.operands[0], err = a.steps.initial(c, nil, 0)
	}
	return err
}

func (a *definedState) evaluate(c *Ctx, step Func) (value.Value, error) {
	c.Outer = append(c.Outer, a.operands)
	v, err := step(c, nil, 0)
	c.Outer = c.Outer[:len(c.Outer)-1]
	return v, err
}

// Add implements Aggregate.
func (a *definedState) Add(c *Ctx, args []value.Value) (err error) {
	if err := a.start(c); err != nil {
		return err
	}
	switch args = args[:a.steps.args]; {
	case a.steps.Strict && slices.ContainsFunc(args, value.Value.IsNull):
	case a.steps.Strict && !a.seeded:
		a.operands[0], a.seeded = args[0], true
	default:
		copy(a.operands[1:], args)
		a.operands[0], err = a.evaluate(c, a.steps.transition)
		clear(a.operands[1:])
	}
	return err
}

// Final implements Aggregate. It leaves the state unchanged, so that a window can add more rows.
func (a *definedState) Final(c *Ctx) (value.Value, error) {
	if err := a.start(c); err != nil {
		return null, err
	}
	return a.evaluate(c, a.steps.final)
}

// Size implements Aggregate.
func (a *definedState) Size() int {
	const fixed = 64
	size := fixed
	for _, v := range a.operands {
		size += v.Size()
	}
	return size
}
