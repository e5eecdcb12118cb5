package physical

import (
	"context"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Refresh empties or fills a materialized view. The statement must already have locked the view.
type Refresh struct{ Node }

// Open creates the operator. Rows are written as they arrive, which is safe because a view's query
// cannot read the view itself.
func (n *Refresh) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	x.BufferInput = false
	return x.Open(ctx, n.Node)
}

// PutViewRows writes rows of a streaming materialized view under row IDs that the caller has chosen. It
// replaces the rows that have these IDs.
type PutViewRows struct {
	Maker *RowMaker // takes every column from the input, in order
	IDs   []int64
	Rows  [][]value.Value
}

// Types returns nil, because the node returns no rows.
func (*PutViewRows) Types() []value.Type { return nil }

// Explain describes the node.
func (*PutViewRows) Explain(*Explainer) *ExplainNode { return &ExplainNode{Name: "put view rows"} }

// Open creates the operator.
func (n *PutViewRows) Open(_ context.Context, x *Execution) (exec.Operator, error) {
	return &writeOperator{run: func(ctx context.Context, out *[]*value.Batch) error {
		given, rows := value.NewBatch(n.Maker.Types, len(n.Rows)), &value.Batch{}
		for _, row := range n.Rows {
			given.AppendRow(row)
		}
		if err := n.Maker.Fill(x, given, rows); err != nil {
			return err
		}
		encoded, err := n.Maker.Encode(x, rows, n.IDs, nil)
		if err != nil {
			return err
		}
		w := &inserter{n: &Insert{Maker: n.Maker, Overwrite: true}, x: x, out: out, pending: encoded}
		return w.flush(ctx)
	}}, nil
}
