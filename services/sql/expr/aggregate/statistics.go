package aggregate

import (
	"math"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

// numericMoments keeps the exact count, sum and sum of squares, from which it computes the variance
// and standard deviation of integers and numerics.
type numericMoments struct {
	name    string
	n       int64
	sum, sq exactSum
	nan     bool
}

func newNumericMoments(g fn.Aggregation) fn.Aggregate { return &numericMoments{name: g.Name} }

func (a *numericMoments) Add(_ *fn.Ctx, args []value.Value) error {
	v := args[0]
	if v.IsNull() {
		return nil
	}
	a.n++
	if v.Kind() != value.Numeric {
		v = value.NumericFromInt64(v.Int())
	} else if value.NumericIsNaN(v) || value.NumericIsInf(v, 0) {
		a.nan = true
		return nil
	}
	sq, err := numeric.Mul(v, v)
	if err != nil {
		return err
	}
	if err := a.sq.add(sq); err != nil {
		return err
	}
	return a.sum.add(v)
}
func (a *numericMoments) PartialTypes() []value.Type {
	return fn.Types(value.Int8, value.Numeric, value.Numeric)
}
func (a *numericMoments) AppendPartial(dst []value.Value) []value.Value {
	sum, _ := a.sum.value()
	sq, _ := a.sq.value()
	if a.nan {
		sum = value.NumericNaN()
	}
	return append(dst, value.NewInt(value.Int8, a.n), sum, sq)
}
func (a *numericMoments) Merge(p []value.Value) error {
	if p[0].Int() == 0 {
		return nil
	}
	a.n += p[0].Int()
	if value.NumericIsNaN(p[1]) {
		a.nan = true
		return nil
	}
	if err := a.sum.add(p[1]); err != nil {
		return err
	}
	return a.sq.add(p[2])
}

func (a *numericMoments) Final(*fn.Ctx) (value.Value, error) {
	sample, root := true, false
	switch a.name {
	case "stddev", "stddev_samp":
		root = true
	case "stddev_pop":
		sample, root = false, true
	case "var_pop":
		sample = false
	}
	if a.n == 0 || sample && a.n == 1 {
		return null, nil
	}
	if a.nan {
		return value.NumericNaN(), nil
	}
	// (n * sum of squares - square of the sum) / (n * (n-1))
	sum, err := a.sum.value()
	if err != nil {
		return null, err
	}
	sq, err := a.sq.value()
	if err != nil {
		return null, err
	}
	n := value.NumericFromInt64(a.n)
	if sum, err = numeric.Mul(sum, sum); err != nil {
		return null, err
	}
	if sq, err = numeric.Mul(n, sq); err != nil {
		return null, err
	}
	top, err := numeric.Sub(sq, sum)
	if err != nil {
		return null, err
	}
	if value.NumericSign(top) <= 0 {
		return value.NumericFromInt64(0), nil
	}
	m := n
	if sample {
		m = value.NumericFromInt64(a.n - 1)
	}
	bottom, err := numeric.Mul(n, m)
	if err != nil {
		return null, err
	}
	v, err := numeric.Div(top, bottom)
	if err != nil || !root {
		return v, err
	}
	// The standard deviation has the same scale as the variance.
	return numeric.SqrtTo(v, value.NumericScale(v))
}
func (a *numericMoments) Size() int { return 32 + a.sum.size() + a.sq.size() }

// regression is the state of the regr_* functions, covar_* and corr over pairs (y, x). It uses the
// method of Youngs and Cramer.
type regression struct {
	name                     string
	n, sx, sxx, sy, syy, sxy float64
}

func newRegression(g fn.Aggregation) fn.Aggregate { return &regression{name: g.Name} }

func (a *regression) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() || args[1].IsNull() {
		return nil
	}
	y, x := args[0].Float(), args[1].Float()
	n0 := a.n
	a.n++
	a.sx += x
	a.sy += y
	if n0 == 0 {
		if math.IsNaN(x) || math.IsInf(x, 0) {
			a.sxx, a.sxy = math.NaN(), math.NaN()
		}
		if math.IsNaN(y) || math.IsInf(y, 0) {
			a.syy, a.sxy = math.NaN(), math.NaN()
		}
		return nil
	}
	tx, ty := x*a.n-a.sx, y*a.n-a.sy
	scale := 1 / (a.n * n0)
	a.sxx += tx * tx * scale
	a.syy += ty * ty * scale
	a.sxy += tx * ty * scale
	return nil
}
func (a *regression) PartialTypes() []value.Type {
	return fn.Types(value.Float8, value.Float8, value.Float8, value.Float8, value.Float8, value.Float8)
}
func (a *regression) AppendPartial(dst []value.Value) []value.Value {
	return append(dst, fn.Float8(a.n), fn.Float8(a.sx), fn.Float8(a.sxx), fn.Float8(a.sy), fn.Float8(a.syy), fn.Float8(a.sxy))
}
func (a *regression) Merge(p []value.Value) error {
	b := regression{n: p[0].Float(), sx: p[1].Float(), sxx: p[2].Float(), sy: p[3].Float(), syy: p[4].Float(), sxy: p[5].Float()}
	switch {
	case b.n == 0:
	case a.n == 0:
		b.name = a.name
		*a = b
	default:
		n := a.n + b.n
		tx, ty := a.sx/a.n-b.sx/b.n, a.sy/a.n-b.sy/b.n
		w := a.n * b.n / n
		a.sxx += b.sxx + w*tx*tx
		a.syy += b.syy + w*ty*ty
		a.sxy += b.sxy + w*tx*ty
		a.n, a.sx, a.sy = n, a.sx+b.sx, a.sy+b.sy
	}
	return nil
}

func (a *regression) Final(*fn.Ctx) (value.Value, error) {
	if a.name == "regr_count" {
		return value.NewInt(value.Int8, int64(a.n)), nil
	}
	if a.n < 1 || a.name == "covar_samp" && a.n < 2 {
		return null, nil
	}
	f := math.NaN()
	switch a.name {
	case "regr_sxx":
		f = a.sxx
	case "regr_syy":
		f = a.syy
	case "regr_sxy":
		f = a.sxy
	case "regr_avgx":
		f = a.sx / a.n
	case "regr_avgy":
		f = a.sy / a.n
	case "covar_pop":
		f = a.sxy / a.n
	case "covar_samp":
		f = a.sxy / (a.n - 1)
	case "corr":
		if a.sxx == 0 || a.syy == 0 {
			return null, nil
		}
		f = a.sxy / math.Sqrt(a.sxx*a.syy)
	case "regr_r2":
		if a.sxx == 0 {
			return null, nil
		}
		if a.syy == 0 {
			f = 1
		} else {
			f = a.sxy * a.sxy / (a.sxx * a.syy)
		}
	case "regr_slope":
		if a.sxx == 0 {
			return null, nil
		}
		f = a.sxy / a.sxx
	case "regr_intercept":
		if a.sxx == 0 {
			return null, nil
		}
		f = (a.sy - a.sx*a.sxy/a.sxx) / a.n
	}
	return fn.Float8(f), nil
}
func (a *regression) Size() int { return 72 }
