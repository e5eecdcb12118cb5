// Package compare implements the btree ordering of values and the SQL comparisons =, <>, <, <=, >
// and >=.
//
// Package expr resolves which comparison and which casts apply, and provides the fast paths for
// comparing columns.
package compare

import (
	"math"
	"strings"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/temporal"
)

// Op is a comparison operator.
type Op uint8

// The comparison operators. NoCompare stands for a function that is not a comparison.
const (
	NoCompare Op = iota
	EQ
	NE
	LT
	LE
	GT
	GE
)

// Holds reports whether the result of a three-way comparison satisfies op.
func (op Op) Holds(order int) bool {
	switch op {
	case EQ:
		return order == 0
	case NE:
		return order != 0
	case LT:
		return order < 0
	case LE:
		return order <= 0
	case GT:
		return order > 0
	}
	return order >= 0
}

// Swapped returns the operator that gives the same result when the operands are swapped.
func (op Op) Swapped() Op {
	switch op {
	case LT:
		return GT
	case LE:
		return GE
	case GT:
		return LT
	case GE:
		return LE
	}
	return op
}

// Func implements a btree comparison. It consists of the operator and the way in which operands of
// the declared types are compared.
type Func struct {
	Op Op
	As class
}

// class says how two values compare.
type class uint8

const (
	ByValue  class = iota // value.Compare, for values of the same representation
	ByInt                 // fixed kinds as integers, even of different widths
	ByFloat               // float4 and float8, NaN last
	ByString              // strings, bytewise
	ByBpchar              // strings, bytewise, ignoring trailing blanks
	ByMoment              // date with timestamp, timestamp with timestamptz (see Moment)
)

// Ordered returns the comparison op for values that value.Compare can order.
func Ordered(op Op) Func { return Func{op, ByValue} }

// orderFunc returns the ordering function for the class. ByMoment depends on the session and is handled
// by Moment instead.
func (as class) orderFunc() func(a, b value.Value) int {
	switch as {
	case ByInt:
		return func(a, b value.Value) int { return Ints(a.Int(), b.Int()) }
	case ByFloat:
		return func(a, b value.Value) int { return compareFloat(a.Float(), b.Float()) }
	case ByString:
		return func(a, b value.Value) int { return strings.Compare(a.Str(), b.Str()) }
	case ByBpchar:
		return func(a, b value.Value) int { return strings.Compare(TrimBlanks(a.Str()), TrimBlanks(b.Str())) }
	}
	return value.Compare
}

// Test returns a function that applies the comparison to two non-NULL values.
func (k Func) Test() func(a, b value.Value) bool {
	switch k.As {
	case ByInt:
		switch k.Op {
		case EQ:
			return func(a, b value.Value) bool { return a.Int() == b.Int() }
		case NE:
			return func(a, b value.Value) bool { return a.Int() != b.Int() }
		case LT:
			return func(a, b value.Value) bool { return a.Int() < b.Int() }
		case LE:
			return func(a, b value.Value) bool { return a.Int() <= b.Int() }
		case GT:
			return func(a, b value.Value) bool { return a.Int() > b.Int() }
		case GE:
			return func(a, b value.Value) bool { return a.Int() >= b.Int() }
		}
	case ByString:
		switch k.Op {
		case EQ:
			return func(a, b value.Value) bool { return a.Str() == b.Str() }
		case NE:
			return func(a, b value.Value) bool { return a.Str() != b.Str() }
		}
	}
	order, op := k.As.orderFunc(), k.Op
	return func(a, b value.Value) bool { return op.Holds(order(a, b)) }
}

// Moment compares values of different types among date, timestamp and timestamptz. A date counts as
// midnight, and a timestamp as local time in the session's zone. A value outside the range of the
// other type sorts before or after all values of that type.
func (k Func) Moment(c *fn.Ctx, a, b value.Value) (value.Value, error) {
	to := max(a.Kind(), b.Kind()) // Date < Timestamp < Timestamptz
	x, y := a, b
	beyond := 0
	for i, p := range []*value.Value{&x, &y} {
		if p.Kind() == to {
			continue
		}
		v, err := temporal.ConvertDatetime(*p, to, c.Env)
		if err != nil {
			beyond = Ints(p.Int(), 0)
			if i == 1 {
				beyond = -beyond
			}
			break
		}
		*p = v
	}
	if beyond != 0 {
		return value.NewBool(k.Op.Holds(beyond)), nil
	}
	return value.NewBool(k.Op.Holds(Ints(x.Int(), y.Int()))), nil
}

// Order returns a function that compares values of type t in btree order.
func Order(t value.Type) func(a, b value.Value) int {
	switch t.Kind {
	case value.Float4, value.Float8:
		return ByFloat.orderFunc()
	case value.Bpchar:
		return ByBpchar.orderFunc()
	case value.Text, value.Varchar, value.Name, value.Bytea, value.UUID:
		return ByString.orderFunc()
	}
	if t.Kind.IsFixed() {
		return ByInt.orderFunc()
	}
	return value.Compare
}

// Ints is the three-way comparison of two integers.
func Ints(a, b int64) int {
	if a < b {
		return -1
	}
	if a > b {
		return 1
	}
	return 0
}

// compareFloat orders as PostgreSQL does: NaN equals NaN and is above all else.
func compareFloat(a, b float64) int {
	if a < b {
		return -1
	}
	if a > b {
		return 1
	}
	if a == b {
		return 0
	}
	switch na, nb := math.IsNaN(a), math.IsNaN(b); {
	case na && nb:
		return 0
	case na:
		return 1
	}
	return -1
}

// TrimBlanks removes the trailing padding of a char(n) value.
func TrimBlanks(s string) string { return strings.TrimRight(s, " ") }
