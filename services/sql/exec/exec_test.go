package exec_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var (
	int4 = value.Of(value.Int4)
	text = value.Of(value.Text)
	ctx  = context.Background()
)

// null stands for NULL in the rows of tests.
const null = -1 << 31

// rows returns an operator that yields data as int4 columns, in batches of size rows.
func rows(size int, cols int, data [][]int) exec.Operator {
	types := make([]value.Type, cols)
	for i := range types {
		types[i] = int4
	}
	var list []*value.Batch
	for start := 0; start < len(data); start += size {
		b := value.NewBatch(types, size)
		for _, r := range data[start:min(start+size, len(data))] {
			vals := make([]value.Value, cols)
			for i, n := range r {
				if n != null {
					vals[i] = value.NewInt(value.Int4, int64(n))
				}
			}
			b.AppendRow(vals)
		}
		list = append(list, b)
	}
	return &exec.Batches{List: list}
}

// drain returns all rows of op.
func drain(t failer, op exec.Operator) [][]int {
	t.Helper()
	var out [][]int
	err := exec.Drain(ctx, op, func(b *value.Batch) error {
		for i := range b.N {
			var r []int
			for _, v := range b.Row(nil, i) {
				if v.IsNull() {
					r = append(r, null)
				} else {
					r = append(r, int(v.Int()))
				}
			}
			out = append(out, r)
		}
		return nil
	})
	if err != nil {
		t.Fatalf("drain: %v", err)
	}
	return out
}

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

func col(i int) exec.Compiled {
	c, err := exec.Compile(&expr.Column{Index: i, Typ: int4})
	if err != nil {
		panic(err)
	}
	return c
}

func call(op string, l, r expr.Expr) expr.Expr {
	res, err := expr.ResolveOperator(op, l.Type(), r.Type())
	if err != nil {
		panic(err)
	}
	e, err := res.Build([]expr.Expr{l, r}, 0)
	if err != nil {
		panic(err)
	}
	return e
}

func compiled(e expr.Expr) *exec.Compiled {
	c, err := exec.Compile(e)
	if err != nil {
		panic(err)
	}
	return &c
}

func column(i int) expr.Expr { return &expr.Column{Index: i, Typ: int4} }

func same(t failer, what string, got, want [][]int, ordered bool) {
	t.Helper()
	if !ordered {
		got, want = sorted(got), sorted(want)
	}
	if !slices.EqualFunc(got, want, func(a, b []int) bool { return slices.Equal(a, b) }) {
		t.Fatalf("%s:\ngot  %v\nwant %v", what, got, want)
	}
}

func sorted(rs [][]int) [][]int {
	rs = slices.Clone(rs)
	sort.Slice(rs, func(i, j int) bool { return slices.Compare(rs[i], rs[j]) < 0 })
	return rs
}

// table generates rows of small integers and NULLs.
func table(cols int) *rapid.Generator[[][]int] {
	cell := rapid.OneOf(rapid.IntRange(-2, 4), rapid.Just(null))
	return rapid.SliceOfN(rapid.SliceOfN(cell, cols, cols), 0, 40)
}

func TestFilterKeepsWhatIsTrue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := table(2).Draw(t, "rows")
		size := rapid.IntRange(1, 7).Draw(t, "size")
		f := &exec.Filter{Input: rows(size, 2, data), Cond: *compiled(call("<", column(0), column(1))), C: &expr.Ctx{}}
		var want [][]int
		for _, r := range data {
			if r[0] != null && r[1] != null && r[0] < r[1] {
				want = append(want, r)
			}
		}
		same(t, "filter", drain(t, f), want, true)
	})
}

func TestProjectMovesAndComputes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := table(2).Draw(t, "rows")
		p, err := exec.NewProjection([]expr.Expr{column(1), call("+", column(1), column(0)), column(1), column(0)})
		if err != nil {
			t.Fatal(err)
		}
		op := &exec.Project{Input: rows(3, 2, data), Projection: p, C: &expr.Ctx{}}
		var want [][]int
		for _, r := range data {
			sum := null
			if r[0] != null && r[1] != null {
				sum = r[0] + r[1]
			}
			want = append(want, []int{r[1], sum, r[1], r[0]})
		}
		same(t, "project", drain(t, op), want, true)
	})
}

