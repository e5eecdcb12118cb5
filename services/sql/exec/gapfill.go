package exec

import (
	"context"
	"math"
	"math/big"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Gap filling is a mode of Window, which it enters if its first call is time_bucket_gapfill. The input
// then has one row per group of a GROUP BY. The window is ordered by the bucket column and partitioned
// by the other grouping columns. Before Window computes the remaining calls (locf and interpolate),
// it adds a row to the partition for each missing bucket. That row has the bucket and the partition's
// keys, and NULL in all other columns. The result of the first call tells whether a row was added.

const (
	maxGapfillBuckets = 1_000_000  // between start and finish
	maxGapfillRows    = 10_000_000 // added to all partitions together
)

// gapfill is the state of gap filling in one execution of a Window.
type gapfill struct {
	started bool
	buckets []int64
	total   int         // the number of rows added so far
	added   []bool      // for each row of the current partition
	spare   value.Batch // receives the filled partition
}

func (w *Windowing) fillsGaps() bool { return len(w.calls) > 0 && w.calls[0].name == expr.GapfillName }

// checkGapfill verifies that the keys are plain columns, into which added rows can be written.
func (w *Windowing) checkGapfill() error {
	valid := len(w.order) == 1 && w.order[0].Column >= 0
	for i := range w.partition {
		valid = valid && w.partition[i].Column >= 0
	}
	if !valid {
		return dberr.New(dberr.Internal, "the keys of time_bucket_gapfill are not columns")
	}
	return nil
}

// startGapfill evaluates the arguments (width, bucket, [zone,] start, finish) and lists the buckets.
func (w *Window) startGapfill() (err error) {
	w.gaps.started = true
	args := w.calls[0].args
	values, noColumns := make([]value.Value, len(args)), value.Batch{N: 1}
	for i := range args {
		if i == 1 {
			continue
		}
		if values[i], err = args[i].Eval(w.C, &noColumns, 0); err != nil {
			return err
		}
		if values[i].IsNull() {
			return dberr.New(dberr.InvalidParameterValue, "the bucket width, time zone, start and finish of time_bucket_gapfill cannot be NULL")
		}
	}
	var zone value.Value
	if len(args) == 5 {
		zone = values[2]
	}
	if w.gaps.buckets, err = expr.BucketsBetween(w.C, values[0], zone, values[len(args)-2], values[len(args)-1], maxGapfillBuckets); err != nil {
		return err
	}
	return w.Memory.Use(8*len(w.gaps.buckets), "gap filling")
}

// fillGaps adds the missing buckets to the partition in w.rows. Rows outside the range stay as they are.
func (w *Window) fillGaps(ctx context.Context) error {
	g := &w.gaps
	if w.rows.N == 0 && (g.started || len(w.partition) > 0) {
		return nil // Without partition keys, an empty input is one partition with nothing but gaps.
	}
	if !g.started {
		if err := w.startGapfill(); err != nil {
			return err
		}
	}
	column := w.order[0].Column
	kind, missing := w.input[column].Kind, g.buckets
	gap := make([]value.Value, len(w.input))
	for i := range w.partition {
		at := w.partition[i].Column
		gap[at] = w.rows.Cols[at].At(0)
	}
	filled := &g.spare
	filled.Reset(w.input)
	g.added = g.added[:0]
	charged := 0
	for row := 0; row <= w.rows.N; row++ {
		next := int64(math.MaxInt64) // at the end, and for a NULL bucket, which sorts last
		if row < w.rows.N && !w.rows.Cols[column].IsNull(row) {
			next = w.rows.Cols[column].At(row).Int()
		}
		for ; len(missing) > 0 && missing[0] < next; missing = missing[1:] {
			gap[column] = value.NewInt(kind, missing[0])
			filled.AppendRow(gap)
			g.added = append(g.added, true)
			if g.total++; g.total > maxGapfillRows {
				return dberr.New(dberr.ProgramLimitExceeded, "time_bucket_gapfill can generate at most %d rows", maxGapfillRows).
					WithHint("Use wider buckets, a shorter time range or fewer groups.")
			}
			if grown := filled.Bytes() - charged; grown > BatchBytes {
				charged += grown
				if err := w.chargeExtra(grown); err != nil {
					return err
				}
			}
		}
		if len(missing) > 0 && missing[0] == next {
			missing = missing[1:]
		}
		if row < w.rows.N {
			filled.AppendRange(&w.rows, row, row+1)
			g.added = append(g.added, false)
		}
	}
	w.rows, g.spare = g.spare, w.rows
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return w.chargePartition()
}

// computeGapCall computes one call of a window that fills gaps.
func (w *Window) computeGapCall(_ context.Context, c *windowCall, out *value.Vec) error {
	switch c.name {
	case expr.LOCFName:
		return w.carryForward(c, out)
	case expr.InterpolateName:
		return w.interpolate(c, out)
	}
	for _, added := range w.gaps.added {
		out.Append(value.NewBool(added))
	}
	return nil
}

// carryForward computes locf(value, prev, treat_null_as_missing). It evaluates prev only if the
// partition begins with a missing value.
func (w *Window) carryForward(c *windowCall, out *value.Vec) error {
	skipNulls, err := c.args[2].evalRow(w.C, &w.rows, 0)
	if err != nil {
		return err
	}
	var last value.Value
	for i, missing := range w.gaps.added {
		var v value.Value
		if !missing {
			if v, err = c.args[0].evalRow(w.C, &w.rows, i); err != nil {
				return err
			}
			missing = v.IsNull() && skipNulls.IsTrue()
		}
		if missing && i == 0 {
			if v, err = c.args[1].evalRow(w.C, &w.rows, i); err != nil {
				return err
			}
		}
		if !missing || i == 0 {
			last = v.Clone()
		}
		out.Append(last)
	}
	return nil
}

// sample is a point from which interpolate draws a line. Both values are NULL if there is no such point.
type sample struct{ at, v value.Value }

// interpolate computes interpolate(value, prev, next). Each run of added rows lies on the line between
// the rows before and after it. At the ends of the partition, prev and next stand for these rows.
func (w *Window) interpolate(c *windowCall, out *value.Vec) (err error) {
	added, buckets := w.gaps.added, &w.rows.Cols[w.order[0].Column]
	var before sample
	if added[0] {
		if before, err = w.outerSample(c, 1); err != nil {
			return err
		}
	}
	for from := 0; from < len(added); {
		to := from
		for to < len(added) && added[to] {
			to++
		}
		var after sample
		if to == len(added) {
			after, err = w.outerSample(c, 2)
		} else {
			after.at = buckets.At(to)
			after.v, err = c.args[0].evalRow(w.C, &w.rows, to)
		}
		if err != nil {
			return err
		}
		for i := from; i < to; i++ {
			v, err := valueOnLine(before, after, buckets.At(i).Int())
			if err != nil {
				return err
			}
			out.Append(v)
		}
		if to < len(added) {
			out.Append(after.v)
		}
		before, from = after, to+1
	}
	return nil
}

// outerSample evaluates the argument prev or next of interpolate, which is NULL or a record (time, value).
func (w *Window) outerSample(c *windowCall, arg int) (sample, error) {
	r, err := c.args[arg].evalRow(w.C, &w.rows, 0)
	if err != nil || r.IsNull() {
		return sample{}, err
	}
	if at := w.orderTypes[0].Bare(); value.RecordLen(r) != 2 || value.RecordFieldType(r, 0).Kind != at.Kind || value.RecordFieldType(r, 1).Kind != c.Typ.Kind {
		return sample{}, dberr.New(dberr.DatatypeMismatch, "the arguments prev and next of interpolate must be records of (%s, %s)",
			value.FormatType(at), value.FormatType(c.Typ))
	}
	return sample{value.RecordField(r, 0), value.RecordField(r, 1)}, nil
}

// valueOnLine returns the value at x of the line through two samples. Integers are rounded half away from zero.
func valueOnLine(a, b sample, x int64) (value.Value, error) {
	if a.at.IsNull() || a.v.IsNull() || b.at.IsNull() || b.v.IsNull() || a.at.Int() == b.at.Int() {
		return value.Value{}, nil
	}
	x0, x1, kind := a.at.Int(), b.at.Int(), a.v.Kind()
	if kind == value.Float4 || kind == value.Float8 {
		y := a.v.Float()
		if y != b.v.Float() {
			y = (y*distance(x, x1) + b.v.Float()*distance(x0, x)) / distance(x0, x1)
		}
		if kind == value.Float4 {
			y = float64(float32(y))
		}
		return value.NewFloat(kind, y), nil
	}
	// The products need up to 128 bits.
	var left, right, span, n, rest big.Int
	left.Sub(left.SetInt64(x), n.SetInt64(x0))
	right.Sub(right.SetInt64(x1), n.SetInt64(x))
	span.Add(&left, &right)
	left.Mul(&left, n.SetInt64(b.v.Int()))
	right.Mul(&right, n.SetInt64(a.v.Int()))
	sign := int64(left.Add(&left, &right).Sign() * span.Sign())
	n.QuoRem(&left, &span, &rest)
	if rest.Lsh(&rest, 1).CmpAbs(&span) >= 0 {
		n.Add(&n, rest.SetInt64(sign))
	}
	if !n.IsInt64() {
		return value.Value{}, fn.OutOfRange(kind)
	}
	return fn.Int(kind, n.Int64())
}

// distance returns to - from. It subtracts integers first if it can, because timestamps exceed the precision of a float.
func distance(from, to int64) float64 {
	if (from < 0) == (to < 0) {
		return float64(to - from)
	}
	return float64(to) - float64(from)
}
