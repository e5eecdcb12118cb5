package search

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/sql/distance"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
)

// vectorSet is the content of the table items. The ID of a row is the position of its vector.
type vectorSet struct {
	rng     *rand.Rand
	basis   [][]float32
	vectors []value.Value
}

// vectorDims is large enough for the index to quantize vectors.
const vectorDims = 40

// loadVectors creates the table items with n rows and the index items_near.
func loadVectors(s session, n int) *vectorSet {
	s.t.Helper()
	set := &vectorSet{rng: rand.New(rand.NewPCG(seed.Of(s.t, 1), 0))}
	for range 10 {
		b := make([]float32, vectorDims)
		for i := range b {
			b[i] = float32(set.rng.IntN(21) - 10)
		}
		set.basis = append(set.basis, b)
	}
	var data bytes.Buffer
	for id := range n {
		set.vectors = append(set.vectors, set.random())
		fmt.Fprintf(&data, "%d\t%d\t%s\n", id, id%1000, value.TextOf(set.vectors[id], nil))
	}
	s.do("CREATE EXTENSION vector", fmt.Sprintf("CREATE TABLE items (id int PRIMARY KEY, tenant int, v vector(%d))", vectorDims))
	if _, err := s.conn.CopyFrom(bounded(s.t), &data, "COPY items FROM STDIN"); err != nil {
		s.t.Fatal(err)
	}
	s.do("CREATE INDEX items_near ON items USING hnsw (v vector_l2_ops)", "ANALYZE items")
	return set
}

// random returns a vector that, like an embedding, has fewer degrees of freedom than dimensions.
func (set *vectorSet) random() value.Value {
	xs := make([]float32, vectorDims)
	for _, b := range set.basis {
		weight := float32(int(100 * set.rng.NormFloat64()))
		for i := range xs {
			xs[i] += weight * b[i]
		}
	}
	return value.NewVector(xs)
}

// wantRecall runs a query for the 10 nearest rows several times, with a vector in the place of %s. It
// checks that the results have 10 rows that pass, in order, and that 95% are among the true nearest.
func (set *vectorSet) wantRecall(s session, query string, passes func(id int) bool) {
	s.t.Helper()
	const k = 10
	queries, found := length.Of(4, 20, 100), 0
	for range queries {
		q, far := set.random(), make([]float64, len(set.vectors))
		var nearest, got []int
		for id, v := range set.vectors {
			if passes(id) {
				nearest, far[id] = append(nearest, id), distance.Sum(distance.SquaredDifference, q, v)
			}
		}
		byDistance := func(a, b int) int { return cmp.Compare(far[a], far[b]) }
		slices.SortFunc(nearest, byDistance)
		for row := range strings.SplitSeq(s.do(strings.Replace(query, "%s", "'"+value.TextOf(q, nil)+"'", 1)), "; ") {
			id, err := strconv.Atoi(row)
			if err != nil || !passes(id) || slices.Contains(got, id) {
				s.t.Fatalf("%s: row %q must not follow %v", query, row, got)
			}
			if got = append(got, id); slices.Contains(nearest[:k], id) {
				found++
			}
		}
		if len(got) != k || !slices.IsSortedFunc(got, byDistance) {
			s.t.Fatalf("%s: got %v, want %v", query, got, nearest[:k])
		}
	}
	if recall := float64(found) / float64(queries*k); recall < 0.95 {
		s.t.Errorf("%s: recall is %.3f", query, recall)
	}
}

const vectorNearest = "SELECT id FROM items ORDER BY v <-> %s LIMIT 10"