func TestProjectComputesEachValueOnceWhenBatchesFillUp(t *testing.T) {
	const count = 100
	text := func(size int) expr.Expr {
		return &expr.Const{Value: value.NewText(string(make([]byte, size))), Typ: value.Of(value.Text)}
	}
	p, err := exec.NewProjection([]expr.Expr{text(exec.BatchBytes / 20), text(1)})
	if err != nil {
		t.Fatal(err)
	}
	calls, eval := 0, p.Exprs[0].Eval
	p.Exprs[0].Eval = func(c *expr.Ctx, b *value.Batch, row int) (value.Value, error) {
		calls++
		return eval(c, b, row)
	}
	got, op := 0, &exec.Project{Input: rows(count, 1, slices.Repeat([][]int{{1}}, count)), Projection: p, C: &expr.Ctx{}}
	err = exec.Drain(ctx, op, func(b *value.Batch) error {
		if got += b.N; b.N > 21 {
			t.Errorf("a batch has %d large rows", b.N)
		}
		return nil
	})
	if err != nil || got != count || calls != count {
		t.Errorf("%d rows took %d evaluations, want %d of each: %v", got, calls, count, err)
	}
}

// The rows before a failing row are returned. The error is reported only if the consumer reads that
// far.
func TestRowsBeforeAnErrorCome(t *testing.T) {
	quotient := call("/", column(0), column(1))
	p, err := exec.NewProjection([]expr.Expr{column(0), quotient})
	if err != nil {
		t.Fatal(err)
	}
	data := [][]int{{2, 2}, {3, 3}, {6, 0}, {6, 3}}
	for name, op := range map[string]func() exec.Operator{
		"project": func() exec.Operator { return &exec.Project{Input: rows(4, 2, data), Projection: p, C: &expr.Ctx{}} },
		"filter": func() exec.Operator {
			return &exec.Filter{Input: rows(4, 2, data), Cond: *compiled(call("<", quotient, column(1))), C: &expr.Ctx{}}
		},
	} {
		b := &value.Batch{}
		o := op()
		if err := o.Next(ctx, b); err != nil || b.N != 2 {
			t.Errorf("%s: %d rows, %v, want 2", name, b.N, err)
		}
		for range 2 {
			if err := o.Next(ctx, b); !errors.Is(err, dberr.DivisionByZero) {
				t.Errorf("%s: got %v", name, err)
			}
		}
	}
}

func TestLimitSkipsAndStops(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := table(1).Draw(t, "rows")
		count := rapid.IntRange(-1, 45).Draw(t, "count")
		offset := rapid.IntRange(0, 45).Draw(t, "offset")
		op := &exec.Limit{Input: rows(4, 1, data), Count: int64(count), Offset: int64(offset)}
		want := data[min(offset, len(data)):]
		if count >= 0 {
			want = want[:min(count, len(want))]
		}
		same(t, "limit", drain(t, op), want, true)
	})
}

// less orders cells as ORDER BY does.
func less(a, b int, desc, nullsFirst bool) int {
	switch {
	case a == null && b == null:
		return 0
	case a == null:
		if nullsFirst {
			return -1
		}
		return 1
	case b == null:
		if nullsFirst {
			return 1
		}
		return -1
	}
	c := 0
	if a < b {
		c = -1
	} else if a > b {
		c = 1
	}
	if desc {
		return -c
	}
	return c
}

func TestSortAndTopKAreStable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := table(3).Draw(t, "rows")
		desc, nf := rapid.Bool().Draw(t, "desc"), rapid.Bool().Draw(t, "nulls first")
		limit := rapid.IntRange(0, 45).Draw(t, "limit")
		keys := []exec.Key{{Compiled: col(1), Desc: desc, NullsFirst: nf}, {Compiled: col(0)}}
		op := &exec.Sort{Input: rows(5, 3, data), Keys: keys, Limit: int64(limit), C: &expr.Ctx{}, Memory: &exec.Budget{Limit: 1 << 20}}
		want := slices.Clone(data)
		slices.SortStableFunc(want, func(a, b []int) int {
			if c := less(a[1], b[1], desc, nf); c != 0 {
				return c
			}
			return less(a[0], b[0], false, false)
		})
		if limit > 0 {
			want = want[:min(limit, len(want))]
		}
		same(t, "sort", drain(t, op), want, true)
	})
}

