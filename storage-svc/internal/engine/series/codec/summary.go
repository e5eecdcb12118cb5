package codec

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// Summary aggregates the values of a numeric column that are not NULL. The zero value
// summarizes no values. Floats are ordered as in SQL, where NaN is the greatest.
type Summary struct {
	Count int64
	// Min and Max are represented like Column.Values.
	Min, Max int64
	// FloatSum is the sum of a Float column.
	FloatSum float64
	// SumHigh and SumLow are the 128-bit sum of an Int column.
	SumHigh int64
	SumLow  uint64
}

// Add includes the rows [from, to) of c. Of a Text column it only counts the values.
func (s *Summary) Add(c *Column, from, to int) {
	for from < to {
		end := to
		if len(c.Nulls) > 0 {
			for end = from; end < to && !c.Nulls[end]; {
				end++
			}
		}
		switch {
		case end == from:
		case c.Class == Float:
			s.Merge(summarizeFloats(c.Values[from:end]), Float)
		case c.Class == Int:
			s.Merge(summarizeInts(c.Values[from:end]), Int)
		default:
			s.Count += int64(end - from)
		}
		from = end + 1
	}
}

// Merge includes the values of another summary, which must have at least one.
func (s *Summary) Merge(other Summary, class Class) {
	if s.Count == 0 {
		*s = other
		return
	}
	s.Count += other.Count
	if class == Int {
		var carry uint64
		s.SumLow, carry = bits.Add64(s.SumLow, other.SumLow, 0)
		s.SumHigh += other.SumHigh + int64(carry)
		s.Min, s.Max = min(s.Min, other.Min), max(s.Max, other.Max)
		return
	}
	s.FloatSum += other.FloatSum
	if low := toFloat(s.Min); toFloat(other.Min) < low || math.IsNaN(low) {
		s.Min = other.Min
	}
	if high := toFloat(other.Max); high > toFloat(s.Max) || math.IsNaN(high) {
		s.Max = other.Max
	}
}

// IntSum returns the sum of an Int column, and false if it does not fit 64 bits.
func (s *Summary) IntSum() (int64, bool) { return int64(s.SumLow), s.SumHigh == int64(s.SumLow)>>63 }

// Overflowed reports whether finite floats have added up to a sum that is not finite.
func (s *Summary) Overflowed() bool {
	return !isFinite(s.FloatSum) && isFinite(toFloat(s.Min)) && isFinite(toFloat(s.Max))
}

func isFinite(f float64) bool { return f-f == 0 }

func toFloat(pattern int64) float64 { return math.Float64frombits(uint64(pattern)) }

func summarizeInts(values []int64) Summary {
	s := Summary{Count: int64(len(values)), Min: values[0], Max: values[0]}
	for _, v := range values {
		var carry uint64
		s.SumLow, carry = bits.Add64(s.SumLow, uint64(v), 0)
		s.SumHigh += v>>63 + int64(carry)
		s.Min, s.Max = min(s.Min, v), max(s.Max, v)
	}
	return s
}

func summarizeFloats(patterns []int64) Summary {
	sum := math.Float64frombits(uint64(patterns[0]))
	low, high := sum, sum
	for _, pattern := range patterns[1:] {
		f := math.Float64frombits(uint64(pattern))
		sum += f
		if f < low || low != low {
			low = f
		}
		if f > high || f != f {
			high = f
		}
	}
	return Summary{Count: int64(len(patterns)), Min: int64(math.Float64bits(low)), Max: int64(math.Float64bits(high)), FloatSum: sum}
}

// Header is the stored summary of a column that has no NULLs.
type Header struct {
	Summary
	// First and Last are the values of the first row and the last row.
	First, Last int64
}

const summaryBytes = 5 * 8

// encodeSummary returns the stored summary of a numeric column without NULLs. It fails if the
// sum does not fit 64 bits.
func encodeSummary(c *Column) (encoded [summaryBytes]byte, ok bool) {
	var s Summary
	s.Add(c, 0, c.Len())
	sum, ok := s.IntSum()
	if c.Class == Float {
		sum = int64(math.Float64bits(s.FloatSum))
	}
	for i, n := range [...]int64{s.Min, s.Max, sum, c.Values[0], c.Values[c.Len()-1]} {
		binary.LittleEndian.PutUint64(encoded[8*i:], uint64(n))
	}
	return encoded, ok
}

// ReadHeader returns the summary of an encoded column, and false if it has none.
func ReadHeader(p []byte, class Class, rows int) (Header, bool) {
	if len(p) <= summaryBytes || p[0] != summaryFlag || class == Text {
		return Header{}, false
	}
	var words [5]int64
	for i := range words {
		words[i] = int64(binary.LittleEndian.Uint64(p[1+8*i:]))
	}
	h := Header{Summary: Summary{Count: int64(rows), Min: words[0], Max: words[1]}, First: words[3], Last: words[4]}
	if class == Float {
		h.FloatSum = toFloat(words[2])
	} else {
		h.SumHigh, h.SumLow = words[2]>>63, uint64(words[2])
	}
	return h, true
}
