package vector

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// vectorAvg averages vectors, or adds them up if sum is set.
type vectorAvg struct {
	kind  value.Kind
	sum   bool
	n     float64
	total []float64
}

func startAggregate(k value.Kind) fn.Start {
	return func(g fn.Aggregation) fn.Aggregate { return &vectorAvg{kind: k, sum: g.Name == "sum"} }
}

func (a *vectorAvg) Add(_ *fn.Ctx, args []value.Value) error {
	v := args[0]
	if v.IsNull() {
		return nil
	}
	if a.total == nil {
		a.total = make([]float64, value.VectorLen(v))
	}
	if len(a.total) != value.VectorLen(v) {
		return dberr.New(dberr.DataException, "expected %d dimensions, not %d", len(a.total), value.VectorLen(v))
	}
	a.n++
	for i := range a.total {
		a.total[i] += float64(value.VectorAt(v, i))
	}
	return nil
}

func (a *vectorAvg) PartialTypes() []value.Type {
	return []value.Type{value.Of(value.Float8), value.ArrayOf(value.Float8)}
}

func (a *vectorAvg) AppendPartial(dst []value.Value) []value.Value {
	elems := make([]value.Value, len(a.total))
	for i, x := range a.total {
		elems[i] = fn.Float8(x)
	}
	return append(dst, fn.Float8(a.n), value.NewArray(value.Of(value.Float8), elems))
}

func (a *vectorAvg) Merge(p []value.Value) error {
	if p[0].Float() == 0 {
		return nil
	}
	n := value.ArrayLen(p[1])
	if a.total == nil {
		a.total = make([]float64, n)
	}
	if len(a.total) != n {
		return dberr.New(dberr.DataException, "expected %d dimensions, not %d", len(a.total), n)
	}
	a.n += p[0].Float()
	for i := range a.total {
		a.total[i] += value.ArrayElem(p[1], i).Float()
	}
	return nil
}

func (a *vectorAvg) Final(*fn.Ctx) (value.Value, error) {
	if a.n == 0 {
		return null, nil
	}
	xs := make([]float32, len(a.total))
	for i, x := range a.total {
		if !a.sum {
			x /= a.n
		}
		xs[i] = float32(x)
	}
	return newVector(a.kind, xs)
}

func (a *vectorAvg) Size() int { return 48 + 8*cap(a.total) }
