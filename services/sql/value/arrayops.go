package value

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/base/dberr"
)

// flatIndex returns the row-major index of the subscripts. ok is false if they are out of bounds or
// their number differs from the number of dimensions.
func (a *arrayView) flatIndex(subs []int32) (i int, ok bool) {
	if a.ndim == 0 || len(subs) != a.ndim {
		return 0, false
	}
	for d := range a.ndim {
		dim := a.dim(d)
		at := int64(subs[d]) - int64(dim.Lower)
		if at < 0 || at >= int64(dim.Len) {
			return 0, false
		}
		i = i*int(dim.Len) + int(at)
	}
	return i, true
}

// ArrayGet returns the element at subscripts, NULL if there is none.
func ArrayGet(v Value, subs []int32) Value {
	a := viewArray(v)
	if i, ok := a.flatIndex(subs); ok {
		return a.at(i)
	}
	return Value{}
}

// ArraySlice implements v[lower:upper]. Omitted bounds default to the array's own. The result has
// lower bound 1, and is empty if the slice does not overlap the array.
func ArraySlice(v Value, lower, upper []int32, hasLower, hasUpper []bool) (Value, error) {
	a := viewArray(v)
	empty := packArray(a.elem, nil, nil)
	if len(lower) > a.ndim || a.ndim == 0 {
		return empty, nil
	}
	from, dims := make([]int, a.ndim), make([]Dim, a.ndim)
	n := 1
	for d := range dims {
		dim := a.dim(d)
		lo, up := int64(dim.Lower), int64(dim.Lower)+int64(dim.Len)-1
		if d < len(lower) {
			if hasLower[d] {
				lo = max(lo, int64(lower[d]))
			}
			if hasUpper[d] {
				up = min(up, int64(upper[d]))
			}
		}
		if up < lo {
			return empty, nil
		}
		from[d] = int(lo - int64(dim.Lower))
		dims[d] = Dim{Len: int32(up - lo + 1), Lower: 1}
		n *= int(up - lo + 1)
	}
	elems := make([]Value, 0, n)
	var walk func(d, base int)
	walk = func(d, base int) {
		for i := range int(dims[d].Len) {
			at := base*int(a.dim(d).Len) + from[d] + i
			if d+1 == a.ndim {
				elems = append(elems, a.at(at))
			} else {
				walk(d+1, at)
			}
		}
	}
	walk(0, 0)
	return packArray(a.elem, elems, dims), nil
}

// ArrayAssign implements v[subs] = x in an UPDATE. A one-dimensional array is extended if the
// subscript is out of bounds, and any gap is filled with NULLs. A NULL v counts as an empty array
// of elem.
func ArrayAssign(v Value, elem Type, subs []int32, x Value) (Value, error) {
	if v.IsNull() {
		v = NewArray(elem, nil)
	}
	a := viewArray(v)
	if a.ndim == 0 {
		dims := make([]Dim, len(subs))
		for i, s := range subs {
			dims[i] = Dim{Len: 1, Lower: s}
		}
		return NewArrayDims(Of(a.elem), []Value{x}, dims)
	}
	if len(subs) != a.ndim {
		return Value{}, dberr.New(dberr.ArraySubscriptError, "wrong number of array subscripts")
	}
	if out, ok := assignInPackedForm(v, subs, x); ok {
		return out, nil
	}
	elems := ArrayElems(v, make([]Value, 0, a.n+1))
	if i, ok := a.flatIndex(subs); ok {
		elems[i] = x
		return packArray(a.elem, elems, ArrayDims(v)), nil
	}
	if a.ndim != 1 {
		return Value{}, dberr.New(dberr.ArraySubscriptError, "array subscript out of range")
	}
	dim := a.dim(0)
	at := int64(subs[0]) - int64(dim.Lower)
	grow := max(at-int64(dim.Len)+1, -at)
	if int64(a.n)+grow > maxArrayLen {
		return Value{}, errArraySize()
	}
	gap := make([]Value, grow)
	if at < 0 {
		gap[0] = x
		elems = append(gap, elems...)
		dim.Lower = subs[0]
	} else {
		gap[grow-1] = x
		elems = append(elems, gap...)
	}
	return NewArrayDims(Of(a.elem), elems, []Dim{{Len: int32(len(elems)), Lower: dim.Lower}})
}

// assignInPackedForm is ArrayAssign for what loops usually do, by copying bytes instead of decoding
// every element. It appends to a list without NULLs, or replaces an element of a fixed size. It returns
// false for any other assignment.
func assignInPackedForm(v Value, subs []int32, x Value) (Value, bool) {
	const header = 10 // of an array with one dimension
	a := viewArray(v)
	if a.ndim != 1 || v.s[0]&arrayNulls != 0 || x.IsNull() || a.n >= maxArrayLen || subs[0] == math.MaxInt32 {
		return Value{}, false
	}
	var b []byte
	switch at := int64(subs[0]) - int64(a.dim(0).Lower); {
	case a.elem.IsFixed() && 0 <= at && at < int64(a.n):
		b = []byte(v.s)
		appendFixed(b[:header+int(at)*elemWidth(a.elem)], a.elem, x.n)
		return Value{kind: Array, elem: a.elem, s: aliasString(b)}, true
	case at != int64(a.n):
		return Value{}, false
	case a.elem.IsFixed():
		b = appendFixed(append(make([]byte, 0, len(v.s)+8), v.s...), a.elem, x.n)
	default:
		cells := header + 4*a.n
		b = append(make([]byte, 0, len(v.s)+4+cellSize(x)), v.s[:cells]...)
		b = binary.BigEndian.AppendUint32(b, uint32(len(v.s)-cells+cellSize(x)))
		b = appendCell(append(b, v.s[cells:]...), x)
	}
	binary.BigEndian.PutUint32(b[2:], uint32(a.n+1))
	return Value{kind: Array, elem: a.elem, s: aliasString(b)}, true
}

