package physical

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// CheckOption implements WITH CHECK OPTION. It passes on the rows that its input has written, and
// fails if the view would not show one of them. The rows begin with the columns of Maker.
type CheckOption struct {
	Input Node
	Maker *RowMaker
	View  string
	Cond  exec.Compiled
}

// Types returns the column types of the input.
func (n *CheckOption) Types() []value.Type { return n.Input.Types() }

// Explain describes the node.
func (n *CheckOption) Explain(e *Explainer) *ExplainNode {
	return (&ExplainNode{Name: "check option", Inputs: e.explainNodes(n.Input)}).Add("view", n.View)
}

// Open creates the operator. The operator checks all rows before it returns the first, because its
// consumer may not read all of them.
func (n *CheckOption) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	if err != nil {
		return nil, err
	}
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error {
		keep := KeepRows(x, out)
		return exec.Drain(ctx, in, func(b *value.Batch) error {
			for row := range b.N {
				v, err := n.Cond.Eval(x.C, b, row)
				if err != nil {
					return err
				}
				if !v.IsTrue() {
					return dberr.New(dberr.WithCheckOptionViolation, "new row violates check option for view \"%s\"", n.View).
						WithRow(n.Maker.rowForError(x, b, row)).On(n.Maker.Coll.Schema, n.Maker.Coll.Name)
				}
			}
			return keep(b)
		})
	}}, nil
}
