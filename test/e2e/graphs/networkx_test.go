package graphs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/seed"
)

// sampleGraph is a random graph with self-loops, parallel edges and edges to missing vertices.
type sampleGraph struct {
	Vertices []int    `json:"vertices"`
	Edges    [][3]int `json:"edges"` // source, destination and weight
}

func newSampleGraph(r *rand.Rand) *sampleGraph {
	g, n := &sampleGraph{}, 30+r.IntN(20)
	for v := range n {
		if r.IntN(10) > 0 {
			g.Vertices = append(g.Vertices, v)
		}
	}
	for range n + r.IntN(2*n) {
		a := r.IntN(n)
		g.Edges = append(g.Edges, [3]int{a, pick(r, r.IntN(n), a/5*5+r.IntN(5)), r.IntN(10)})
	}
	return g
}

// load stores the graph. A vertex v has the composite key (v / 10, v % 10).
func (g *sampleGraph) load(s session) {
	var vertices, edges []string
	for _, v := range g.Vertices {
		vertices = append(vertices, fmt.Sprintf("(%d, %d)", v/10, v%10))
	}
	for i, e := range g.Edges {
		edges = append(edges, fmt.Sprintf("(%d, %d, %d, %d, %d, %d)", i, e[0]/10, e[0]%10, e[1]/10, e[1]%10, e[2]))
	}
	s.do(`DELETE FROM v`, `DELETE FROM e`, `INSERT INTO v VALUES `+strings.Join(vertices, ", "), `INSERT INTO e VALUES `+strings.Join(edges, ", "))
}

func (g *sampleGraph) askNetworkX(t *testing.T) (answers map[string][][]float64) {
	if _, err := os.Stat("/usr/lib/python3/dist-packages/networkx"); err != nil {
		peer.Missing(t, "python3-networkx")
	}
	input, _ := json.Marshal(g)
	cmd := exec.CommandContext(bounded(t), "/usr/bin/python3", "testdata/networkx_answers.py")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &answers)
	}
	if err != nil {
		t.Fatal(err)
	}
	return answers
}

// hasStep reports whether an edge with the given weight, or any edge if that is negative, leads from a to b.
func (g *sampleGraph) hasStep(direction string, a, b int, weight float64) bool {
	return slices.Contains(g.Vertices, b) && slices.ContainsFunc(g.Edges, func(e [3]int) bool {
		forward, backward := direction != "in" && e[0] == a && e[1] == b, direction != "out" && e[0] == b && e[1] == a
		return (forward || backward) && (weight < 0 || weight == float64(e[2]))
	})
}

func (s session) numbers(query string) (all [][]float64) {
	s.t.Helper()
	for _, row := range s.rows(query) {
		var numbers []float64
		for text := range strings.SplitSeq(row, "|") {
			n, err := strconv.ParseFloat(text, 64)
			if err != nil {
				s.t.Fatalf("%s: %v", query, err)
			}
			numbers = append(numbers, n)
		}
		all = append(all, numbers)
	}
	return all
}

func (s session) wantNumbers(query string, want []float64) {
	s.t.Helper()
	if got := slices.Concat(s.numbers(query)...); !slices.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) < 1e-7 }) {
		s.t.Errorf("%s\ngot  %v\nwant %v", query, got, want)
	}
}

const vertexNumber = `(vertex ->> 0)::int * 10 + (vertex ->> 1)::int`

// checkPath checks that shortest_path returns a path along edges of the graph whose cost is want.
func (g *sampleGraph) checkPath(s session, from, to int, direction, weight string, want float64) {
	query := fmt.Sprintf(`SELECT %s, step, cost FROM shortest_path('social', (%d, %d), (%d, %d), %s, direction => '%s')`, vertexNumber, from/10, from%10, to/10, to%10, weight, direction)
	path := s.numbers(query)
	ok := want < 0 && path == nil || path != nil && slices.Equal(path[0], []float64{float64(from), 0, 0}) && slices.Equal(path[len(path)-1], []float64{float64(to), float64(len(path) - 1), want})
	for i := 1; i < len(path); i++ {
		step := path[i][2] - path[i-1][2]
		if weight == "NULL" {
			step = -1
		}
		ok = ok && g.hasStep(direction, int(path[i-1][0]), int(path[i][0]), step)
	}
	if !ok {
		s.t.Errorf("%s\ngot %v, want a path with the cost %v", query, path, want)
	}
}

func TestFunctionsAgreeWithNetworkX(t *testing.T) {
	length.Long(t)
	s := start(t).sql(t)
	s.do(`CREATE TABLE v (hi int, lo int, PRIMARY KEY (hi, lo))`, `CREATE TABLE e (id int PRIMARY KEY, ahi int, alo int, bhi int, blo int, weight int)`,
		`CREATE INDEX ON e (ahi, alo)`, `CREATE INDEX ON e (bhi, blo)`,
		`CREATE PROPERTY GRAPH social VERTEX TABLES (v PROPERTIES (hi * 10 + lo AS number)) EDGE TABLES (e SOURCE KEY (ahi, alo) REFERENCES v DESTINATION KEY (bhi, blo) REFERENCES v)`)
	for n := range seed.Each(t, seed.First(length.Setting(t, "NODEDB_TEST_COUNT", length.Of(3, 3, 200)))...) {
		r := rand.New(rand.NewPCG(n, 0))
		g := newSampleGraph(r)
		g.load(s)
		answers := g.askNetworkX(t)
		s.do("SET lookup_join_keys = " + []string{"1000000", "3", "-1"}[n%3])
		s.wantNumbers(`SELECT component FROM components('social')`, answers["components"][0])
		s.wantNumbers(`SELECT community FROM communities('social')`, answers["communities"][0])
		for _, d := range [][2]string{{"out", "->"}, {"in", "<-"}, {"both", "-"}} {
			for _, w := range [][2]string{{"edges", "NULL"}, {"weight", "'weight'"}} {
				s.wantNumbers(fmt.Sprintf(`SELECT rank FROM pagerank('social', 0.85, 1000, 1e-10, %s, direction => '%s')`, w[1], d[0]), answers["pagerank "+d[0]+" "+w[0]][0])
				for range 25 {
					a, b := r.IntN(len(g.Vertices)), r.IntN(len(g.Vertices))
					g.checkPath(s, g.Vertices[a], g.Vertices[b], d[0], w[1], answers["distance "+d[0]+" "+w[0]][a][b])
				}
			}
			reached := slices.DeleteFunc(slices.Concat(answers["distance "+d[0]+" edges"]...), func(n float64) bool { return n < 0 })
			s.wantNumbers(`SELECT n FROM GRAPH_TABLE (social MATCH p = ANY SHORTEST (a)`+d[1]+`*(b) COLUMNS (a.number AS a, b.number AS b, path_length(p) AS n)) ORDER BY a, b`, reached)
			s.wantNumbers(`SELECT distance FROM v, neighbors('social', (hi, lo), 3, direction => '`+d[0]+`') ORDER BY hi, lo, `+vertexNumber,
				slices.DeleteFunc(reached, func(n float64) bool { return n == 0 || n > 3 }))
		}
	}
}
