package fn

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Int4 returns an int4 that is known to fit.
func Int4(n int) value.Value { return value.NewInt(value.Int4, int64(n)) }

// Float8 returns a float8.
func Float8(f float64) value.Value { return value.NewFloat(value.Float8, f) }

// Name returns a name, cut to the length of one.
func Name(s string) value.Value { return value.NewString(value.Name, value.TruncateName(s)) }

// Int returns n as an integer of kind k, or the overflow error.
func Int(k value.Kind, n int64) (value.Value, error) {
	if !FitsInt(k, n) {
		return value.Value{}, OutOfRange(k)
	}
	return value.NewInt(k, n), nil
}

// FitsInt reports whether integer kind k holds n.
func FitsInt(k value.Kind, n int64) bool {
	switch k {
	case value.Int2:
		return n == int64(int16(n))
	case value.Int4:
		return n == int64(int32(n))
	}
	return true
}

// OutOfRange is the error of an integer type that a value does not fit in.
func OutOfRange(k value.Kind) error {
	return dberr.New(dberr.NumericValueOutOfRange, "%s out of range", value.FormatType(value.Of(k)))
}

// MaxString bounds the strings that functions build, in bytes.
const MaxString = 256 << 20

// ErrTooLong is the error of a string beyond MaxString.
func ErrTooLong() error {
	return dberr.New(dberr.ProgramLimitExceeded, "requested length too large")
}

// ErrDivisionByZero is the error of /, % and their kin.
func ErrDivisionByZero() error { return dberr.New(dberr.DivisionByZero, "division by zero") }

// ErrFloatOverflow is the error of a float that became infinite.
func ErrFloatOverflow() error {
	return dberr.New(dberr.NumericValueOutOfRange, "value out of range: overflow")
}

// ErrFloatUnderflow is the error of a float that became zero.
func ErrFloatUnderflow() error {
	return dberr.New(dberr.NumericValueOutOfRange, "value out of range: underflow")
}

// ErrNoSession is the answer where only a gateway could tell.
func ErrNoSession(what string) error {
	return dberr.New(dberr.FeatureNotSupported, "%s cannot be evaluated here", what)
}
