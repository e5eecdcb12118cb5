package exec

import (
	"context"
	"io"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// JoinKind says which rows a join yields.
type JoinKind uint8

const (
	InnerJoin JoinKind = iota
	LeftJoin           // all left rows; NULLs where the right has no match
	RightJoin
	FullJoin
	SemiJoin  // left rows with a match, once, without the right columns
	AntiJoin  // left rows without a match
	FirstJoin // left rows with a match, once, joined with one match
)

// String returns the name that EXPLAIN shows.
func (k JoinKind) String() string {
	return [...]string{"inner", "left", "right", "full", "semi", "anti", "first"}[k]
}

// HashJoin reads all of Right into a hash table and probes it with each row of Left. NULL keys
// match nothing. On is the optional residual condition over the columns of both sides, left first.
// The order of Left is preserved. Right and full joins append the unmatched right rows at the end.
type HashJoin struct {
	Left, Right         Operator
	Kind                JoinKind
	LeftKeys, RightKeys []Compiled // each pair has the same representation
	On                  *Compiled
	// Single makes a second match for a left row an error, as a scalar subquery requires.
	Single bool
	// NotIn gives a single-key antijoin the semantics of NOT IN: a NULL key matches every row.
	NotIn bool
	// The column types are given explicitly because a side may have no rows.
	LeftTypes, RightTypes []value.Type
	C                     *expr.Ctx
	Memory                *Budget

	built         bool
	nulls         bool        // a right row has a NULL key
	rows          value.Batch // right rows
	keys          *table
	heads         []int32  // by key number: the first right row with the key
	tails         []int32  // by key number: the last one
	next          []int32  // by right row: the next row with its key, -1 at the end
	matched       []uint64 // bitmap of right rows, for right and full
	out           joinOutput
	left          value.Batch
	leftKeys      value.Batch
	leftRow       int
	chain         int32 // next right row to try for leftRow; -2: look it up
	hit           bool  // leftRow has had a match
	nextUnmatched int   // next right row to check once the left side ends
	leftDone      bool
	charged       int
}

var _ Operator = (*HashJoin)(nil)

// Next fills b with the next joined rows.
func (j *HashJoin) Next(ctx context.Context, b *value.Batch) error {
	j.out.init(j.Kind, j.LeftTypes, j.RightTypes)
	for {
		for !j.leftDone && j.leftRow >= j.left.N {
			err := j.Left.Next(ctx, &j.left)
			if err == io.EOF {
				j.leftDone = true
				break
			}
			if err != nil {
				return err
			}
			j.leftRow = 0
			if err := evalAll(j.C, j.LeftKeys, Types(j.LeftKeys), &j.left, &j.leftKeys); err != nil {
				return err
			}
		}
		if !j.built && (!j.leftDone || j.Kind == RightJoin || j.Kind == FullJoin) {
			if _, _, err := j.Build(ctx); err != nil {
				return err
			}
		}
		if !j.built {
			b.Truncate(0)
			return io.EOF
		}
		if j.leftDone {
			return j.emitUnmatched(b)
		}
		full, err := j.probeTable(b)
		if err != nil {
			return err
		}
		if full && b.N > 0 {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// Build reads Right into the hash table and returns the number of rows and bytes retained. Calling
// it is optional, because Next builds the table when it first needs it.
func (j *HashJoin) Build(ctx context.Context) (rows, bytes int, err error) {
	if err := j.buildTable(ctx); err != nil {
		return 0, 0, err
	}
	j.built, j.chain = true, -2
	return j.rows.N, j.charged, nil
}

func (j *HashJoin) buildTable(ctx context.Context) error {
	types := Types(j.RightKeys)
	j.keys = newTable(types)
	j.rows.Reset(j.RightTypes)
	var in, keys value.Batch
	for {
		err := j.Right.Next(ctx, &in)
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if in.N == 0 {
			continue
		}
		if err := evalAll(j.C, j.RightKeys, types, &in, &keys); err != nil {
			return err
		}
		keepAll := j.Kind == RightJoin || j.Kind == FullJoin
		keepOne := j.On == nil && (j.Kind == SemiJoin || j.Kind == AntiJoin || j.Kind == FirstJoin) // keep one row per key
		for i := range in.N {
			null := anyNull(&keys, i)
			if j.nulls = j.nulls || null; null && !keepAll {
				continue
			}
			k, fresh := 0, false
			if !null {
				if k, fresh = j.keys.add(&keys, i); !fresh && keepOne {
					continue
				}
			}
			row := int32(j.rows.N)
			j.rows.AppendRange(&in, i, i+1)
			j.next = append(j.next, -1)
			if null {
				continue
			}
			if fresh {
				j.heads = append(j.heads, row)
				j.tails = append(j.tails, row)
			} else {
				j.next[j.tails[k]] = row
				j.tails[k] = row
			}
		}
		n := j.rows.Bytes() + j.keys.bytes() + 4*len(j.next) + 8*len(j.heads)
		if err := j.Memory.Use(n-j.charged, "hash join"); err != nil {
			return err
		}
		j.charged = n
	}
	if j.Kind == RightJoin || j.Kind == FullJoin {
		j.matched = make([]uint64, (j.rows.N+63)/64)
	}
	return nil
}

// probeTable joins rows of j.left until the output is full or the batch is used up.
func (j *HashJoin) probeTable(b *value.Batch) (full bool, err error) {
	o := &j.out
	o.startBatch(&j.left, &j.rows)
	for j.leftRow < j.left.N && !o.isFull() {
		if j.chain == -2 {
			null := anyNull(&j.leftKeys, j.leftRow)
			j.chain, j.hit = -1, j.NotIn && (j.nulls || null && j.rows.N > 0)
			if !null {
				if k := j.keys.find(&j.leftKeys, j.leftRow); k >= 0 {
					j.chain = j.heads[k]
				}
			}
		}
		stop := false
		for j.chain >= 0 && !o.isFull() && !stop {
			r := j.chain
			j.chain = j.next[r]
			ok := true
			if j.On != nil {
				if ok, err = o.evalCondition(j.C, j.On, &j.left, j.leftRow, &j.rows, int(r)); err != nil {
					return false, err
				}
			}
			if !ok {
				continue
			}
			if j.Single && j.hit {
				return false, dberr.New(dberr.CardinalityViolation, "more than one row returned by a subquery used as an expression")
			}
			j.hit = true
			if j.matched != nil {
				j.matched[r>>6] |= 1 << (r & 63)
			}
			switch j.Kind {
			case SemiJoin, AntiJoin:
				stop = true
			case FirstJoin:
				o.addPair(int32(j.leftRow), r)
				stop = true
			default:
				o.addPair(int32(j.leftRow), r)
			}
		}
		if j.chain >= 0 && !stop {
			break // the output filled up before the end of the chain
		}
		o.finishLeftRow(j.Kind, j.hit, int32(j.leftRow))
		j.leftRow++
		j.chain = -2
	}
	o.flush(b, &j.left, &j.rows)
	return j.leftRow < j.left.N || b.N >= BatchRows/2 || b.N > 0, nil
}

// emitUnmatched yields the unmatched right rows.
func (j *HashJoin) emitUnmatched(b *value.Batch) error {
	o := &j.out
	o.startBatch(&j.rows)
	if j.matched != nil {
		for ; j.nextUnmatched < j.rows.N && !o.isFull(); j.nextUnmatched++ {
			if j.matched[j.nextUnmatched>>6]&(1<<(j.nextUnmatched&63)) == 0 {
				o.addPair(-1, int32(j.nextUnmatched))
			}
		}
	}
	var none value.Batch
	none.Reset(j.LeftTypes)
	o.flush(b, &none, &j.rows)
	if b.N == 0 {
		_ = j.Memory.Use(-j.charged, "hash join")
		j.charged = 0
		return io.EOF
	}
	return nil
}

// joinOutput gathers pairs of rows and writes them out as a batch.
type joinOutput struct {
	lt, rt, types []value.Type
	leftOnly      bool
	l, r          []int32
	most          int         // maximum number of pairs per batch
	probe         value.Batch // one candidate pair, for On
	ready         bool
}

func (o *joinOutput) init(k JoinKind, lt, rt []value.Type) {
	if o.ready {
		return
	}
	o.ready = true
	o.lt, o.rt = lt, rt
	o.leftOnly = k == SemiJoin || k == AntiJoin
	o.types = append(append([]value.Type{}, lt...), rt...)
}

// startBatch starts a new output batch, sized for rows from the given sides.
func (o *joinOutput) startBatch(sides ...*value.Batch) {
	o.l, o.r = o.l[:0], o.r[:0]
	o.most = batchRows(sides...)
}

func (o *joinOutput) isFull() bool       { return len(o.l) >= o.most }
func (o *joinOutput) addPair(l, r int32) { o.l, o.r = append(o.l, l), append(o.r, r) }

// finishLeftRow finishes left row l. It adds the row that an outer, semi or anti join yields in addition to
// the matches.
func (o *joinOutput) finishLeftRow(k JoinKind, hit bool, l int32) {
	switch k {
	case LeftJoin, FullJoin, AntiJoin:
		if !hit {
			o.addPair(l, -1)
		}
	case SemiJoin:
		if hit {
			o.addPair(l, -1)
		}
	}
}

// evalCondition evaluates the condition over one pair.
func (o *joinOutput) evalCondition(c *expr.Ctx, on *Compiled, l *value.Batch, i int, r *value.Batch, j int) (bool, error) {
	if on.Const {
		v, err := on.Eval(c, nil, 0)
		return v.IsTrue(), err
	}
	o.probe.Reset(o.types)
	for k := range o.lt {
		o.probe.Cols[k].AppendRange(&l.Cols[k], i, i+1)
	}
	for k := range o.rt {
		o.probe.Cols[len(o.lt)+k].AppendRange(&r.Cols[k], j, j+1)
	}
	o.probe.N = 1
	v, err := on.Eval(c, &o.probe, 0)
	return v.IsTrue(), err
}

func (o *joinOutput) flush(b, l, r *value.Batch) {
	if o.leftOnly {
		b.Reset(o.lt)
		for k := range o.lt {
			b.Cols[k].Gather(&l.Cols[k], o.l)
		}
	} else {
		b.Reset(o.types)
		for k := range o.lt {
			b.Cols[k].Gather(&l.Cols[k], o.l)
		}
		for k := range o.rt {
			b.Cols[len(o.lt)+k].Gather(&r.Cols[k], o.r)
		}
	}
	b.N = len(o.l)
}
