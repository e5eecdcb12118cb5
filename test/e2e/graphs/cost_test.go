package graphs

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
)

// createGraph creates the graph social over the tables v and e, with the vertices from 1 to n and the
// edges that a query returns.
func createGraph(s session, n int, edges string) {
	s.do(`CREATE TABLE v (id int PRIMARY KEY)`,
		`CREATE COLLECTION e TYPE DOCUMENT STRICT (a int, b int, PRIMARY KEY (a, b)) PARTITION BY (a) PLACED WITH v`, `CREATE INDEX ON e (b)`,
		`CREATE PROPERTY GRAPH social VERTEX TABLES (v) EDGE TABLES (e SOURCE KEY (a) REFERENCES v DESTINATION KEY (b) REFERENCES v)`,
		fmt.Sprintf(`INSERT INTO v SELECT generate_series(1, %d)`, n), `INSERT INTO e `+edges, `ANALYZE`)
}

// In a complete graph with 30 vertices, there are 30^20 walks of 20 edges.
func TestCostFollowsEdgesAndNotPaths(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 30, `SELECT * FROM generate_series(1, 30) a, generate_series(1, 30) b`)
	const walks = `GRAPH_TABLE (social MATCH (a WHERE a.id = 1)->{1,20}(b) COLUMNS (b.id))`
	for query, want := range map[string]string{
		`SELECT count(DISTINCT id), max(id) FROM ` + walks:                               "30|30",
		`SELECT count(*) FROM (SELECT DISTINCT id FROM ` + walks + `) d`:                 "30",
		`SELECT count(*) FROM (SELECT id FROM ` + walks + ` UNION SELECT 0) d`:           "31",
		`SELECT count(*) FROM v WHERE id IN (SELECT id FROM ` + walks + `)`:              "30",
		`SELECT 0 IN (SELECT id FROM ` + walks + `)`:                                     "f",
		`SELECT count(*) FROM (SELECT * FROM ` + walks + ` LIMIT 5000) d`:                "5000",
		`SELECT count(*) FROM GRAPH_TABLE (social MATCH ANY (a)->{20,}(b) COLUMNS (1))`:  "900",
		`SELECT count(*) FROM GRAPH_TABLE (social MATCH ANY TRAIL (a)-+(b) COLUMNS (1))`: "900",
	} {
		s.want(query, want)
	}
}

func TestOneLookupPerLevel(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 3000, `SELECT g / 3, g FROM generate_series(3, 3000) g`)
	explain := func(pattern string) string { return "EXPLAIN ANALYZE " + matches(pattern, `b.id`) }
	// Each of the three levels reads its edges and then checks their vertices.
	s.wantPlan(explain(`(a WHERE a.id = 1)->{1,3}(b)`), "lookups: 6", "edges read: 39", "!scans")
	s.wantPlan(explain(`(a WHERE a.id IN (3, 4, 5))->{1,3}(b)`), "lookups: 6", "edges read: 117", "!scans")
	s.wantPlan(explain(`(a)->{1,3}(b WHERE b.id = 100)`), "from: the last vertex", "edges read: 3", "!scans")
	s.wantPlan(explain(`ANY SHORTEST (a WHERE a.id = 27)-+(b WHERE b.id = 9)`), "edges read: 4")
	s.wantPlan(explain(`(a WHERE a.id = 1)->()->(b)`), "lookup join", "!graph traversal")
	s.do(`ALTER TABLE e ADD FOREIGN KEY (b) REFERENCES v`)
	s.wantPlan(explain(`(a WHERE a.id = 1)->{1,3}(b)`), "lookups: 3")
}

