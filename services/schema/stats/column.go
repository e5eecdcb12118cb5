package stats

import (
	"math"
	"slices"

	"nodedb.internal/services/sql/value"
)

// Column holds the statistics of a column. A share is a fraction of all rows of the table.
type Column struct {
	Nulls    float64 // the fraction of rows that are NULL
	Distinct float64 // the number of distinct values, excluding NULL

	steps []step  // common values and histogram bounds, ascending
	other float64 // the fraction of rows that have any one uncommon value
	edge  float64 // assumed share beyond either end of the steps, because keys grow
}

// step is a value that occurs in the column, together with its position in the distribution.
type step struct {
	v            value.Value
	below, equal float64 // fractions of rows; equal is 0 unless the value is common
}

// Equal returns the estimated fraction of rows whose value equals v. v must not be NULL.
func (c *Column) Equal(v value.Value) float64 {
	if c.isComparable(v) {
		if i, found := c.findStep(v); found && c.steps[i].equal > 0 {
			return c.steps[i].equal
		}
	}
	return c.other
}

// Below returns the estimated fraction of rows whose value is less than v. v must not be NULL.
func (c *Column) Below(v value.Value) float64 {
	all := 1 - c.Nulls
	if !c.isComparable(v) {
		return all / 2
	}
	var share float64
	switch i, found := c.findStep(v); {
	case found:
		share = c.steps[i].below
	case i == len(c.steps):
		share = all
	case i > 0:
		low, high := &c.steps[i-1], &c.steps[i]
		from := low.below + low.equal
		share = from + (high.below-from)*relativePosition(low.v, v, high.v)
	}
	return c.edge*all + share*(1-2*c.edge)
}

func (c *Column) findStep(v value.Value) (int, bool) {
	return slices.BinarySearchFunc(c.steps, v, func(s step, v value.Value) int { return value.Compare(s.v, v) })
}

// isComparable reports whether v can be compared with the steps.
func (c *Column) isComparable(v value.Value) bool {
	return len(c.steps) > 0 && kindFamily(c.steps[0].v.Kind()) == kindFamily(v.Kind())
}

// kindFamily maps kinds with the same representation to one kind.
func kindFamily(k value.Kind) value.Kind {
	switch k {
	case value.Int2, value.Int4:
		return value.Int8
	case value.Float4:
		return value.Float8
	case value.Varchar, value.Bpchar, value.Name:
		return value.Text
	case value.Timestamptz:
		return value.Timestamp
	}
	return k
}

// relativePosition returns the relative position of v between low and high, from 0 to 1.
func relativePosition(low, v, high value.Value) float64 {
	a, b := low.Str(), high.Str()
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	from := numericPosition(low, same)
	f := (numericPosition(v, same) - from) / (numericPosition(high, same) - from)
	if math.IsNaN(f) {
		return 0.5
	}
	return min(max(f, 0), 1)
}

// numericPosition maps a value to a number for interpolation, ignoring the first skip bytes of a string.
// It returns NaN if the type has no such mapping.
func numericPosition(v value.Value, skip int) float64 {
	switch k := kindFamily(v.Kind()); {
	case k == value.Float8:
		return v.Float()
	case k == value.Numeric:
		return value.NumericToFloat(v)
	case k.IsFixed():
		return float64(v.Int())
	case k == value.Text || k == value.Bytea || k == value.UUID:
		s, f := v.Str(), 0.0
		for i := min(len(s), skip+6) - 1; i >= skip; i-- {
			f = (f + float64(s[i])) / 256
		}
		return f
	}
	return math.NaN()
}

// Bounds returns the lowest and the highest sampled value. Both are NULL if there is none.
func (c *Column) Bounds() (low, high value.Value) {
	if len(c.steps) == 0 {
		return low, high
	}
	return c.steps[0].v, c.steps[len(c.steps)-1].v
}
