package value

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
)

// An Array is, in its string:
//
//	flags(1)   arrayNulls: a null bitmap follows the dimensions
//	ndim(1)
//	ndim *     length(4) lower bound(4)
//	bitmap     one bit an element, set for NULL, if flagged
//	fixed kinds: the integers, elemWidth bytes each
//	others:      n * end of the cell(4), then the cells
//
// all big endian, elements in row-major order. An array without elements has no
// dimension.
const (
	arrayNulls = 1

	maxArrayDims = 6
	// maxArrayLen is PostgreSQL's MaxArraySize for 16-byte elements.
	maxArrayLen = 1<<27 - 1
)

// Dim is a dimension of an array.
type Dim struct{ Len, Lower int32 }

// elemWidth returns the size in bytes of an array element of fixed kind k.
func elemWidth(k Kind) int {
	switch k {
	case Bool, Char:
		return 1
	case Int2:
		return 2
	case Int4, Date, Float4, OID, XID, CID, Regclass, Regtype, Regproc, Regnamespace,
		Regrole, Regprocedure, Regoper, Regconfig, Regdictionary:
		return 4
	}
	return 8
}

// appendFixed appends the w-byte form of a fixed kind's integer.
func appendFixed(dst []byte, k Kind, n int64) []byte {
	switch elemWidth(k) {
	case 1:
		return append(dst, byte(n))
	case 2:
		return binary.BigEndian.AppendUint16(dst, uint16(n))
	case 4:
		if k == Float4 {
			n = int64(float32bits(n))
		}
		return binary.BigEndian.AppendUint32(dst, uint32(n))
	}
	return binary.BigEndian.AppendUint64(dst, uint64(n))
}

// fixedAt reads what appendFixed wrote at the start of s.
func fixedAt(s string, k Kind) Value {
	switch elemWidth(k) {
	case 1:
		return Value{kind: k, n: int64(s[0])}
	case 2:
		return Value{kind: k, n: int64(int16(s[0])<<8 | int16(s[1]))}
	case 4:
		u := beUint32(s)
		switch k {
		case Int4, Date:
			return Value{kind: k, n: int64(int32(u))}
		case Float4:
			return NewFloat(Float4, float64(float32frombits(u)))
		}
		return Value{kind: k, n: int64(u)}
	}
	return Value{kind: k, n: int64(beUint64(s))}
}

func beUint32(s string) uint32 {
	_ = s[3]
	return uint32(s[0])<<24 | uint32(s[1])<<16 | uint32(s[2])<<8 | uint32(s[3])
}

func beUint64(s string) uint64 { return uint64(beUint32(s))<<32 | uint64(beUint32(s[4:])) }

// NewArray returns a one-dimensional array with lower bound 1. Elements may be NULL. Without
// elements it returns the empty array.
func NewArray(elem Type, elems []Value) Value {
	if len(elems) == 0 {
		return packArray(elem.Kind, nil, nil)
	}
	return packArray(elem.Kind, elems, []Dim{{int32(len(elems)), 1}})
}

// NewArrayDims returns an array of several dimensions, elements in row-major
// order.
func NewArrayDims(elem Type, elems []Value, dims []Dim) (Value, error) {
	dims, err := checkArrayDims(dims, len(elems))
	if err != nil {
		return Value{}, err
	}
	return packArray(elem.Kind, elems, dims), nil
}

// checkArrayDims checks that dims describe count elements, and returns the dimensions to store.
func checkArrayDims(dims []Dim, count int) ([]Dim, error) {
	n := 1
	for _, d := range dims {
		if d.Len < 0 || int64(d.Lower)+int64(d.Len) > 1<<31-1 {
			return nil, dberr.New(dberr.ProgramLimitExceeded,
				"array lower bound is too large: %d", d.Lower)
		}
		n *= int(d.Len)
		if n > maxArrayLen {
			return nil, errArraySize()
		}
	}
	if len(dims) == 0 {
		n = 0
	}
	if len(dims) > maxArrayDims {
		return nil, errArrayDims(len(dims))
	}
	if n != count {
		return nil, dberr.New(dberr.ArraySubscriptError, "wrong number of array elements")
	}
	if n == 0 {
		dims = nil
	}
	return dims, nil
}

func errArraySize() error {
	return dberr.New(dberr.ProgramLimitExceeded, "array size exceeds the maximum allowed (%d)", maxArrayLen)
}

func errArrayDims(n int) error {
	return dberr.New(dberr.ProgramLimitExceeded,
		"number of array dimensions (%d) exceeds the maximum allowed (%d)", n, maxArrayDims)
}

// newArrayHeader returns the flags and dimensions of an array, with capacity for size bytes in all.
func newArrayHeader(size int, dims []Dim, nulls bool) []byte {
	b := make([]byte, 2, size)
	if nulls {
		b[0] = arrayNulls
	}
	b[1] = byte(len(dims))
	for _, d := range dims {
		b = binary.BigEndian.AppendUint32(b, uint32(d.Len))
		b = binary.BigEndian.AppendUint32(b, uint32(d.Lower))
	}
	return b
}

