package expr

import (
	"math"
	"testing"

	"nodedb.internal/services/sql/value"
)

// Every built-in function of two integers or booleans that has an IntegerFunc is compared with its
// ordinary implementation, at the limits of the types.
func TestIntegerFuncsAgreeWithOrdinaryOnes(t *testing.T) {
	valuesOf := func(typ value.Type) []value.Value {
		low, high, _ := integerRange(typ)
		all := []value.Value{{}}
		for _, n := range []int64{low, low + 1, -math.MaxUint32, -1 << 31, -7, -2, -1, 0, 1, 2, 7, 1 << 15, 1 << 31, 1 << 32, high / 2, high - 1, high} {
			if low <= n && n <= high {
				all = append(all, value.NewInt(typ.Kind, n))
			}
		}
		return all
	}
	functions, results := 0, 0
	for id := range FuncID(3000) {
		f := Lookup(id)
		if f == nil || len(f.Args) != 2 {
			continue
		}
		e := &Call{Func: id, Args: []Expr{&Param{Index: 0, Typ: f.Args[0]}, &Param{Index: 1, Typ: f.Args[1]}}, Typ: f.Ret}
		fast := CompileInteger(e)
		if fast == nil {
			continue
		}
		ordinary, err := Compile(e)
		if functions++; err != nil {
			t.Fatal(err)
		}
		for _, a := range valuesOf(f.Args[0]) {
			for _, b := range valuesOf(f.Args[1]) {
				params := []value.Value{a, b}
				want, err := ordinary(&Ctx{Params: params}, nil, 0)
				if got, ok := fast(params); ok && (err != nil || want != value.NewInt(f.Ret.Kind, got)) {
					t.Errorf("%s(%d, %d) = %d, want %v with error %v", f.Name, a.Int(), b.Int(), got, want, err)
				} else if ok {
					results++
				}
			}
		}
	}
	if functions < 90 || results < 10_000 {
		t.Errorf("only %d functions have an IntegerFunc, with %d results", functions, results)
	}
}
