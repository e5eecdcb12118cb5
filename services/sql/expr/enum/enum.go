// Package enum implements the functions and operators of enums. Enum values are integers and
// compare as such. The labels of a type come from fn.Ctx.Types.
package enum

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Functions lists the enum functions.
var Functions = []fn.Def{
	{3508, "enum_eq(anyenum, anyenum) bool", "", comparison(compare.EQ)},
	{3509, "enum_ne(anyenum, anyenum) bool", "", comparison(compare.NE)},
	{3510, "enum_lt(anyenum, anyenum) bool", "", comparison(compare.LT)},
	{3511, "enum_gt(anyenum, anyenum) bool", "", comparison(compare.GT)},
	{3512, "enum_le(anyenum, anyenum) bool", "", comparison(compare.LE)},
	{3513, "enum_ge(anyenum, anyenum) bool", "", comparison(compare.GE)},
	{3514, "enum_cmp(anyenum, anyenum) int4", "", compareEnums},
	{3528, "enum_first(anyenum) anyenum", "sn", firstOrLast(false)},
	{3529, "enum_last(anyenum) anyenum", "sn", firstOrLast(true)},
	{3530, "enum_range(anyenum, anyenum) anyarray", "sn", fn.Typed(enumRange)},
	{3531, "enum_range(anyenum) anyarray", "sn", fn.Typed(enumRange)},
}

// Operators lists the comparison operators for enums.
var Operators = []fn.Operator{
	{3516, "=", 3508, 3516, 3517},
	{3517, "<>", 3509, 3517, 3516},
	{3518, "<", 3510, 3519, 3521},
	{3519, ">", 3511, 3518, 3520},
	{3520, "<=", 3512, 3521, 3519},
	{3521, ">=", 3513, 3520, 3518},
}

func comparison(op compare.Op) compare.Func { return compare.Func{Op: op, As: compare.ByInt} }

func compareEnums(a, b value.Value) value.Value { return fn.Int4(compare.Ints(a.Int(), b.Int())) }

func lookupLabels(c *fn.Ctx, t value.Type) ([]value.Value, error) {
	if c.Types == nil {
		return nil, fn.ErrNoSession("the range of an enum")
	}
	return c.Types.Labels(t.Ref), nil
}

func firstOrLast(last bool) fn.Typed {
	return func(_ []value.Type, t value.Type) any {
		return func(c *fn.Ctx, _ value.Value) (value.Value, error) {
			switch all, err := lookupLabels(c, t); {
			case err != nil:
				return value.Value{}, err
			case len(all) == 0:
				return value.Value{}, dberr.New(dberr.ObjectNotInPrerequisiteState, "enum %s contains no values", value.FormatType(t))
			case last:
				return all[len(all)-1], nil
			default:
				return all[0], nil
			}
		}
	}
}

// enumRange implements enum_range. A NULL bound is open, and the one-argument form returns all
// values.
func enumRange(types []value.Type, _ value.Type) any {
	return func(c *fn.Ctx, bounds []value.Value) (value.Value, error) {
		all, err := lookupLabels(c, types[0])
		if len(bounds) == 2 {
			all = slices.DeleteFunc(all, func(v value.Value) bool {
				return !bounds[0].IsNull() && v.Int() < bounds[0].Int() || !bounds[1].IsNull() && v.Int() > bounds[1].Int()
			})
		}
		return value.NewArray(types[0], all), err
	}
}
