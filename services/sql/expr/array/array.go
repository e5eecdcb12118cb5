package array

import (
	"fmt"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Functions that build arrays need the element type even when all arguments are NULL, so they
// receive their static types.

var arrayAppend = fn.Typed(func(args []value.Type, ret value.Type) any {
	return func(_ *fn.Ctx, a, e value.Value) (value.Value, error) { return value.ArrayAppend(a, e, ret) }
})

var arrayPrepend = fn.Typed(func(args []value.Type, ret value.Type) any {
	return func(_ *fn.Ctx, e, a value.Value) (value.Value, error) { return value.ArrayPrepend(e, a, ret) }
})

func arrayCat(c *fn.Ctx, a, b value.Value) (value.Value, error) {
	if a.IsNull() {
		return b, nil
	}
	if b.IsNull() {
		return a, nil
	}
	if err := c.Room(value.ArrayLen(a) + value.ArrayLen(b)); err != nil {
		return null, err
	}
	return value.ArrayConcat(a, b)
}

// arrayDim returns dimension n counted from 1.
func arrayDim(a, n value.Value) (value.Dim, bool) {
	dims := value.ArrayDims(a)
	if n.Int() < 1 || n.Int() > int64(len(dims)) {
		return value.Dim{}, false
	}
	return dims[n.Int()-1], true
}

func arrayLength(_ *fn.Ctx, a, n value.Value) (value.Value, error) {
	if d, ok := arrayDim(a, n); ok {
		return fn.Int4(int(d.Len)), nil
	}
	return null, nil
}

func arrayLower(_ *fn.Ctx, a, n value.Value) (value.Value, error) {
	if d, ok := arrayDim(a, n); ok {
		return fn.Int4(int(d.Lower)), nil
	}
	return null, nil
}

func arrayUpper(_ *fn.Ctx, a, n value.Value) (value.Value, error) {
	if d, ok := arrayDim(a, n); ok {
		return fn.Int4(int(d.Lower + d.Len - 1)), nil
	}
	return null, nil
}

func arrayNdims(_ *fn.Ctx, a value.Value) (value.Value, error) {
	if n := len(value.ArrayDims(a)); n > 0 {
		return fn.Int4(n), nil
	}
	return null, nil
}

func arrayDims(_ *fn.Ctx, a value.Value) (value.Value, error) {
	dims := value.ArrayDims(a)
	if len(dims) == 0 {
		return null, nil
	}
	var b strings.Builder
	for _, d := range dims {
		fmt.Fprintf(&b, "[%d:%d]", d.Lower, d.Lower+d.Len-1)
	}
	return value.NewText(b.String()), nil
}

func cardinality(a value.Value) value.Value { return fn.Int4(value.ArrayLen(a)) }

func arrayContained(a, b value.Value) bool { return value.ArrayContains(b, a) }

// sameElem implements IS NOT DISTINCT FROM for two elements of the same type.
func sameElem(order func(a, b value.Value) int, a, b value.Value) bool {
	if a.IsNull() || b.IsNull() {
		return a.IsNull() && b.IsNull()
	}
	return order(a, b) == 0
}

func oneDimension(a value.Value, doing string) error {
	if len(value.ArrayDims(a)) > 1 {
		return dberr.New(dberr.FeatureNotSupported, "%s", doing)
	}
	return nil
}

func arrayPosition(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	a := args[0]
	if a.IsNull() {
		return null, nil
	}
	if err := oneDimension(a, "searching for elements in multidimensional arrays is not supported"); err != nil {
		return null, err
	}
	if value.ArrayLen(a) == 0 {
		return null, nil
	}
	lower := int(value.ArrayDims(a)[0].Lower)
	from := lower
	if len(args) > 2 {
		if args[2].IsNull() {
			return null, dberr.New(dberr.NullValueNotAllowed, "initial position must not be null")
		}
		from = max(from, int(args[2].Int()))
	}
	order := compare.Order(value.Of(a.Elem()))
	for i := from - lower; i < value.ArrayLen(a); i++ {
		if sameElem(order, value.ArrayElem(a, i), args[1]) {
			return fn.Int4(lower + i), nil
		}
	}
	return null, nil
}

func arrayPositions(_ *fn.Ctx, a, e value.Value) (value.Value, error) {
	if a.IsNull() {
		return null, nil
	}
	if err := oneDimension(a, "searching for elements in multidimensional arrays is not supported"); err != nil {
		return null, err
	}
	var out []value.Value
	order := compare.Order(value.Of(a.Elem()))
	for i := range value.ArrayLen(a) {
		if sameElem(order, value.ArrayElem(a, i), e) {
			out = append(out, fn.Int4(int(value.ArrayDims(a)[0].Lower)+i))
		}
	}
	return value.NewArray(value.Of(value.Int4), out), nil
}

func arrayRemove(_ *fn.Ctx, a, e value.Value) (value.Value, error) {
	if a.IsNull() {
		return null, nil
	}
	if err := oneDimension(a, "removing elements from multidimensional arrays is not supported"); err != nil {
		return null, err
	}
	var out []value.Value
	order := compare.Order(value.Of(a.Elem()))
	for _, x := range value.ArrayElems(a, nil) {
		if !sameElem(order, x, e) {
			out = append(out, x)
		}
	}
	if len(out) == value.ArrayLen(a) {
		return a, nil
	}
	if len(out) == 0 {
		return value.NewArray(value.Of(a.Elem()), nil), nil
	}
	return value.NewArrayDims(value.Of(a.Elem()), out, []value.Dim{{Len: int32(len(out)), Lower: value.ArrayDims(a)[0].Lower}})
}

func arrayReplace(_ *fn.Ctx, a, from, to value.Value) (value.Value, error) {
	if a.IsNull() || value.ArrayLen(a) == 0 {
		return a, nil
	}
	elems := value.ArrayElems(a, nil)
	order := compare.Order(value.Of(a.Elem()))
	for i := range elems {
		if sameElem(order, elems[i], from) {
			elems[i] = to
		}
	}
	return value.NewArrayDims(value.Of(a.Elem()), elems, value.ArrayDims(a))
}

func trimArray(a, n value.Value) (value.Value, error) {
	size := 0
	if d := value.ArrayDims(a); len(d) > 0 {
		size = int(d[0].Len)
	}
	if n.Int() < 0 || n.Int() > int64(size) {
		return null, dberr.New(dberr.ArraySubscriptError, "number of elements to trim must be between 0 and %d", size)
	}
	if size == 0 {
		return a, nil
	}
	last := value.ArrayDims(a)[0].Lower + int32(size) - int32(n.Int()) - 1
	return value.ArraySlice(a, []int32{0}, []int32{last}, []bool{false}, []bool{true})
}

var arrayFill = fn.Typed(func(args []value.Type, ret value.Type) any {
	elem := ret.ElemType()
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		for _, a := range args[1:] {
			if a.IsNull() {
				return null, dberr.New(dberr.NullValueNotAllowed, "dimension array or low bound array cannot be null")
			}
			if len(value.ArrayDims(a)) > 1 {
				return null, dberr.New(dberr.ArraySubscriptError, "wrong number of array subscripts").
					WithDetail("Dimension array must be one dimensional.")
			}
			for _, n := range value.ArrayElems(a, nil) {
				if n.IsNull() {
					return null, dberr.New(dberr.NullValueNotAllowed, "dimension values cannot be null")
				}
			}
		}
		if len(args) > 2 && value.ArrayLen(args[2]) != value.ArrayLen(args[1]) {
			return null, dberr.New(dberr.ArraySubscriptError, "wrong number of array subscripts").
				WithDetail("Low bound array has different size than dimensions array.")
		}
		var dims []value.Dim
		total := int64(1)
		for i := range value.ArrayLen(args[1]) {
			n := value.ArrayElem(args[1], i)
			d := value.Dim{Len: int32(n.Int()), Lower: 1}
			if len(args) > 2 {
				d.Lower = int32(value.ArrayElem(args[2], i).Int())
			}
			total *= max(n.Int(), 0)
			if total > maxSeries {
				return null, dberr.New(dberr.ProgramLimitExceeded, "array size exceeds the maximum allowed (%d)", maxSeries)
			}
			dims = append(dims, d)
		}
		if len(dims) == 0 || total == 0 {
			return value.NewArray(elem, nil), nil
		}
		if err := c.Room(int(total)); err != nil {
			return null, err
		}
		elems := make([]value.Value, total)
		for i := range elems {
			elems[i] = args[0]
		}
		return value.NewArrayDims(elem, elems, dims)
	}
})

