package aggregate

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// hyperloglog estimates the number of distinct values (Flajolet, Fusy, Gandouet and Meunier 2007).
// It has 4096 registers, which gives a standard error of 1.6%, and uses linear counting for small
// estimates. Its partial state is the registers.
type hyperloglog struct {
	registers []byte
}

const (
	hllBits      = 12
	hllRegisters = 1 << hllBits
)

func newApproxCount(fn.Aggregation) fn.Aggregate { return &hyperloglog{} }

func (h *hyperloglog) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() {
		return nil
	}
	if h.registers == nil {
		h.registers = make([]byte, hllRegisters)
	}
	x := mixHash(value.Hash(0, args[0]))
	i := x >> (64 - hllBits)
	rank := byte(bits.LeadingZeros64(x<<hllBits|1<<(hllBits-1)) + 1)
	h.registers[i] = max(h.registers[i], rank)
	return nil
}

// mixHash spreads the bits of a hash (the finalizer of MurmurHash3).
func mixHash(x uint64) uint64 {
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}

func (h *hyperloglog) PartialTypes() []value.Type { return fn.Types(value.Bytea) }
func (h *hyperloglog) AppendPartial(dst []value.Value) []value.Value {
	if h.registers == nil {
		return append(dst, null)
	}
	return append(dst, value.NewString(value.Bytea, string(h.registers)))
}

func (h *hyperloglog) Merge(p []value.Value) error {
	if p[0].IsNull() {
		return nil
	}
	s := p[0].Str()
	if len(s) != hllRegisters {
		return dberr.New(dberr.DataCorrupted, "partial state of approx_count_distinct has %d registers", len(s))
	}
	if h.registers == nil {
		h.registers = make([]byte, hllRegisters)
	}
	for i := range h.registers {
		h.registers[i] = max(h.registers[i], s[i])
	}
	return nil
}

func (h *hyperloglog) Final(*fn.Ctx) (value.Value, error) {
	if h.registers == nil {
		return value.NewInt(value.Int8, 0), nil
	}
	sum, empty := 0.0, 0
	for _, r := range h.registers {
		sum += math.Ldexp(1, -int(r))
		if r == 0 {
			empty++
		}
	}
	const m = hllRegisters
	e := 0.7213 / (1 + 1.079/m) * m * m / sum
	if e <= 2.5*m && empty > 0 {
		e = m * math.Log(m/float64(empty))
	}
	return value.NewInt(value.Int8, int64(math.Round(e))), nil
}

func (h *hyperloglog) Size() int { return 24 + cap(h.registers) }

// quantileSketch estimates percentiles with a bounded relative error (DDSketch,
// Masson, Rim and Lee 2019): values fall into buckets whose bounds grow by a
// constant ratio, with buckets for negative numbers and for zero.
type quantileSketch struct {
	fraction float64
	known    bool
	n, zeros int64
	pos, neg map[int32]int64
	bad      error
}

// sketchRatio keeps the relative error within 1%.
const sketchRatio = 1.01 / 0.99

var sketchLog = math.Log(sketchRatio)

func newApproxPercentile(g fn.Aggregation) fn.Aggregate {
	s := &quantileSketch{pos: map[int32]int64{}, neg: map[int32]int64{}}
	if g.Last != nil {
		s.setFraction(*g.Last)
	}
	return s
}

func (s *quantileSketch) setFraction(v value.Value) {
	s.known = true
	if v.IsNull() || !(v.Float() >= 0 && v.Float() <= 1) {
		s.bad = dberr.New(dberr.NumericValueOutOfRange, "percentile value must be between 0 and 1")
		return
	}
	s.fraction = v.Float()
}

func (s *quantileSketch) Add(_ *fn.Ctx, args []value.Value) error {
	if !s.known {
		s.setFraction(args[1])
	}
	if s.bad != nil {
		return s.bad
	}
	if args[0].IsNull() || math.IsNaN(args[0].Float()) {
		return nil
	}
	s.n++
	switch x := args[0].Float(); {
	case x > 0:
		s.pos[bucketOf(x)]++
	case x < 0:
		s.neg[bucketOf(-x)]++
	default:
		s.zeros++
	}
	return nil
}

func bucketOf(x float64) int32 {
	if math.IsInf(x, 0) {
		return math.MaxInt32
	}
	return int32(math.Ceil(math.Log(x) / sketchLog))
}

func bucketValue(b int32) float64 {
	if b == math.MaxInt32 {
		return math.Inf(1)
	}
	return 2 * math.Exp(float64(b)*sketchLog) / (sketchRatio + 1)
}

func (s *quantileSketch) PartialTypes() []value.Type { return fn.Types(value.Float8, value.Bytea) }

// AppendPartial appends the fraction (NULL while unknown) and the encoded counts: the number of
// zeros, then the negative and the positive buckets, each list prefixed by its length.
func (s *quantileSketch) AppendPartial(dst []value.Value) []value.Value {
	b := binary.AppendVarint(nil, s.zeros)
	for _, m := range []map[int32]int64{s.neg, s.pos} {
		b = binary.AppendVarint(b, int64(len(m)))
		for k, n := range m {
			b = binary.AppendVarint(binary.AppendVarint(b, int64(k)), n)
		}
	}
	f := null
	if s.known && s.bad == nil {
		f = fn.Float8(s.fraction)
	}
	return append(dst, f, value.NewString(value.Bytea, string(b)))
}

