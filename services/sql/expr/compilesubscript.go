package expr

import (
	"strconv"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/json"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/jsonb"
)

// compileSubscript compiles a[i][j], slices a[l:u], and j['key'] of jsonb. Outside of
// the bounds, and with a NULL subscript, the result is NULL.
func (k *compiler) compileSubscript(e *Subscript) (Func, error) {
	if t := e.X.Type().Kind; t != value.Array && t != value.JSONB {
		return nil, dberr.New(dberr.DatatypeMismatch, "cannot subscript type %s because it does not support subscripting", value.FormatType(e.X.Type()))
	}
	x, err := k.compile(e.X)
	if err != nil {
		return nil, err
	}
	lower, upper := make([]Func, len(e.Index)), make([]Func, len(e.Index))
	slice := false
	for i, ix := range e.Index {
		slice = slice || ix.Slice
		if ix.Lower != nil {
			if lower[i], err = k.compile(ix.Lower); err != nil {
				return nil, err
			}
		}
		if ix.Upper != nil {
			if upper[i], err = k.compile(ix.Upper); err != nil {
				return nil, err
			}
		}
	}
	if e.X.Type().Kind == value.JSONB {
		if slice {
			return nil, dberr.New(dberr.DatatypeMismatch, "jsonb subscript does not support slices")
		}
		return subscriptJSON(x, upper), nil
	}
	if !slice {
		return subscriptElem(x, upper), nil
	}
	for i, ix := range e.Index {
		if !ix.Slice { // a[1:2][3] means a[1:2][1:3]
			lower[i] = func(*Ctx, *value.Batch, int) (value.Value, error) { return value.NewInt(value.Int4, 1), nil }
		}
	}
	return subscriptSlice(x, lower, upper), nil
}

func subscriptElem(x Func, index []Func) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		var buf [6]int32
		at := buf[:0]
		for _, f := range index {
			i, err := f(c, b, row)
			if err != nil || i.IsNull() {
				return null, err
			}
			at = append(at, int32(i.Int()))
		}
		return value.ArrayGet(v, at), nil
	}
}

func subscriptSlice(x Func, lower, upper []Func) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		n := len(lower)
		lo, hi := make([]int32, n), make([]int32, n)
		hasLo, hasHi := make([]bool, n), make([]bool, n)
		for i := range n {
			if lower[i] != nil {
				w, err := lower[i](c, b, row)
				if err != nil || w.IsNull() {
					return null, err
				}
				lo[i], hasLo[i] = int32(w.Int()), true
			}
			if upper[i] != nil {
				w, err := upper[i](c, b, row)
				if err != nil || w.IsNull() {
					return null, err
				}
				hi[i], hasHi[i] = int32(w.Int()), true
			}
		}
		return value.ArraySlice(v, lo, hi, hasLo, hasHi)
	}
}

// subscriptJSON follows text keys and integer indexes. A missing element yields NULL.
func subscriptJSON(x Func, index []Func) Func {
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil || v.IsNull() {
			return null, err
		}
		n := value.JSONRoot(v)
		for _, f := range index {
			i, err := f(c, b, row)
			if err != nil || i.IsNull() {
				return null, err
			}
			if i.Kind() == value.Int4 && n.Kind() == value.NodeArray {
				n = json.Elem(n, i.Int())
			} else if i.Kind() == value.Int4 {
				n = n.Field(strconv.FormatInt(i.Int(), 10))
			} else {
				n = jsonb.GetPath(n, []string{i.Str()})
			}
			if n.Kind() == value.NodeAbsent {
				return null, nil
			}
		}
		return n.Value(), nil
	}
}
