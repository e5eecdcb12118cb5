package pgwire

import (
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

// decodeParam decodes a parameter that is not NULL.
func decodeParam(t value.Type, format int16, raw []byte, env *value.Env, cs *charset.Charset) (value.Value, error) {
	if format != 0 && format != 1 {
		return value.Value{}, errFormatCode(format)
	}
	if n, ok := decodeIntegerFast(t.Kind, format, raw); ok {
		return value.NewInt(t.Kind, n), nil
	}
	if format == 0 || t.Kind.Textual() {
		var err error
		if raw, err = cs.Text(raw); err != nil {
			return value.Value{}, err
		}
	}
	if format == 1 && t.Ref != 0 { // only the gateway can decode user-defined types
		switch {
		case t.Kind.Textual():
			return value.NewText(string(raw)), nil
		case cs.Converts():
			return value.Value{}, errBinaryArray(cs)
		}
		return value.NewString(value.Bytea, string(raw)), nil
	}
	if format == 1 {
		switch {
		case t.Kind == value.Text || t.Kind == value.Unknown || t.Kind == value.Null:
			return value.NewText(string(raw)), nil
		case t.Kind == value.Array && t.Elem.Textual() && cs.Converts():
			return value.Value{}, errBinaryArray(cs)
		}
		return value.ParseBinary(t, raw)
	}
	return listener.TextParam(t, string(raw), env)
}

func errBinaryArray(cs *charset.Charset) error {
	return dberr.New(dberr.FeatureNotSupported, "text in a binary array cannot be converted to or from encoding %s", cs.Name()).
		WithHint("Set client_encoding to UTF8, or use the text format.")
}

// decodeIntegerFast is a fast path for the common forms of an integer. It returns false for anything else,
// including invalid input, which package value then handles.
func decodeIntegerFast(k value.Kind, format int16, raw []byte) (int64, bool) {
	size := 0
	switch k {
	case value.Int2:
		size = 2
	case value.Int4:
		size = 4
	case value.Int8:
		size = 8
	default:
		return 0, false
	}
	if format == 1 {
		if len(raw) != size {
			return 0, false
		}
		var n uint64
		for _, b := range raw {
			n = n<<8 | uint64(b)
		}
		shift := 64 - 8*size
		return int64(n<<shift) >> shift, true
	}
	// A number with fewer digits than the type's maximum cannot overflow.
	digits, negative := raw, false
	if len(raw) > 0 && raw[0] == '-' {
		digits, negative = raw[1:], true
	}
	if len(digits) == 0 || len(digits) > [...]int{2: 4, 4: 9, 8: 18}[size] {
		return 0, false
	}
	var n int64
	for _, ch := range digits {
		if ch < '0' || ch > '9' {
			return 0, false
		}
		n = 10*n + int64(ch-'0')
	}
	if negative {
		n = -n
	}
	return n, true
}
