package aggregate

import (
	"math"

	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/number"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
	"nodedb.internal/services/sql/value/temporal"
)

// count counts rows. With an argument, it counts only rows in which the argument is not NULL.
type count struct {
	n    int64
	rows bool
}

func newCount(g fn.Aggregation) fn.Aggregate { return &count{rows: len(g.Args) == 0} }

func (a *count) Add(_ *fn.Ctx, args []value.Value) error {
	if a.rows || !args[0].IsNull() {
		a.n++
	}
	return nil
}
func (a *count) PartialTypes() []value.Type { return fn.Types(value.Int8) }
func (a *count) AppendPartial(dst []value.Value) []value.Value {
	return append(dst, value.NewInt(value.Int8, a.n))
}
func (a *count) Merge(p []value.Value) error {
	a.n += p[0].Int()
	return nil
}
func (a *count) Final(*fn.Ctx) (value.Value, error) { return value.NewInt(value.Int8, a.n), nil }
func (a *count) Size() int                          { return 24 }

// sumInt sums int2 and int4 to int8.
type sumInt struct {
	n   int64
	any bool
}

func newSumInt(fn.Aggregation) fn.Aggregate { return &sumInt{} }

func (a *sumInt) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() {
		return nil
	}
	x := args[0].Int()
	s := a.n + x
	if (s > a.n) != (x > 0) && x != 0 {
		return fn.OutOfRange(value.Int8)
	}
	a.n, a.any = s, true
	return nil
}
func (a *sumInt) PartialTypes() []value.Type { return fn.Types(value.Int8) }
func (a *sumInt) AppendPartial(dst []value.Value) []value.Value {
	v, _ := a.Final(nil)
	return append(dst, v)
}
func (a *sumInt) Merge(p []value.Value) error { return a.Add(nil, p) }
func (a *sumInt) Final(*fn.Ctx) (value.Value, error) {
	if !a.any {
		return null, nil
	}
	return value.NewInt(value.Int8, a.n), nil
}
func (a *sumInt) Size() int { return 24 }

// exactSum is a sum of integers and numerics: integers stay in a machine word
// until that overflows.
type exactSum struct {
	small int64
	big   value.Value // NULL if small holds the whole sum
	any   bool
}

func (s *exactSum) add(v value.Value) error {
	s.any = true
	if v.Kind() != value.Numeric {
		x := v.Int()
		t := s.small + x
		if (t > s.small) == (x > 0) || x == 0 {
			s.small = t
			return nil
		}
		v = value.NumericFromInt64(x)
	}
	if s.big.IsNull() {
		s.big = v.Clone()
		return nil
	}
	var err error
	s.big, err = numeric.Add(s.big, v)
	return err
}

// value returns the sum as a numeric.
func (s *exactSum) value() (value.Value, error) {
	if s.big.IsNull() {
		return value.NumericFromInt64(s.small), nil
	}
	if s.small == 0 {
		return s.big, nil
	}
	return numeric.Add(s.big, value.NumericFromInt64(s.small))
}

func (s *exactSum) size() int { return 16 + s.big.Size() }

// sumNumeric sums int8 and numeric.
type sumNumeric struct{ exactSum }

func newSumNumeric(fn.Aggregation) fn.Aggregate { return &sumNumeric{} }

func (a *sumNumeric) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() {
		return nil
	}
	return a.add(args[0])
}
func (a *sumNumeric) PartialTypes() []value.Type { return fn.Types(value.Numeric) }
func (a *sumNumeric) AppendPartial(dst []value.Value) []value.Value {
	v, _ := a.Final(nil)
	return append(dst, v)
}
func (a *sumNumeric) Merge(p []value.Value) error { return a.Add(nil, p) }
func (a *sumNumeric) Final(*fn.Ctx) (value.Value, error) {
	if !a.any {
		return null, nil
	}
	return a.value()
}
func (a *sumNumeric) Size() int { return a.size() }

// avgNumeric averages integers and numerics exactly.
type avgNumeric struct {
	exactSum
	n int64
}

func newAvgNumeric(fn.Aggregation) fn.Aggregate { return &avgNumeric{} }

