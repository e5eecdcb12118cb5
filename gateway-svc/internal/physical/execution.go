package physical

import (
	"context"
	"errors"
	"slices"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// longParam is the size in bytes above which a parameter is not attached to every request. It is
// instead substituted into the expressions that refer to it.
const longParam = 1 << 10

// begin prepares x for one run of p.
func (x *Execution) begin(ctx context.Context, p *Prepared) {
	x.prepared = p
	x.affected = 0
	if x.Nesting != nil {
		x.Nesting.run = x
	}
	x.C.Memory = x.Memory
	x.params, x.long = x.C.Params, false
	for i, v := range x.C.Params {
		if v.Size() <= longParam {
			continue
		}
		if !x.long {
			x.params, x.long = slices.Clone(x.params), true
		}
		x.params[i] = value.Value{}
	}
	if p.TextStatistics != nil {
		x.C.WeightedQuery = (&queryWeigher{ctx: ctx, x: x}).weightedQuery
	}
	if p.Slots+len(p.CTEs)+len(p.Subplans) == 0 {
		return
	}
	x.shared = &shared{slots: make([]any, p.Slots)}
	if len(p.CTEs) > 0 {
		x.ctes, x.whole = make([]*exec.Replay, len(p.CTEs)), ctx
	}
	if len(p.Subplans) > 0 {
		x.subplans = make([]*exec.Replay, len(p.Subplans))
		x.C.Subquery = func(c *expr.Ctx, id int, row func([]value.Value) (bool, error)) error {
			return x.runSubquery(ctx, id, row)
		}
	}
}

// NewRequest returns a request for op with the parameters of this execution. The expressions of op must
// have passed through Bind.
func (x *Execution) NewRequest(op plan.Op) *Request { return &Request{Op: op, Params: x.params} }

// runSubquery runs subplan id and passes its rows to row until row returns false. The rows of an
// uncorrelated subplan are cached.
func (x *Execution) runSubquery(ctx context.Context, id int, row func([]value.Value) (bool, error)) error {
	p := x.prepared.Subplans[id]
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var op exec.Operator
	var err error
	if p.Correlated {
		op, err = x.Open(ctx, p.Root)
	} else {
		if x.subplans[id] == nil {
			in, err := x.Open(ctx, p.Root)
			if err != nil {
				return err
			}
			x.subplans[id] = &exec.Replay{Input: in, Memory: x.Memory}
		}
		op, err = x.subplans[id].Open(ctx, nil, 0)
	}
	if err != nil {
		return err
	}
	var vals []value.Value
	err = exec.Drain(ctx, op, func(b *value.Batch) error {
		for i := range b.N {
			vals = b.Row(vals[:0], i)
			more, err := row(vals)
			if err != nil {
				return err
			}
			if !more {
				return errEnough
			}
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// errEnough stops the reading of a subplan whose caller needs no more rows.
var errEnough = errors.New("enough rows")
