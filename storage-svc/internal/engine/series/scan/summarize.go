package scan

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/engine/series/store"
)

// sampleSize limits what Summarize reads.
type sampleSize struct{ series, slices, rows int }

var sampleSizes = [...]sampleSize{
	engine.QuickSample: {series: 2048, slices: 4, rows: 256},
	engine.FullSample:  {series: 32768, slices: 64, rows: 4096},
}

// Summarize computes the statistics of a collection's rows in one shard. All lists its series in
// ascending order of ID. The same rows always yield the same statistics.
//
// It chooses some of the series and slices, counts their rows from the directories of blocks,
// and then decodes a uniform sample of those rows.
func Summarize(ctx context.Context, src store.Source, desc *catalog.Collection, all []Series, depth engine.Depth) (_ *stats.Summary, err error) {
	var source plan.Source
	for _, c := range desc.Columns {
		source.Columns, source.Types = append(source.Columns, c.ID), append(source.Types, c.Type)
	}
	l, err := newLayout(desc, &source)
	if err != nil {
		return nil, err
	}
	size, random := sampleSizes[depth], rand.New(rand.NewPCG(uint64(src.Shard), 0))
	chosen, weight := pickEvenly(all, size.series)
	input, err := openSegments(src, chosen, l.fields, math.MinInt64, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, input.reader.Close()) }()
	sampled, sliceWeight := pickEvenly(input.slices, size.slices)
	input.slices = sampled
	rows, err := input.countRemainingRows(ctx)
	if err != nil {
		return nil, err
	}
	positions := drawPositions(rows, size.rows, random)
	weight *= sliceWeight * float64(rows) / float64(max(1, len(positions)))

	collector := stats.NewCollector(desc, size.rows, random)
	var (
		decoded decodedSegment
		batch   value.Batch
		row     []value.Value
	)
	input.slices = sampled
	for start := int64(0); len(positions) > 0; {
		segment, err := input.next(ctx)
		if segment == nil {
			return collector.Summary(), err
		}
		end := start + int64(segment.Rows)
		for ; len(positions) > 0 && positions[0] < end; positions = positions[1:] {
			if err := l.decode(&decoded, segment, chosen[segment.Series]); err != nil {
				return nil, err
			}
			at := int(positions[0] - start)
			batch.Reset(l.types)
			l.appendRows(&batch, &decoded, at, at+1)
			row = batch.Row(row[:0], 0)
			collector.Stretch(weight)
			collector.Add(row, batch.Bytes())
		}
		start = end
	}
	return collector.Summary(), nil
}

// pickEvenly returns at most n elements, with the first and the last among them, and the
// number of elements that each one stands for.
func pickEvenly[T any](list []T, n int) (picked []T, weight float64) {
	if len(list) <= n {
		return list, 1
	}
	for i := range n {
		picked = append(picked, list[i*(len(list)-1)/(n-1)])
	}
	return picked, float64(len(list)) / float64(n)
}

// drawPositions returns about n distinct numbers below rows in ascending order, or all if they are few.
func drawPositions(rows int64, n int, random *rand.Rand) (positions []int64) {
	if rows <= 2*int64(n) {
		for position := range rows {
			positions = append(positions, position)
		}
		return positions
	}
	for range n {
		positions = append(positions, random.Int64N(rows))
	}
	slices.Sort(positions)
	return slices.Compact(positions)
}
