package main

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
)

var (
	graphEdges       = flag.Int("graph-edges", 100_000, "number of edges in the graph/ benchmarks, such as 10000000")
	graphForeignKeys = flag.Bool("graph-foreign-keys", true, "whether the edges of graph/ have foreign keys; without them, both sides check that each vertex exists")
)

const (
	graphDegree  = 10 // outgoing edges per vertex
	graphClients = 8
)

// graphQuery is a question about a random vertex :a, and for a path also :b.
type graphQuery struct {
	name            string
	atLeast         float64
	ours, reference string // in the reference, @ stands for the check that the vertex k.b exists
}

func hopQuery(hops int, atLeast float64) graphQuery {
	return graphQuery{
		name: fmt.Sprintf("%d-hops", hops), atLeast: atLeast,
		ours: fmt.Sprintf(`SELECT count(*) FROM GRAPH_TABLE (social MATCH ANY (a WHERE a.id = :a)->{1,%d}(b) COLUMNS (b.id))`, hops),
		reference: fmt.Sprintf(`WITH RECURSIVE r (id, depth) AS (SELECT id, 0 FROM people WHERE id = :a
			UNION SELECT k.b, depth + 1 FROM r JOIN knows k ON k.a = r.id @ WHERE depth < %d) SELECT count(DISTINCT id) FROM r WHERE depth > 0`, hops),
	}
}

// Both of PostgreSQL's searches for :b are breadth first and stop when they reach it. The first carries the
// path in an array, as it must to return the path. The second finds only the distance, and can therefore
// merge the paths that reach a vertex on the same level. # stands for the greatest depth.
var graphQueries = []graphQuery{
	hopQuery(1, 0.7), hopQuery(2, 1), hopQuery(3, 1.5),
	{
		name: "shortest-path", atLeast: 50,
		ours: `SELECT cardinality(array_agg(vertex)) FROM shortest_path('social', :a, :b)`,
		reference: `WITH RECURSIVE r (id, path) AS (SELECT id, ARRAY[id] FROM people WHERE id = :a
			UNION ALL SELECT k.b, path || k.b FROM r JOIN knows k ON k.a = r.id @ WHERE k.b <> ALL (path) AND cardinality(path) <= #)
			SELECT cardinality((SELECT path FROM r WHERE id = :b LIMIT 1))`,
	},
	{
		name: "distance",
		ours: `SELECT max(step) FROM shortest_path('social', :a, :b)`,
		reference: `WITH RECURSIVE r (id, depth) AS (SELECT id, 0 FROM people WHERE id = :a
			UNION SELECT k.b, depth + 1 FROM r JOIN knows k ON k.a = r.id @ WHERE depth < #) SELECT (SELECT depth FROM r WHERE id = :b LIMIT 1)`,
	},
}

// graphComparison is a NodeDB and a PostgreSQL with the same random graph.
type graphComparison struct {
	fixture
	*pair
}

func init() {
	g := &graphComparison{}
	g.start = g.open
	for _, q := range graphQueries {
		register(Benchmark{Name: "graph/" + q.name, Unit: "op/s", Reference: pgName, AtLeast: q.atLeast, With: &g.fixture, Start: g.compare(q)})
	}
}

func (g *graphComparison) open(o *owner) (err error) {
	if g.pair, err = startPair(o.dir); err != nil {
		return err
	}
	o.Cleanup(g.stop)
	const people, columns = `CREATE TABLE people (id int PRIMARY KEY, name text)`, `(a int, b int, PRIMARY KEY (a, b))`
	if err := g.reference.runPsql(append([]string{people, `CREATE TABLE knows ` + columns}, fillGraph("VACUUM ANALYZE")...)...); err != nil {
		return err
	}
	return g.ours.runPsql(append([]string{
		people, `CREATE COLLECTION knows TYPE DOCUMENT STRICT ` + columns + ` PARTITION BY (a) PLACED WITH people`,
		`CREATE PROPERTY GRAPH social VERTEX TABLES (people) EDGE TABLES (knows SOURCE KEY (a) REFERENCES people DESTINATION KEY (b) REFERENCES people)`,
	}, fillGraph("ANALYZE")...)...)
}

func graphVertices() int { return max(1, *graphEdges/graphDegree) }

// fillGraph returns the statements that load the graph, followed by last. A hash chooses the destinations,
// so that both databases get the same edges.
func fillGraph(last string) (all []string) {
	const batch = 10_000
	n := graphVertices()
	for first := 1; first <= n; first += batch {
		ids := fmt.Sprintf("generate_series(%d, %d) g", first, min(n, first+batch-1))
		all = append(all, `INSERT INTO people SELECT g, 'person ' || g FROM `+ids, fmt.Sprintf(
			`INSERT INTO knows SELECT DISTINCT g, ('x' || left(md5(g || ':' || e), 7))::bit(28)::int %% %d + 1 FROM %s, generate_series(1, %d) e`, n, ids, graphDegree))
	}
	if all = append(all, `CREATE INDEX ON knows (b)`); *graphForeignKeys {
		all = append(all, `ALTER TABLE knows ADD FOREIGN KEY (a) REFERENCES people`, `ALTER TABLE knows ADD FOREIGN KEY (b) REFERENCES people`)
	}
	return append(all, last)
}

func (g *graphComparison) compare(q graphQuery) func(string) (Run, error) {
	return func(dir string) (Run, error) {
		check := "JOIN people p ON p.id = k.b"
		if *graphForeignKeys {
			check = ""
		}
		depth := fmt.Sprint(math.Ceil(math.Log10(float64(graphVertices()))) + 3) // Almost no vertex is further away.
		servers, queries := []*server{g.ours, g.reference}, []string{q.ours, strings.NewReplacer("@", check, "#", depth).Replace(q.reference)}
		var scripts, answers [2]string
		for i, s := range servers {
			scripts[i] = filepath.Join(dir, fmt.Sprint(i, ".sql"))
			err := os.WriteFile(scripts[i], fmt.Appendf(nil, "\\set a random(1, %[1]d)\n\\set b random(1, %[1]d)\n%s;\n", graphVertices(), queries[i]), 0o644)
			if err == nil {
				answers[i], err = s.askPsql(strings.NewReplacer(":a", "1", ":b", "2").Replace(queries[i]))
			}
			if err != nil {
				return Run{}, err
			}
		}
		if answers[0] != answers[1] {
			return Run{}, fmt.Errorf("NodeDB answers %q, but PostgreSQL answers %q", answers[0], answers[1])
		}
		return alternateSides(func(i int) (r loadResult, err error) {
			r.rate, _, err = servers[i].measurePgbench(scripts[i], graphClients, "prepared", 2)
			return r, err
		}), nil
	}
}