// With foreign keys on both ends, an edge proves that the start vertex exists.
func TestAnEdgeProvesItsStartVertex(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 3000, `SELECT g / 3, g FROM generate_series(3, 3000) g UNION ALL VALUES (-1, 1)`)
	children, orphan := matches(`(a WHERE a.id = 2)->{1,1}(b)`, `b.id`), matches(`ANY (a WHERE a.id = -1)->{1,2}(b)`, `b.id`)
	s.do(`ALTER TABLE e ADD FOREIGN KEY (b) REFERENCES v`)
	s.want(orphan, "")
	s.want(`SELECT count(*) FROM shortest_path('social', -1, 3)`, "0")

	s.do(`DELETE FROM e WHERE a = -1`, `ALTER TABLE e ADD FOREIGN KEY (a) REFERENCES v`)
	for query, want := range map[string]string{
		children: "6; 7; 8",
		orphan:   "",
		matches(`ANY (a WHERE a.id = 900)->{1,2}(b)`, `b.id`):                   "2700; 2701; 2702",
		matches(`ANY (a WHERE a.id = -1)->{0,2}(b)`, `b.id`):                    "",
		matches(`ANY (a WHERE a.id = 2 AND a.id % 2 = 1)->{1,2}(b)`, `b.id`):    "",
		matches(`ANY (a WHERE a.id IN (-1, 999, 5000000000))-{1,2}(b)`, `b.id`): "111; 333; 999; 1000; 1001; 2997; 2998; 2999",
		`SELECT count(*) FROM shortest_path('social', 1, 28)`:                   "4",
		`SELECT count(*) FROM shortest_path('social', 1, -1)`:                   "0",
		`SELECT count(*) FROM shortest_path('social', -1, -1)`:                  "0",
	} {
		s.want(query, want)
	}
	if plan := s.do("EXPLAIN ANALYZE " + matches(`ANY (a WHERE a.id = 900)->{1,2}(b)`, `b.id`)); strings.Count(plan, "never executed") != 2 {
		t.Errorf("a vertex was read: %s", plan)
	}
}

// A search from all leaves would scan the edges once for each group of them.
func TestSearchFromAHubFollowsTheIndex(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 2000, `SELECT 1, generate_series(2, 2000)`)
	s.do(`DROP INDEX e_b_idx`)
	s.wantPlan("EXPLAIN "+matches(`ANY (a WHERE a.id = 1)->+(b)`, `b.id`), "graph traversal", "!from: the last vertex")
}

// retrieval expands the nearest chunks over their links, and fuses both rankings. %s is the expansion.
const retrieval = `WITH seed AS (SELECT id, row_number() OVER (ORDER BY d) AS r
		FROM (SELECT id, embedding <-> '[700.1, 0]' AS d FROM chunks ORDER BY d LIMIT 20) s),
	near AS (SELECT g.id, rank() OVER (ORDER BY min(r)) AS r FROM seed JOIN %s g ON g.src = seed.id GROUP BY g.id)
	SELECT id, round(sum(1.0 / (60 + r)), 9) AS score FROM (TABLE seed UNION ALL TABLE near) u GROUP BY id ORDER BY score DESC, id LIMIT 10`

func TestVectorResultsAreExpandedByLookups(t *testing.T) {
	s := start(t).sql(t)
	s.do(`CREATE EXTENSION vector`, `CREATE TABLE chunks (id int PRIMARY KEY, embedding vector(2))`,
		`CREATE COLLECTION links TYPE DOCUMENT STRICT (a int, b int, PRIMARY KEY (a, b)) PARTITION BY (a) PLACED WITH chunks`,
		`INSERT INTO chunks SELECT g, ARRAY[g, 0]::vector FROM generate_series(1, 3000) g`,
		`INSERT INTO links SELECT g, g + 7 * n FROM generate_series(1, 2900) g, generate_series(1, 2) n`, `ANALYZE`,
		`CREATE PROPERTY GRAPH kb VERTEX TABLES (chunks) EDGE TABLES (links SOURCE KEY (a) REFERENCES chunks DESTINATION KEY (b) REFERENCES chunks)`)
	query := fmt.Sprintf(retrieval, `GRAPH_TABLE (kb MATCH (a)-[IS links]->{1,2}(b) COLUMNS (a.id AS src, b.id AS id))`)
	want := s.do(fmt.Sprintf(retrieval, `(SELECT a AS src, b AS id FROM links UNION ALL SELECT x.a, y.b FROM links x JOIN links y ON y.a = x.b)`))
	good := []string{"lookup join", "keys looked up: 20", "search: breadth first", "lookups: 4", "!scans", "!switched to hash"}
	s.want(query, want)
	s.wantPlan("EXPLAIN ANALYZE "+query, good...)
	s.do(`CREATE INDEX nearest ON chunks USING hnsw (embedding vector_l2_ops)`)
	s.want(query, want)
	s.wantPlan("EXPLAIN ANALYZE "+query, append(good, "nearest")...)
}

