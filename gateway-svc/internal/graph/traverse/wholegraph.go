package traverse

import (
	"context"

	"nodedb.internal/gateway-svc/internal/graph/algorithm"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

var pageRank = &FunctionKind{
	Name: "pagerank", Weighted: true, Directed: true,
	Options: []Option{
		{"damping", value.NewFloat(value.Float8, 0.85), 0, 1},
		{"iterations", value.NewInt(value.Int4, 100), 0, 1e6},
		{"tolerance", value.NewFloat(value.Float8, 1e-8), 0, 1},
	},
	Results: []Result{{"rank", value.Of(value.Float8)}},
	run: func(ctx context.Context, c *call) (rowSource, error) {
		g, edges, err := c.loadEdgeList(ctx, algorithm.PageRankBytes)
		if err != nil {
			return nil, err
		}
		ranks, err := algorithm.PageRank(ctx, edges, c.options[0].Float(), int(c.options[1].Int()), c.options[2].Float())
		return eachVertex(g.order, func(i int, results []value.Value) { results[0] = value.NewFloat(value.Float8, ranks[i]) }), err
	},
}

var components = &FunctionKind{
	Name: "components", Results: []Result{{"component", value.Of(value.Int8)}},
	run: func(ctx context.Context, c *call) (rowSource, error) {
		g, err := c.loadVertices(ctx, algorithm.ComponentsBytes)
		if err != nil {
			return nil, err
		}
		sets := algorithm.NewComponents(len(g.order))
		err = g.eachEdge(ctx, func(from, to int32, _ float64) { sets.Connect(from, to) }, func() int { return 0 })
		return g.groupRows(sets.Groups()), err
	},
}

var communities = &FunctionKind{
	Name: "communities", Options: []Option{{"iterations", value.NewInt(value.Int4, 100), 0, 1e6}},
	Results: []Result{{"community", value.Of(value.Int8)}},
	run: func(ctx context.Context, c *call) (rowSource, error) {
		g, edges, err := c.loadEdgeList(ctx, algorithm.CommunitiesBytes)
		if err != nil {
			return nil, err
		}
		if err := c.charge.Update(new(0), algorithm.CommunitiesEdgeBytes*edges.Len()); err != nil {
			return nil, err
		}
		groups, err := algorithm.Communities(ctx, edges, int(c.options[0].Int()))
		return g.groupRows(groups), err
	},
}

// wholeGraph holds all visible vertices. The algorithms refer to them by their position in order, so
// that their results do not depend on the order in which shards return rows.
type wholeGraph struct {
	*call
	order    []int32 // the vertices, sorted by table and key
	position []int32 // by vertex
}

// loadVertices reads all vertices, and charges the bytes that the algorithm needs for each one.
func (c *call) loadVertices(ctx context.Context, bytesPerVertex int) (*wholeGraph, error) {
	if err := c.loadAll(ctx, c.existing, nil); err != nil {
		return nil, err
	}
	n := len(c.vertices.places)
	if err := c.charge.Update(new(0), n*(8+bytesPerVertex)); err != nil {
		return nil, err
	}
	g := &wholeGraph{call: c, order: make([]int32, n), position: make([]int32, n)}
	for v := range g.order {
		g.order[v] = int32(v)
	}
	if err := c.vertices.sort(ctx, g.order); err != nil {
		return nil, err
	}
	for i, v := range g.order {
		g.position[v] = int32(i)
	}
	return g, nil
}

func (c *call) loadEdgeList(ctx context.Context, bytesPerVertex int) (*wholeGraph, *algorithm.EdgeList, error) {
	g, err := c.loadVertices(ctx, bytesPerVertex)
	if err != nil {
		return nil, nil, err
	}
	edges := algorithm.NewEdgeList(len(g.order), len(c.fn.Forward.Values) > 0)
	return g, edges, g.eachEdge(ctx, edges.Add, edges.Bytes)
}

// eachEdge calls visit for each edge between visible vertices whose weight is not NULL. bytes returns
// the memory that visit has used so far.
func (g *wholeGraph) eachEdge(ctx context.Context, visit func(from, to int32, weight float64), bytes func() int) error {
	held, edges := 0, g.fn.Forward
	for i := range edges.Reads {
		r := &edges.Reads[i]
		rows, err := g.x.Open(ctx, r.Whole)
		if err != nil {
			return err
		}
		err = exec.Drain(ctx, rows, func(b *value.Batch) error {
			g.countEdges(b.N)
			from, to, _, weights := g.splitEdges(edges, r, b)
			for row := range b.N {
				v, w, weight := g.vertices.find(r.From, &from, row), g.vertices.find(r.To, &to, row), 1.0
				if v < 0 || w < 0 || r.SkipLoops && v == w || hasNull(&weights, row) {
					continue
				}
				if len(weights.Cols) > 0 {
					weight = weights.Cols[0].At(row).Float()
				}
				if err := checkWeight(weight); err != nil {
					return err
				}
				visit(g.position[v], g.position[w], weight)
			}
			return g.checkProgress(ctx, &held, bytes())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (g *wholeGraph) groupRows(groups []int32) rowSource {
	return eachVertex(g.order, func(i int, results []value.Value) { results[0] = value.NewInt(value.Int8, int64(groups[i])) })
}