func (s *quantileSketch) Merge(p []value.Value) error {
	if !p[0].IsNull() && !s.known {
		s.setFraction(p[0])
	}
	b := []byte(p[1].Str())
	next := func() int64 {
		n, size := binary.Varint(b)
		if size <= 0 {
			b = nil
			return 0
		}
		b = b[size:]
		return n
	}
	zeros := next()
	s.zeros += zeros
	s.n += zeros
	for _, m := range []map[int32]int64{s.neg, s.pos} {
		for k := next(); k > 0 && len(b) > 0; k-- {
			i, n := int32(next()), next()
			m[i] += n
			s.n += n
		}
	}
	return nil
}

func (s *quantileSketch) Final(*fn.Ctx) (value.Value, error) {
	if s.bad != nil || s.n == 0 {
		return null, s.bad
	}
	rank := int64(math.Ceil(s.fraction*float64(s.n))) - 1
	rank = max(rank, 0)
	keys := func(m map[int32]int64) []int32 {
		var ks []int32
		for k := range m {
			ks = append(ks, k)
		}
		slices.Sort(ks)
		return ks
	}
	neg := keys(s.neg)
	slices.Reverse(neg)
	for _, k := range neg {
		if rank -= s.neg[k]; rank < 0 {
			return fn.Float8(-bucketValue(k)), nil
		}
	}
	if rank -= s.zeros; rank < 0 {
		return fn.Float8(0), nil
	}
	for _, k := range keys(s.pos) {
		if rank -= s.pos[k]; rank < 0 {
			return fn.Float8(bucketValue(k)), nil
		}
	}
	return null, nil
}

func (s *quantileSketch) Size() int { return 128 + 32*(len(s.pos)+len(s.neg)) }

// topK finds frequent values with the Space-Saving algorithm (Metwally, Agrawal and El Abbadi
// 2005). It keeps a bounded number of counters. A value without a counter takes over the smallest
// one.
type topK struct {
	fn.Whole
	k       int
	order   func(a, b value.Value) int
	elem    value.Type
	entries []topEntry
	index   map[uint64][]int
}

type topEntry struct {
	v value.Value
	h uint64
	n int64
}

// topSlack is the number of counters kept per requested value.
const (
	topSlack = 10
	topMost  = 1000
)

func newApproxTopK(g fn.Aggregation) fn.Aggregate {
	return &topK{order: compare.Order(g.Ret.ElemType()), elem: g.Ret.ElemType(), index: map[uint64][]int{}}
}

func (t *topK) Add(_ *fn.Ctx, args []value.Value) error {
	if t.k == 0 {
		k := args[1].Int()
		if args[1].IsNull() || k < 1 || k > topMost {
			return dberr.New(dberr.InvalidParameterValue, "the second argument of approx_topk must be between 1 and %d", topMost)
		}
		t.k = int(k)
	}
	v := args[0]
	if v.IsNull() {
		return nil
	}
	h := value.Hash(0, v)
	for _, i := range t.index[h] {
		if t.order(t.entries[i].v, v) == 0 {
			t.entries[i].n++
			return nil
		}
	}
	if len(t.entries) < t.k*topSlack {
		t.index[h] = append(t.index[h], len(t.entries))
		t.entries = append(t.entries, topEntry{v.Clone(), h, 1})
		return nil
	}
	least := 0
	for i := range t.entries {
		if t.entries[i].n < t.entries[least].n {
			least = i
		}
	}
	old := t.entries[least].h
	t.index[old] = slices.DeleteFunc(t.index[old], func(i int) bool { return i == least })
	if len(t.index[old]) == 0 {
		delete(t.index, old)
	}
	t.index[h] = append(t.index[h], least)
	t.entries[least] = topEntry{v.Clone(), h, t.entries[least].n + 1}
	return nil
}

func (t *topK) Final(*fn.Ctx) (value.Value, error) {
	if len(t.entries) == 0 {
		return null, nil
	}
	slices.SortStableFunc(t.entries, func(a, b topEntry) int { return compare.Ints(b.n, a.n) })
	var vals []value.Value
	for _, e := range t.entries[:min(t.k, len(t.entries))] {
		vals = append(vals, e.v)
	}
	return value.NewArray(t.elem, vals), nil
}

func (t *topK) Size() int { return 128 + 96*len(t.entries) }

// atTime keeps the value whose time is the earliest (first) or latest (last).
type atTime struct {
	v, at value.Value
	typ   []value.Type
	order func(a, b value.Value) int
	want  int
}

func newFirst(g fn.Aggregation) fn.Aggregate { return newAtTime(g, -1) }
func newLast(g fn.Aggregation) fn.Aggregate  { return newAtTime(g, 1) }

func newAtTime(g fn.Aggregation, want int) fn.Aggregate {
	at := g.Args[1]
	return &atTime{order: compare.Order(at), want: want, typ: []value.Type{g.Ret, at}}
}

func (a *atTime) Add(_ *fn.Ctx, args []value.Value) error {
	if args[1].IsNull() {
		return nil
	}
	if a.at.IsNull() || a.order(args[1], a.at)*a.want > 0 {
		a.v, a.at = args[0].Clone(), args[1].Clone()
	}
	return nil
}
func (a *atTime) PartialTypes() []value.Type                    { return a.typ }
func (a *atTime) AppendPartial(dst []value.Value) []value.Value { return append(dst, a.v, a.at) }
func (a *atTime) Merge(p []value.Value) error                   { return a.Add(nil, p) }
func (a *atTime) Final(*fn.Ctx) (value.Value, error)            { return a.v, nil }
func (a *atTime) Size() int                                     { return 96 + a.v.Size() + a.at.Size() }
