package exec

import (
	"context"
	"io"
	"math"
	"unsafe"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Inner is the side of a NestedLoop that is read again for each outer row.
type Inner interface {
	// Open returns the rows for row i of outer.
	Open(ctx context.Context, outer *value.Batch, i int) (Operator, error)
}

// NestedLoop tries every row of the inner side for each row of Outer. On is the join condition over
// the outer columns followed by the inner columns. A nil On matches all rows. For right and full
// joins, Inner must be a *Replay.
type NestedLoop struct {
	Outer                 Operator
	Inner                 Inner
	Kind                  JoinKind
	On                    *Compiled
	OuterTypes, InnerType []value.Type
	C                     *expr.Ctx
	// Keep lists the columns of Outer that On and the result have, and that OuterTypes describes.
	// The other columns are for Inner only. Nil means all columns.
	Keep []int

	out       joinOutput
	outer     value.Batch
	left      value.Batch // the kept columns of outer, whose memory it shares
	leftRow   int
	inner     Operator // inner rows for leftRow; nil if not opened yet
	right     value.Batch
	rightRow  int
	rightBase int // inner rows before the current batch
	hit       bool
	outerDone bool
	matched   []uint64
	unmatched Operator
	rest      value.Batch
	restBase  int
}

var _ Operator = (*NestedLoop)(nil)

// Next fills b with the next joined rows.
func (j *NestedLoop) Next(ctx context.Context, b *value.Batch) error {
	j.out.init(j.Kind, j.OuterTypes, j.InnerType)
	for {
		for !j.outerDone && j.leftRow >= j.left.N {
			err := j.Outer.Next(ctx, &j.outer)
			if err == io.EOF {
				j.outerDone = true
				break
			}
			if err != nil {
				return err
			}
			pickColumns(&j.left, &j.outer, j.Keep)
			j.leftRow = 0
		}
		if j.outerDone {
			return j.emitUnmatched(ctx, b)
		}
		if err := j.joinOuterRow(ctx, b); err != nil {
			return err
		}
		if b.N > 0 {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// joinOuterRow joins the current outer row with its next inner rows, producing at most one batch. It
// advances to the next outer row when the current one is done.
func (j *NestedLoop) joinOuterRow(ctx context.Context, b *value.Batch) error {
	o := &j.out
	if j.inner == nil {
		op, err := j.Inner.Open(ctx, &j.outer, j.leftRow)
		if err != nil {
			return err
		}
		j.inner, j.hit = op, false
		j.right.Truncate(0)
		j.rightRow, j.rightBase = 0, 0
	}
	if j.rightRow >= j.right.N {
		j.rightBase += j.right.N
		j.rightRow = 0
		err := j.inner.Next(ctx, &j.right)
		if err == io.EOF {
			o.startBatch(&j.left)
			o.finishLeftRow(j.Kind, j.hit, int32(j.leftRow))
			o.flush(b, &j.left, j.emptyRight())
			j.closeRow()
			return nil
		}
		if err != nil {
			return err
		}
	}
	o.startBatch(&j.right)
	o.most = min(o.most, repeatsPerBatch(&j.left, j.leftRow))
	for ; j.rightRow < j.right.N && !o.isFull(); j.rightRow++ {
		ok := true
		if j.On != nil {
			var err error
			if ok, err = o.evalCondition(j.C, j.On, &j.left, j.leftRow, &j.right, j.rightRow); err != nil {
				return err
			}
		}
		if !ok {
			continue
		}
		j.hit = true
		if j.Kind == RightJoin || j.Kind == FullJoin {
			j.markMatched(j.rightBase + j.rightRow)
		}
		if o.leftOnly {
			o.finishLeftRow(j.Kind, true, int32(j.leftRow))
			o.flush(b, &j.left, j.emptyRight())
			j.closeRow()
			return nil
		}
		o.addPair(int32(j.leftRow), int32(j.rightRow))
		if j.Kind == FirstJoin {
			o.flush(b, &j.left, &j.right)
			j.closeRow()
			return nil
		}
	}
	o.flush(b, &j.left, &j.right)
	return nil
}

func (j *NestedLoop) closeRow() {
	j.inner = nil
	j.leftRow++
}

func (j *NestedLoop) emptyRight() *value.Batch {
	if j.rest.Cols == nil {
		j.rest.Reset(j.InnerType)
	}
	return &j.rest
}

func (j *NestedLoop) markMatched(r int) {
	for len(j.matched) <= r>>6 {
		j.matched = append(j.matched, 0)
	}
	j.matched[r>>6] |= 1 << (r & 63)
}

// emitUnmatched yields the unmatched inner rows.
func (j *NestedLoop) emitUnmatched(ctx context.Context, b *value.Batch) error {
	if j.Kind != RightJoin && j.Kind != FullJoin {
		b.Truncate(0)
		return io.EOF
	}
	o := &j.out
	if j.unmatched == nil {
		op, err := j.Inner.Open(ctx, nil, 0)
		if err != nil {
			return err
		}
		j.unmatched = op
	}
	var none value.Batch
	none.Reset(j.OuterTypes)
	for {
		if err := j.unmatched.Next(ctx, &j.right); err != nil {
			b.Truncate(0)
			return err
		}
		o.startBatch(&j.right)
		for i := range j.right.N {
			r := j.restBase + i
			if w := r >> 6; w >= len(j.matched) || j.matched[w]&(1<<(r&63)) == 0 {
				o.addPair(-1, int32(i))
			}
		}
		j.restBase += j.right.N
		if len(o.l) > 0 {
			o.flush(b, &none, &j.right)
			return nil
		}
	}
}

// Replay materializes Input so that it can be read any number of times. It serves as the Inner of a
// NestedLoop whose inner side does not depend on the outer row, and as the source of a CTE that is
// referenced more than once.
type Replay struct {
	Input  Operator
	Memory *Budget

	batches []*value.Batch
	read    bool
}

var _ Inner = (*Replay)(nil)

// Open loads all of Input and returns a reader positioned at the first row.
func (r *Replay) Open(ctx context.Context, _ *value.Batch, _ int) (Operator, error) {
	if err := r.Load(ctx); err != nil {
		return nil, err
	}
	return &replayReader{r: r}, nil
}

// Load reads Input to its end, if that has not happened yet.
func (r *Replay) Load(ctx context.Context) error { return r.loadBatches(ctx, math.MaxInt) }

// Follow returns a reader positioned at the first row that loads Input only on demand.
func (r *Replay) Follow() Operator { return &replayReader{r: r} }

// batchOverhead is the memory that a kept batch, and each of its columns, takes besides its values.
// It dominates when batches have few rows.
const batchOverhead = int(unsafe.Sizeof(value.Vec{}))

// loadBatches reads Input until n batches are kept, or to its end.
func (r *Replay) loadBatches(ctx context.Context, n int) error {
	for !r.read && len(r.batches) < n {
		if err := ctx.Err(); err != nil { // If Input reads only other Replays, nothing else notices a cancellation.
			return err
		}
		b := new(value.Batch)
		err := r.Input.Next(ctx, b)
		if err == io.EOF {
			r.read = true
			break
		}
		if err != nil {
			return err
		}
		if b.N == 0 {
			continue
		}
		if err := r.Memory.Use(b.Bytes()+batchOverhead*(1+len(b.Cols)), "materialization"); err != nil {
			return err
		}
		r.batches = append(r.batches, b)
	}
	return nil
}

// Rows returns how many rows were read.
func (r *Replay) Rows() int {
	n := 0
	for _, b := range r.batches {
		n += b.N
	}
	return n
}

type replayReader struct {
	r  *Replay
	at int
}

// Next fills b with a copy of the next stored batch, because consumers may take columns out of the
// batches they receive.
func (p *replayReader) Next(ctx context.Context, b *value.Batch) error {
	if err := p.r.loadBatches(ctx, p.at+1); err != nil {
		return err
	}
	if p.at == len(p.r.batches) {
		b.Truncate(0)
		return io.EOF
	}
	src := p.r.batches[p.at]
	p.at++
	b.Reset(src.Types())
	b.AppendRange(src, 0, src.N)
	return nil
}
