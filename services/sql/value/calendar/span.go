package calendar

import (
	"math"
	"math/bits"

	"nodedb.internal/services/sql/value/internal/decimal"
)

// Sum accumulates the parts of an interval and detects overflow.
type Sum struct {
	Years, Months, Days, Usec int64
	Overflow                  bool
}

// Add adds n to *to and records any overflow. The limit is 64 bits if wide is set, and 32 bits
// otherwise.
func (p *Sum) Add(to *int64, n int64, wide bool) {
	sum := *to + n
	if (*to^sum)&(n^sum) < 0 || !wide && int64(int32(sum)) != sum {
		p.Overflow = true
		return
	}
	*to = sum
}

// Scaled adds n * unit to *to, and sets Overflow if the result is out of range.
func (p *Sum) Scaled(to *int64, n, unit int64, wide bool) {
	hi, lo := bits.Mul64(decimal.Magnitude(n), uint64(unit))
	switch {
	case hi != 0 || lo > math.MaxInt64 && (n >= 0 || lo > 1<<63):
		p.Overflow = true
	case n < 0:
		p.Add(to, int64(-lo), wide)
	default:
		p.Add(to, int64(lo), wide)
	}
}