// TestTopKDropsWhatCannotWin checks that a sort with a limit stays within a small memory budget
// while it reads far more rows than it keeps.
func TestTopKDropsWhatCannotWin(t *testing.T) {
	const n = 50_000
	data := make([][]int, n)
	for i := range data {
		data[i] = []int{(i * 7919) % n}
	}
	m := &exec.Budget{Limit: 1 << 20}
	op := &exec.Sort{Input: rows(1000, 1, data), Keys: []exec.Key{{Compiled: col(0)}}, Limit: 5, C: &expr.Ctx{}, Memory: m}
	same(t, "top-k", drain(t, op), [][]int{{0}, {1}, {2}, {3}, {4}}, true)
	if m.Used() != 0 {
		t.Errorf("%d bytes are still charged", m.Used())
	}
}

func TestMergeKeepsOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var inputs []exec.Operator
		var all [][]int
		for i := range rapid.IntRange(0, 5).Draw(t, "inputs") {
			data := table(1).Draw(t, fmt.Sprint("rows", i))
			slices.SortStableFunc(data, func(a, b []int) int { return less(a[0], b[0], false, false) })
			for k := range data {
				data[k] = []int{data[k][0], i}
			}
			all = append(all, data...)
			inputs = append(inputs, rows(3, 2, data))
		}
		slices.SortStableFunc(all, func(a, b []int) int { return less(a[0], b[0], false, false) })
		op := &exec.Merge{Inputs: inputs, Keys: []exec.Key{{Compiled: col(0)}}, C: &expr.Ctx{}}
		same(t, "merge", drain(t, op), all, true)
	})
}

func TestDistinct(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := table(2).Draw(t, "rows")
		on := rapid.Bool().Draw(t, "on")
		op := &exec.Distinct{Input: rows(4, 2, data), C: &expr.Ctx{}}
		if on {
			op.On = []exec.Compiled{col(1)}
		}
		var want [][]int
		seen := map[string]bool{}
		for _, r := range data {
			k := fmt.Sprint(r)
			if on {
				k = fmt.Sprint(r[1])
			}
			if !seen[k] {
				want = append(want, r)
			}
			seen[k] = true
		}
		same(t, "distinct", drain(t, op), want, true)
	})
}

// TestJoinsAgreeWithAllPairs compares both join algorithms, for each join kind, with a reference
// that tests all pairs of rows.
func TestJoinsAgreeWithAllPairs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, r := table(2).Draw(t, "left"), table(2).Draw(t, "right")
		kind := exec.JoinKind(rapid.IntRange(0, 5).Draw(t, "kind"))
		residual := rapid.Bool().Draw(t, "residual")
		match := func(a, b []int) bool {
			if a[0] == null || b[0] == null || a[0] != b[0] {
				return false
			}
			return !residual || a[1] != null && b[1] != null && a[1] < b[1]
		}
		want := pairs(kind, l, r, match)
		types := []value.Type{int4, int4}
		h := &exec.HashJoin{
			Left: rows(3, 2, l), Right: rows(4, 2, r), Kind: kind, C: &expr.Ctx{},
			LeftKeys: []exec.Compiled{col(0)}, RightKeys: []exec.Compiled{col(0)}, LeftTypes: types, RightTypes: types,
		}
		on := call("=", column(0), column(2))
		if residual {
			rest := call("<", column(1), column(3))
			h.On = compiled(rest)
			on = &expr.And{Args: []expr.Expr{on, rest}}
		}
		same(t, kind.String()+" hash join", drain(t, h), want, false)
		n := &exec.NestedLoop{
			Outer: rows(3, 2, l), Inner: &exec.Replay{Input: rows(4, 2, r)}, Kind: kind, On: compiled(on),
			OuterTypes: types, InnerType: types, C: &expr.Ctx{},
		}
		same(t, kind.String()+" nested loop", drain(t, n), want, false)
	})
}

