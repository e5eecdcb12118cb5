package plancache

import (
	"testing"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

func values(n int64) []value.Value { return []value.Value{value.NewInt(value.Int8, n)} }

// madeFor returns a plan for n rows, which is incorrect for values of the opposite sign.
func madeFor(n int64) *physical.Prepared {
	return &physical.Prepared{
		Params:    []value.Type{value.Of(value.Int8)},
		Estimates: map[physical.Node]physical.Estimate{physical.OneRow{}: {Rows: float64(max(n, -n))}},
		Guards: []physical.Guard{
			{Holds: func(p []value.Value) bool { return p[0].Int() == n }},
			{Holds: func(p []value.Value) bool { return p[0].Int()*n > 0 }, Exact: true},
		},
	}
}

func TestPlansByGuards(t *testing.T) {
	snap := catalog.Build()
	e := NewEntry(madeFor(0), snap) // As left by Describe. It does not count towards maxPlans.
	made := map[*physical.Prepared]int64{}
	for _, c := range []struct{ value, plan int64 }{ // A plan of 0 means that a new plan is needed.
		{1, 0}, {1, 1}, {900, 0}, {20, 0}, {1, 1}, {50, 0}, {7, 900}, {50, 50}, {-1, 0}, {-2, -1}, {50, 900}, {20, 20},
	} {
		p := e.For(values(c.value))
		if made[p] != c.plan {
			t.Fatalf("%d gets the plan for %d, want that for %d", c.value, made[p], c.plan)
		}
		if p == nil {
			p = madeFor(c.value)
			e, made[p] = e.With(p, snap), c.value
		}
	}
}

func TestWrongPlanDoesNotRun(t *testing.T) {
	for _, params := range [][]value.Value{values(-1), nil} {
		_, err := madeFor(1).Run(t.Context(), &physical.Execution{C: &expr.Ctx{Params: params}}, nil)
		if err == nil || dberr.CodeOf(err) != dberr.Internal {
			t.Errorf("with %v: %v", params, err)
		}
	}
}
