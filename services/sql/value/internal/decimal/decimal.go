// Package decimal counts, shifts and rounds the decimal digits of Go numbers. It does not depend on
// value.Value.
package decimal

import (
	"math"
	"math/big"
	"math/bits"

	"nodedb.internal/services/base/dberr"
)

// PostgreSQL's limits of numeric.
const (
	MaxScale     = 16383  // digits after the point
	MaxWhole     = 131072 // digits before the point
	MaxMagnitude = 61300  // size in bytes of the longest coefficient
)

// BaseDigits is the number of decimal digits in one of PostgreSQL's base-10000 digits. Result
// scales depend on it.
const BaseDigits = 4

// ErrOverflow returns the error for a number that exceeds the limits of numeric.
func ErrOverflow() error {
	return dberr.New(dberr.NumericValueOutOfRange, "value overflows numeric format")
}

// Sign returns -1, 0 or 1.
func Sign(n int64) int {
	switch {
	case n < 0:
		return -1
	case n > 0:
		return 1
	}
	return 0
}

// Magnitude returns |n|, which is correct even for math.MinInt64.
func Magnitude(n int64) uint64 {
	if n < 0 {
		return -uint64(n)
	}
	return uint64(n)
}

// Pow10s are the powers of ten that fit a uint64.
var Pow10s = func() (p [20]uint64) {
	p[0] = 1
	for i := 1; i < len(p); i++ {
		p[i] = p[i-1] * 10
	}
	return
}()

// BigPow10 returns 10^n.
func BigPow10(n int) *big.Int {
	if n < len(Pow10s) {
		return new(big.Int).SetUint64(Pow10s[n])
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

// Digits64 returns the number of decimal digits in u, or 0 if u is 0.
func Digits64(u uint64) int {
	n := bits.Len64(u) * 1233 >> 12 // log10(2) = 0.30103
	if n < len(Pow10s) && u >= Pow10s[n] {
		n++
	}
	return n
}

// Digits returns the number of decimal digits in |x|, or 0 if x is 0.
func Digits(x *big.Int) int {
	if x.IsUint64() {
		return Digits64(x.Uint64())
	}
	// The estimate is at most one too low.
	n := int(float64(x.BitLen()-1) * math.Log10(2))
	if x.CmpAbs(BigPow10(n)) >= 0 {
		n++
	}
	if x.CmpAbs(BigPow10(n)) >= 0 {
		n++
	}
	return n
}

// ErrDivisionByZero returns the error for division by zero.
func ErrDivisionByZero() error { return dberr.New(dberr.DivisionByZero, "division by zero") }

// Rescale returns n * 10^by if that fits.
func Rescale(n int64, by int) (int64, bool) {
	if by >= 19 {
		return 0, n == 0
	}
	hi, lo := bits.Mul64(Magnitude(n), Pow10s[by])
	if hi != 0 || lo > math.MaxInt64 {
		return 0, false
	}
	if n < 0 {
		return -int64(lo), true
	}
	return int64(lo), true
}

// QuoRound returns x / y rounded half away from zero. x may be changed.
func QuoRound(x, y *big.Int) *big.Int {
	r := new(big.Int)
	s := x.Sign() * y.Sign()
	x.QuoRem(x, y, r)
	if r.Lsh(r, 1).CmpAbs(y) >= 0 {
		x.Add(x, big.NewInt(int64(s)))
	}
	return x
}