func pairs(kind exec.JoinKind, l, r [][]int, match func(a, b []int) bool) [][]int {
	var out [][]int
	hit := make([]bool, len(r))
	none := []int{null, null}
	for _, a := range l {
		found := false
		for j, b := range r {
			if match(a, b) {
				found, hit[j] = true, true
				if kind != exec.SemiJoin && kind != exec.AntiJoin {
					out = append(out, slices.Concat(a, b))
				}
			}
		}
		switch {
		case kind == exec.SemiJoin && found, kind == exec.AntiJoin && !found:
			out = append(out, a)
		case !found && (kind == exec.LeftJoin || kind == exec.FullJoin):
			out = append(out, slices.Concat(a, none))
		}
	}
	if kind == exec.RightJoin || kind == exec.FullJoin {
		for j, b := range r {
			if !hit[j] {
				out = append(out, slices.Concat(none, b))
			}
		}
	}
	return out
}

// TestHashJoinOfOneKey produces more matches for one key than fit in a batch.
func TestHashJoinOfOneKey(t *testing.T) {
	var l, r [][]int
	for i := range 70 {
		l, r = append(l, []int{1, i}), append(r, []int{1, i})
	}
	types := []value.Type{int4, int4}
	h := &exec.HashJoin{Left: rows(100, 2, l), Right: rows(100, 2, r), LeftKeys: []exec.Compiled{col(0)}, RightKeys: []exec.Compiled{col(0)}, LeftTypes: types, RightTypes: types, C: &expr.Ctx{}}
	if got := len(drain(t, h)); got != 4900 {
		t.Errorf("got %d rows, want 4900", got)
	}
}

func TestSetOperations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, r := table(1).Draw(t, "left"), table(1).Draw(t, "right")
		except, all := rapid.Bool().Draw(t, "except"), rapid.Bool().Draw(t, "all")
		count := map[int]int{}
		for _, x := range r {
			count[x[0]]++
		}
		var want [][]int
		seen := map[int]bool{}
		for _, x := range l {
			in := count[x[0]] > 0
			if all {
				count[x[0]]--
			} else if seen[x[0]] {
				continue
			}
			seen[x[0]] = true
			if in != except {
				want = append(want, x)
			}
		}
		op := &exec.SetOp{Left: rows(3, 1, l), Right: rows(3, 1, r), Except: except, All: all, Types: []value.Type{int4}}
		same(t, "set operation", drain(t, op), want, true)
	})
}

// aggregateCalls returns count(*), count(x), sum(x) and min(x), where x is the second column.
func aggregateCalls() []expr.AggCall {
	var out []expr.AggCall
	for _, name := range []string{"count", "count", "sum", "min"} {
		var args []expr.Expr
		var types []value.Type
		if len(out) > 0 {
			args, types = []expr.Expr{column(1)}, []value.Type{int4}
		}
		res, err := expr.ResolveFunc(name, types, expr.CallShape{Kind: expr.KindAggregate})
		if err != nil {
			panic(err)
		}
		out = append(out, expr.AggCall{Func: res.Func.ID, Args: args, Typ: res.Ret})
	}
	return out
}

func TestAggregatesAtOnceAndInParts(t *testing.T) {
	by := []expr.Expr{column(0)}
	complete, err := exec.NewAggregation(exec.Complete, by, aggregateCalls())
	if err != nil {
		t.Fatal(err)
	}
	partial, err := exec.NewAggregation(exec.Partial, by, aggregateCalls())
	if err != nil {
		t.Fatal(err)
	}
	final, err := exec.NewAggregation(exec.Final, by, aggregateCalls())
	if err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		data := table(2).Draw(t, "rows")
		want := naiveGroups(data)
		c := &expr.Ctx{}
		same(t, "complete", drain(t, &exec.Aggregate{Input: rows(3, 2, data), Aggregation: complete, C: c}), want, false)
		cut := rapid.IntRange(0, len(data)).Draw(t, "cut")
		parts := &exec.UnionAll{Inputs: []exec.Operator{
			&exec.Aggregate{Input: rows(3, 2, data[:cut]), Aggregation: partial, C: c},
			&exec.Aggregate{Input: rows(3, 2, data[cut:]), Aggregation: partial, C: c},
		}}
		same(t, "in parts", drain(t, &exec.Aggregate{Input: parts, Aggregation: final, C: c}), want, false)
	})
}

