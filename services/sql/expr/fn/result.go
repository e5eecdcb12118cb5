package fn

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Int4 returns n as an int4. The caller guarantees that n is in range.
func Int4(n int) value.Value { return value.NewInt(value.Int4, int64(n)) }

// Float8 returns a float8.
func Float8(f float64) value.Value { return value.NewFloat(value.Float8, f) }

// Name returns s as a value of type name, truncated to the maximum length.
func Name(s string) value.Value { return value.NewString(value.Name, value.TruncateName(s)) }

// Int returns n as an integer of kind k, or the overflow error.
func Int(k value.Kind, n int64) (value.Value, error) {
	if !FitsInt(k, n) {
		return value.Value{}, OutOfRange(k)
	}
	return value.NewInt(k, n), nil
}

// FitsInt reports whether n is in the range of integer kind k.
func FitsInt(k value.Kind, n int64) bool {
	switch k {
	case value.Int2:
		return n == int64(int16(n))
	case value.Int4:
		return n == int64(int32(n))
	}
	return true
}

// OutOfRange returns the error for a value that does not fit in integer kind k.
func OutOfRange(k value.Kind) error {
	return dberr.New(dberr.NumericValueOutOfRange, "%s out of range", value.FormatType(value.Of(k)))
}

// MaxString is the maximum size, in bytes, of a string that a function builds.
const MaxString = 256 << 20

// ErrTooLong returns the error for a string longer than MaxString.
func ErrTooLong() error {
	return dberr.New(dberr.ProgramLimitExceeded, "requested length too large")
}

// ErrDivisionByZero returns the error for division or modulo by zero.
func ErrDivisionByZero() error { return dberr.New(dberr.DivisionByZero, "division by zero") }

// ErrFloatOverflow returns the error for a float result that overflowed to infinity.
func ErrFloatOverflow() error {
	return dberr.New(dberr.NumericValueOutOfRange, "value out of range: overflow")
}

// ErrFloatUnderflow returns the error for a float result that underflowed to zero.
func ErrFloatUnderflow() error {
	return dberr.New(dberr.NumericValueOutOfRange, "value out of range: underflow")
}

// ErrNoSession returns the error for a function that only a gateway can evaluate.
func ErrNoSession(what string) error {
	return dberr.New(dberr.FeatureNotSupported, "%s cannot be evaluated here", what)
}
