package wire

import (
	"encoding/binary"

	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// reader takes packed things off the front of b; after the first error it yields
// zero values.
type reader struct {
	b   []byte
	err error
}

func (r *reader) fail(format string, args ...any) {
	if r.err == nil {
		r.err = malformed(format, args...)
	}
	r.b = nil
}

func (r *reader) uvarint() uint64 {
	u, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.fail("number cut short")
		return 0
	}
	r.b = r.b[n:]
	return u
}

func (r *reader) varint() int64 {
	i, n := binary.Varint(r.b)
	if n <= 0 {
		r.fail("number cut short")
		return 0
	}
	r.b = r.b[n:]
	return i
}

// upTo reads a number of at most max.
func (r *reader) upTo(max uint64) uint64 {
	u := r.uvarint()
	if u > max {
		r.fail("number %d exceeds %d", u, max)
		return 0
	}
	return u
}

// count reads the length of a list whose elements take least bytes or more.
func (r *reader) count(least int) int {
	n := r.uvarint()
	if n > uint64(len(r.b)/least) {
		r.fail("a list of %d elements in %d bytes", n, len(r.b))
		return 0
	}
	return int(n)
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.fail("cut short")
		return 0
	}
	c := r.b[0]
	r.b = r.b[1:]
	return c
}

func (r *reader) bool() bool { return r.byte() != 0 }

// bytes reads a string of bytes; it aliases the message.
func (r *reader) bytes() []byte {
	n := r.uvarint()
	if n > uint64(len(r.b)) {
		r.fail("%d bytes announced, %d there", n, len(r.b))
		return nil
	}
	p := r.b[:n:n]
	r.b = r.b[n:]
	return p
}

func (r *reader) string() string { return string(r.bytes()) }

// optional reads bytes that may be nil.
func (r *reader) optional() []byte {
	if !r.bool() {
		return nil
	}
	p := r.bytes()
	if p == nil {
		p = []byte{}
	}
	return p
}

func (r *reader) typ() value.Type {
	t, rest, err := value.DecodeType(r.b)
	if err != nil {
		r.fail("%v", err)
		return value.Type{}
	}
	r.b = rest
	return t
}

func (r *reader) value() value.Value {
	v, rest, err := value.DecodeValue(r.b)
	if err != nil {
		r.fail("%v", err)
		return value.Value{}
	}
	r.b = rest
	return v
}

// expr reads an expression that may be nil.
func (r *reader) expr() expr.Expr {
	if !r.bool() || r.err != nil {
		return nil
	}
	e, rest, err := expr.Decode(r.b)
	if err != nil {
		if r.err == nil {
			r.err = err
		}
		r.b = nil
		return nil
	}
	r.b = rest
	return e
}

// end reports the first error, or bytes that nobody read.
func (r *reader) end() error {
	if r.err == nil && len(r.b) > 0 {
		r.fail("%d bytes too many", len(r.b))
	}
	return r.err
}

// list reads elements; an empty list is nil.
func list[T any](r *reader, least int, one func(*reader) T) []T {
	n := r.count(least)
	if n == 0 {
		return nil
	}
	out := make([]T, 0, n)
	for range n {
		if r.err != nil {
			return nil
		}
		out = append(out, one(r))
	}
	return out
}

func appendList[T any](dst []byte, xs []T, one func([]byte, T) []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(xs)))
	for _, x := range xs {
		dst = one(dst, x)
	}
	return dst
}

func appendBytes(dst, p []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(p)))
	return append(dst, p...)
}

func appendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

func appendOptional(dst, p []byte) []byte {
	if p == nil {
		return append(dst, 0)
	}
	return appendBytes(append(dst, 1), p)
}

