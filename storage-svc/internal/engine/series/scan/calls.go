package scan

import (
	"math"
	"slices"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

// function is an aggregate that the aggregator computes.
type function uint8

const (
	countRows function = iota
	minTime
	maxTime
	// The following functions take a field.
	countValues
	sumValues
	averageValues
	minValue
	maxValue
	firstValue
	lastValue
)

var fieldFunctions = map[string]function{
	"count": countValues, "sum": sumValues, "avg": averageValues, "min": minValue, "max": maxValue, "first": firstValue, "last": lastValue,
}

type call struct {
	function function
	field    int // the position in layout.fields
	kind     value.Kind
}

// recognizeCall returns false for an aggregate that the aggregator does not compute.
func (l *layout) recognizeCall(a *expr.AggCall) (call, bool) {
	f := expr.Lookup(a.Func)
	if f == nil || a.Distinct || a.Filter != nil || len(a.OrderBy) > 0 {
		return call{}, false
	}
	named, known := fieldFunctions[f.Name]
	if !known || len(a.Args) == 0 {
		return call{function: countRows}, known && named == countValues
	}
	if len(a.Args) == 1 && l.hasRole(a.Args[0], timeRole) {
		at := slices.Index([]function{countValues, minValue, maxValue}, named)
		return call{function: [...]function{countRows, minTime, maxTime}[max(at, 0)]}, at >= 0
	}
	if !l.hasRole(a.Args[0], fieldRole) {
		return call{}, false
	}
	index := a.Args[0].(*expr.Column).Index
	c := call{function: named, field: l.columns[index].field, kind: l.types[index].Kind}
	switch named {
	case countValues:
		return c, true
	case firstValue, lastValue:
		return c, c.kind.IsFixed() && len(a.Args) == 2 && l.hasRole(a.Args[1], timeRole)
	case sumValues:
		if c.kind == value.Float4 { // SQL rounds this sum to a float4 after every row.
			return c, false
		}
	}
	return c, slices.Contains([]value.Kind{value.Int2, value.Int4, value.Int8, value.Float4, value.Float8}, c.kind)
}

// appendPartial appends the partial state of a call, in the form that package aggregate merges.
// Types starts with the types of that state.
func (c call) appendPartial(dst []value.Value, g *group, fields []fieldState, types []value.Type) ([]value.Value, error) {
	timestamp := func(nanos int64) value.Value {
		if g.rows == 0 {
			return value.Value{}
		}
		return value.NewInt(value.Timestamptz, series.ToSQL(nanos))
	}
	switch c.function {
	case countRows:
		return append(dst, value.NewInt(value.Int8, g.rows)), nil
	case minTime:
		return append(dst, timestamp(g.first)), nil
	case maxTime:
		return append(dst, timestamp(g.last)), nil
	}
	f := &fields[c.field]
	switch c.function {
	case countValues:
		return append(dst, value.NewInt(value.Int8, f.Count)), nil
	case minValue:
		return append(dst, optional{f.Min, f.Count > 0}.value(c.kind)), nil
	case maxValue:
		return append(dst, optional{f.Max, f.Count > 0}.value(c.kind)), nil
	case firstValue:
		return append(dst, f.first.value(c.kind), timestamp(g.first)), nil
	case lastValue:
		return append(dst, f.last.value(c.kind), timestamp(g.last)), nil
	case sumValues:
		if f.Count == 0 {
			return append(dst, value.Value{}), nil
		}
		sum, err := sumOf(&f.Summary, types[0].Kind)
		return append(dst, sum), err
	}
	sum, err := sumOf(&f.Summary, types[1].Kind)
	if codec.ClassOf(c.kind) == codec.Float {
		// The third value is the sum of squared deviations, which an average does not use.
		return append(dst, fn.Float8(float64(f.Count)), sum, fn.Float8(0)), err
	}
	return append(dst, value.NewInt(value.Int8, f.Count), sum), err
}

// sumOf returns the sum of a summary as a float8, an int8 or a numeric.
func sumOf(s *codec.Summary, kind value.Kind) (value.Value, error) {
	sum, fits := s.IntSum()
	switch {
	case kind == value.Float8 && s.Overflowed():
		return value.Value{}, fn.ErrFloatOverflow()
	case kind == value.Float8:
		return fn.Float8(s.FloatSum), nil
	case kind == value.Int8 && !fits:
		return value.Value{}, fn.OutOfRange(value.Int8)
	case kind == value.Int8:
		return value.NewInt(value.Int8, sum), nil
	case fits:
		return value.NumericFromInt64(sum), nil
	}
	wide := value.NumericFromInt64(s.SumHigh)
	for _, half := range [...]uint64{s.SumLow >> 32, s.SumLow & math.MaxUint32} {
		shifted, err := numeric.Mul(wide, value.NumericFromInt64(1<<32))
		if err == nil {
			wide, err = numeric.Add(shifted, value.NumericFromInt64(int64(half)))
		}
		if err != nil {
			return value.Value{}, err
		}
	}
	return wide, nil
}

// optional is a value of a numeric column. The zero value is NULL.
type optional struct {
	bits    int64
	present bool
}

func (o optional) value(kind value.Kind) value.Value {
	if !o.present {
		return value.Value{}
	}
	return value.NewInt(kind, o.bits)
}