func naiveGroups(data [][]int) [][]int {
	var order []int
	groups := map[int][]int{}
	for _, r := range data {
		g, ok := groups[r[0]]
		if !ok {
			g = []int{r[0], 0, 0, null, null}
			order = append(order, r[0])
		}
		g[1]++
		if r[1] != null {
			g[2]++
			if g[3] == null {
				g[3] = 0
			}
			g[3] += r[1]
			if g[4] == null || r[1] < g[4] {
				g[4] = r[1]
			}
		}
		groups[r[0]] = g
	}
	var out [][]int
	for _, k := range order {
		out = append(out, groups[k])
	}
	return out
}

// Without GROUP BY, an aggregate yields one row even for empty input.
func TestNoRowsIsOneGroup(t *testing.T) {
	a, err := exec.NewAggregation(exec.Complete, nil, aggregateCalls())
	if err != nil {
		t.Fatal(err)
	}
	got := drain(t, &exec.Aggregate{Input: exec.Empty{}, Aggregation: a, C: &expr.Ctx{}})
	same(t, "empty", got, [][]int{{0, 0, null, null}}, true)
}

func TestMemoryIsBounded(t *testing.T) {
	big := make([][]int, 20_000)
	for i := range big {
		big[i] = []int{i, i}
	}
	agg, err := exec.NewAggregation(exec.Complete, []expr.Expr{column(0)}, aggregateCalls())
	if err != nil {
		t.Fatal(err)
	}
	c := &expr.Ctx{}
	types := []value.Type{int4, int4}
	for name, op := range map[string]func(m *exec.Budget) exec.Operator{
		"sort": func(m *exec.Budget) exec.Operator {
			return &exec.Sort{Input: rows(1000, 2, big), Keys: []exec.Key{{Compiled: col(0)}}, C: c, Memory: m}
		},
		"distinct": func(m *exec.Budget) exec.Operator { return &exec.Distinct{Input: rows(1000, 2, big), C: c, Memory: m} },
		"aggregate": func(m *exec.Budget) exec.Operator {
			return &exec.Aggregate{Input: rows(1000, 2, big), Aggregation: agg, C: c, Memory: m}
		},
		"hash join": func(m *exec.Budget) exec.Operator {
			return &exec.HashJoin{Left: rows(1000, 2, big), Right: rows(1000, 2, big), LeftKeys: []exec.Compiled{col(0)}, RightKeys: []exec.Compiled{col(0)}, LeftTypes: types, RightTypes: types, C: c, Memory: m}
		},
		"set operation": func(m *exec.Budget) exec.Operator {
			return &exec.SetOp{Left: exec.Empty{}, Right: rows(1000, 2, big), Types: types, Memory: m}
		},
	} {
		t.Run(name, func(t *testing.T) {
			err := exec.Drain(ctx, op(&exec.Budget{Limit: 100 << 10}), func(*value.Batch) error { return nil })
			if !errors.Is(err, dberr.OutOfMemory) {
				t.Errorf("got %v, want out of memory", err)
			}
			if e, ok := dberr.As(err); ok && !strings.Contains(e.Detail, "needs more than") {
				t.Errorf("detail %q does not say how much", e.Detail)
			}
		})
	}
}