func TestVectorSearchesReturnEnoughRowsThatPass(t *testing.T) {
	length.Long(t)
	t.Parallel()
	n := start(t)
	s := n.sql(t)
	set := loadVectors(s, length.Of(10_000, 30_000, 200_000))
	s.do("CREATE TABLE tenants (tenant int PRIMARY KEY)", "GRANT SELECT ON items, tenants TO PUBLIC", "ALTER TABLE items ENABLE ROW LEVEL SECURITY",
		"CREATE USER at_shards PASSWORD '"+password+"'", "CREATE USER at_gateway PASSWORD '"+password+"'",
		"CREATE POLICY by_setting ON items TO at_shards USING (tenant < current_setting('app.tenants')::int)",
		"CREATE POLICY by_table ON items TO at_gateway USING (tenant IN (SELECT tenant FROM tenants))")
	atShards, atGateway := n.sqlAs(t, "at_shards"), n.sqlAs(t, "at_gateway")
	anyVector := "'" + value.TextOf(set.random(), nil) + "'"
	for _, tenants := range []int{1000, 100, 10, 1} {
		s.do("DELETE FROM tenants", fmt.Sprintf("INSERT INTO tenants SELECT generate_series(0, %d)", tenants-1), "ANALYZE tenants")
		atShards.do(fmt.Sprintf("SET app.tenants = %d", tenants))
		for _, c := range []struct {
			s     session
			query string
		}{
			// The planner cannot estimate this condition, so it searches the index however few rows pass.
			{s, fmt.Sprintf("SELECT id FROM items WHERE tenant + 0 < %d ORDER BY v <-> %%s LIMIT 10", tenants)},
			{s, fmt.Sprintf("SELECT id FROM items WHERE tenant < %d ORDER BY v <-> %%s LIMIT 10", tenants)},
			{s, "SELECT id FROM items JOIN tenants USING (tenant) ORDER BY v <-> %s LIMIT 10"},
			{atShards, vectorNearest},
			{atGateway, vectorNearest},
		} {
			if tenants == 1000 || strings.Contains(c.query, "+ 0") || c.s == atGateway {
				c.s.wantIndex(strings.Replace(c.query, "%s", anyVector, 1), "items_near")
			}
			set.wantRecall(c.s, c.query, func(id int) bool { return id%1000 < tenants })
		}
	}
	// The gateway rejects nearly all rows, and there is no memory for sorting the whole table.
	atGateway.do("SET work_mem = '256kB'")
	set.wantRecall(atGateway, vectorNearest, func(id int) bool { return id%1000 == 0 })
	// Only the hidden row 1 would make these expressions fail.
	atGateway.do(fmt.Sprintf("SELECT id FROM items WHERE 1 / (id - 1) < 9 ORDER BY v <-> '%s', 1 / (id - 1) LIMIT 10", value.TextOf(set.vectors[1], nil)))
}

func TestVectorSearchesAreExactWithoutIndexScans(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	// All distances are equal, so only a scan can find the lowest and the highest IDs.
	s.do("CREATE EXTENSION vector", "CREATE TABLE items (id int PRIMARY KEY, v vector(2))",
		"INSERT INTO items SELECT generate_series(1, 1500), '[1,1]'", "CREATE INDEX items_near ON items USING hnsw (v vector_l2_ops)",
		"ANALYZE items", "SET enable_indexscan = false")
	for order, want := range map[string]string{"id": "1; 2", "id DESC": "1500; 1499"} {
		query := "SELECT id FROM items ORDER BY v <-> '[0,0]', " + order + " LIMIT 2"
		s.wantIndex(query, "items_near")
		s.want(query, want)
	}
}

func TestVectorSearchesSurviveDeletingHalfTheRowsAndARestart(t *testing.T) {
	t.Parallel()
	cfg := embedded.Config{Dir: t.TempDir()}
	n := startWith(t, cfg)
	s := n.sql(t)
	set := loadVectors(s, length.Of(4000, 20_000, 200_000))
	isOdd := func(id int) bool { return id%2 == 1 }
	s.do("DELETE FROM items WHERE id % 2 = 0")
	set.wantRecall(s, vectorNearest, isOdd)
	s.conn.Close(context.Background())
	if err := n.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}
	s = startWith(t, cfg).sql(t)
	s.wantIndex(strings.Replace(vectorNearest, "%s", "'"+value.TextOf(set.random(), nil)+"'", 1), "items_near")
	set.wantRecall(s, vectorNearest, isOdd)
}