func (a *avgNumeric) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() {
		return nil
	}
	a.n++
	return a.add(args[0])
}
func (a *avgNumeric) PartialTypes() []value.Type { return fn.Types(value.Int8, value.Numeric) }
func (a *avgNumeric) AppendPartial(dst []value.Value) []value.Value {
	s, _ := a.value()
	return append(dst, value.NewInt(value.Int8, a.n), s)
}
func (a *avgNumeric) Merge(p []value.Value) error {
	if p[0].Int() == 0 {
		return nil
	}
	a.n += p[0].Int()
	return a.add(p[1])
}
func (a *avgNumeric) Final(*fn.Ctx) (value.Value, error) {
	if a.n == 0 {
		return null, nil
	}
	s, err := a.value()
	if err != nil {
		return null, err
	}
	return numeric.Div(s, value.NumericFromInt64(a.n))
}
func (a *avgNumeric) Size() int { return 8 + a.size() }

// sumFloat sums float4 and float8, in the argument's precision.
type sumFloat struct {
	kind value.Kind
	f    float64
	any  bool
}

func newSumFloat(g fn.Aggregation) fn.Aggregate { return &sumFloat{kind: g.Args[0].Kind} }

func (a *sumFloat) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() {
		return nil
	}
	if !a.any {
		a.f, a.any = args[0].Float(), true
		return nil
	}
	v, err := number.Float(a.kind, a.f+args[0].Float(), a.f, args[0].Float())
	a.f = v.Float()
	return err
}
func (a *sumFloat) PartialTypes() []value.Type { return fn.Types(a.kind) }
func (a *sumFloat) AppendPartial(dst []value.Value) []value.Value {
	v, _ := a.Final(nil)
	return append(dst, v)
}
func (a *sumFloat) Merge(p []value.Value) error { return a.Add(nil, p) }
func (a *sumFloat) Final(*fn.Ctx) (value.Value, error) {
	if !a.any {
		return null, nil
	}
	return value.NewFloat(a.kind, a.f), nil
}
func (a *sumFloat) Size() int { return 32 }

// sumInterval sums intervals, or averages them if avg is set.
type sumInterval struct {
	sum value.Value
	n   int64
	avg bool
}

func newSumInterval(fn.Aggregation) fn.Aggregate { return &sumInterval{} }
func newAvgInterval(fn.Aggregation) fn.Aggregate { return &sumInterval{avg: true} }

func (a *sumInterval) add(v value.Value, n int64) error {
	if v.IsNull() {
		return nil
	}
	a.n += n
	if a.sum.IsNull() {
		a.sum = v.Clone()
		return nil
	}
	var err error
	a.sum, err = temporal.IntervalAdd(a.sum, v)
	return err
}
func (a *sumInterval) Add(_ *fn.Ctx, args []value.Value) error { return a.add(args[0], 1) }
func (a *sumInterval) PartialTypes() []value.Type              { return fn.Types(value.Int8, value.Interval) }
func (a *sumInterval) AppendPartial(dst []value.Value) []value.Value {
	return append(dst, value.NewInt(value.Int8, a.n), a.sum)
}
func (a *sumInterval) Merge(p []value.Value) error { return a.add(p[1], p[0].Int()) }
func (a *sumInterval) Final(*fn.Ctx) (value.Value, error) {
	if a.sum.IsNull() || !a.avg {
		return a.sum, nil
	}
	return temporal.IntervalDiv(a.sum, float64(a.n))
}
func (a *sumInterval) Size() int { return 48 }

// extreme keeps the least or greatest value.
type extreme struct {
	v     value.Value
	typ   value.Type
	order func(a, b value.Value) int
	want  int
}

func newMin(g fn.Aggregation) fn.Aggregate { return newExtreme(g.Ret, -1) }
func newMax(g fn.Aggregation) fn.Aggregate { return newExtreme(g.Ret, 1) }

func newExtreme(t value.Type, want int) fn.Aggregate {
	return &extreme{typ: t, order: compare.Order(t), want: want}
}

func (a *extreme) Add(_ *fn.Ctx, args []value.Value) error {
	v := args[0]
	if v.IsNull() {
		return nil
	}
	if a.v.IsNull() || a.order(v, a.v)*a.want > 0 {
		a.v = v.Clone()
	}
	return nil
}
func (a *extreme) PartialTypes() []value.Type                    { return []value.Type{a.typ} }
func (a *extreme) AppendPartial(dst []value.Value) []value.Value { return append(dst, a.v) }
func (a *extreme) Merge(p []value.Value) error                   { return a.Add(nil, p) }
func (a *extreme) Final(*fn.Ctx) (value.Value, error)            { return a.v, nil }
func (a *extreme) Size() int                                     { return 64 + a.v.Size() }

