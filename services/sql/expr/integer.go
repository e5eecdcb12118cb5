package expr

import (
	"math"
	"strings"

	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/value"
)

// IntegerFunc evaluates an expression over integer and boolean parameters without building values. A
// boolean is 0 or 1. The second result is false if the evaluation meets a NULL or an error. The caller
// must then evaluate the expression's Func, which is safe because there are no side effects.
type IntegerFunc func(params []value.Value) (int64, bool)

// CompileInteger returns the IntegerFunc of an expression that consists of parameters, constants,
// integer arithmetic, comparisons and logic. It returns nil for any other expression. Loops in routines
// spend most of their time on such expressions. The depth of e must be within MaxDepth.
func CompileInteger(e Expr) IntegerFunc {
	if _, _, ok := integerRange(e.Type()); !ok {
		return nil
	}
	switch e := e.(type) {
	case *Const:
		n, ok := e.Value.Int(), !e.Value.IsNull()
		return func([]value.Value) (int64, bool) { return n, ok }
	case *Param:
		i := e.Index
		return func(params []value.Value) (int64, bool) {
			kind, n := value.KindAndInt(&params[i])
			return n, kind != value.Null
		}
	case *Cast:
		return integerCast(e)
	case *Not:
		if x := CompileInteger(e.X); x != nil {
			return func(params []value.Value) (int64, bool) {
				n, ok := x(params)
				return 1 - n, ok
			}
		}
	case *And:
		return integerLogic(e.Args, 0)
	case *Or:
		return integerLogic(e.Args, 1)
	case *Call:
		if f := Lookup(e.Func); f != nil && e.Invoke == nil && len(e.Args) == 2 {
			if l, r := CompileInteger(e.Args[0]), CompileInteger(e.Args[1]); l != nil && r != nil {
				return integerOperator(f, l, r)
			}
		}
	}
	return nil
}

// integerRange returns the values of an integer type or of boolean.
func integerRange(t value.Type) (low, high int64, ok bool) {
	switch t.Kind {
	case value.Bool:
		return 0, 1, true
	case value.Int2:
		return math.MinInt16, math.MaxInt16, true
	case value.Int4:
		return math.MinInt32, math.MaxInt32, true
	case value.Int8:
		return math.MinInt64, math.MaxInt64, true
	}
	return 0, 0, false
}

func integerCast(e *Cast) IntegerFunc {
	x := CompileInteger(e.X)
	if x == nil {
		return nil
	}
	low, high, _ := integerRange(e.To)
	return func(params []value.Value) (int64, bool) {
		n, ok := x(params)
		return n, ok && low <= n && n <= high
	}
}

// integerLogic compiles AND or OR. decides is the value of an argument that determines the result.
func integerLogic(args []Expr, decides int64) IntegerFunc {
	fs := make([]IntegerFunc, len(args))
	for i, a := range args {
		if fs[i] = CompileInteger(a); fs[i] == nil {
			return nil
		}
	}
	return func(params []value.Value) (int64, bool) {
		for _, f := range fs {
			if n, ok := f(params); !ok || n == decides {
				return n, ok
			}
		}
		return 1 - decides, true
	}
}

// integerOperator compiles a comparison, or one of the functions with names such as int48pl.
func integerOperator(f *Overload, l, r IntegerFunc) IntegerFunc {
	if cmp, ok := f.impl.(compare.Func); ok {
		return integerComparison(cmp.Op, l, r)
	}
	name, isInteger := strings.CutPrefix(f.Name, "int")
	if !isInteger {
		return nil
	}
	low, high, _ := integerRange(f.Ret)
	switch strings.TrimLeft(name, "248") {
	case "pl":
		return func(params []value.Value) (int64, bool) {
			a, okA := l(params)
			b, okB := r(params)
			n := a + b
			return n, okA && okB && (n > a) == (b > 0) && low <= n && n <= high
		}
	case "mi":
		return func(params []value.Value) (int64, bool) {
			a, okA := l(params)
			b, okB := r(params)
			n := a - b
			return n, okA && okB && (n < a) == (b > 0) && low <= n && n <= high
		}
	case "mul":
		return func(params []value.Value) (int64, bool) {
			a, okA := l(params)
			b, okB := r(params)
			n := a * b
			exact := a == int64(int32(a)) && b == int64(int32(b)) || b == 0 || b != -1 && n/b == a
			return n, okA && okB && exact && low <= n && n <= high
		}
	case "div":
		return func(params []value.Value) (int64, bool) {
			a, okA := l(params)
			b, okB := r(params)
			if !okA || !okB || b == 0 || b == -1 { // Dividing by -1 can overflow.
				return 0, false
			}
			return a / b, true
		}
	case "mod":
		return func(params []value.Value) (int64, bool) {
			a, okA := l(params)
			b, okB := r(params)
			if !okA || !okB || b == 0 {
				return 0, false
			}
			if uint64(a|b) <= math.MaxUint32 { // Many processors divide 32 bits much faster.
				return int64(uint32(a) % uint32(b)), true
			}
			return a % b, true
		}
	}
	return nil
}

func integerComparison(op compare.Op, l, r IntegerFunc) IntegerFunc {
	var results [3]int64 // for less, equal and greater
	for i := range results {
		if op.Holds(i - 1) {
			results[i] = 1
		}
	}
	return func(params []value.Value) (int64, bool) {
		a, okA := l(params)
		b, okB := r(params)
		switch {
		case a < b:
			return results[0], okA && okB
		case a == b:
			return results[1], okA && okB
		}
		return results[2], okA && okB
	}
}
