package physical

import (
	"context"
	"io"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

type (
	// Recursive yields the rows of First, then those of Step, which reads the
	// rows that the last round has yielded, until a round yields none. Without
	// All rows that were yielded before are left out.
	Recursive struct {
		First, Step Node
		Slot        int
		Name        string
		All         bool
		Out         []value.Type
	}

	// WorkRead reads the rows of the last round.
	WorkRead struct {
		Slot int
		Name string
		Out  []value.Type
	}
)

func (n *Recursive) Types() []value.Type { return n.Out }
func (n *WorkRead) Types() []value.Type  { return n.Out }

// Open makes the operator.
func (n *Recursive) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	first, err := x.Open(ctx, n.First)
	if err != nil {
		return nil, err
	}
	r := &rounds{n: n, x: x, op: first}
	if n.All {
		return r, nil
	}
	r.fresh = &exec.Distinct{Input: exec.SourceFunc(r.next), Memory: x.Memory}
	return r, nil
}

// rounds runs a Recursive.
type rounds struct {
	n       *Recursive
	x       *Execution
	op      exec.Operator // the round at hand
	fresh   *exec.Distinct
	yielded []*value.Batch // by this round
	charged int
}

// next yields the rows of the round at hand, as often as there is one; an empty
// batch ends a round.
func (r *rounds) next(ctx context.Context, b *value.Batch) error {
	return r.op.Next(ctx, b)
}

func (r *rounds) Next(ctx context.Context, b *value.Batch) error {
	for {
		var err error
		if r.fresh != nil {
			err = r.fresh.Next(ctx, b)
		} else {
			err = r.op.Next(ctx, b)
		}
		if err == nil {
			if b.N == 0 {
				continue
			}
			c := new(value.Batch)
			c.Reset(b.Types())
			c.AppendRange(b, 0, b.N)
			r.yielded = append(r.yielded, c)
			r.charged += c.Bytes()
			return r.x.Memory.Use(c.Bytes(), "recursion")
		}
		if err != io.EOF || len(r.yielded) == 0 {
			b.Truncate(0)
			return err
		}
		_ = r.x.Memory.Use(-r.charged, "recursion")
		r.charged = 0
		r.x.slots[r.n.Slot] = r.yielded
		r.yielded = nil
		if err := ctx.Err(); err != nil {
			return err
		}
		if r.op, err = r.x.Open(ctx, r.n.Step); err != nil {
			return err
		}
	}
}

// Open reads copies: consumers may take columns out of their batches.
func (n *WorkRead) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	rows, _ := x.slots[n.Slot].([]*value.Batch)
	return exec.SourceFunc(func(_ context.Context, b *value.Batch) error {
		b.Reset(n.Out)
		if len(rows) == 0 {
			return io.EOF
		}
		b.AppendRange(rows[0], 0, rows[0].N)
		rows = rows[1:]
		return nil
	}), nil
}

// Explain describes the node.
func (n *Recursive) Explain(e *Explainer) *ExplainNode {
	return (&ExplainNode{Name: "recursive union", Inputs: e.nodes(n.First, n.Step)}).Add("of", n.Name)
}

// Explain describes the node.
func (n *WorkRead) Explain(*Explainer) *ExplainNode {
	return (&ExplainNode{Name: "work table scan"}).Add("on", n.Name)
}
