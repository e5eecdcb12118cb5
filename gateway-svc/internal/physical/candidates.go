package physical

import (
	"context"
	"errors"
	"math"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Candidates returns rows among which a sort finds the first rows for a limit.
//
// Streamed yields its rows approximately in the order of that sort, so twice as many of them as the
// limit needs are enough. But if its filters and joins reject nearly all rows, it would have to bring
// a whole table into that order, which is slow and needs memory for every row. The node then abandons
// Streamed and returns all rows of Otherwise, which has the same rows in any order.
type Candidates struct {
	Streamed, Otherwise Node
	Count, Offset       *exec.Compiled
}

// CappedStream is the source of the rows of Candidates.Streamed. It makes Candidates abandon that
// input if more than Rows rows are needed.
type CappedStream struct {
	Input Node
	Rows  int
}

var errStreamTooLong = dberr.New(dberr.Internal, "a ranked search has returned too many rows that were rejected")

// Types returns the types of the returned columns.
func (n *Candidates) Types() []value.Type { return n.Streamed.Types() }

// Open reads all candidates, because it must know whether Streamed succeeds before it returns any.
func (n *Candidates) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	count, err := limitOf(x, n.Count, n.Offset)
	if err != nil {
		return nil, err
	}
	if count >= 0 && count <= math.MaxInt32 {
		rows, err := n.readStreamed(ctx, x, 2*count)
		if !errors.Is(err, errStreamTooLong) && dberr.CodeOf(err) != dberr.OutOfMemory {
			return rows, err
		}
	}
	return x.Open(ctx, n.Otherwise)
}

func (n *Candidates) readStreamed(ctx context.Context, x *Execution, count int64) (exec.Operator, error) {
	ctx, closeStreams := context.WithCancel(ctx)
	defer closeStreams()
	in, err := x.Open(ctx, n.Streamed)
	if err != nil {
		return nil, err
	}
	return (&exec.Replay{Input: &exec.Limit{Input: in, Count: count}, Memory: x.Memory}).Open(ctx, nil, 0)
}

// Explain describes the node. Its second input runs only if the first is abandoned.
func (n *Candidates) Explain(e *Explainer) *ExplainNode {
	return &ExplainNode{Name: "first candidates, or else all rows", Inputs: e.explainNodes(n.Streamed, n.Otherwise)}
}

// Types returns the types of the returned columns.
func (n *CappedStream) Types() []value.Type { return n.Input.Types() }

// Open creates the operator.
func (n *CappedStream) Open(ctx context.Context, x *Execution) (exec.Operator, error) {
	in, err := x.Open(ctx, n.Input)
	left := n.Rows
	return exec.SourceFunc(func(ctx context.Context, b *value.Batch) error {
		if left < 0 {
			return errStreamTooLong
		}
		err := in.Next(ctx, b)
		left -= b.N
		return err
	}), err
}

// Explain describes the input, because the cap has no line of its own.
func (n *CappedStream) Explain(e *Explainer) *ExplainNode { return e.explainNode(n.Input) }