// maxSeries limits the number of elements that array_fill may generate.
const maxSeries = 1 << 24

func unnest(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	return &arrayRows{array: args[0], n: value.ArrayLen(args[0])}, nil
}

// expandArray implements information_schema._pg_expandarray, which returns each element with its
// position.
func expandArray(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	return &numberedRows{arrayRows{array: args[0], n: value.ArrayLen(args[0])}}, nil
}

type numberedRows struct{ arrayRows }

func (r *numberedRows) Next(c *fn.Ctx, dst []value.Value) (bool, error) {
	ok, err := r.arrayRows.Next(c, dst)
	dst[1] = fn.Int4(r.i)
	return ok, err
}

func generateSubscripts(_ *fn.Ctx, args []value.Value) (fn.Rows, error) {
	d, ok := arrayDim(args[0], args[1])
	if !ok || d.Len == 0 {
		return &fn.Values{}, nil
	}
	first, last := int64(d.Lower), int64(d.Lower)+int64(d.Len)-1
	if len(args) > 2 && args[2].Bool() {
		return &intSeries{kind: value.Int4, next: last, stop: first, step: -1}, nil
	}
	return &intSeries{kind: value.Int4, next: first, stop: last, step: 1}, nil
}

func numNulls(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	n := 0
	for _, a := range args {
		if a.IsNull() {
			n++
		}
	}
	return fn.Int4(n), nil
}

