package value

import (
	"math"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
	"nodedb.internal/services/sql/value/internal/decimal"
	"nodedb.internal/services/sql/value/timetext"
)

// MaxTimePrecision is the maximum number of fractional digits of a second.
const MaxTimePrecision = 6

// NumericTypmod returns the precision and scale of a numeric type that has a typmod.
func NumericTypmod(t Type) (precision, scale int) {
	m := t.Typmod() - 4
	scale = int(m & 0x7ff)
	if scale >= 1024 {
		scale -= 2048
	}
	return int(m >> 16 & 0xffff), scale
}

// CharTypmodOf returns the typmod of varchar(n) and char(n).
func CharTypmodOf(n int) int32 { return int32(n) + 4 }

// ApplyTypmod coerces v to the typmod of t. It handles varchar(n), char(n), numeric(p,s),
// timestamp(p), interval fields, bit(n), vector(n), and arrays of these. An explicit cast truncates
// a string that is too long, whereas an assignment fails. v must be NULL or have t's kind.
func ApplyTypmod(v Value, t Type, explicit bool) (Value, error) {
	if t.Mod == 0 || v.kind == Null {
		return v, nil
	}
	m := int(t.Typmod())
	switch t.Kind {
	case Varchar, Bpchar:
		return fitChars(v, t, explicit)
	case Numeric:
		p, s := NumericTypmod(t)
		return fitNumeric(v, p, s)
	case Time, Timestamp, Timestamptz:
		if m < MaxTimePrecision && IsFinite(v) {
			v.n = roundUsec(v.n, m)
		}
		return v, nil
	case TimeTZ:
		if m < MaxTimePrecision {
			v.n = roundUsec(v.n, m)
		}
		return v, nil
	case Interval:
		return fitInterval(v, m)
	case Bit:
		n := BitLen(v)
		if n != m && !explicit {
			return Value{}, dberr.New(dberr.StringDataLengthMismatch, "bit string length %d does not match type bit(%d)", n, m)
		}
		return resizeBits(v, m), nil
	case Varbit:
		if BitLen(v) <= m {
			return v, nil
		}
		if !explicit {
			return Value{}, dberr.New(dberr.StringDataRightTruncation, "bit string too long for type bit varying(%d)", m)
		}
		return resizeBits(v, m), nil
	case Vector, HalfVec:
		if n := VectorLen(v); n != m {
			return Value{}, dberr.New(dberr.DataException, "expected %d dimensions, not %d", m, n)
		}
		return v, nil
	case Array:
		elems := ArrayElems(v, nil)
		for i := range elems {
			var err error
			if elems[i], err = ApplyTypmod(elems[i], t.ElemType(), explicit); err != nil {
				return Value{}, err
			}
		}
		return packArray(v.elem, elems, ArrayDims(v)), nil
	}
	return v, nil
}

// fitChars coerces a string to varchar(n) or char(n). Trailing blanks may be truncated even in an
// assignment.
func fitChars(v Value, t Type, explicit bool) (Value, error) {
	n := int(t.Typmod()) - 4
	if len(v.s) > n {
		end, chars := len(v.s), 0
		for i := range v.s {
			if chars == n {
				end = i
				break
			}
			chars++
		}
		if !explicit && strings.TrimRight(v.s[end:], " ") != "" {
			return Value{}, dberr.New(dberr.StringDataRightTruncation, "value too long for type %s", FormatType(t))
		}
		v.s = v.s[:end]
	}
	if t.Kind == Bpchar {
		v.s = padBlanks(v.s, n)
	}
	return v, nil
}

func fitNumeric(v Value, precision, scale int) (Value, error) {
	const message = "numeric field overflow"
	if !NumericIsFinite(v) {
		if NumericIsNaN(v) {
			return v, nil
		}
		return Value{}, dberr.New(dberr.NumericValueOutOfRange, message).
			WithDetail("A field with precision %d, scale %d cannot hold an infinite value.", precision, scale)
	}
	r, err := NumericRound(v, scale)
	if err != nil {
		return Value{}, err
	}
	if NumericSign(r) != 0 {
		if _, exp := NumericLeadingDigits(r, 1); exp+1 > precision-scale {
			limit := "1"
			if precision != scale {
				limit = "10^" + TextOf(NumericFromInt64(int64(precision-scale)), nil)
			}
			return Value{}, dberr.New(dberr.NumericValueOutOfRange, message).
				WithDetail("A field with precision %d, scale %d must round to an absolute value less than %s.",
					precision, scale, limit)
		}
	}
	return r, nil
}

// roundUsec rounds microseconds to p digits of a second, half away from zero.
func roundUsec(usec int64, p int) int64 {
	unit := int64(decimal.Pow10s[MaxTimePrecision-min(max(p, 0), MaxTimePrecision)])
	if usec >= 0 {
		return (usec + unit/2) / unit * unit
	}
	return -((-usec + unit/2) / unit * unit)
}

// fitInterval drops the parts of an interval that the typmod's fields exclude, and rounds to the
// typmod's precision.
func fitInterval(v Value, m int) (Value, error) {
	months, days, usec := IntervalParts(v)
	fields := m >> 16 & timetext.IntervalFullRange
	if fields != timetext.IntervalFullRange {
		switch {
		case fields == timetext.IntervalYear:
			months, days, usec = months/calendar.MonthsPerYear*calendar.MonthsPerYear, 0, 0
		case fields&timetext.IntervalMonth != 0:
			days, usec = 0, 0
		case fields == timetext.IntervalDay:
			usec = 0
		case fields&timetext.IntervalSecond != 0:
		case fields&timetext.IntervalMinute != 0:
			usec -= usec % calendar.UsecPerMin
		case fields&timetext.IntervalHour != 0:
			usec -= usec % calendar.UsecPerHour
		default:
			return Value{}, dberr.New(dberr.Internal, "unrecognized interval typmod: %d", m)
		}
	}
	if p := m & timetext.IntervalFullPrecision; p < MaxTimePrecision {
		if usec > math.MaxInt64-calendar.UsecPerSec || usec < math.MinInt64+calendar.UsecPerSec {
			return Value{}, calendar.ErrIntervalRange()
		}
		usec = roundUsec(usec, p)
	}
	return NewInterval(months, days, usec), nil
}
