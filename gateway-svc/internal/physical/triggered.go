package physical

import (
	"context"
	"io"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Triggered fires statement triggers around a write. The write node itself fires the row triggers.
type Triggered struct {
	Input Node
	// Sets has the triggers of each kind of write that Input does. BEFORE STATEMENT triggers fire in
	// this order, and AFTER STATEMENT triggers in the opposite one.
	Sets []*trigger.Set
}

// Types returns the column types of the input.
func (n *Triggered) Types() []value.Type { return n.Input.Types() }

// Explain describes the node.
func (n *Triggered) Explain(e *Explainer) *ExplainNode {
	x := &ExplainNode{Name: "triggers", Inputs: e.explainNodes(n.Input)}
	for _, s := range n.Sets {
		x.Add("on "+strings.ToLower(s.Event.String()), strings.Join(s.Names(), ", "))
	}
	return x
}

// Open creates the operator. It relies on the write being complete when it yields its first batch.
func (n *Triggered) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	var write exec.Operator
	return exec.SourceFunc(func(ctx context.Context, b *value.Batch) (err error) {
		if write != nil {
			return write.Next(ctx, b)
		}
		for _, s := range n.Sets {
			if err := x.Nesting.Triggers.BeginStatement(s); err != nil {
				return err
			}
		}
		if write, err = x.Open(ctx, n.Input); err != nil {
			return err
		}
		if err = write.Next(ctx, b); err != nil && err != io.EOF {
			return err
		}
		for _, s := range slices.Backward(n.Sets) {
			if err := x.Nesting.Triggers.EndStatement(s); err != nil {
				return err
			}
		}
		return err
	}), nil
}
