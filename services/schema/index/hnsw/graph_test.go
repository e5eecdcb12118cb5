package hnsw

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/distance"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
)

// testIndex is a graph together with the vectors that it should contain.
type testIndex struct {
	*graph
	t      testing.TB
	desc   *catalog.Index
	rows   map[kind.RowNumber]value.Value
	rng    *rand.Rand
	offset float32     // is added to every element
	basis  [][]float32 // spans the space near which the vectors are
}

func newTestIndex(t testing.TB, class string, dims int) *testIndex {
	desc := &catalog.Index{Method: "hnsw", Parts: []catalog.IndexPart{{Class: class, Type: value.Of(classes[class].kind).WithMod(int32(dims))}}}
	s, err := Kind{}.NewShadow(desc)
	if err != nil {
		t.Fatal(err)
	}
	x := &testIndex{graph: s.(*graph), t: t, desc: desc, rows: map[kind.RowNumber]value.Value{}, rng: rand.New(rand.NewPCG(7, 7))}
	for range 8 {
		b := make([]float32, dims)
		for i := range b {
			b[i] = float32(x.rng.NormFloat64())
		}
		x.basis = append(x.basis, b)
	}
	return x
}

// randomVector returns a vector that, like an embedding, has fewer degrees of freedom than dimensions.
func (x *testIndex) randomVector() value.Value {
	xs := slices.Repeat([]float32{x.offset}, x.dims)
	for _, b := range x.basis {
		weight := float32(x.rng.NormFloat64())
		for i := range xs {
			xs[i] += weight * b[i]
		}
	}
	if x.kind == value.Bit {
		return value.NewBits(x.dims, func(i int) bool { return xs[i] > 0 })
	}
	return value.NewVectorOf(x.kind, xs)
}

func (x *testIndex) add(v value.Value) {
	row := x.Add([]value.Value{v})
	if _, taken := x.rows[row]; taken {
		x.t.Fatalf("number %d is given to two rows", row)
	}
	x.rows[row] = v
}

func (x *testIndex) addRandom(n int) {
	for range n {
		x.add(x.randomVector())
	}
}

func (x *testIndex) removeFraction(fraction float64) {
	gone := slices.DeleteFunc(slices.Sorted(maps.Keys(x.rows)), func(kind.RowNumber) bool { return x.rng.Float64() >= fraction })
	for _, row := range gone {
		delete(x.rows, row)
	}
	x.Remove(gone)
}

func (x *testIndex) maintainFully() {
	for x.Maintain() {
	}
	if err := x.checkLinks(); err != nil {
		x.t.Fatal(err)
	}
}

func (x *testIndex) exists(row kind.RowNumber) bool { _, ok := x.rows[row]; return ok }

func (x *testIndex) terms(query value.Value) []plan.SearchTerm {
	return []plan.SearchTerm{{Operator: uint32(x.distance), Args: []value.Value{query, value.NewText("40")}}}
}

func (x *testIndex) find(query value.Value, limit int, accept func(kind.RowNumber) bool) []kind.Hit {
	s, err := x.Prepare(x.terms(query))
	if err != nil {
		x.t.Error(err)
		return nil
	}
	hits, err := s.Find(context.Background(), nil, kind.Wanted{Limit: limit, Accept: accept})
	if err != nil {
		x.t.Error(err)
	}
	return hits
}

// wantRecall checks that 20 hits include at least the given share of the 10 nearest accepted rows,
// by the SQL function of the operator class.
func (x *testIndex) wantRecall(what string, want float64, accept func(kind.RowNumber) bool) {
	x.t.Helper()
	const queries, k = 20, 10
	typ := value.Of(x.kind)
	f, err := expr.Compile(&expr.Call{Func: x.distance, Typ: value.Of(value.Float8), Args: []expr.Expr{&expr.Param{Typ: typ}, &expr.Param{Index: 1, Typ: typ}}})
	if err != nil {
		x.t.Fatal(err)
	}
	found, c := 0, &expr.Ctx{Params: make([]value.Value, 2)}
	for range queries {
		c.Params[0] = x.randomVector()
		exact := map[kind.RowNumber]float64{}
		for row, v := range x.rows {
			if c.Params[1] = v; accept(row) {
				d, _ := f(c, nil, 0)
				exact[row] = d.Float()
			}
		}
		tenth, near := slices.Sorted(maps.Values(exact))[k-1], map[kind.RowNumber]bool{}
		hits := x.find(c.Params[0], 2*k, accept)
		if len(hits) != min(2*k, len(exact)) || !slices.IsSortedFunc(hits, func(a, b kind.Hit) int { return cmp.Compare(a.Rank, b.Rank) }) {
			x.t.Fatalf("%s: the search returned %v", what, hits)
		}
		for _, h := range hits {
			if d, ok := exact[h.Row]; !ok || near[h.Row] {
				x.t.Fatalf("%s: row %d is not accepted, or is returned twice", what, h.Row)
			} else if d <= tenth {
				near[h.Row] = true
			}
		}
		found += min(len(near), k)
	}
	if got := float64(found) / (queries * k); got < want {
		x.t.Errorf("%s: recall is %.3f, want at least %.3f", what, got, want)
	}
}

