package physical

import (
	"context"
	"io"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

type (
	// Recursive returns the rows of First, and then runs Step repeatedly until an iteration returns
	// no rows. Step reads the rows of the previous iteration. Unless All is set, rows that were
	// already returned are omitted.
	Recursive struct {
		First, Step Node
		Slot        int
		Name        string
		All         bool
		Out         []value.Type
	}

	// WorkRead reads the rows of the previous iteration of a Recursive.
	WorkRead struct {
		Slot int
		Name string
		Out  []value.Type
	}
)

func (n *Recursive) Types() []value.Type { return n.Out }
func (n *WorkRead) Types() []value.Type  { return n.Out }

// Open creates the operator.
func (n *Recursive) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	first, err := x.Open(ctx, n.First)
	if err != nil {
		return nil, err
	}
	r := &recursiveOperator{n: n, x: x, op: first}
	if n.All {
		return r, nil
	}
	r.fresh = &exec.Distinct{Input: exec.SourceFunc(r.next), Memory: x.Memory}
	return r, nil
}

// recursiveOperator is the operator of a Recursive.
type recursiveOperator struct {
	n       *Recursive
	x       *Execution
	op      exec.Operator // the current iteration
	fresh   *exec.Distinct
	yielded []*value.Batch // the rows of the current iteration
	charged int
}

// next reads from whichever iteration is current, so that one Distinct operator can serve all
// iterations.
func (r *recursiveOperator) next(ctx context.Context, b *value.Batch) error {
	return r.op.Next(ctx, b)
}

func (r *recursiveOperator) Next(ctx context.Context, b *value.Batch) error {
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

// Open creates an operator that returns copies of the rows, because consumers may take columns out
// of their batches.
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
	return (&ExplainNode{Name: "recursive union", Inputs: e.explainNodes(n.First, n.Step)}).Add("of", n.Name)
}

// Explain describes the node.
func (n *WorkRead) Explain(*Explainer) *ExplainNode {
	return (&ExplainNode{Name: "work table scan"}).Add("on", n.Name)
}