func appendBool(dst []byte, b bool) []byte {
	if b {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendExpr(dst []byte, e expr.Expr) []byte {
	if e == nil {
		return append(dst, 0)
	}
	return expr.Append(append(dst, 1), e)
}

// Lists that stand alone in a field of a form: nil where there is nothing.

func packUint32s(xs []uint32) []byte {
	return pack(xs, func(dst []byte, x uint32) []byte { return binary.AppendUvarint(dst, uint64(x)) })
}

func unpackUint32s(p []byte) ([]uint32, error) {
	return unpack(p, 1, func(r *reader) uint32 { return uint32(r.upTo(1<<32 - 1)) })
}

func packUint16s(xs []uint16) []byte {
	return pack(xs, func(dst []byte, x uint16) []byte { return binary.AppendUvarint(dst, uint64(x)) })
}

func unpackUint16s(p []byte) ([]uint16, error) {
	return unpack(p, 1, func(r *reader) uint16 { return uint16(r.upTo(1<<16 - 1)) })
}

func packTypes(ts []value.Type) []byte { return pack(ts, value.AppendType) }

func unpackTypes(p []byte) ([]value.Type, error) { return unpack(p, 4, (*reader).typ) }

func packValues(vs []value.Value) []byte { return pack(vs, value.AppendValue) }

func unpackValues(p []byte) ([]value.Value, error) { return unpack(p, 4, (*reader).value) }

func packExprs(es []expr.Expr) []byte { return pack(es, appendExpr) }

func unpackExprs(p []byte) ([]expr.Expr, error) { return unpack(p, 1, (*reader).expr) }

func packStrings(ss []string) []byte { return pack(ss, appendString) }

func unpackStrings(p []byte) ([]string, error) { return unpack(p, 1, (*reader).string) }

func pack[T any](xs []T, one func([]byte, T) []byte) []byte {
	if len(xs) == 0 {
		return nil
	}
	return appendList(nil, xs, one)
}

func unpack[T any](p []byte, least int, one func(*reader) T) ([]T, error) {
	if len(p) == 0 {
		return nil, nil
	}
	r := &reader{b: p}
	out := list(r, least, one)
	return out, r.end()
}

// packID returns nil for the zero ID.
func packID(id [16]byte) []byte {
	if id == ([16]byte{}) {
		return nil
	}
	return id[:]
}

func unpackID(p []byte) (id [16]byte, err error) {
	if len(p) != 0 && len(p) != len(id) {
		return id, malformed("an ID of %d bytes", len(p))
	}
	copy(id[:], p)
	return id, nil
}

// fields unpacks the fields of a form and keeps the first error.
type fields struct{ err error }

func field[T any](f *fields, v T, err error) T {
	if f.err == nil {
		f.err = err
	}
	return v
}

func (f *fields) uint32s(p []byte) []uint32 { v, err := unpackUint32s(p); return field(f, v, err) }
func (f *fields) uint16s(p []byte) []uint16 { v, err := unpackUint16s(p); return field(f, v, err) }
func (f *fields) strings(p []byte) []string { v, err := unpackStrings(p); return field(f, v, err) }
func (f *fields) types(p []byte) []value.Type {
	v, err := unpackTypes(p)
	return field(f, v, err)
}
func (f *fields) values(p []byte) []value.Value {
	v, err := unpackValues(p)
	return field(f, v, err)
}
func (f *fields) exprs(p []byte) []expr.Expr {
	v, err := unpackExprs(p)
	for _, e := range v {
		if e == nil && err == nil {
			err = malformed("an empty expression in a list")
		}
	}
	return field(f, v, err)
}
func (f *fields) id(p []byte) [16]byte { v, err := unpackID(p); return field(f, v, err) }

// expr unpacks an expression alone; no bytes are no expression.
func (f *fields) expr(p []byte) expr.Expr {
	if len(p) == 0 {
		return nil
	}
	r := &reader{b: p}
	e := r.expr()
	return field(f, e, r.end())
}

func packExpr(e expr.Expr) []byte {
	if e == nil {
		return nil
	}
	return appendExpr(nil, e)
}

// unpackForms reads a list of bodies, each with one.
func unpackForms[T any](p []byte, one func([]byte) (T, error)) ([]T, error) {
	var err error
	out, listErr := unpack(p, 2, func(r *reader) T {
		v, oneErr := one(r.bytes())
		if err == nil {
			err = oneErr
		}
		return v
	})
	if listErr != nil {
		return nil, listErr
	}
	return out, err
}
