package exec

import (
	"context"
	"errors"
	"io"

	"nodedb.internal/services/sql/value"
)

// Operator yields rows.
type Operator interface {
	// Next fills b, reusing its memory. io.EOF means that there are no more rows;
	// without an error b may be empty. What b held before is lost.
	Next(ctx context.Context, b *value.Batch) error
}

// BatchRows is how many rows operators put into a batch.
const BatchRows = 1024

// BatchBytes is how many bytes of rows operators put into a batch before they end
// it: wide rows make short batches, so that what waits between operators, and for
// clients that read slowly, stays small. One row may be larger.
const BatchBytes = 128 << 10

// batchRows returns how many rows of bs, joined side by side, make a batch, by
// their average size; at least 1.
func batchRows(bs ...*value.Batch) int {
	size := 1
	for _, b := range bs {
		if b.N > 0 {
			size += b.Bytes() / b.N
		}
	}
	return min(BatchRows, max(1, BatchBytes/size))
}

// repeatsPerBatch returns how often a row of b may be repeated in one batch; at least 1.
func repeatsPerBatch(b *value.Batch, row int) int {
	size := 1
	for i := range b.Cols {
		if c := &b.Cols[i]; !c.Type.Kind.IsFixed() {
			size += c.At(row).Size()
		}
	}
	return max(1, BatchBytes/size)
}

// pickColumns makes view a read-only view of the columns of b that keep lists. A nil keep picks all.
func pickColumns(view, b *value.Batch, keep []int) {
	view.N, view.Cols = b.N, view.Cols[:0]
	switch {
	case b.N == 0:
	case keep == nil:
		view.Cols = append(view.Cols, b.Cols...)
	default:
		for _, c := range keep {
			view.Cols = append(view.Cols, b.Cols[c])
		}
	}
}

// Drain reads op to its end and hands each batch that is not empty to f. The
// batch is reused for the next one.
func Drain(ctx context.Context, op Operator, f func(*value.Batch) error) error {
	var b value.Batch
	for {
		if err := op.Next(ctx, &b); err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		if b.N == 0 {
			continue
		}
		if err := f(&b); err != nil {
			return err
		}
	}
}

// Empty has no rows.
type Empty struct{}

// Next returns io.EOF.
func (Empty) Next(_ context.Context, b *value.Batch) error {
	b.Truncate(0)
	return io.EOF
}

// One has one row without columns: what SELECT without FROM reads.
type One struct{ done bool }

// Next yields the row, then io.EOF.
func (o *One) Next(_ context.Context, b *value.Batch) error {
	b.Reset(nil)
	if o.done {
		return io.EOF
	}
	o.done = true
	b.N = 1
	return nil
}

// SourceFunc makes an Operator of a function, for sources that need no state of
// their own.
type SourceFunc func(ctx context.Context, b *value.Batch) error

// Next calls f.
func (f SourceFunc) Next(ctx context.Context, b *value.Batch) error { return f(ctx, b) }

// Batches yields batches that are already there, each as it is, once.
type Batches struct {
	List []*value.Batch
}

// Next hands the next batch over.
func (l *Batches) Next(_ context.Context, b *value.Batch) error {
	if len(l.List) == 0 {
		b.Truncate(0)
		return io.EOF
	}
	*b = *l.List[0]
	l.List = l.List[1:]
	return nil
}