func numNonNulls(_ *fn.Ctx, args []value.Value) (value.Value, error) {
	v, err := numNulls(nil, args)
	return fn.Int4(len(args) - int(v.Int())), err
}

// ArraySet is the function array_set(a, subscripts, x), which implements UPDATE ... SET a[i] = x.
const ArraySet fn.ID = 20070

var arraySet = fn.Typed(func(_ []value.Type, ret value.Type) any {
	elem := ret.ElemType().Bare()
	return func(_ *fn.Ctx, args []value.Value) (value.Value, error) {
		subs := make([]int32, value.ArrayLen(args[1]))
		for i := range subs {
			s := value.ArrayElem(args[1], i)
			if s.IsNull() {
				return null, dberr.New(dberr.NullValueNotAllowed, "array subscript in assignment must not be null")
			}
			subs[i] = int32(s.Int())
		}
		return value.ArrayAssign(args[0], elem, subs, args[2])
	}
})

// Nest combines arrays of equal dimensions into an array with one more dimension. If any input is
// NULL or empty, all of them must be.
func Nest(elem value.Type, arrays []value.Value) (value.Value, error) {
	mismatch := func() error {
		return dberr.New(dberr.ArraySubscriptError, "multidimensional arrays must have array expressions with matching dimensions")
	}
	var dims []value.Dim
	var all []value.Value
	empty := 0
	for i, a := range arrays {
		if a.IsNull() || value.ArrayLen(a) == 0 {
			empty++
			continue
		}
		d := value.ArrayDims(a)
		if empty > 0 && i == empty && dims == nil {
			return null, mismatch()
		}
		if dims == nil {
			dims = append([]value.Dim{{Len: int32(len(arrays)), Lower: 1}}, d...)
		} else if !slices.Equal(dims[1:], d) {
			return null, mismatch()
		}
		all = value.ArrayElems(a, all)
	}
	if empty == len(arrays) {
		return value.NewArray(elem, nil), nil
	}
	if empty > 0 {
		return null, mismatch()
	}
	return value.NewArrayDims(elem, all, dims)
}

// arrayRows yields the elements of an array.
type arrayRows struct {
	array value.Value
	i, n  int
}

func (r *arrayRows) Next(_ *fn.Ctx, dst []value.Value) (bool, error) {
	if r.i >= r.n {
		return false, nil
	}
	dst[0] = value.ArrayElem(r.array, r.i)
	r.i++
	return true, nil
}
