package aggregate

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/array"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// stringAgg implements string_agg. Each row's separator is written before that row's value.
type stringAgg struct {
	fn.Whole
	b    strings.Builder
	kind value.Kind
	any  bool
}

func newStringAgg(g fn.Aggregation) fn.Aggregate { return &stringAgg{kind: g.Args[0].Kind} }

func (a *stringAgg) Add(_ *fn.Ctx, args []value.Value) error {
	if args[0].IsNull() {
		return nil
	}
	if a.any && !args[1].IsNull() {
		a.b.WriteString(args[1].Str())
	}
	a.any = true
	a.b.WriteString(args[0].Str())
	if a.b.Len() > fn.MaxString {
		return fn.ErrTooLong()
	}
	return nil
}
func (a *stringAgg) Final(*fn.Ctx) (value.Value, error) {
	if !a.any {
		return null, nil
	}
	return value.NewString(a.kind, a.b.String()), nil
}
func (a *stringAgg) Size() int { return 64 + a.b.Cap() }

// arrayAgg implements array_agg. It keeps NULLs, and array inputs add a dimension.
type arrayAgg struct {
	fn.Whole
	elem   value.Type
	nested bool
	vals   []value.Value
	size   int
}

func newArrayAgg(g fn.Aggregation) fn.Aggregate {
	return &arrayAgg{elem: g.Ret.ElemType(), nested: g.Args[0].Kind == value.AnyArray}
}

func (a *arrayAgg) Add(_ *fn.Ctx, args []value.Value) error {
	if a.nested && args[0].IsNull() {
		return dberr.New(dberr.NullValueNotAllowed, "cannot accumulate null arrays")
	}
	if a.nested && value.ArrayLen(args[0]) == 0 {
		return dberr.New(dberr.ArraySubscriptError, "cannot accumulate empty arrays")
	}
	a.vals = append(a.vals, args[0].Clone())
	a.size += args[0].Size()
	if a.size > fn.MaxString {
		return fn.ErrTooLong()
	}
	return nil
}
func (a *arrayAgg) Final(*fn.Ctx) (value.Value, error) {
	if len(a.vals) == 0 {
		return null, nil
	}
	if !a.nested {
		return value.NewArray(a.elem, a.vals), nil
	}
	v, err := array.Nest(a.elem, a.vals)
	if err != nil {
		return null, dberr.New(dberr.ArraySubscriptError, "cannot accumulate arrays of different dimensionality")
	}
	return v, nil
}
func (a *arrayAgg) Size() int { return 64 + a.size }
