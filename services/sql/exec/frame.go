package exec

import (
	"math"
	"sort"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// frame is a window frame: rows [from, to) of a partition, excluding [gapFrom, gapTo). If keep is
// not negative, that row of the gap is still included.
type frame struct{ from, gapFrom, keep, gapTo, to int }

func (f *frame) len() int {
	n := f.gapFrom - f.from + f.to - f.gapTo
	if f.keep >= 0 {
		n++
	}
	return n
}

// nthRow returns the partition index of the frame's nth row, counting from 0.
func (f *frame) nthRow(n int) int {
	if n < f.gapFrom-f.from {
		return f.from + n
	}
	n -= f.gapFrom - f.from
	if f.keep >= 0 {
		if n == 0 {
			return f.keep
		}
		n--
	}
	return f.gapTo + n
}

// frames computes the frame of each row in the current partition.
type frames struct {
	w          *Window
	c          *windowCall
	start, end frameBound
}

// frameBound is the start or end bound of a window call's frames.
type frameBound struct {
	*windowBound
	offset int // in rows or groups, capped at the partition size
	// For RANGE frames, keys and edges hold each row's sort key and boundary value. The keys in
	// [from, to) are not NULL.
	keys, edges value.Vec
	from, to    int
}

func (w *Window) newFrames(c *windowCall) (*frames, error) {
	f := &frames{w: w, c: c}
	var err error
	if f.start, err = w.evalBound(&c.start, false); err == nil {
		f.end, err = w.evalBound(&c.end, true)
	}
	return f, err
}

func (w *Window) evalBound(b *windowBound, isEnd bool) (frameBound, error) {
	which := "starting"
	if isEnd {
		which = "ending"
	}
	f := frameBound{windowBound: b}
	if b.offset == nil {
		return f, nil
	}
	v, err := b.offset.evalRow(w.C, &w.rows, 0)
	if err != nil {
		return f, err
	}
	if v.IsNull() {
		return f, dberr.New(dberr.NullValueNotAllowed, "frame %s offset must not be null", which)
	}
	if b.edge == nil {
		if v.Int() < 0 {
			return f, dberr.New(dberr.InvalidFrameSize, "frame %s offset must not be negative", which)
		}
		f.offset = int(min(v.Int(), int64(w.rows.N)))
		return f, nil
	}
	negative, err := b.negative.evalRow(w.C, &w.rows, 0)
	if err != nil {
		return f, err
	}
	if negative.IsTrue() || isNaN(v) {
		return f, dberr.New(dberr.InvalidFrameSize, "invalid preceding or following size in window function")
	}
	f.keys.Reset(b.key.Type)
	f.edges.Reset(b.edge.Type)
	for i := range w.rows.N {
		k, err := b.key.evalRow(w.C, &w.rows, i)
		if err != nil {
			return f, err
		}
		e, err := w.rangeEdge(b, k, i, isEnd)
		if err != nil {
			return f, err
		}
		f.keys.Append(k)
		f.edges.Append(e)
	}
	if err := w.chargeExtra(f.keys.Bytes() + f.edges.Bytes()); err != nil {
		return f, err
	}
	// NULL keys are contiguous, at one end of the partition.
	for f.to = w.rows.N; f.to > 0 && f.keys.IsNull(f.to-1); f.to-- {
	}
	for f.from < f.to && f.keys.IsNull(f.from) {
		f.from++
	}
	return f, nil
}

// rangeEdge returns the sort key of a row plus or minus the offset of a RANGE bound. If an
// integer overflows, the edge is NULL, which means that it lies beyond all rows.
func (w *Window) rangeEdge(b *windowBound, key value.Value, row int, isEnd bool) (value.Value, error) {
	edge, err := b.edge.evalRow(w.C, &w.rows, row)
	kind, descending := b.edge.Type.Kind, w.order[0].Desc
	switch overflows := err != nil && dberr.CodeOf(err) == dberr.NumericValueOutOfRange; {
	case overflows && kind == value.Int8:
		return value.Value{}, nil
	case overflows:
		return infinity(kind, (b.kind == expr.OffsetFollowing) != descending), nil
	case err == nil && isNaN(edge) && !isNaN(key):
		// Infinity minus infinity: as in PostgreSQL, this bound excludes no number.
		return infinity(kind, isEnd != descending), nil
	}
	return edge, err
}

func isNaN(v value.Value) bool {
	switch v.Kind() {
	case value.Float4, value.Float8:
		return math.IsNaN(v.Float())
	case value.Numeric:
		return value.NumericIsNaN(v)
	}
	return false
}

// infinity returns an infinite numeric or floating-point value.
func infinity(kind value.Kind, positive bool) value.Value {
	sign := -1
	if positive {
		sign = 1
	}
	if kind == value.Numeric {
		return value.NumericInf(sign)
	}
	return value.NewFloat(kind, math.Inf(sign))
}

// frameOfRow returns the frame of row i.
func (f *frames) frameOfRow(i int) frame {
	from, to := f.findEdge(&f.start, i, 0), f.findEdge(&f.end, i, 1)
	to = max(from, to)
	x := frame{from: from, gapFrom: to, keep: -1, gapTo: to, to: to}
	var a, b int
	switch f.c.Frame.Exclude {
	case expr.ExcludeNone:
		return x
	case expr.ExcludeCurrentRow:
		a, b = i, i+1
	default:
		a, b = int(f.w.groups[f.w.group[i]]), int(f.w.groups[f.w.group[i]+1])
		if f.c.Frame.Exclude == expr.ExcludeTies && from <= i && i < to {
			x.keep = i
		}
	}
	x.gapFrom, x.gapTo = min(max(a, from), to), min(max(b, from), to)
	return x
}

// findEdge returns the start of row i's frame if after is 0, or its exclusive end if after is 1.
func (f *frames) findEdge(b *frameBound, i, after int) int {
	n, mode := f.w.rows.N, f.c.Frame.Mode
	group := func(g int) int {
		return int(f.w.groups[min(max(g+after, 0), len(f.w.groups)-1)])
	}
	move := b.offset
	switch b.kind {
	case expr.UnboundedPreceding:
		return 0
	case expr.UnboundedFollowing:
		return n
	case expr.OffsetPreceding:
		move = -move
	}
	switch {
	case mode == expr.FrameRows:
		return min(max(i+move+after, 0), n)
	case b.edge == nil || b.keys.IsNull(i):
		return group(int(f.w.group[i]) + move)
	case b.edges.IsNull(i) && b.kind == expr.OffsetPreceding:
		return b.from
	case b.edges.IsNull(i):
		return b.to
	}
	e := b.edges.At(i)
	return b.from + sort.Search(b.to-b.from, func(j int) bool {
		c := value.Compare(b.keys.At(b.from+j), e)
		if f.w.order[0].Desc {
			c = -c
		}
		return c > 0 || after == 0 && c == 0
	})
}
