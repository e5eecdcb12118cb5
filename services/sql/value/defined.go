package value

import (
	"encoding/binary"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
)

// Types looks up user-defined types by Type.Ref. The catalog implements it.
type Types interface {
	// TypeName returns "" if the type does not exist.
	TypeName(ref uint32) string
	// Label returns the label of an enum value, Labelled returns the value with a given label, and
	// Labels returns all values in order.
	Label(v Value) (string, bool)
	Labelled(ref uint32, label string) (Value, bool)
	Labels(ref uint32) []Value
	// Fields returns the fields of a composite type, or false if the type does not exist.
	Fields(ref uint32) ([]Field, bool)
}

// Field is a field of a composite type. OID is the OID of Type or of a domain over it.
type Field struct {
	Name string
	Type Type
	OID  uint32
}

// placeholderMark delimits a numeric placeholder for a type name or enum label in text that was produced
// without a Types, such as most error messages. It is a Unicode noncharacter, reserved for internal
// use.
const placeholderMark = "\ufdd0"

func appendMarked(dst []byte, n int64) []byte {
	return append(strconv.AppendInt(append(dst, placeholderMark...), n, 10), placeholderMark...)
}

// Reveal replaces the placeholders left in s by FormatType, or by AppendText without a Types, with
// type names and enum labels.
func Reveal(s string, types Types) string {
	if !strings.Contains(s, placeholderMark) {
		return s
	}
	var b strings.Builder
	for {
		before, rest, _ := strings.Cut(s, placeholderMark)
		number, after, closed := strings.Cut(rest, placeholderMark)
		if !closed {
			return b.String() + s
		}
		n, _ := strconv.ParseInt(number, 10, 64)
		text, ok := types.Label(Value{kind: Enum, n: n})
		if n>>32 == 0 {
			text = types.TypeName(uint32(n))
			ok = text != ""
		}
		if !ok {
			text, after = placeholderMark, rest
		}
		b.WriteString(before + text)
		s = after
	}
}

// FieldsOf returns the fields of a composite type.
func (e *Env) FieldsOf(t Type) ([]Field, error) {
	if e != nil && e.Types != nil {
		if fields, ok := e.Types.Fields(t.Ref); ok {
			return fields, nil
		}
	}
	return nil, dberr.New(dberr.UndefinedObject, "type with OID %d does not exist", t.Ref)
}

func namesAndTypes(fields []Field) ([]string, []Type) {
	names, types := make([]string, len(fields)), make([]Type, len(fields))
	for i, f := range fields {
		names[i], types[i] = f.Name, f.Type
	}
	return names, types
}

// NewComposite returns a row with these fields.
func NewComposite(fields []Field, vals []Value) Value {
	names, types := namesAndTypes(fields)
	return NewNamedRecord(names, types, vals)
}

func parseComposite(t Type, s string, env *Env) (Value, error) {
	if t.Ref == 0 {
		return Value{}, dberr.New(dberr.FeatureNotSupported, "input of anonymous composite types is not implemented")
	}
	fields, err := env.FieldsOf(t)
	if err != nil {
		return Value{}, err
	}
	names, types := namesAndTypes(fields)
	return ParseRecord(names, types, s, env)
}

// ParseBinaryOf is like ParseBinary, but also supports user-defined types.
func ParseBinaryOf(t Type, b []byte, env *Env) (Value, error) {
	return parseBinary(t, b, env.orDefault(), maxCellDepth)
}

func (r *binaryReader) readComposite(t Type, depth int) (Value, error) {
	fields, err := r.env.FieldsOf(t)
	if err != nil {
		return Value{}, err
	}
	if n := r.readInt32(); n != len(fields) && !r.isTruncated() {
		return Value{}, dberr.New(dberr.DatatypeMismatch, "wrong number of columns: %d, expected %d", n, len(fields))
	}
	vals := make([]Value, len(fields))
	for i, f := range fields {
		oid := r.Uint32()
		if got, known := ByOID(oid); known && oid != f.Type.OID() && !sameBinary(got.Kind, f.Type.Kind) {
			return Value{}, dberr.New(dberr.DatatypeMismatch, "binary data has type %d (%s) instead of expected %d (%s) in record column %d",
				oid, FormatType(got), f.OID, FormatType(f.Type.Bare()), i+1)
		}
		if vals[i], err = r.readItem(f.Type, depth); err != nil {
			return Value{}, err
		}
		if vals[i], err = ApplyTypmod(vals[i], f.Type, false); err != nil {
			return Value{}, err
		}
	}
	return NewComposite(fields, vals), nil
}

// AppendBinaryOf is like AppendBinary, but also supports user-defined types. It needs t because a
// value does not carry its full type.
func AppendBinaryOf(dst []byte, v Value, t Type, env *Env) ([]byte, error) {
	switch v.kind {
	case Enum:
		label, err := EnumLabel(v, env)
		return append(dst, label...), err
	case Array:
		return appendArrayBinary(dst, v, t.ElemType(), env)
	case Record:
		return appendRecordBinary(dst, v, t, env)
	}
	return AppendBinary(dst, v)
}

func appendRecordBinary(dst []byte, v Value, t Type, env *Env) (_ []byte, err error) {
	var fields []Field
	if t.Ref != 0 {
		if fields, err = env.FieldsOf(t); err != nil {
			return dst, err
		}
	}
	r := readRecord(v)
	dst = binary.BigEndian.AppendUint32(dst, uint32(r.n))
	for err == nil && r.next() {
		oid := r.typ.OID()
		if r.i <= len(fields) {
			oid = fields[r.i-1].OID
		}
		dst, err = appendItem(binary.BigEndian.AppendUint32(dst, oid), r.val, r.typ, env)
	}
	return dst, err
}