// fold2 combines integers or booleans with a binary operation, for aggregates such as bit_and and
// bool_or.
type fold2 struct {
	v    value.Value
	kind value.Kind
	op   func(a, b int64) int64
}

func newBoolAnd(fn.Aggregation) fn.Aggregate {
	return &fold2{kind: value.Bool, op: func(a, b int64) int64 { return a & b }}
}

func newBoolOr(fn.Aggregation) fn.Aggregate {
	return &fold2{kind: value.Bool, op: func(a, b int64) int64 { return a | b }}
}

func newBits(g fn.Aggregation) fn.Aggregate {
	a := &fold2{kind: g.Args[0].Kind}
	switch g.Name {
	case "bit_and":
		a.op = func(a, b int64) int64 { return a & b }
	case "bit_or":
		a.op = func(a, b int64) int64 { return a | b }
	default:
		a.op = func(a, b int64) int64 { return a ^ b }
	}
	return a
}

func (a *fold2) Add(_ *fn.Ctx, args []value.Value) error {
	switch {
	case args[0].IsNull():
	case a.v.IsNull():
		a.v = args[0]
	default:
		a.v = value.NewInt(a.kind, a.op(a.v.Int(), args[0].Int()))
	}
	return nil
}
func (a *fold2) PartialTypes() []value.Type                    { return fn.Types(a.kind) }
func (a *fold2) AppendPartial(dst []value.Value) []value.Value { return append(dst, a.v) }
func (a *fold2) Merge(p []value.Value) error                   { return a.Add(nil, p) }
func (a *fold2) Final(*fn.Ctx) (value.Value, error)            { return a.v, nil }
func (a *fold2) Size() int                                     { return 56 }

// moments keeps the count, sum and sum of squared deviations of floats. Like PostgreSQL, it uses
// the Youngs-Cramer algorithm.
type moments struct {
	name       string
	n, sx, sxx float64
}

func newMoments(g fn.Aggregation) fn.Aggregate { return &moments{name: g.Name} }

func (a *moments) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() {
		return nil
	}
	x := args[0].Float()
	n0, sx0 := a.n, a.sx
	a.n++
	a.sx += x
	if n0 > 0 {
		t := x*a.n - a.sx
		a.sxx += t * t / (a.n * n0)
		if math.IsInf(a.sx, 0) || math.IsInf(a.sxx, 0) {
			if !math.IsInf(sx0, 0) && !math.IsInf(x, 0) {
				return fn.ErrFloatOverflow()
			}
			a.sxx = math.NaN()
		}
	} else if math.IsNaN(x) || math.IsInf(x, 0) {
		a.sxx = math.NaN()
	}
	return nil
}
func (a *moments) PartialTypes() []value.Type {
	return fn.Types(value.Float8, value.Float8, value.Float8)
}
func (a *moments) AppendPartial(dst []value.Value) []value.Value {
	return append(dst, fn.Float8(a.n), fn.Float8(a.sx), fn.Float8(a.sxx))
}
func (a *moments) Merge(p []value.Value) error {
	n, sx, sxx := p[0].Float(), p[1].Float(), p[2].Float()
	switch {
	case n == 0:
	case a.n == 0:
		a.n, a.sx, a.sxx = n, sx, sxx
	default:
		t := a.sx/a.n - sx/n
		a.sxx += sxx + a.n*n*t*t/(a.n+n)
		a.n, a.sx = a.n+n, a.sx+sx
	}
	return nil
}
func (a *moments) Final(*fn.Ctx) (value.Value, error) {
	least, div := 1.0, a.n
	switch a.name {
	case "stddev", "stddev_samp", "variance", "var_samp":
		least, div = 2, a.n-1
	}
	if a.n < least {
		return null, nil
	}
	switch a.name {
	case "avg":
		return fn.Float8(a.sx / a.n), nil
	case "stddev", "stddev_samp", "stddev_pop":
		return fn.Float8(math.Sqrt(a.sxx / div)), nil
	}
	return fn.Float8(a.sxx / div), nil
}
func (a *moments) Size() int { return 40 }
