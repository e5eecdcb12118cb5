package value

import (
	"encoding/binary"
	"strconv"
)

// A Record is, in its string:
//
//	flags(1)  recordNames: each field begins with its name
//	n(2, big endian)
//	n *       [name: length(uvarint) bytes] type (typecodec.go) present(1)
//	          then of a present field: 8 bytes big endian of a fixed kind,
//	          else length(uvarint) and the cell
const (
	recordNames = 1

	maxRecordFields = 1664 // PostgreSQL's limit on columns per row
)

// NewRecord returns an anonymous row. fields[i] is NULL or has type types[i].
func NewRecord(types []Type, fields []Value) Value { return NewNamedRecord(nil, types, fields) }

// NewNamedRecord returns a row with named fields. row_to_json uses the names as keys. If names is
// nil, the row is anonymous.
func NewNamedRecord(names []string, types []Type, fields []Value) Value {
	size := 3
	for i := range fields {
		size += 16 + cellSize(fields[i])
		if names != nil {
			size += 2 + len(names[i])
		}
	}
	b := make([]byte, 3, size)
	if names != nil {
		b[0] |= recordNames
	}
	binary.BigEndian.PutUint16(b[1:], uint16(len(fields)))
	for i, f := range fields {
		if names != nil {
			b = append(binary.AppendUvarint(b, uint64(len(names[i]))), names[i]...)
		}
		b = AppendType(b, types[i])
		switch {
		case f.kind == Null:
			b = append(b, 0)
		case types[i].Kind.IsFixed():
			b = binary.BigEndian.AppendUint64(append(b, 1), uint64(f.n))
		default:
			b = binary.AppendUvarint(append(b, 1), uint64(cellSize(f)))
			b = appendCell(b, f)
		}
	}
	return Value{kind: Record, s: aliasString(b)}
}

// recordReader walks over the fields of a record.
type recordReader struct {
	s     string
	named bool
	n, i  int // number of fields, and number read so far
	name  string
	typ   Type
	val   Value
}

func readRecord(v Value) recordReader {
	if len(v.s) < 3 {
		return recordReader{}
	}
	return recordReader{s: v.s[3:], named: v.s[0]&recordNames != 0, n: int(v.s[1])<<8 | int(v.s[2])}
}

// next advances to the next field and sets name, typ and val.
func (r *recordReader) next() bool {
	if r.i >= r.n {
		return false
	}
	r.i++
	if r.named {
		n, w := readUvarint(r.s)
		r.name, r.s = r.s[w:w+int(n)], r.s[w+int(n):]
	}
	var ok bool
	if r.typ, r.s, ok = typeAt(r.s); !ok {
		r.i = r.n
		return false
	}
	present := r.s[0] != 0
	r.s, r.val = r.s[1:], Value{}
	switch {
	case !present:
	case r.typ.Kind.IsFixed():
		r.val = Value{kind: r.typ.Kind, n: int64(beUint64(r.s))}
		r.s = r.s[8:]
	default:
		n, w := readUvarint(r.s)
		r.val = cellValue(r.typ, r.s[w:w+int(n)])
		r.s = r.s[w+int(n):]
	}
	return true
}

// checkRecord validates the packed form of an untrusted record.
func checkRecord(s string, depth int) bool {
	if len(s) < 3 || s[0]&^recordNames != 0 {
		return false
	}
	named, n := s[0] != 0, int(s[1])<<8|int(s[2])
	s = s[3:]
	for range n {
		if named {
			l, w := readUvarint(s)
			if w == 0 || l > uint64(len(s)-w) {
				return false
			}
			s = s[w+int(l):]
		}
		t, rest, ok := typeAt(s)
		if !ok || len(rest) < 1 || rest[0] > 1 {
			return false
		}
		present := rest[0] == 1
		s = rest[1:]
		switch {
		case !present:
		case t.Kind.IsFixed():
			if len(s) < 8 || !checkFixed(t.Kind, int64(beUint64(s))) {
				return false
			}
			s = s[8:]
		default:
			l, w := readUvarint(s)
			if w == 0 || l > uint64(len(s)-w) || !checkCell(t, s[w:w+int(l)], depth) {
				return false
			}
			s = s[w+int(l):]
		}
	}
	return s == ""
}

// RecordLen returns the number of fields.
func RecordLen(v Value) int { r := readRecord(v); return r.n }

// RecordField returns field i, counting from 0, or NULL if there is none.
func RecordField(v Value, i int) Value {
	r := readRecord(v)
	for r.next() {
		if r.i == i+1 {
			return r.val
		}
	}
	return Value{}
}

// RecordFieldType returns the type of field i; the zero Type if there is none.
func RecordFieldType(v Value, i int) Type {
	r := readRecord(v)
	for r.next() {
		if r.i == i+1 {
			return r.typ
		}
	}
	return Type{}
}

// RecordFieldName returns the name of field i. The fields of an anonymous row are named f1, f2 and
// so on.
func RecordFieldName(v Value, i int) string {
	r := readRecord(v)
	for r.named && r.next() {
		if r.i == i+1 {
			return r.name
		}
	}
	return "f" + strconv.Itoa(i+1)
}

// UnpackRecord returns the fields of a record and their values. NULL has no fields.
func UnpackRecord(v Value) (fields []Field, values []Value) {
	r := readRecord(v)
	fields, values = make([]Field, 0, r.n), make([]Value, 0, r.n)
	for r.next() {
		if !r.named {
			r.name = "f" + strconv.Itoa(r.i)
		}
		fields, values = append(fields, Field{Name: r.name, Type: r.typ}), append(values, r.val)
	}
	return fields, values
}

// RecordValues stores the values of a record's fields in dst, as far as both reach.
func RecordValues(v Value, dst []Value) {
	for r := readRecord(v); r.i < len(dst) && r.next(); {
		dst[r.i-1] = r.val
	}
}
