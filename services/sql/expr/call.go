package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// normalizeImpl converts impl to one of the signatures fn.F0, fn.F1, fn.F2, fn.F3 or fn.FN. Other kinds of
// implementation are returned unchanged.
func normalizeImpl(impl any) any {
	switch f := impl.(type) {
	case fn.Try1:
		return func(_ *Ctx, a value.Value) (value.Value, error) { return f(a) }
	case fn.Try2:
		return func(_ *Ctx, a, b value.Value) (value.Value, error) { return f(a, b) }
	case fn.Try3:
		return func(_ *Ctx, a, b, d value.Value) (value.Value, error) { return f(a, b, d) }
	case fn.Pure1:
		return func(_ *Ctx, a value.Value) (value.Value, error) { return f(a), nil }
	case fn.Pure2:
		return func(_ *Ctx, a, b value.Value) (value.Value, error) { return f(a, b), nil }
	case fn.Pred1:
		return func(_ *Ctx, a value.Value) (value.Value, error) { return value.NewBool(f(a)), nil }
	case fn.Pred2:
		return func(_ *Ctx, a, b value.Value) (value.Value, error) { return value.NewBool(f(a, b)), nil }
	}
	return impl
}

// sliceCaller wraps an overload as a function over a slice of values that also handles strictness. It is
// for callers without compiled arguments, such as pairwise comparisons and tests.
func (f *Overload) sliceCaller(args []value.Type, ret value.Type) (fn.FN, error) {
	impl := f.impl
	if t, ok := impl.(fn.Typed); ok {
		impl = t(args, ret)
	}
	var call fn.FN
	switch g := normalizeImpl(impl).(type) {
	case fn.F0:
		call = func(c *Ctx, _ []value.Value) (value.Value, error) { return g(c) }
	case fn.F1:
		call = func(c *Ctx, a []value.Value) (value.Value, error) { return g(c, a[0]) }
	case fn.F2:
		call = func(c *Ctx, a []value.Value) (value.Value, error) { return g(c, a[0], a[1]) }
	case fn.F3:
		call = func(c *Ctx, a []value.Value) (value.Value, error) { return g(c, a[0], a[1], a[2]) }
	case fn.FN:
		call = g
	case fn.Prepared:
		call = func(_ *Ctx, a []value.Value) (value.Value, error) {
			ok, err := g.Match(a[0], a[1])
			return value.NewBool(ok), err
		}
	case compare.Func:
		if g.As == compare.ByMoment {
			call = func(c *Ctx, a []value.Value) (value.Value, error) { return g.Moment(c, a[0], a[1]) }
			break
		}
		test := g.Test()
		call = func(_ *Ctx, a []value.Value) (value.Value, error) { return value.NewBool(test(a[0], a[1])), nil }
	default:
		return nil, dberr.New(dberr.FeatureNotSupported, "function %s cannot be called here", f.Name)
	}
	if !f.Strict {
		return call, nil
	}
	return func(c *Ctx, a []value.Value) (value.Value, error) {
		for i := range a {
			if a[i].IsNull() {
				return value.Value{}, nil
			}
		}
		return call(c, a)
	}, nil
}