func TestLargeSearchesEndWithinMemory(t *testing.T) {
	length.Long(t)
	edges := length.Of(60_000, 60_000, 1_000_000)
	s := startWith(t, embedded.Config{Dir: t.TempDir(), QueryMemory: int64(edges) * 400}).sql(t)
	createGraph(s, edges+1, fmt.Sprintf(`SELECT 1, generate_series(2, %d)`, edges+1))
	for _, from := range []string{
		`GRAPH_TABLE (social MATCH ANY ACYCLIC (a WHERE a.id = 2)-+(b) COLUMNS (b.id))`, `GRAPH_TABLE (social MATCH TRAIL (a WHERE a.id = 2)-+(b) COLUMNS (b.id))`,
		`neighbors('social', 2, 2, direction => 'both')`, `pagerank('social') WHERE vertex > 1`, `components('social') WHERE vertex > 1`, `communities('social') WHERE vertex > 1`,
	} {
		s.do(`SET work_mem = '1MB'`)
		s.want(`SELECT count(*) FROM `+from, "53200")
		s.do(`SET work_mem = '1GB'`)
		s.want(`SELECT count(*) FROM `+from, fmt.Sprint(edges))
	}
	// The path of this walk grows until it reaches the limit of the process.
	s.want(`SELECT count(*) FROM GRAPH_TABLE (social MATCH (a WHERE a.id = 1)-{1,2000000000}(b) COLUMNS (1))`, "53200")
	s.want(`SELECT vertex FROM shortest_path('social', 2, 3, direction => 'both')`, "2; 1; 3")
}

// A path can pass one element many times, so its arrays can be far larger than the graph.
func TestArraysCountAgainstMemory(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 2, `SELECT * FROM generate_series(1, 2) a, generate_series(1, 2) b`)
	s.do(`ALTER PROPERTY GRAPH social ALTER VERTEX TABLE v ADD LABEL long PROPERTIES (repeat(id::text, 20000) AS body)`, `SET work_mem = '4MB'`)
	const walks = `SELECT sum(cardinality(body)) FROM (SELECT * FROM GRAPH_TABLE (social MATCH (a)(->(b)){%d} COLUMNS (b.body)) LIMIT 100) g`
	s.want(fmt.Sprintf(walks, 10), "1000")
	s.want(fmt.Sprintf(walks, 300), "53200")
}

func TestPatternOverManyTablesIsRefused(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 2, `VALUES (1, 2)`)
	var tables []string
	for i := range 40 {
		tables = append(tables, fmt.Sprintf(`e AS e%d SOURCE KEY (a) REFERENCES v DESTINATION KEY (b) REFERENCES v`, i))
	}
	s.do(`ALTER PROPERTY GRAPH social ADD EDGE TABLES (` + strings.Join(tables, ", ") + `)`)
	s.want(`SELECT count(*) FROM GRAPH_TABLE (social MATCH ()->() COLUMNS (1))`, "41")
	s.want(matches(`()`+strings.Repeat(`->()`, 60), `1`), "54001")
}

func TestEndlessSearchesCanBeCanceled(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 31, `SELECT * FROM generate_series(1, 30) a, generate_series(1, 30) b`)
	s.do(`SET statement_timeout = '50ms'`)
	for _, from := range []string{
		`GRAPH_TABLE (social MATCH TRAIL (a)->+(b) COLUMNS (1))`,
		`GRAPH_TABLE (social MATCH ACYCLIC (a WHERE a.id = 1)->+(b WHERE b.id = 31) COLUMNS (1))`,
		`GRAPH_TABLE (social MATCH ANY ACYCLIC (a)->{31,}(b) COLUMNS (1))`,
		`GRAPH_TABLE (social MATCH ALL SHORTEST (a)->{30}(b) COLUMNS (1))`,
		`pagerank('social', iterations => 1000000, tolerance => 0)`,
	} {
		began := time.Now()
		if s.want(`SELECT count(*) FROM `+from, "57014"); time.Since(began) > 10*time.Second {
			t.Errorf("%s took %v to stop", from, time.Since(began))
		}
	}
}
