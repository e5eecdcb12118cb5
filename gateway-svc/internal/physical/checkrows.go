package physical

import (
	"context"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// CheckRows validates a new constraint. Its input yields the rows that violate the constraint.
type CheckRows struct {
	Input Node
	// Violation is the error if there is such a row.
	Violation error
}

// Types returns no types, because the node has no output.
func (n *CheckRows) Types() []value.Type { return nil }

// Explain describes the node.
func (n *CheckRows) Explain(e *Explainer) *ExplainNode {
	return &ExplainNode{Name: "check rows", Inputs: e.explainNodes(n.Input)}
}

// Open creates the operator.
func (n *CheckRows) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &writeOperator{run: func(ctx context.Context, _ *[]*value.Batch) error {
		return exec.Drain(ctx, in, func(b *value.Batch) error {
			if b.N > 0 {
				return n.Violation
			}
			return nil
		})
	}}, nil
}