func (x *testIndex) saveAndLoad() {
	var saved bytes.Buffer
	if err := x.Save(&saved); err != nil {
		x.t.Fatal(err)
	}
	s, err := Kind{}.LoadShadow(x.desc, &saved)
	if err != nil || saved.Len() > 0 {
		x.t.Fatalf("loading left %d bytes: %v", saved.Len(), err)
	}
	if s.Memory() != x.Memory() || s.Backlog() != x.Backlog() {
		x.t.Fatalf("the loaded graph has %d bytes and a backlog of %d, want %d and %d", s.Memory(), s.Backlog(), x.Memory(), x.Backlog())
	}
	x.graph = s.(*graph)
}

func TestEveryOperatorClassFindsTheNearestRows(t *testing.T) {
	for class := range classes {
		t.Run(class, func(t *testing.T) {
			t.Parallel()
			x := newTestIndex(t, class, 70)
			x.addRandom(300)
			x.wantRecall("a small index", 1, x.exists)
			x.addRandom(1700)
			x.maintainFully()
			x.wantRecall("linked rows", 0.97, x.exists)
		})
	}
}

func TestExactRanksAreWithinTheErrorOfHits(t *testing.T) {
	x := newTestIndex(t, "vector_l2_ops", 64)
	x.addRandom(2000)
	outside, informative := 0, 0
	for range 100 {
		query := x.randomVector()
		for _, h := range x.find(query, 20, x.exists) {
			if exact := distance.Sum(distance.SquaredDifference, query, x.rows[h.Row]) / 2; math.Abs(h.Rank-exact) > h.Error {
				outside++
			} else if h.Error < exact/10 {
				informative++
			}
		}
	}
	if outside > 10 || informative < 1900 {
		t.Errorf("of 2000 hits, %d are outside their error, and %d have an error below 10%%", outside, informative)
	}
}

func TestACommonOffsetDoesNotCostPrecision(t *testing.T) {
	x := newTestIndex(t, "vector_l2_ops", 64)
	x.offset = 5000
	x.addRandom(2000)
	x.maintainFully()
	x.wantRecall("vectors far from the origin", 0.98, x.exists)
}

func TestSearchesSkipRejectedRowsAndFindPendingOnes(t *testing.T) {
	x := newTestIndex(t, "vector_l2_ops", 40)
	x.addRandom(4000)
	x.wantRecall("only pending rows", 0.99, x.exists)
	x.maintainFully()
	x.addRandom(500)
	for _, every := range []kind.RowNumber{1, 2, 10, 300} {
		x.wantRecall(fmt.Sprintf("one row in %d", every), 0.98, func(row kind.RowNumber) bool { return row%every == 0 })
	}
}

func TestRemovalKeepsRecallAndReusesNumbers(t *testing.T) {
	length.Long(t)
	x := newTestIndex(t, "vector_cosine_ops", 40)
	x.addRandom(4000)
	x.maintainFully()
	full := x.Memory()
	for _, fraction := range []float64{0.5, 0.05, 0.7, 0.95, 1} {
		x.removeFraction(fraction)
		x.Maintain()
		x.saveAndLoad() // The sweep is under way.
		x.maintainFully()
		if want := full / 4000 * int64(len(x.rows)); x.Memory() != want {
			t.Errorf("after removing %v, the graph uses %d bytes, want %d", fraction, x.Memory(), want)
		}
		if fraction < 1 {
			x.wantRecall(fmt.Sprint("after removing ", fraction), 0.98, x.exists)
		}
		x.addRandom(4000 - len(x.rows))
		x.maintainFully()
	}
	if len(x.states) != 4000 {
		t.Errorf("4000 rows use %d numbers", len(x.states))
	}
	x.wantRecall("after adding rows again", 0.98, x.exists)
}

