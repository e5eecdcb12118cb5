package series

import (
	"context"
	"errors"
	"io"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// PlanSelection reads with plan.SeriesScan.
func (Engine) PlanSelection(s *engine.Selection) physical.Selection {
	n := &scan{selection: &engine.Selection{Policy: s.Policy, Bounds: s.Bounds}}
	for _, cond := range s.Groups {
		if castsTag(cond) {
			n.perRow = append(n.perRow, cond)
		} else {
			n.selection.Groups = append(n.selection.Groups, cond)
		}
	}
	return n
}

// castsTag reports whether a condition converts a tag to another type. Such a condition is evaluated per
// row, because shards also know series whose rows were deleted or rolled back. A value that cannot be
// converted would otherwise fail the query even after its rows are gone.
func castsTag(cond expr.Expr) (found bool) {
	expr.Walk(cond, func(x expr.Expr) bool {
		if cast, ok := x.(*expr.Cast); ok && !cast.To.Kind.Textual() {
			expr.Columns(cast.X, func(*expr.Column) { found = true })
		}
		return !found
	})
	return found
}

type scan struct {
	selection *engine.Selection
	perRow    []expr.Expr // conditions on tags that are added to the filter
}

func (s *scan) Explain(n *physical.ExplainNode) {
	n.Name = "series scan"
	explainSelection(n, s.selection).Add("tags per row", physical.ExprText(allOf(s.perRow)))
}

func (s *scan) Open(ctx context.Context, x *physical.Execution, r *physical.Read, src plan.Source) (exec.Operator, error) {
	selection, empty, err := bindSelection(x, s.selection)
	if err != nil || empty {
		return exec.Empty{}, err
	}
	if perRow, err := bindAll(x, s.perRow); err != nil {
		return nil, err
	} else if perRow != nil && src.Filter != nil {
		src.Filter = &expr.And{Args: []expr.Expr{src.Filter, perRow}}
	} else if perRow != nil {
		src.Filter = perRow
	}
	req := x.NewRequest(&plan.SeriesScan{Source: src, SeriesSelection: selection, CountBlocks: x.Analyzing()})
	if !x.Analyzing() {
		return r.Start(ctx, x, req)
	}
	req.Many = true // This asks for one stream per shard.
	streams, err := x.Remote.ReadEach(ctx, req)
	if err != nil {
		return nil, err
	}
	for i := range streams {
		streams[i] = &countedStream{input: streams[i], x: x, node: r}
		if src.Aggregate == nil && 0 < src.Limit && src.Limit <= maxBufferedRows {
			// A query with a limit does not read every stream to its end, where the counts are.
			if streams[i], err = bufferStream(ctx, x, streams[i]); err != nil {
				return nil, err
			}
		}
	}
	if r.Merge != nil {
		return &exec.Merge{Inputs: streams, Keys: r.Merge, C: x.C}, nil
	}
	return concatenate(streams), nil
}

// maxBufferedRows is the highest limit for which EXPLAIN ANALYZE waits for all rows of all shards.
const maxBufferedRows = 10_000

func bufferStream(ctx context.Context, x *physical.Execution, stream exec.Operator) (exec.Operator, error) {
	all := &exec.Batches{}
	return all, exec.Drain(ctx, stream, physical.KeepRows(x, &all.List))
}

func concatenate(streams []exec.Operator) exec.Operator {
	return exec.SourceFunc(func(ctx context.Context, b *value.Batch) error {
		for ; len(streams) > 0; streams = streams[1:] {
			if err := streams[0].Next(ctx, b); !errors.Is(err, io.EOF) {
				return err
			}
		}
		b.Truncate(0)
		return io.EOF
	})
}

// blockCounters are the names of the values that plan.SeriesScan.CountBlocks returns.
var blockCounters = []string{"blocks read", "blocks from headers", "blocks skipped"}

// countedStream passes on the rows of one shard. It stays one batch behind its input, because the last
// batch has the shard's block counts, which go to EXPLAIN ANALYZE instead.
type countedStream struct {
	input exec.Operator // nil after its end
	x     *physical.Execution
	node  physical.Node
	held  value.Batch
}

func (s *countedStream) Next(ctx context.Context, b *value.Batch) error {
	for s.input != nil {
		var next value.Batch
		switch err := s.input.Next(ctx, &next); {
		case errors.Is(err, io.EOF):
			s.input = nil
			if s.held.N != 1 || len(s.held.Cols) != len(blockCounters) {
				return dberr.New(dberr.ProtocolViolation, "a shard did not report its block counts")
			}
			for i, name := range blockCounters {
				s.x.Count(s.node, name, s.held.Cols[i].At(0).Int())
			}
		case err != nil:
			return err
		case next.N > 0:
			if *b, s.held = s.held, next; b.N > 0 {
				return nil
			}
		}
	}
	b.Truncate(0)
	return io.EOF
}
