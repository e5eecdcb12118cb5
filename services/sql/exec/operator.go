package exec

import (
	"context"
	"errors"
	"io"

	"nodedb.internal/services/sql/value"
)

// Operator yields rows.
type Operator interface {
	// Next overwrites b with the next rows, reusing its memory. It returns io.EOF when there are no
	// more rows. b may be empty even if the error is nil.
	Next(ctx context.Context, b *value.Batch) error
}

// BatchRows is how many rows operators put into a batch.
const BatchRows = 1024

// BatchBytes is the size at which operators end a batch. Wide rows therefore make short batches,
// which bounds the data buffered between operators and for slow clients. A single row may exceed
// it.
const BatchBytes = 128 << 10

// batchRows estimates from average row sizes how many rows of bs, joined side by side, fit in a
// batch. The result is at least 1.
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

// Drain reads op to its end and calls f with each non-empty batch. The batch is reused between
// calls.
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

// One yields a single row without columns. It is the source of a SELECT without FROM.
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

// SourceFunc adapts a function to the Operator interface.
type SourceFunc func(ctx context.Context, b *value.Batch) error

// Next calls f.
func (f SourceFunc) Next(ctx context.Context, b *value.Batch) error { return f(ctx, b) }

// Batches yields a list of existing batches, each once and without copying.
type Batches struct {
	List []*value.Batch
}

// Next moves the next batch of the list into b.
func (l *Batches) Next(_ context.Context, b *value.Batch) error {
	if len(l.List) == 0 {
		b.Truncate(0)
		return io.EOF
	}
	*b = *l.List[0]
	l.List = l.List[1:]
	return nil
}
