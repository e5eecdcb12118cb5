package array

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
	"nodedb.internal/services/sql/value/temporal"
)

func errStepZero() error {
	return dberr.New(dberr.InvalidParameterValue, "step size cannot equal zero")
}

// intSeries generates the integers from next to stop.
type intSeries struct {
	kind             value.Kind
	next, stop, step int64
	done             bool
}

func seriesInt(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	s := &intSeries{kind: args[0].Kind(), next: args[0].Int(), stop: args[1].Int(), step: 1}
	if len(args) > 2 {
		s.step = args[2].Int()
	}
	if s.step == 0 {
		return nil, errStepZero()
	}
	return s, nil
}

func (s *intSeries) Next(_ *fn.Ctx, dst []value.Value) (bool, error) {
	if s.done || s.step > 0 && s.next > s.stop || s.step < 0 && s.next < s.stop {
		return false, nil
	}
	dst[0] = value.NewInt(s.kind, s.next)
	n := s.next + s.step
	if (n > s.next) != (s.step > 0) || !fn.FitsInt(s.kind, n) {
		s.done = true
	}
	s.next = n
	return true, nil
}

// numericSeries generates the numeric values from next to stop.
type numericSeries struct {
	next, stop, step value.Value
	sign             int
}

func seriesNumeric(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	s := &numericSeries{next: args[0], stop: args[1], step: value.NumericFromInt64(1)}
	if len(args) > 2 {
		s.step = args[2]
	}
	for i, v := range args {
		what := []string{"start value", "stop value", "step size"}[i]
		if value.NumericIsNaN(v) {
			return nil, dberr.New(dberr.InvalidParameterValue, "%s cannot be NaN", what)
		}
		if value.NumericIsInf(v, 0) {
			return nil, dberr.New(dberr.InvalidParameterValue, "%s cannot be infinity", what)
		}
	}
	if s.sign = value.NumericSign(s.step); s.sign == 0 {
		return nil, errStepZero()
	}
	return s, nil
}

func (s *numericSeries) Next(_ *fn.Ctx, dst []value.Value) (bool, error) {
	if value.Compare(s.next, s.stop)*s.sign > 0 {
		return false, nil
	}
	dst[0] = s.next
	var err error
	s.next, err = numeric.Add(s.next, s.step)
	return err == nil, err
}

// timeSeries generates the timestamps from next to stop, in steps of an interval.
type timeSeries struct {
	next, stop, step value.Value
	sign             int
}

func seriesTime(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	s := &timeSeries{next: args[0], stop: args[1], step: args[2]}
	zero := value.NewInterval(0, 0, 0)
	if s.sign = value.Compare(s.step, zero); s.sign == 0 {
		return nil, errStepZero()
	}
	return s, nil
}

func (s *timeSeries) Next(c *fn.Ctx, dst []value.Value) (bool, error) {
	if compare.Ints(s.next.Int(), s.stop.Int())*s.sign > 0 {
		return false, nil
	}
	dst[0] = s.next
	if !value.IsFinite(s.next) {
		return false, nil
	}
	var err error
	s.next, err = temporal.AddInterval(s.next, s.step, 1, c.Env)
	return err == nil, err
}
