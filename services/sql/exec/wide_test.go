package exec_test

import (
	"strings"
	"testing"

	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Wide rows make short batches without losing rows, so the memory that operators hold does not
// depend on value length.
func TestWideRowsMakeShortBatches(t *testing.T) {
	long := func(n int) expr.Expr {
		return &expr.Const{Value: value.NewString(value.Text, strings.Repeat("x", n)), Typ: text}
	}
	const n, size = 3000, 50_000
	data := make([][]int, n)
	for i := range data {
		data[i] = []int{(i * 7) % n}
	}
	wide := func(in exec.Operator) exec.Operator {
		p, err := exec.NewProjection([]expr.Expr{column(0), long(size), column(0)})
		if err != nil {
			t.Fatal(err)
		}
		return &exec.Project{Input: in, Projection: p, C: &expr.Ctx{}}
	}
	few := func() exec.Operator { return wide(rows(8, 1, data[:200])) }
	key := *compiled(column(0))
	types := []value.Type{int4, text, int4}
	for name, c := range map[string]struct {
		op   exec.Operator
		want int
	}{
		"projection": {wide(rows(1024, 1, data)), n},
		"sort":       {&exec.Sort{Input: few(), Keys: []exec.Key{{Compiled: key}}, C: &expr.Ctx{}, Memory: &exec.Budget{Limit: 1 << 30}}, 200},
		"hash join": {&exec.HashJoin{Left: few(), Right: few(), LeftKeys: []exec.Compiled{key}, RightKeys: []exec.Compiled{key},
			LeftTypes: types, RightTypes: types, C: &expr.Ctx{}, Memory: &exec.Budget{Limit: 1 << 30}}, 200},
		"merge": {&exec.Merge{Inputs: []exec.Operator{few(), few()}, Keys: []exec.Key{{Compiled: key}}, C: &expr.Ctx{}}, 400},
	} {
		got := 0
		err := exec.Drain(ctx, c.op, func(b *value.Batch) error {
			got += b.N
			if b.Bytes() > 2*exec.BatchBytes {
				t.Fatalf("%s: a batch of %d rows has %d bytes", name, b.N, b.Bytes())
			}
			for i := range b.N {
				if b.Cols[0].At(i).Int() != b.Cols[2].At(i).Int() {
					t.Fatalf("%s: columns are of different rows", name)
				}
			}
			return nil
		})
		if err != nil || got != c.want {
			t.Errorf("%s: %d rows, %v, want %d", name, got, err, c.want)
		}
	}
}