func packArray(elem Kind, elems []Value, dims []Dim) Value {
	size, nulls := 2+8*len(dims), false
	for i := range elems {
		nulls = nulls || elems[i].kind == Null
		if elem.IsFixed() {
			size += elemWidth(elem)
		} else {
			size += 4 + cellSize(elems[i])
		}
	}
	if nulls {
		size += (len(elems) + 7) / 8
	}
	b := newArrayHeader(size, dims, nulls)
	if nulls {
		at := len(b)
		b = b[:at+(len(elems)+7)/8]
		for i := range elems {
			if elems[i].kind == Null {
				b[at+i/8] |= 1 << (i % 8)
			}
		}
	}
	if elem.IsFixed() {
		for i := range elems {
			b = appendFixed(b, elem, elems[i].n)
		}
		return Value{kind: Array, elem: elem, s: aliasString(b)}
	}
	end := 0
	for i := range elems {
		end += cellSize(elems[i])
		b = binary.BigEndian.AppendUint32(b, uint32(end))
	}
	for i := range elems {
		if elems[i].kind != Null {
			b = appendCell(b, elems[i])
		}
	}
	return Value{kind: Array, elem: elem, s: aliasString(b)}
}

// arrayView reads an array's parts in place.
type arrayView struct {
	elem  Kind
	ndim  int
	n     int
	dims  string
	nulls string // null bitmap; empty if there are no NULLs
	fixed string // element data, for fixed kinds
	ends  string
	cells string
}

func viewArray(v Value) arrayView {
	a := arrayView{elem: v.elem}
	s := v.s
	if len(s) < 2 {
		return a
	}
	flags := s[0]
	a.ndim = int(s[1])
	a.dims = s[2 : 2+8*a.ndim]
	s = s[2+8*a.ndim:]
	if a.ndim > 0 {
		a.n = 1
		for d := range a.ndim {
			a.n *= int(a.dim(d).Len)
		}
	}
	if flags&arrayNulls != 0 {
		a.nulls, s = s[:(a.n+7)/8], s[(a.n+7)/8:]
	}
	if a.elem.IsFixed() {
		a.fixed = s
	} else {
		a.ends, a.cells = s[:4*a.n], s[4*a.n:]
	}
	return a
}

func (a *arrayView) dim(d int) Dim {
	return Dim{Len: int32(beUint32(a.dims[8*d:])), Lower: int32(beUint32(a.dims[8*d+4:]))}
}

func (a *arrayView) isNull(i int) bool { return a.nulls != "" && a.nulls[i/8]&(1<<(i%8)) != 0 }

// at returns element i, counted from 0 in row-major order.
func (a *arrayView) at(i int) Value {
	if a.isNull(i) {
		return Value{}
	}
	if a.elem.IsFixed() {
		return fixedAt(a.fixed[i*elemWidth(a.elem):], a.elem)
	}
	start := uint32(0)
	if i > 0 {
		start = beUint32(a.ends[4*i-4:])
	}
	return cellValue(Of(a.elem), a.cells[start:beUint32(a.ends[4*i:])])
}

// checkArray validates the packed form of an untrusted array.
func checkArray(elem Kind, s string, depth int) bool {
	if len(s) < 2 || s[0]&^arrayNulls != 0 || s[1] > maxArrayDims || !elem.Known() || elem == Array ||
		len(s) < 2+8*int(s[1]) {
		return false
	}
	nulls, ndim := s[0] != 0, int(s[1])
	n := 0
	for d := range ndim {
		l, lower := int(int32(beUint32(s[2+8*d:]))), int64(int32(beUint32(s[6+8*d:])))
		if d == 0 {
			n = 1
		}
		if l < 1 || lower+int64(l) > 1<<31-1 || l > maxArrayLen/n {
			return false
		}
		n *= l
	}
	s = s[2+8*ndim:]
	bitmap := ""
	if nulls {
		if n == 0 || len(s) < (n+7)/8 {
			return false
		}
		bitmap, s = s[:(n+7)/8], s[(n+7)/8:]
	}
	if elem.IsFixed() {
		return len(s) == n*elemWidth(elem)
	}
	if len(s)/4 < n {
		return false
	}
	ends, cells := s[:4*n], s[4*n:]
	start := uint32(0)
	for i := range n {
		end := beUint32(ends[4*i:])
		if end < start || int64(end) > int64(len(cells)) {
			return false
		}
		if bitmap != "" && bitmap[i/8]&(1<<(i%8)) != 0 {
			if end != start {
				return false
			}
		} else if !checkCell(Of(elem), cells[start:end], depth) {
			return false
		}
		start = end
	}
	return int(start) == len(cells)
}

// ArrayLen returns the number of elements in all dimensions.
func ArrayLen(v Value) int { a := viewArray(v); return a.n }

// ArrayDims returns the dimensions. An empty array has none.
func ArrayDims(v Value) []Dim {
	a := viewArray(v)
	dims := make([]Dim, a.ndim)
	for d := range dims {
		dims[d] = a.dim(d)
	}
	return dims
}

// ArrayElem returns element i, counted from 0 in row-major order.
func ArrayElem(v Value, i int) Value { a := viewArray(v); return a.at(i) }

// ArrayElems appends all elements to dst in row-major order.
func ArrayElems(v Value, dst []Value) []Value {
	a := viewArray(v)
	for i := range a.n {
		dst = append(dst, a.at(i))
	}
	return dst
}