func TestAllCopiesOfAVectorAreFound(t *testing.T) {
	x := newTestIndex(t, "vector_l2_ops", 8)
	common := x.randomVector()
	for range 1000 {
		x.addRandom(4)
		x.add(common)
	}
	for _, fraction := range []float64{0, 0.6} {
		x.removeFraction(fraction)
		x.maintainFully()
		for _, h := range x.find(common, 100, x.exists) {
			if x.rows[h.Row] != common {
				t.Fatalf("after removing %v, the 100 nearest rows include %v", fraction, h)
			}
		}
		x.wantRecall("beside duplicates", 0.97, x.exists)
	}
}

func TestExtremeElementsKeepOtherRowsSearchable(t *testing.T) {
	for _, class := range []string{"vector_l2_ops", "vector_cosine_ops"} {
		x := newTestIndex(t, class, 40)
		for _, size := range []float32{3e38, -3e38, 1e-45} {
			x.add(value.NewVector(slices.Repeat([]float32{size}, x.dims)))
		}
		x.addRandom(2000)
		x.maintainFully()
		x.wantRecall(class, 0.98, x.exists)
		if hits := x.find(x.rows[0], 5, x.exists); len(hits) != 5 {
			t.Errorf("%s: a search for a huge vector returns %v", class, hits)
		}
	}
}

func TestSearchesRunWhileTheGraphChanges(t *testing.T) {
	x := newTestIndex(t, "vector_l2_ops", 40)
	x.addRandom(100)
	stable := maps.Clone(x.rows)
	clear(x.rows)
	ctx, stop := context.WithCancel(t.Context())
	var searches sync.WaitGroup
	missed := map[kind.RowNumber]bool{}
	searches.Go(func() {
		for row := kind.RowNumber(0); ctx.Err() == nil; row = (row + 1) % 100 {
			found := map[kind.RowNumber]bool{}
			for _, h := range x.find(stable[row], 10, func(kind.RowNumber) bool { return true }) {
				found[h.Row] = true
			}
			if len(found) != 10 {
				t.Errorf("a search for 10 rows found %v", found)
				return
			}
			if !found[row] {
				missed[row] = true
			}
		}
	})
	for range 4 {
		x.addRandom(1200)
		x.Maintain()
		x.removeFraction(0.3)
		x.maintainFully()
	}
	stop()
	searches.Wait()
	if len(missed) > 2 {
		t.Errorf("the rows %v were missing from searches for their own vectors", missed)
	}
}

func TestAScanStopsWhenItIsCanceled(t *testing.T) {
	x := newTestIndex(t, "vector_l2_ops", 4)
	x.addRandom(2 * scanStep)
	s, _ := x.Prepare(x.terms(x.rows[0]))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Find(ctx, nil, kind.Wanted{Limit: 1 << 62, Accept: x.exists}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestPrepareRejectsQueriesWithoutADistance(t *testing.T) {
	x := newTestIndex(t, "vector_cosine_ops", 3)
	for _, query := range [][]float32{{1, 2}, {0, 0, 0}} {
		if _, err := x.Prepare(x.terms(value.NewVector(query))); dberr.CodeOf(err) != dberr.DataException {
			t.Errorf("%v: got %v, want a data exception", query, err)
		}
	}
}

func TestACorruptGraphIsRejectedOrStaysUsable(t *testing.T) {
	x := newTestIndex(t, "vector_l2_ops", 2)
	x.addRandom(1400)
	x.maintainFully()
	var saved bytes.Buffer
	if err := x.Save(&saved); err != nil {
		t.Fatal(err)
	}
	rejected := 0
	for i := range 100 {
		data := bytes.Clone(saved.Bytes())
		if data[x.rng.IntN(len(data))] ^= 1 << x.rng.IntN(8); i < 20 {
			data[i] ^= 1 // The header is at the start.
		}
		if s, err := (Kind{}).LoadShadow(x.desc, bytes.NewReader(data)); err != nil {
			rejected++
		} else if x.graph = s.(*graph); len(x.find(x.rows[0], 10, x.exists)) != 10 {
			t.Errorf("change %d leaves fewer than 10 rows to find", i)
		}
	}
	if rejected < 20 {
		t.Errorf("only %d of 100 corrupt graphs were rejected", rejected)
	}
}

func BenchmarkFind(b *testing.B) {
	x := newTestIndex(b, "vector_l2_ops", 128)
	x.addRandom(20000)
	x.maintainFully()
	var searches []kind.Search
	for range 1000 {
		s, _ := x.Prepare(x.terms(x.randomVector()))
		searches = append(searches, s)
	}
	var hits []kind.Hit
	want := kind.Wanted{Limit: 20, Accept: func(kind.RowNumber) bool { return true }}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		hits, _ = searches[i%len(searches)].Find(b.Context(), hits[:0], want)
	}
}
