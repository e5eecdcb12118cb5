package ingest

import (
	"math"
	"strconv"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// convertField returns the values of a field in the type of its column. It rejects the rows whose
// values do not convert exactly.
func (b *Binding) convertField(given *value.Vec, col *catalog.Column) value.Vec {
	if given.Type == col.Type {
		return *given
	}
	var conflict *dberr.Error
	out := value.NewVec(col.Type, given.Len())
	for row := range given.Len() {
		v, exact := convertNumber(given.At(row), col.Type.Kind)
		if !exact {
			if conflict == nil {
				conflict = errConflict(col, given.Type)
			}
			v = value.Value{}
			b.rejectRow(row, conflict)
		}
		out.Append(v)
	}
	return out
}

func errConflict(col *catalog.Column, given value.Type) *dberr.Error {
	return dberr.New(dberr.DatatypeMismatch, "field type conflict: field %q has type %s, and the %s value cannot be converted exactly",
		col.Name, value.FormatType(col.Type), value.FormatType(given))
}

// convertNumber returns v as another kind, and whether that is the same value. Only numbers are converted.
func convertNumber(v value.Value, to value.Kind) (_ value.Value, exact bool) {
	switch v.Kind() {
	case value.Null, to:
		return v, true
	case value.Int8:
		return convertInt(v.Int(), to)
	case value.Float8:
		return convertFloat(v.Float(), to)
	}
	return v, false
}

func convertInt(n int64, to value.Kind) (_ value.Value, exact bool) {
	switch to {
	case value.Int2:
		exact = int64(int16(n)) == n
	case value.Int4:
		exact = int64(int32(n)) == n
	case value.Int8:
		exact = true
	case value.Float4, value.Float8:
		v := value.NewFloat(to, float64(n))
		back, whole := wholeNumber(v.Float())
		return v, whole && back == n
	}
	return value.NewInt(to, n), exact
}

func convertFloat(f float64, to value.Kind) (_ value.Value, exact bool) {
	switch to {
	case value.Int2, value.Int4, value.Int8:
		if n, whole := wholeNumber(f); whole {
			return convertInt(n, to)
		}
	case value.Float4:
		// No binary float is exactly 0.1. A real holds a value exactly if it prints as the same number.
		v := value.NewFloat(to, f)
		if v.Float() == f || math.IsNaN(f) {
			return v, true
		}
		var buf [32]byte
		printed, err := strconv.ParseFloat(string(strconv.AppendFloat(buf[:0], v.Float(), 'e', -1, 32)), 64)
		return v, err == nil && printed == f
	}
	return value.Value{}, false
}

// wholeNumber returns f as an int64, if it is an integer in that range.
func wholeNumber(f float64) (int64, bool) {
	if f != math.Trunc(f) || f < -(1<<63) || f >= 1<<63 {
		return 0, false
	}
	return int64(f), true
}
