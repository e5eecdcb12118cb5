package streamview

import (
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

// This file updates the states of aggregates. Each rule either gives the state that the query would give,
// or reports that the group must be recomputed.

// subtracts reports whether the rows of a term count negatively.
func (e effect) subtracts() bool { return e == loss || e == overcount }

// mergeGroup returns the state of a group after some changes. The state is nil if the group has no rows, and
// so is old. It returns false if the group must be recomputed.
func mergeGroup(shape *planner.StreamingShape, old []value.Value, partials []partial) (state []value.Value, ok bool) {
	if old == nil && len(partials) == 1 && partials[0].effect == gain {
		return partials[0].state, true
	}
	if state = slices.Clone(old); old == nil {
		state = make([]value.Value, len(partials[0].state))
		copy(state, partials[0].state[:shape.Keys])
	}
	at := shape.Keys
	if mergeCount(state, partials, at) == 0 {
		return nil, shape.Keys > 0 // Without GROUP BY, the group remains.
	}
	at++
	for _, a := range shape.Aggregates {
		switch ok = false; a.Rule {
		case planner.Counted:
			mergeCount(state, partials, at)
			ok = true
		case planner.Least:
			ok = mergeExtreme(state, partials, at, -1)
		case planner.Greatest:
			ok = mergeExtreme(state, partials, at, +1)
		case planner.ExactSum:
			ok = mergeExactSum(state[:at+a.Width], partials, at)
		case planner.FloatSum:
			ok = mergeFloatSum(state, partials, at)
		}
		if at += a.Width; !ok {
			return nil, false
		}
	}
	return state, true
}

// mergeCount updates the bigint at a position of the state and returns it. NULL counts as 0.
func mergeCount(state []value.Value, partials []partial, at int) int64 {
	n := state[at].Int()
	for _, p := range partials {
		if p.effect.subtracts() {
			n -= p.state[at].Int()
		} else {
			n += p.state[at].Int()
		}
	}
	state[at] = value.NewInt(value.Int8, n)
	return n
}

// mergeExtreme updates a minimum if direction is -1, and a maximum if it is +1. It fails if the extreme
// may have been lost and no gained value takes its place.
func mergeExtreme(state []value.Value, partials []partial, at, direction int) bool {
	reaches := func(v, extreme value.Value) bool {
		return !v.IsNull() && (extreme.IsNull() || value.Compare(v, extreme)*direction >= 0)
	}
	old, replaced, lost := state[at], false, false
	for _, p := range partials {
		switch v := p.state[at]; {
		case p.effect == gain && reaches(v, state[at]):
			state[at], replaced = v, true
		case p.effect == loss && !old.IsNull() && reaches(v, old):
			lost = true
		}
	}
	return replaced || !lost
}

// mergeExactSum updates a sum of integers or numerics, whose state is state[at:].
//
// NaN and infinity cannot be subtracted. A sum also has the highest scale among its inputs, which falls when
// the last input with that scale is lost. One must remain if the sum of the scales is higher than all inputs
// could reach with a lower scale. That always holds for a column with a declared scale.
func mergeExactSum(state []value.Value, partials []partial, at int) bool {
	sum, lostScale := asNumeric(state[at]), 0
	for _, p := range partials {
		v := asNumeric(p.state[at])
		if p.effect.subtracts() {
			if !value.NumericIsFinite(v) {
				return false
			}
			v, lostScale = value.NumericNeg(v), max(lostScale, value.NumericScale(v))
		}
		var err error
		if sum, err = numeric.Add(sum, v); err != nil {
			return false
		}
	}
	count := mergeCount(state, partials, at+1)
	if state[at] = sum; count == 0 {
		state[at] = value.Value{}
	}
	if len(state) == at+2 { // The inputs are integers.
		return true
	}
	scales := mergeCount(state, partials, at+2)
	if count == 0 || lostScale == 0 || !value.NumericIsFinite(sum) {
		return true
	}
	scale := value.NumericScale(sum)
	return lostScale < scale || scales > count*int64(scale-1)
}

// asNumeric converts a sum to numeric. NULL becomes 0.
func asNumeric(v value.Value) value.Value {
	if v.Kind() == value.Numeric {
		return v
	}
	return value.NumericFromInt64(v.Int())
}

// mergeFloatSum updates a sum of floating-point numbers. It fails if an input was lost, because rounding makes
// subtraction inexact. It also fails on overflow, so that the query can report the error.
func mergeFloatSum(state []value.Value, partials []partial, at int) bool {
	for _, p := range partials {
		switch sum, v := state[at], p.state[at]; {
		case v.IsNull():
		case p.effect != gain:
			return false
		case sum.IsNull():
			state[at] = v
		default:
			total := sum.Float() + v.Float()
			if v.Kind() == value.Float4 {
				total = float64(float32(total))
			}
			if math.IsInf(total, 0) && !math.IsInf(sum.Float(), 0) {
				return false
			}
			state[at] = value.NewFloat(v.Kind(), total)
		}
	}
	mergeCount(state, partials, at+1)
	return true
}

// resultsOf returns the key of a group, followed by the results of its aggregates.
func resultsOf(shape *planner.StreamingShape, state []value.Value) (row []value.Value, err error) {
	row = append(make([]value.Value, 0, len(state)), state[:shape.Keys]...)
	at := shape.Keys + 1
	for _, a := range shape.Aggregates {
		v := state[at]
		switch {
		case v.IsNull():
		case a.Rule == planner.FloatSum && a.Average:
			v = value.NewFloat(value.Float8, v.Float()/float64(state[at+1].Int()))
		case a.Rule != planner.ExactSum:
		case a.Average:
			v, err = numeric.Div(asNumeric(v), asNumeric(state[at+1]))
		case a.Type.Kind == value.Int8:
			var n int64
			n, err = value.NumericToInt64(asNumeric(v), "bigint")
			v = value.NewInt(value.Int8, n)
		}
		if err != nil {
			return nil, err
		}
		row, at = append(row, v), at+a.Width
	}
	return row, nil
}