// ArrayConcat implements a || b for two arrays. Arrays with the same number of dimensions are
// concatenated. An array with one dimension fewer becomes an element of the other.
func ArrayConcat(a, b Value) (Value, error) {
	x, y := viewArray(a), viewArray(b)
	fail := func(detail string, args ...any) (Value, error) {
		return Value{}, dberr.New(dberr.ArraySubscriptError, "cannot concatenate incompatible arrays").
			WithDetail(detail, args...)
	}
	switch {
	case x.n == 0:
		return b, nil
	case y.n == 0:
		return a, nil
	}
	dims := ArrayDims(a)
	shiftX, shiftY := 1, 1 // where the dimensions that must match begin
	switch x.ndim - y.ndim {
	case 0:
		dims[0].Len += y.dim(0).Len
	case 1:
		dims[0].Len++
		shiftY = 0
	case -1:
		dims = ArrayDims(b)
		dims[0].Len++
		shiftX = 0
	default:
		return fail("Arrays of %d and %d dimensions are not compatible for concatenation.", x.ndim, y.ndim)
	}
	for i := range len(dims) - 1 {
		if x.dim(shiftX+i) != y.dim(shiftY+i) {
			if x.ndim == y.ndim {
				return fail("Arrays with differing element dimensions are not compatible for concatenation.")
			}
			return fail("Arrays with differing dimensions are not compatible for concatenation.")
		}
	}
	return NewArrayDims(Of(x.elem), ArrayElems(b, ArrayElems(a, make([]Value, 0, x.n+y.n))), dims)
}

// ArrayAppend is array_append; t is the array's type, for a NULL a.
func ArrayAppend(a, elem Value, t Type) (Value, error) { return arrayPush(a, elem, t, false) }

// ArrayPrepend is array_prepend.
func ArrayPrepend(elem, a Value, t Type) (Value, error) { return arrayPush(a, elem, t, true) }

func arrayPush(a, elem Value, t Type, front bool) (Value, error) {
	if a.IsNull() || viewArray(a).n == 0 {
		return NewArray(Of(t.Elem), []Value{elem}), nil
	}
	v := viewArray(a)
	if v.ndim != 1 {
		return Value{}, dberr.New(dberr.DataException, "argument must be empty or one-dimensional array")
	}
	if end := int64(v.dim(0).Lower) + int64(v.n); !front && end < math.MaxInt32 {
		if out, ok := assignInPackedForm(a, []int32{int32(end)}, elem); ok {
			return out, nil
		}
	}
	elems := make([]Value, 0, v.n+1)
	if front {
		elems = append(elems, elem)
	}
	elems = ArrayElems(a, elems)
	if !front {
		elems = append(elems, elem)
	}
	return NewArrayDims(Of(v.elem), elems, []Dim{{Len: int32(len(elems)), Lower: v.dim(0).Lower}})
}

// ArrayContains implements a @> b, which is true if every element of b is in a. A NULL element
// never matches.
func ArrayContains(a, b Value) bool {
	x, y := viewArray(a), viewArray(b)
	has := x.membershipTest(y.n)
	for i := range y.n {
		if !has(y.at(i)) {
			return false
		}
	}
	return true
}

// ArrayOverlaps implements a && b, which is true if the arrays have an element in common.
func ArrayOverlaps(a, b Value) bool {
	x, y := viewArray(a), viewArray(b)
	has := x.membershipTest(y.n)
	for i := range y.n {
		if has(y.at(i)) {
			return true
		}
	}
	return false
}

// membershipTest returns a membership test for a, optimized for up to n calls.
func (a *arrayView) membershipTest(n int) func(e Value) bool {
	if !ManyPairs(a.n, n) {
		return a.has
	}
	var set KeySet
	for i := range a.n {
		if x := a.at(i); !x.IsNull() {
			set.Add(x)
		}
	}
	return set.Has
}

func (a *arrayView) has(e Value) bool {
	if e.IsNull() {
		return false
	}
	for i := range a.n {
		if x := a.at(i); !x.IsNull() && Equal(x, e) {
			return true
		}
	}
	return false
}

// ManyPairs reports whether comparing each of m values with each of n values would be slower than
// using a KeySet. Comparing two long arrays pairwise could take minutes.
func ManyPairs(m, n int) bool { return n > 8 && m > 8 && m*n > 1<<12 }

// KeySet is a set of non-NULL values. It stores their key encodings, which are identical for equal
// values.
type KeySet struct {
	keys map[string]struct{}
	buf  []byte
}

// Add puts v into the set.
func (s *KeySet) Add(v Value) {
	if s.keys == nil {
		s.keys = map[string]struct{}{}
	}
	s.keys[string(AppendKey(nil, v, false, false))] = struct{}{}
}

// Has reports whether a value equal to v was added.
func (s *KeySet) Has(v Value) bool {
	if v.IsNull() {
		return false
	}
	s.buf = AppendKey(s.buf[:0], v, false, false)
	_, ok := s.keys[string(s.buf)]
	return ok
}