// An operator keeps returning io.EOF once it has reached the end.
func TestEndIsSticky(t *testing.T) {
	data := [][]int{{1}, {2}}
	c := &expr.Ctx{}
	for name, op := range map[string]exec.Operator{
		"sort":     &exec.Sort{Input: rows(1, 1, data), Keys: []exec.Key{{Compiled: col(0)}}, C: c},
		"limit":    &exec.Limit{Input: rows(1, 1, data), Count: 1},
		"distinct": &exec.Distinct{Input: rows(1, 1, data), C: c},
		"merge":    &exec.Merge{Inputs: []exec.Operator{rows(1, 1, data)}, Keys: []exec.Key{{Compiled: col(0)}}, C: c},
		"union":    &exec.UnionAll{Inputs: []exec.Operator{rows(1, 1, data)}},
		"one":      &exec.One{},
	} {
		t.Run(name, func(t *testing.T) {
			if err := exec.Drain(ctx, op, func(*value.Batch) error { return nil }); err != nil {
				t.Fatal(err)
			}
			var b value.Batch
			if err := op.Next(ctx, &b); err != io.EOF || b.N != 0 {
				t.Errorf("after the end: %v and %d rows", err, b.N)
			}
		})
	}
}

// Values that a consumer retains from a batch are not overwritten by later batches.
func TestBatchesHandedOnStayGood(t *testing.T) {
	b := value.NewBatch([]value.Type{text}, 4)
	for _, s := range []string{"a", "bb", "ccc", "dddd"} {
		b.AppendRow([]value.Value{value.NewText(s)})
	}
	b2 := value.NewBatch([]value.Type{text}, 1)
	b2.AppendRow([]value.Value{value.NewText("zzzzzzzzzz")})
	e, err := exec.NewProjection([]expr.Expr{&expr.Column{Typ: text}})
	if err != nil {
		t.Fatal(err)
	}
	op := &exec.Project{Input: &exec.Batches{List: []*value.Batch{b, b2}}, Projection: e, C: &expr.Ctx{}}
	var out value.Batch
	if err := op.Next(ctx, &out); err != nil {
		t.Fatal(err)
	}
	kept := out.Cols[0].At(3)
	if err := op.Next(ctx, &out); err != nil {
		t.Fatal(err)
	}
	if kept.Str() != "dddd" {
		t.Errorf("a kept value became %q", kept.Str())
	}
}

func BenchmarkHashAggregate(b *testing.B) {
	data := make([][]int, 10_000)
	for i := range data {
		data[i] = []int{i % 100, i}
	}
	agg, err := exec.NewAggregation(exec.Complete, []expr.Expr{column(0)}, aggregateCalls())
	if err != nil {
		b.Fatal(err)
	}
	batches := rows(1024, 2, data).(*exec.Batches).List
	b.ReportAllocs()
	for b.Loop() {
		op := &exec.Aggregate{Input: &again{batches: batches}, Aggregation: agg, C: &expr.Ctx{}}
		if err := exec.Drain(ctx, op, func(*value.Batch) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(data)), "ns/row")
}

func BenchmarkFilterProject(b *testing.B) {
	data := make([][]int, 10_000)
	for i := range data {
		data[i] = []int{i, i * 2}
	}
	p, err := exec.NewProjection([]expr.Expr{column(1), call("+", column(0), column(1))})
	if err != nil {
		b.Fatal(err)
	}
	cond := compiled(call("<", column(0), &expr.Const{Value: value.NewInt(value.Int4, 5000), Typ: int4}))
	batches := rows(1024, 2, data).(*exec.Batches).List
	b.ReportAllocs()
	for b.Loop() {
		c := &expr.Ctx{}
		op := &exec.Project{Input: &exec.Filter{Input: &again{batches: batches}, Cond: *cond, C: c}, Projection: p, C: c}
		if err := exec.Drain(ctx, op, func(*value.Batch) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(data)), "ns/row")
}

// again is an operator that yields copies of stored batches.
type again struct {
	batches []*value.Batch
	at      int
}

func (a *again) Next(_ context.Context, b *value.Batch) error {
	if a.at == len(a.batches) {
		b.Truncate(0)
		return io.EOF
	}
	src := a.batches[a.at]
	a.at++
	b.Reset(src.Types())
	b.AppendRange(src, 0, src.N)
	return nil
}
