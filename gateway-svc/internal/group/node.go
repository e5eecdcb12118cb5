package group

import (
	"context"
	"io"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Host is the session of a statement that uses a group. The plan nodes find it in expr.Ctx.Session. It
// resolves names and checks privileges for each execution, so plans do not depend on the catalog.
type Host interface {
	// ReadGroup returns the next events, and updates the session's receipt.
	ReadGroup(ctx context.Context, req ReadRequest) ([][]value.Value, error)
	// CommitOffsets commits the receipt in a token, or the session's receipt if token is nil.
	CommitOffsets(ctx context.Context, name ast.GroupName, token *Token) error
	// CommitOffset is like Member.CommitPartition.
	CommitOffset(ctx context.Context, name ast.GroupName, partition int, to *change.Position) error
}

const (
	// defaultLimit applies to a read without LIMIT. A read returns at most maxLimit events.
	defaultLimit = 1000
	maxLimit     = 100_000
)

// ReadRequest holds the arguments of a read.
type ReadRequest struct {
	Group string
	// Topic names the topic. If it is nil, Stream is the argument of CHANGES.
	Topic  *ast.Name
	Stream value.Value
	Limit  int
	Wait   value.Value // an interval or NULL
}

// ReadNode returns the events of a group. Its plan must have Shape.Nests, because it writes the offsets.
type ReadNode struct {
	Group               string
	Topic               *ast.Name // as in ReadRequest
	Stream, Limit, Wait exec.Compiled
	Out                 []value.Type
}

func (n *ReadNode) Types() []value.Type { return n.Out }

func (n *ReadNode) Explain(*physical.Explainer) *physical.ExplainNode {
	return &physical.ExplainNode{Name: "read consumer group"}
}

func (n *ReadNode) Open(_ context.Context, x *physical.Execution) (exec.Operator, error) {
	return &readOperator{n: n, x: x}, nil
}

type readOperator struct {
	n       *ReadNode
	x       *physical.Execution
	started bool
	rows    [][]value.Value
}

func (o *readOperator) Next(ctx context.Context, b *value.Batch) (err error) {
	if !o.started {
		o.started = true
		if o.rows, err = o.read(ctx); err != nil {
			return err
		}
	}
	if len(o.rows) == 0 {
		b.Truncate(0)
		return io.EOF
	}
	const batchBytes = 1 << 20
	for b.Reset(o.n.Out); len(o.rows) > 0 && b.N < exec.BatchRows && b.Bytes() < batchBytes; o.rows = o.rows[1:] {
		b.AppendRow(o.rows[0])
	}
	return nil
}

func (o *readOperator) read(ctx context.Context) ([][]value.Value, error) {
	args, host, err := evalArguments(o.x, &o.n.Stream, &o.n.Limit, &o.n.Wait)
	if err != nil {
		return nil, err
	}
	limit := int64(defaultLimit)
	if !args[1].IsNull() {
		limit = args[1].Int()
	}
	if limit < 0 {
		return nil, dberr.New(dberr.InvalidRowCountInLimit, "LIMIT must not be negative")
	}
	return host.ReadGroup(ctx, ReadRequest{Group: o.n.Group, Topic: o.n.Topic, Stream: args[0], Limit: int(min(limit, maxLimit)), Wait: args[2]})
}

// evalArguments returns the values of a node's arguments, and the session that runs it.
func evalArguments(x *physical.Execution, exprs ...*exec.Compiled) (args []value.Value, host Host, err error) {
	args = make([]value.Value, len(exprs))
	for i, e := range exprs {
		if args[i], err = e.Eval(x.C, nil, 0); err != nil {
			return nil, nil, err
		}
	}
	host, ok := x.C.Session.(Host)
	if !ok {
		return nil, nil, dberr.New(dberr.FeatureNotSupported, "consumer groups are not available in this session")
	}
	return args, host, nil
}

// CommitNode runs COMMIT OFFSETS or COMMIT OFFSET, and returns no rows. Its plan must have Shape.Nests.
type CommitNode struct {
	Group ast.GroupName
	// Partition and Position are set for COMMIT OFFSET. Receipt is set for COMMIT OFFSETS ... RECEIPT.
	Partition, Position, Receipt *exec.Compiled
}

func (n *CommitNode) Types() []value.Type { return nil }

func (n *CommitNode) Explain(*physical.Explainer) *physical.ExplainNode {
	return &physical.ExplainNode{Name: "commit offsets"}
}

func (n *CommitNode) Open(_ context.Context, x *physical.Execution) (exec.Operator, error) {
	return &commitOperator{n, x}, nil
}

type commitOperator struct {
	n *CommitNode
	x *physical.Execution
}

func (o *commitOperator) Next(ctx context.Context, _ *value.Batch) error {
	commit := o.commitReceipt
	if o.n.Partition != nil {
		commit = o.commitPartition
	}
	if err := commit(ctx); err != nil {
		return err
	}
	return io.EOF
}

func (o *commitOperator) commitReceipt(ctx context.Context) error {
	var exprs []*exec.Compiled
	if o.n.Receipt != nil {
		exprs = append(exprs, o.n.Receipt)
	}
	args, host, err := evalArguments(o.x, exprs...)
	if err != nil {
		return err
	} else if len(args) == 0 {
		return host.CommitOffsets(ctx, o.n.Group, nil)
	}
	return host.CommitOffsets(ctx, o.n.Group, new(Token(args[0].Str())))
}

func (o *commitOperator) commitPartition(ctx context.Context) error {
	args, host, err := evalArguments(o.x, o.n.Partition, o.n.Position)
	if err != nil {
		return err
	} else if args[0].IsNull() {
		return dberr.New(dberr.NullValueNotAllowed, "the partition of COMMIT OFFSET must not be NULL")
	} else if args[1].IsNull() {
		return host.CommitOffset(ctx, o.n.Group, int(args[0].Int()), nil)
	}
	to, err := change.ParsePosition(args[1].Str())
	if err != nil {
		return err
	}
	return host.CommitOffset(ctx, o.n.Group, int(args[0].Int()), &to)
}
