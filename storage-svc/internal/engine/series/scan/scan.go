// Package scan executes reads of a time-series collection in one shard.
//
// Select chooses series by their tags. Open then reads their rows through package store, so a
// series that was not selected contributes to no result, even if it shares a block with one that was.
//
// Without ORDER BY and aggregates, rows are ordered by slice, series ID and time. Backups rely
// on that order, and so do aggregates that need the rows of each series in time order.
//
// The common aggregates over tags and time buckets are computed from stored summaries and
// decoded columns. All other work goes through the operators of package exec. Either way the result
// has partial states, and one group may have several rows, which the gateway merges.
//
// A Scan belongs to one goroutine.
package scan

import (
	"context"
	"errors"
	"io"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// Scan is the operator that executes a plan.SeriesScan.
type Scan struct {
	source   store.Source
	segments *segments
	output   exec.Operator
	// trailer has the batches that follow the result. It is nil until the result has ended.
	trailer     *exec.Batches
	countBlocks bool
}

var _ exec.Operator = (*Scan)(nil)

// Open starts a scan of the series that Select returned. The Scan must be closed before the view.
func Open(src store.Source, desc *catalog.Collection, op *plan.SeriesScan, selected []Series, c *expr.Ctx, budget *exec.Budget) (*Scan, error) {
	l, err := newLayout(desc, &op.Source)
	if err != nil {
		return nil, err
	}
	input, err := openSegments(src, selected, l.fields, op.From, op.To)
	if err != nil {
		return nil, err
	}
	s := &Scan{source: src, segments: input, countBlocks: op.CountBlocks}
	if aggregator := newAggregator(l, &op.Source, input, c); aggregator != nil {
		s.output = aggregator
	} else if s.output, err = newPipeline(l, &op.Source, input, c, budget); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// HasRowsWithoutSeries reports whether a scan returns something even if it selects no series: block
// counts, or the single group of an aggregate without GROUP BY.
func HasRowsWithoutSeries(op *plan.SeriesScan) bool {
	return op.CountBlocks || op.Source.Aggregate != nil && len(op.Source.Aggregate.GroupBy) == 0
}

// Close frees the scan.
func (s *Scan) Close() error {
	if a, ok := s.output.(*aggregator); ok {
		a.release()
	}
	return s.segments.reader.Close()
}

// Next fills b with the next rows.
func (s *Scan) Next(ctx context.Context, b *value.Batch) error {
	if s.trailer == nil {
		if err := s.output.Next(ctx, b); err != io.EOF || !s.countBlocks {
			return err
		}
		total, err := s.source.CountBlocks(ctx)
		if err != nil {
			return err
		}
		read, int8Type := s.segments.reader.Counts(), value.Of(value.Int8)
		counts := value.NewBatch([]value.Type{int8Type, int8Type, int8Type}, 1)
		counts.AppendRow([]value.Value{
			value.NewInt(value.Int8, read.Decoded), value.NewInt(value.Int8, read.Summarized),
			value.NewInt(value.Int8, total-read.Decoded-read.Summarized),
		})
		s.trailer = &exec.Batches{List: []*value.Batch{{}, counts}}
	}
	return s.trailer.Next(ctx, b)
}

// newPipeline applies the operators of a Source to the rows.
func newPipeline(l *layout, src *plan.Source, input *segments, c *expr.Ctx, budget *exec.Budget) (exec.Operator, error) {
	rows := &rowSource{layout: l, input: input}
	var op exec.Operator = rows
	if src.Filter != nil {
		condition, err := exec.Compile(src.Filter)
		if err != nil {
			return nil, err
		}
		op = &exec.Filter{Input: op, Cond: condition, C: c}
	}
	switch {
	case src.Aggregate != nil:
		a, err := exec.NewAggregation(exec.Partial, src.Aggregate.GroupBy, l.bindRates(src.Aggregate.Calls))
		return &exec.Aggregate{Input: op, Aggregation: a, C: c, Memory: budget}, err
	case len(src.OrderBy) > 0:
		keys, err := exec.CompileKeys(src.OrderBy)
		if err != nil {
			return nil, err
		}
		if key := src.OrderBy[0]; src.Limit > 0 && l.hasRole(key.X, timeRole) {
			rows.top = &topByTime{input: op, limit: src.Limit, newest: key.Desc, filtered: src.Filter != nil}
			op = rows.top
			if key.Desc {
				slices.Reverse(input.slices)
			}
		}
		op = &exec.Sort{Input: op, Keys: keys, Limit: src.Limit, C: c, Memory: budget}
	case src.Limit > 0:
		op = &exec.Limit{Input: op, Count: src.Limit}
	}
	if src.Project == nil {
		return op, nil
	}
	p, err := exec.NewProjection(src.Project)
	return &exec.Project{Input: op, Projection: p, C: c}, err
}

// Count returns the number of rows that the selected series have in [from, to).
func Count(ctx context.Context, src store.Source, selected []Series, from, to int64) (rows int64, err error) {
	input, err := openSegments(src, selected, nil, from, to)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, input.reader.Close()) }()
	return input.countRemainingRows(ctx)
}
