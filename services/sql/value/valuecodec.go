package value

import (
	"encoding/binary"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// AppendValue appends v, which may be NULL, together with its type. It writes the type as far as
// the value records it, without a typmod. A fixed kind follows as 8 big-endian bytes, and any other
// kind as a uvarint length and the cell.
func AppendValue(dst []byte, v Value) []byte {
	dst = AppendType(dst, v.Type())
	switch {
	case v.kind == Null:
		return dst
	case v.kind.IsFixed():
		return binary.BigEndian.AppendUint64(dst, uint64(v.n))
	}
	dst = binary.AppendUvarint(dst, uint64(cellSize(v)))
	return appendCell(dst, v)
}

// DecodeValue decodes and fully validates a value written by AppendValue. The value does not alias
// b.
func DecodeValue(b []byte) (v Value, rest []byte, err error) {
	t, s, ok := typeAt(aliasString(b))
	switch {
	case !ok:
		return Value{}, nil, errWire("value of an unknown type")
	case t.Kind == Null:
	case t.Kind.IsFixed():
		if len(s) < 8 || !checkFixed(t.Kind, int64(beUint64(s))) {
			return Value{}, nil, errWire("malformed %s", t.Kind)
		}
		v = Value{kind: t.Kind, n: int64(beUint64(s))}
		s = s[8:]
	default:
		n, w := readUvarint(s)
		if w == 0 || n > uint64(len(s)-w) || !checkCell(t, s[w:w+int(n)], maxCellDepth) {
			return Value{}, nil, errWire("malformed %s", t.Kind)
		}
		v = cellValue(t, strings.Clone(s[w:w+int(n)]))
		s = s[w+int(n):]
	}
	return v, b[len(b)-len(s):], nil
}

func errWire(format string, args ...any) error {
	return dberr.New(dberr.ProtocolViolation, format, args...)
}
