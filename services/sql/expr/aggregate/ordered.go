package aggregate

import (
	"math"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/temporal"
)

// orderedSet is the state of the ordered-set aggregates (WITHIN GROUP). It collects the values and
// sorts them at the end. The direct argument is taken from the first row.
type orderedSet struct {
	fn.Whole
	name   string
	typ    value.Type
	desc   bool
	direct value.Value
	any    bool
	vals   []value.Value
	size   int
}

func newOrderedSet(g fn.Aggregation) fn.Aggregate {
	s := &orderedSet{name: g.Name, typ: g.Ret, desc: g.Desc}
	// The direct argument is needed even if there are no rows.
	if g.Last != nil {
		s.direct = *g.Last
	}
	return s
}

func (s *orderedSet) Add(_ *fn.Ctx, args []value.Value) error {
	v := args[len(args)-1]
	if !s.any && len(args) > 1 {
		s.direct = args[0].Clone()
	}
	s.any = true
	if v.IsNull() {
		return nil
	}
	s.vals = append(s.vals, v.Clone())
	s.size += v.Size()
	return nil
}

func (s *orderedSet) Size() int { return 128 + s.size }

func (s *orderedSet) Final(c *fn.Ctx) (value.Value, error) {
	fractions, list, err := s.readFractions()
	if err != nil {
		return null, err
	}
	if len(s.vals) == 0 {
		return null, nil
	}
	order := compare.Order(s.vals[0].Type())
	slices.SortStableFunc(s.vals, func(a, b value.Value) int {
		if s.desc {
			return order(b, a)
		}
		return order(a, b)
	})
	if s.name == "mode" {
		return s.mode(order), nil
	}
	out := make([]value.Value, len(fractions))
	for i, f := range fractions {
		if math.IsNaN(f) {
			continue
		}
		if s.name == "percentile_disc" {
			out[i] = s.vals[max(int(math.Ceil(f*float64(len(s.vals)))), 1)-1]
			continue
		}
		if out[i], err = s.continuousPercentile(f); err != nil {
			return null, err
		}
	}
	if list {
		elem := s.typ.ElemType()
		if len(out) == 0 {
			return value.NewArray(elem, nil), nil
		}
		return value.NewArrayDims(elem, out, value.ArrayDims(s.direct))
	}
	return out[0], nil
}

// readFractions reads the direct argument of a percentile aggregate. A NULL fraction is returned as
// NaN.
func (s *orderedSet) readFractions() (fs []float64, list bool, err error) {
	if s.name == "mode" {
		return nil, false, nil
	}
	vals := []value.Value{s.direct}
	if s.direct.Kind() == value.Array {
		vals, list = value.ArrayElems(s.direct, nil), true
	}
	for _, v := range vals {
		f := math.NaN()
		if !v.IsNull() {
			if f = v.Float(); !(f >= 0 && f <= 1) {
				return nil, false, dberr.New(dberr.NumericValueOutOfRange, "percentile value %s is not between 0 and 1", value.TextOf(v, nil))
			}
		}
		fs = append(fs, f)
	}
	return fs, list, nil
}

func (s *orderedSet) mode(order func(a, b value.Value) int) value.Value {
	best, most := s.vals[0], 0
	for i := 0; i < len(s.vals); {
		j := i + 1
		for j < len(s.vals) && order(s.vals[i], s.vals[j]) == 0 {
			j++
		}
		if j-i > most {
			best, most = s.vals[i], j-i
		}
		i = j
	}
	return best
}

// continuousPercentile computes percentile_cont by interpolating between the two values on either side of
// fraction f.
func (s *orderedSet) continuousPercentile(f float64) (value.Value, error) {
	at := f * float64(len(s.vals)-1)
	lo, hi := int(math.Floor(at)), int(math.Ceil(at))
	a, b := s.vals[lo], s.vals[hi]
	if lo == hi {
		return a, nil
	}
	part := at - float64(lo)
	if a.Kind() == value.Interval {
		d, err := temporal.IntervalSub(b, a)
		if err != nil {
			return null, err
		}
		if d, err = temporal.IntervalMul(d, part); err != nil {
			return null, err
		}
		return temporal.IntervalAdd(d, a)
	}
	return fn.Float8(a.Float() + part*(b.Float()-a.Float())), nil
}
