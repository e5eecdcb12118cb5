package physical

import (
	"context"
	"io"

	"nodedb.internal/services/exec"
	"nodedb.internal/services/expr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/value"
)

type (
	// HashJoin joins by equal keys.
	HashJoin struct {
		Left, Right         Node
		Kind                exec.JoinKind
		LeftKeys, RightKeys []exec.Compiled
		On                  *exec.Compiled
		Text, OnText        string
		// Lookup, if set, reads the right side, a *Read, by primary key where the
		// left side turns out to be small: expressions over the left columns, one
		// for each key column.
		Lookup []LookupKey
		Out    []value.Type
	}

	// LoopJoin tries all pairs, or reads the right side anew for each left row.
	LoopJoin struct {
		Left, Right Node
		Kind        exec.JoinKind
		On          *exec.Compiled
		OnText      string
		Lateral     bool
		Out         []value.Type
	}
)

// LookupKey is a key column of a lookup.
type LookupKey struct {
	X    exec.Compiled
	Type value.Type
}

// lookupRows is how many left rows a join looks up by key before it reads all of
// the right side instead.
const lookupRows = 2000

var (
	_ Node = (*HashJoin)(nil)
	_ Node = (*LoopJoin)(nil)
)

func joinTypes(k exec.JoinKind, l, r Node) []value.Type {
	if k == exec.SemiJoin || k == exec.AntiJoin {
		return l.Types()
	}
	return append(append([]value.Type(nil), l.Types()...), r.Types()...)
}

// NewHashJoin completes j.
func NewHashJoin(j *HashJoin) *HashJoin {
	j.Out = joinTypes(j.Kind, j.Left, j.Right)
	return j
}

// NewLoopJoin completes j.
func NewLoopJoin(j *LoopJoin) *LoopJoin {
	j.Out = joinTypes(j.Kind, j.Left, j.Right)
	return j
}

// Types are the columns of both sides, or of the left one.
func (j *HashJoin) Types() []value.Type { return j.Out }

// Types are the columns of both sides, or of the left one.
func (j *LoopJoin) Types() []value.Type { return j.Out }

// Open makes the operator.
func (j *HashJoin) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	l, err := x.Open(ctx, j.Left)
	if err != nil {
		return nil, err
	}
	h := &exec.HashJoin{
		Left: l, Kind: j.Kind, LeftKeys: j.LeftKeys, RightKeys: j.RightKeys, On: j.On,
		LeftTypes: j.Left.Types(), RightTypes: j.Right.Types(), C: x.C, Memory: x.Memory,
	}
	if j.Lookup == nil {
		if h.Right, err = x.Open(ctx, j.Right); err != nil {
			return nil, err
		}
		return h, nil
	}
	return &lookupJoin{j: j, x: x, h: h}, nil
}

// lookupJoin reads the beginning of the left side before it decides how to read
// the right one.
type lookupJoin struct {
	j     *HashJoin
	x     *Execution
	h     *exec.HashJoin
	begun bool
}

func (l *lookupJoin) Next(ctx context.Context, b *value.Batch) error {
	if !l.begun {
		if err := l.begin(ctx); err != nil {
			return err
		}
		l.begun = true
	}
	return l.h.Next(ctx, b)
}

func (l *lookupJoin) begin(ctx context.Context) error {
	var head []*value.Batch
	rows := 0
	ended := false
	for rows <= lookupRows {
		b := new(value.Batch)
		err := l.h.Left.Next(ctx, b)
		if err == io.EOF {
			ended = true
			break
		}
		if err != nil {
			return err
		}
		if b.N > 0 {
			head = append(head, b)
			rows += b.N
		}
	}
	rest := l.h.Left
	l.h.Left = &exec.Batches{List: head}
	var err error
	if !ended {
		l.h.Left = &exec.UnionAll{Inputs: []exec.Operator{l.h.Left, rest}}
		l.h.Right, err = l.x.Open(ctx, l.j.Right)
		return err
	}
	keys, err := l.keys(head)
	if err != nil {
		return err
	}
	l.h.Right, err = l.j.Right.(*Read).openKeys(ctx, l.x, keys)
	return err
}

func (l *lookupJoin) keys(head []*value.Batch) ([]plan.Key, error) {
	coll := l.j.Right.(*Read).Coll
	var keys []plan.Key
	vals := make([]value.Value, len(l.j.Lookup))
	for _, b := range head {
	rows:
		for i := range b.N {
			for k := range l.j.Lookup {
				v, err := l.j.Lookup[k].X.Eval(l.x.C, b, i)
				if err != nil {
					return nil, err
				}
				if v.IsNull() {
					continue rows
				}
				v, below, above := fit(v, l.j.Lookup[k].Type)
				if below || above {
					continue rows
				}
				vals[k] = v
			}
			keys = append(keys, keyOf(coll, vals))
		}
	}
	return sortKeys(keys), nil
}

// Open makes the operator.
func (j *LoopJoin) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	l, err := x.Open(ctx, j.Left)
	if err != nil {
		return nil, err
	}
	n := &exec.NestedLoop{Outer: l, Kind: j.Kind, On: j.On, OuterTypes: j.Left.Types(), InnerType: j.Right.Types(), C: x.C}
	if j.Lateral {
		n.Inner = &lateral{node: j.Right, x: x}
		return n, nil
	}
	n.Inner = &deferred{ctx: ctx, node: j.Right, x: x}
	return n, nil
}

// deferred opens a side that does not depend on the outer row when the first
// outer row asks for it, and keeps its rows.
type deferred struct {
	ctx    context.Context
	node   Node
	x      *Execution
	replay *exec.Replay
}

func (d *deferred) Open(ctx context.Context, b *value.Batch, i int) (exec.Operator, error) {
	if d.replay == nil {
		op, err := d.x.Open(d.ctx, d.node)
		if err != nil {
			return nil, err
		}
		d.replay = &exec.Replay{Input: op, Memory: d.x.Memory}
	}
	return d.replay.Open(ctx, b, i)
}

// lateral opens a side anew for each outer row, which its expressions see as
// the nearest of the outer rows.
type lateral struct {
	node Node
	x    *Execution
}

func (l *lateral) Open(ctx context.Context, b *value.Batch, i int) (exec.Operator, error) {
	in := &inner{x: l.x, row: b.Row(nil, i)}
	in.push()
	defer in.pop()
	ctx, in.cancel = context.WithCancel(ctx)
	op, err := l.x.Open(ctx, l.node)
	if err != nil {
		in.cancel()
		return nil, err
	}
	in.op, in.ctx = op, ctx
	return in, nil
}

// inner runs an operator with one more outer row.
type inner struct {
	x      *Execution
	row    []value.Value
	op     exec.Operator
	ctx    context.Context
	cancel context.CancelFunc
}

func (n *inner) push() { n.x.C.Outer = append(n.x.C.Outer, n.row) }
func (n *inner) pop()  { n.x.C.Outer = n.x.C.Outer[:len(n.x.C.Outer)-1] }

func (n *inner) Next(_ context.Context, b *value.Batch) error {
	n.push()
	defer n.pop()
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
