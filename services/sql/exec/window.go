package exec

import (
	"context"
	"io"
	"sort"
	"unsafe"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Windowing is a compiled list of window calls that share their partitioning and order. It is
// immutable.
type Windowing struct {
	partition, order []Key
	calls            []windowCall
	partitionTypes   []value.Type
	orderTypes       []value.Type
	input, types     []value.Type // input and output column types
}

type windowCall struct {
	expr.WindowCall
	name       string
	aggregate  bool
	args       []Compiled
	filter     *Compiled
	start, end windowBound
	// resumable is set if the aggregate's state accepts more rows after Final was called. orderInsensitive is set
	// if, in addition, the result does not depend on row order.
	resumable, orderInsensitive bool
}

type windowBound struct {
	kind                        expr.BoundKind
	offset, key, edge, negative *Compiled
}

// NewWindowing compiles calls over rows of the types of input.
func NewWindowing(input []value.Type, partition []expr.Expr, order []expr.SortKey, calls []expr.WindowCall) (*Windowing, error) {
	w := &Windowing{input: input, types: append([]value.Type(nil), input...)}
	keys := make([]expr.SortKey, len(partition))
	for i, x := range partition {
		keys[i].X = x
	}
	var err error
	if w.partition, err = CompileKeys(keys); err != nil {
		return nil, err
	}
	if w.order, err = CompileKeys(order); err != nil {
		return nil, err
	}
	w.partitionTypes, w.orderTypes = keyTypes(w.partition), keyTypes(w.order)
	for i := range calls {
		f := expr.Lookup(calls[i].Func)
		c := windowCall{WindowCall: calls[i], name: f.Name, aggregate: f.Kind == expr.KindAggregate}
		if c.args, err = CompileAll(c.Args); err != nil {
			return nil, err
		}
		if c.aggregate && expr.Splittable(&c.AggCall) {
			c.resumable, c.orderInsensitive = true, true
			for _, a := range c.args {
				c.orderInsensitive = c.orderInsensitive && a.Type.Kind != value.Float4 && a.Type.Kind != value.Float8
			}
		}
		c.resumable = c.resumable || c.Steps != nil
		if err = compileOptional(&c.filter, c.Filter); err != nil {
			return nil, err
		}
		if c.start, err = compileBound(&c.Frame.Start); err != nil {
			return nil, err
		}
		if c.end, err = compileBound(&c.Frame.End); err != nil {
			return nil, err
		}
		w.calls = append(w.calls, c)
		w.types = append(w.types, c.Typ)
	}
	if w.fillsGaps() {
		return w, w.checkGapfill()
	}
	return w, nil
}

func compileBound(b *expr.Bound) (out windowBound, err error) {
	out.kind = b.Kind
	for _, x := range []struct {
		to **Compiled
		x  expr.Expr
	}{{&out.offset, b.Offset}, {&out.key, b.Key}, {&out.edge, b.Edge}, {&out.negative, b.Negative}} {
		if err := compileOptional(x.to, x.x); err != nil {
			return out, err
		}
	}
	return out, nil
}

// compileOptional compiles x unless it is nil.
func compileOptional(to **Compiled, x expr.Expr) error {
	if x == nil {
		return nil
	}
	c, err := Compile(x)
	*to = &c
	return err
}

// Types returns the output column types.
func (w *Windowing) Types() []value.Type { return w.types }

// Window appends the results of window functions to its input rows. The input must be sorted by
// partition and then by the window's order. One partition is buffered at a time.
//
// An aggregate is recomputed for each frame if the frame moves at both ends or if the aggregate
// retains all its input, as array_agg does.
type Window struct {
	Input Operator
	*Windowing
	C      *expr.Ctx
	Memory *Budget

	in, inKeys value.Batch // current input batch and its partition keys
	row        int
	ended      bool

	rows, first value.Batch // the current partition and its key
	at          int         // next row to yield
	charged     int
	groups      []int32 // start of each peer group, then the row count
	group       []int32 // peer group of each row

	gaps gapfill
}

var _ Operator = (*Window)(nil)

// Next fills b with the next rows.
func (w *Window) Next(ctx context.Context, b *value.Batch) error {
	if w.at == w.rows.N {
		if err := w.readPartition(ctx); err != nil {
			b.Reset(w.types)
			return err
		}
	}
	b.Reset(w.types)
	n := min(w.rows.N-w.at, batchRows(&w.rows))
	b.AppendRange(&w.rows, w.at, w.at+n)
	w.at += n
	return nil
}

// readPartition buffers the next partition and computes the calls. It returns io.EOF after the last
// partition.
func (w *Window) readPartition(ctx context.Context) error {
	w.rows.Reset(w.input)
	w.at = 0
	if err := w.chargePartition(); err != nil {
		return err
	}
	for {
		if w.row == w.in.N {
			if w.ended {
				break
			}
			err := w.Input.Next(ctx, &w.in)
			w.row = 0
			if err == io.EOF {
				w.in.N, w.ended = 0, true
				break
			}
			if err == nil {
				err = evalKeys(w.C, w.partition, w.partitionTypes, &w.in, &w.inKeys)
			}
			if err != nil {
				return err
			}
			continue
		}
		if w.rows.N == 0 {
			w.first.Reset(w.partitionTypes)
			w.first.AppendRange(&w.inKeys, w.row, w.row+1)
		}
		n := sort.Search(w.in.N-w.row, func(i int) bool { return compareKeys(w.partition, &w.first, 0, &w.inKeys, w.row+i) != 0 })
		w.rows.AppendRange(&w.in, w.row, w.row+n)
		w.row += n
		if err := w.chargePartition(); err != nil {
			return err
		}
		if w.row < w.in.N {
			break
		}
	}
	if w.fillsGaps() {
		if err := w.fillGaps(ctx); err != nil {
			return err
		}
	}
	if w.rows.N == 0 {
		return io.EOF
	}
	return w.computeCalls(ctx)
}

// chargePartition resets the charged memory to the size of the buffered partition.
func (w *Window) chargePartition() error {
	return w.chargeExtra(w.rows.Bytes() + 8*w.rows.N - w.charged)
}

// chargeExtra charges n additional bytes until the next call of charge.
func (w *Window) chargeExtra(n int) error {
	w.charged += n
	return w.Memory.Use(n, "window")
}

// computeCalls evaluates the window calls and adds their result columns to the partition.
func (w *Window) computeCalls(ctx context.Context) error {
	var order value.Batch
	if err := evalKeys(w.C, w.order, w.orderTypes, &w.rows, &order); err != nil {
		return err
	}
	w.groups, w.group = w.groups[:0], w.group[:0]
	for i := range w.rows.N {
		if i == 0 || compareKeys(w.order, &order, i-1, &order, i) != 0 {
			w.groups = append(w.groups, int32(i))
		}
		w.group = append(w.group, int32(len(w.groups)-1))
	}
	w.groups = append(w.groups, int32(w.rows.N))
	for i := range w.calls {
		c := &w.calls[i]
		if err := w.chargePartition(); err != nil {
			return err
		}
		if err := w.chargeExtra(order.Bytes()); err != nil {
			return err
		}
		var out value.Vec
		out.Reset(c.Typ)
		of := w.computeFunction
		if c.aggregate {
			of = w.computeAggregate
		} else if w.fillsGaps() {
			of = w.computeGapCall
		}
		if err := of(ctx, c, &out); err != nil {
			return err
		}
		w.rows.Cols = append(w.rows.Cols, out)
	}
	return w.chargePartition()
}

// computeFunction computes a window function that is not an aggregate.
func (w *Window) computeFunction(_ context.Context, c *windowCall, out *value.Vec) error {
	n := w.rows.N
	int8 := func(x int32) value.Value { return value.NewInt(value.Int8, int64(x)) }
	var fs *frames
	switch c.name {
	case "first_value", "last_value", "nth_value":
		var err error
		if fs, err = w.newFrames(c); err != nil {
			return err
		}
	}
	tiles, big, left := int64(0), 0, 0 // ntile: bucket count, size and count of larger buckets
	if c.name == "ntile" {
		v, err := c.args[0].evalRow(w.C, &w.rows, 0)
		if err != nil {
			return err
		}
		if !v.IsNull() {
			if tiles = v.Int(); tiles <= 0 {
				return dberr.New(dberr.InvalidArgumentForNtile, "argument of ntile must be greater than zero")
			}
			big, left = n/int(min(tiles, int64(n)))+1, n%int(min(tiles, int64(n)))
		}
	}
	for i := range n {
		g := w.group[i]
		var v value.Value
		var err error
		switch c.name {
		case "row_number":
			v = int8(int32(i + 1))
		case "rank":
			v = int8(w.groups[g] + 1)
		case "dense_rank":
			v = int8(g + 1)
		case "percent_rank":
			v = value.NewFloat(value.Float8, float64(w.groups[g])/float64(max(n-1, 1)))
		case "cume_dist":
			v = value.NewFloat(value.Float8, float64(w.groups[g+1])/float64(n))
		case "ntile":
			if tiles == 0 {
				v = value.Value{}
			} else if i < big*left {
				v = value.NewInt(value.Int4, int64(i/big+1))
			} else {
				v = value.NewInt(value.Int4, int64(left+(i-big*left)/(big-1)+1))
			}
		case "lag", "lead":
			v, err = w.lagOrLead(c, i)
		default:
			v, err = w.valueInFrame(c, fs, i)
		}
		if err != nil {
			return err
		}
		out.Append(v)
	}
	return nil
}

// lagOrLead implements lag and lead.
func (w *Window) lagOrLead(c *windowCall, i int) (value.Value, error) {
	off := int64(1)
	if len(c.args) > 1 {
		v, err := c.args[1].evalRow(w.C, &w.rows, i)
		if err != nil || v.IsNull() {
			return value.Value{}, err
		}
		off = v.Int()
	}
	if c.name == "lag" {
		off = -off
	}
	if j := int64(i) + off; j >= 0 && j < int64(w.rows.N) {
		return c.args[0].evalRow(w.C, &w.rows, int(j))
	}
	if len(c.args) > 2 {
		return c.args[2].evalRow(w.C, &w.rows, i)
	}
	return value.Value{}, nil
}

// valueInFrame implements first_value, last_value and nth_value.
func (w *Window) valueInFrame(c *windowCall, fs *frames, i int) (value.Value, error) {
	f := fs.frameOfRow(i)
	nth := int64(1)
	switch c.name {
	case "last_value":
		nth = int64(f.len())
	case "nth_value":
		v, err := c.args[1].evalRow(w.C, &w.rows, i)
		if err != nil || v.IsNull() {
			return value.Value{}, err
		}
		if nth = v.Int(); nth <= 0 {
			return value.Value{}, dberr.New(dberr.InvalidArgumentForNthValue, "argument of nth_value must be greater than zero")
		}
	}
	if nth < 1 || nth > int64(f.len()) {
		return value.Value{}, nil
	}
	return c.args[0].evalRow(w.C, &w.rows, f.nthRow(int(nth)-1))
}

// computeAggregate computes an aggregate for the frame of each row.
func (w *Window) computeAggregate(ctx context.Context, c *windowCall, out *value.Vec) error {
	fs, err := w.newFrames(c)
	if err != nil {
		return err
	}
	a := accumulation{w: w, c: c}
	if err := evalAll(w.C, c.args, Types(c.args), &w.rows, &a.args); err != nil {
		return err
	}
	if err := w.chargeExtra(a.args.Bytes()); err != nil {
		return err
	}
	// Frames that extend to the end of the partition are computed backwards, so that each one only
	// adds rows to the previous one.
	if c.orderInsensitive && c.end.kind == expr.UnboundedFollowing && c.start.kind != expr.UnboundedPreceding {
		if err := w.chargeExtra(w.rows.N * int(unsafe.Sizeof(value.Value{}))); err != nil {
			return err
		}
		results := make([]value.Value, w.rows.N)
		for i := w.rows.N - 1; i >= 0; i-- {
			if results[i], err = a.aggregateFrame(ctx, fs.frameOfRow(i)); err != nil {
				return err
			}
		}
		for _, v := range results {
			out.Append(v)
		}
		return nil
	}
	charged := 0
	for i := range w.rows.N {
		v, err := a.aggregateFrame(ctx, fs.frameOfRow(i))
		if err != nil {
			return err
		}
		out.Append(v)
		if d := out.Bytes() - charged; d > BatchBytes { // array_agg can yield a large value per row
			charged += d
			if err := w.chargeExtra(d); err != nil {
				return err
			}
		}
	}
	return nil
}

// accumulation computes an aggregate for successive frames of a partition, reusing its state where
// possible.
type accumulation struct {
	w      *Window
	c      *windowCall
	args   value.Batch
	state  expr.Aggregate
	last   frame
	result value.Value
	row    []value.Value
}

// aggregateFrame returns the aggregate over f.
func (a *accumulation) aggregateFrame(ctx context.Context, f frame) (value.Value, error) {
	var err error
	whole := a.state != nil && f.gapFrom == f.gapTo && a.last.gapFrom == a.last.gapTo
	switch {
	case a.state != nil && f == a.last:
		return a.result, nil
	case whole && a.c.resumable && f.from == a.last.from && f.to >= a.last.to:
		err = a.addRows(ctx, a.last.to, f.to)
	case whole && a.c.orderInsensitive && f.to == a.last.to && f.from <= a.last.from:
		err = a.addRows(ctx, f.from, a.last.from)
	default:
		if a.state, err = expr.NewAggregate(&a.c.AggCall); err != nil {
			return value.Value{}, err
		}
		if err = a.addRows(ctx, f.from, f.gapFrom); err == nil && f.keep >= 0 {
			err = a.addRows(ctx, f.keep, f.keep+1)
		}
		if err == nil {
			err = a.addRows(ctx, f.gapTo, f.to)
		}
	}
	if err != nil {
		return value.Value{}, err
	}
	a.last = f
	a.result, err = a.state.Final(a.w.C)
	return a.result, err
}

// addRows feeds rows [from, to) to the aggregate.
func (a *accumulation) addRows(ctx context.Context, from, to int) error {
	for i := from; i < to; i++ {
		if i&0xfff == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if a.c.filter != nil {
			v, err := a.c.filter.evalRow(a.w.C, &a.w.rows, i)
			if err != nil {
				return err
			}
			if !v.IsTrue() {
				continue
			}
		}
		a.row = a.args.Row(a.row[:0], i)
		if err := a.state.Add(a.w.C, a.row); err != nil {
			return err
		}
	}
	return nil
}
