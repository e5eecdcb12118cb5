package wire

import (
	"encoding/binary"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// reader decodes the packed fields of a message.
type reader struct{ bytereader.Reader }

func (r *reader) fail(format string, args ...any) { r.Fail(malformedError(format, args...)) }

func (r *reader) readBool() bool { return r.Byte() != 0 }

func (r *reader) readString() string { return string(r.Bytes()) }

// readOptionalBytes reads bytes that may be nil.
func (r *reader) readOptionalBytes() []byte {
	if !r.readBool() {
		return nil
	}
	p := r.Bytes()
	if p == nil {
		p = []byte{}
	}
	return p
}

func (r *reader) readType() value.Type {
	t, rest, err := value.DecodeType(r.Rest())
	if err != nil {
		r.fail("%v", err)
		return value.Type{}
	}
	r.Resume(rest)
	return t
}

func (r *reader) readValue() value.Value {
	v, rest, err := value.DecodeValue(r.Rest())
	if err != nil {
		r.fail("%v", err)
		return value.Value{}
	}
	r.Resume(rest)
	return v
}

// readExpr reads an expression that may be nil.
func (r *reader) readExpr() expr.Expr {
	if !r.readBool() || r.Err() != nil {
		return nil
	}
	e, rest, err := expr.Decode(r.Rest())
	if err != nil {
		r.Fail(err)
		return nil
	}
	r.Resume(rest)
	return e
}

// checkEnd returns the first error, or an error if bytes are left over.
func (r *reader) checkEnd() error {
	err := r.End()
	if err == nil {
		return nil
	}
	if _, typed := dberr.As(err); !typed {
		return malformedError("%v", err)
	}
	return err
}

// readList reads a list of elements. It returns nil for an empty list.
func readList[T any](r *reader, least int, one func(*reader) T) []T {
	n := r.Count(least)
	if n == 0 {
		return nil
	}
	out := make([]T, 0, n)
	for range n {
		if r.Err() != nil {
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

// The following functions encode lists that fill a whole field of a form. An empty list is encoded
// as nil.

func packUint32s(xs []uint32) []byte {
	return packList(xs, func(dst []byte, x uint32) []byte { return binary.AppendUvarint(dst, uint64(x)) })
}

func unpackUint32s(p []byte) ([]uint32, error) {
	return unpackList(p, 1, func(r *reader) uint32 { return uint32(r.UpTo(1<<32 - 1)) })
}

func packUint16s(xs []uint16) []byte {
	return packList(xs, func(dst []byte, x uint16) []byte { return binary.AppendUvarint(dst, uint64(x)) })
}

func unpackUint16s(p []byte) ([]uint16, error) {
	return unpackList(p, 1, func(r *reader) uint16 { return uint16(r.UpTo(1<<16 - 1)) })
}

func packTypes(ts []value.Type) []byte { return packList(ts, value.AppendType) }

func unpackTypes(p []byte) ([]value.Type, error) { return unpackList(p, 4, (*reader).readType) }

func packValues(vs []value.Value) []byte { return packList(vs, value.AppendValue) }

func unpackValues(p []byte) ([]value.Value, error) { return unpackList(p, 4, (*reader).readValue) }

func packExprs(es []expr.Expr) []byte { return packList(es, appendExpr) }

func unpackExprs(p []byte) ([]expr.Expr, error) { return unpackList(p, 1, (*reader).readExpr) }

func packStrings(ss []string) []byte { return packList(ss, appendString) }

func unpackStrings(p []byte) ([]string, error) { return unpackList(p, 1, (*reader).readString) }

func packList[T any](xs []T, one func([]byte, T) []byte) []byte {
	if len(xs) == 0 {
		return nil
	}
	return appendList(nil, xs, one)
}

func unpackList[T any](p []byte, least int, one func(*reader) T) ([]T, error) {
	if len(p) == 0 {
		return nil, nil
	}
	r := &reader{bytereader.New(p)}
	out := readList(r, least, one)
	return out, r.checkEnd()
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
		return id, malformedError("an ID of %d bytes", len(p))
	}
	copy(id[:], p)
	return id, nil
}

// fields unpacks the fields of a form and keeps the first error.
type fields struct{ err error }

func keepFirstError[T any](f *fields, v T, err error) T {
	if f.err == nil {
		f.err = err
	}
	return v
}

func (f *fields) unpackUint32s(p []byte) []uint32 {
	v, err := unpackUint32s(p)
	return keepFirstError(f, v, err)
}
func (f *fields) unpackUint16s(p []byte) []uint16 {
	v, err := unpackUint16s(p)
	return keepFirstError(f, v, err)
}
func (f *fields) unpackStrings(p []byte) []string {
	v, err := unpackStrings(p)
	return keepFirstError(f, v, err)
}
func (f *fields) unpackTypes(p []byte) []value.Type {
	v, err := unpackTypes(p)
	return keepFirstError(f, v, err)
}
func (f *fields) unpackValues(p []byte) []value.Value {
	v, err := unpackValues(p)
	return keepFirstError(f, v, err)
}
func (f *fields) unpackExprs(p []byte) []expr.Expr {
	v, err := unpackExprs(p)
	for _, e := range v {
		if e == nil && err == nil {
			err = malformedError("an empty expression in a list")
		}
	}
	return keepFirstError(f, v, err)
}
func (f *fields) unpackID(p []byte) [16]byte { v, err := unpackID(p); return keepFirstError(f, v, err) }

// unpackExpr unpacks a single expression, or returns nil if p is empty.
func (f *fields) unpackExpr(p []byte) expr.Expr {
	if len(p) == 0 {
		return nil
	}
	r := &reader{bytereader.New(p)}
	e := r.readExpr()
	return keepFirstError(f, e, r.checkEnd())
}

func packExpr(e expr.Expr) []byte {
	if e == nil {
		return nil
	}
	return appendExpr(nil, e)
}

// unpackForms reads a list of bodies and decodes each with the function one.
func unpackForms[T any](p []byte, one func([]byte) (T, error)) ([]T, error) {
	var err error
	out, listErr := unpackList(p, 2, func(r *reader) T {
		v, oneErr := one(r.Bytes())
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
