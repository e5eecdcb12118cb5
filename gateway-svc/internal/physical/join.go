package physical

import (
	"context"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

type (
	// HashJoin joins rows that have equal keys.
	HashJoin struct {
		Left, Right         Node
		Kind                exec.JoinKind
		LeftKeys, RightKeys []exec.Compiled
		On                  *exec.Compiled
		Text, OnText        string
		Single, NotIn       bool // see exec.HashJoin
		Out                 []value.Type
	}

	// LoopJoin is a nested loop join. If Lateral is set, it reads the right side again for each left
	// row.
	LoopJoin struct {
		Left, Right Node
		Kind        exec.JoinKind
		On          *exec.Compiled
		OnText      string
		Lateral     bool
		Keep        []int // the columns of Left that On and the result have; nil means all
		Out         []value.Type
	}
)

var (
	_ Node = (*HashJoin)(nil)
	_ Node = (*LoopJoin)(nil)
)

func joinTypes(k exec.JoinKind, l []value.Type, r Node) []value.Type {
	if k == exec.SemiJoin || k == exec.AntiJoin {
		return l
	}
	return append(append([]value.Type(nil), l...), r.Types()...)
}

// KeptTypes returns the types of the columns of n that keep lists. A nil keep means all columns.
func KeptTypes(n Node, keep []int) []value.Type {
	all := n.Types()
	if keep == nil {
		return all
	}
	types := make([]value.Type, len(keep))
	for i, c := range keep {
		types[i] = all[c]
	}
	return types
}

// NewHashJoin sets the output types of j and returns j.
func NewHashJoin(j *HashJoin) *HashJoin {
	j.Out = joinTypes(j.Kind, j.Left.Types(), j.Right)
	return j
}

// NewLoopJoin sets the output types of j and returns j.
func NewLoopJoin(j *LoopJoin) *LoopJoin {
	j.Out = joinTypes(j.Kind, KeptTypes(j.Left, j.Keep), j.Right)
	return j
}

// Types returns the column types of both sides, or only of the left side for a semijoin or
// antijoin.
func (j *HashJoin) Types() []value.Type { return j.Out }

// Types returns the column types of both sides, or only of the left side for a semijoin or
// antijoin.
func (j *LoopJoin) Types() []value.Type { return j.Out }

// Open creates the operator.
func (j *HashJoin) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	l, err := x.Open(ctx, j.Left)
	if err != nil {
		return nil, err
	}
	h := j.newOperator(x, l)
	var right exec.Operator // opened on first use, so not at all if the left side is empty
	h.Right = exec.SourceFunc(func(next context.Context, b *value.Batch) (err error) {
		if right == nil {
			if right, err = x.Open(ctx, j.Right); err != nil {
				return err
			}
		}
		return right.Next(next, b)
	})
	return h, nil
}

// newOperator returns the hash join operator. The caller must set its right input.
func (j *HashJoin) newOperator(x *Execution, left exec.Operator) *exec.HashJoin {
	return &exec.HashJoin{
		Left: left, Kind: j.Kind, LeftKeys: j.LeftKeys, RightKeys: j.RightKeys, On: j.On, Single: j.Single, NotIn: j.NotIn,
		LeftTypes: j.Left.Types(), RightTypes: j.Right.Types(), C: x.C, Memory: x.Memory,
	}
}

// Open creates the operator.
func (j *LoopJoin) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	l, err := x.Open(ctx, j.Left)
	if err != nil {
		return nil, err
	}
	n := &exec.NestedLoop{Outer: l, Kind: j.Kind, On: j.On, Keep: j.Keep, OuterTypes: KeptTypes(j.Left, j.Keep), InnerType: j.Right.Types(), C: x.C}
	if j.Lateral {
		n.Inner = &lateral{node: j.Right, x: x}
		return n, nil
	}
	n.Inner = &cachedInner{ctx: ctx, node: j.Right, x: x}
	return n, nil
}

// cachedInner is the inner side of a nested loop that does not depend on the outer row. It opens the
// node for the first outer row and caches its rows.
type cachedInner struct {
	ctx    context.Context
	node   Node
	x      *Execution
	replay *exec.Replay
}

func (d *cachedInner) Open(ctx context.Context, b *value.Batch, i int) (exec.Operator, error) {
	if d.replay == nil {
		op, err := d.x.Open(d.ctx, d.node)
		if err != nil {
			return nil, err
		}
		d.replay = &exec.Replay{Input: op, Memory: d.x.Memory}
	}
	return d.replay.Open(ctx, b, i)
}

// lateral is the inner side of a lateral join. It opens the node again for each outer row, which
// the node's expressions see as the innermost outer row.
type lateral struct {
	node Node
	x    *Execution
}

func (l *lateral) Open(ctx context.Context, b *value.Batch, i int) (exec.Operator, error) {
	in := &lateralOperator{x: l.x, row: b.Row(nil, i)}
	in.pushOuterRow()
	defer in.popOuterRow()
	ctx, in.cancel = context.WithCancel(ctx)
	op, err := l.x.Open(ctx, l.node)
	if err != nil {
		in.cancel()
		return nil, err
	}
	in.op, in.ctx = op, ctx
	return in, nil
}

// lateralOperator runs an operator with an additional outer row.
type lateralOperator struct {
	x      *Execution
	row    []value.Value
	op     exec.Operator
	ctx    context.Context
	cancel context.CancelFunc
}

func (n *lateralOperator) pushOuterRow() { n.x.C.Outer = append(n.x.C.Outer, n.row) }
func (n *lateralOperator) popOuterRow()  { n.x.C.Outer = n.x.C.Outer[:len(n.x.C.Outer)-1] }

func (n *lateralOperator) Next(_ context.Context, b *value.Batch) error {
	n.pushOuterRow()
	defer n.popOuterRow()
	err := n.op.Next(n.ctx, b)
	if err != nil {
		n.cancel()
	}
	return err
}

// textOf renders expressions for EXPLAIN.
func textOf(e expr.Expr) string {
	if e == nil {
		return ""
	}
	return expr.Format(e)
}
