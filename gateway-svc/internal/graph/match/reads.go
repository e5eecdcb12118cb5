package match

import (
	"math"
	"slices"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/graph/traverse"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// reads lowers the inputs of a traversal. It is the part that path patterns and functions share.
type reads struct {
	graph *graphdef.Graph
	// existing holds the reads that check whether a vertex exists. They are the traversal's first input.
	existing []*source
}

// verticesOf returns the vertex tables that are among the given tables or at their ends, in the graph's order.
func verticesOf(g *graphdef.Graph, tables []*graphdef.Element) []*graphdef.Element {
	return slices.DeleteFunc(slices.Clone(g.Vertices), func(v *graphdef.Element) bool {
		return !slices.ContainsFunc(tables, func(t *graphdef.Element) bool { return t == v || t.Ends[0].Vertex == v || t.Ends[1].Vertex == v })
	})
}

func describeTables(elements []*graphdef.Element) []traverse.Table {
	tables := make([]traverse.Table, len(elements))
	for i, e := range elements {
		tables[i].Name = e.Name
		tables[i].HasExactPrimaryKey = slices.EqualFunc(e.Key, e.Table.PrimaryKey, func(c *catalog.Column, id uint32) bool {
			return c.ID == id && isKeptExactly(c.Type, c.Type)
		})
		for _, c := range e.Key {
			tables[i].Key = append(tables[i].Key, c.Type)
		}
	}
	return tables
}

// lowerGraph lowers the first input of t. Unless byKey is set, the vertices are only read as a whole.
func (r *reads) lowerGraph(t *logical.Traversal, lo logical.TraversalLowerer, byKey bool) (traverse.Graph, error) {
	g := traverse.Graph{
		Name: r.graph.Name, VertexTables: describeTables(r.graph.Vertices), EdgeTables: describeTables(r.graph.Edges),
		Existing: &traverse.Vertices{}, Slot: lo.NewSlot(),
	}
	for i, s := range r.existing {
		read, err := lowerVertexRead(lo, s, t.Inputs[0].Tables[i], nil, byKey)
		if err != nil {
			return g, err
		}
		g.Existing.Reads = append(g.Existing.Reads, read)
	}
	return g, nil
}

func lowerVertexRead(lo logical.TraversalLowerer, s *source, rel logical.Rel, values []logical.Column, byKey bool) (read traverse.VertexRead, err error) {
	var keys []logical.Column
	if byKey {
		keys = s.key
	}
	read.Table = s.Number
	read.KeyedRead, err = lo.LowerRead(rel, keys, slices.Concat(s.key, values))
	return read, err
}

// edgeInput is an input of a traversal that reads edges.
type edgeInput struct {
	sources []*source
	tables  []logical.Rel
	// from lists the ends at which the traversal enters the edges.
	from []int
}

func opposite(ends []int) (other []int) {
	for _, end := range ends {
		other = append(other, 1-end)
	}
	return other
}

// lowerEdges lowers an input of edges that provides the given values. If identified is set, it also
// provides the keys of the edges.
func (r *reads) lowerEdges(lo logical.TraversalLowerer, in edgeInput, values []logical.Column, identified, byKey bool) (_ *traverse.Edges, err error) {
	edges := &traverse.Edges{Values: logical.TypesOf(values), Identified: identified}
	for i, s := range in.sources {
		for n, end := range in.from {
			read := traverse.EdgeRead{Table: s.Number, From: s.Ends[end].Vertex.Number, To: s.Ends[1-end].Vertex.Number, SkipLoops: n > 0}
			read.FromExists, read.ToExists = r.provesVertex(s, end), r.provesVertex(s, 1-end)
			var keys, identity []logical.Column
			if byKey {
				keys = s.ends[end]
			}
			if identified {
				identity = s.key
			}
			if read.KeyedRead, err = lo.LowerRead(in.tables[i], keys, slices.Concat(s.ends[end], s.ends[1-end], identity, values)); err != nil {
				return nil, err
			}
			edges.Reads = append(edges.Reads, read)
		}
	}
	return edges, nil
}

// provesVertex reports whether every edge of a table has a visible vertex at the given end.
func (r *reads) provesVertex(edges *source, end int) bool {
	return edges.IsGuaranteed(end) && slices.ContainsFunc(r.existing, func(v *source) bool { return v.Element == edges.Ends[end].Vertex && v.showsAllRows() })
}

// expansion estimates the step from one vertex to its neighbors.
type expansion struct {
	edges float64 // per vertex
	work  float64 // per vertex, in microseconds
	fixed float64 // per level, in microseconds: round trips, and scans where an index is missing
	scan  float64 // the work of scanning all edges, which a large level does instead of lookups
}

func (in edgeInput) estimate(lo logical.TraversalLowerer) (x expansion) {
	for i, s := range in.sources {
		all := lo.Estimate(in.tables[i])
		for _, end := range in.from {
			if e, ok := lo.EstimateLookup(in.tables[i], s.ends[end]); ok {
				x = expansion{x.edges + e.Rows, x.work + e.Work, x.fixed + e.Trips, x.scan + all.Work}
				continue
			}
			x = expansion{x.edges + min(all.Rows, math.Log2(1+all.Rows)), x.work, x.fixed + all.Total(), x.scan}
		}
	}
	return x
}

// estimateInput estimates a read of all rows of an input.
func estimateInput(lo logical.TraversalLowerer, in logical.TraversalInput) (sum logical.Estimate) {
	for _, r := range in.Tables {
		e := lo.Estimate(r)
		sum = logical.Estimate{Rows: sum.Rows + e.Rows, Trips: sum.Trips + e.Trips, Work: sum.Work + e.Work, Lookups: slices.Concat(sum.Lookups, e.Lookups)}
	}
	return sum
}

// isKeptExactly reports whether a traversal can return a key column as a property of type t without
// reading the vertex. It knows the key only from an edge, where an equal value may be written differently.
func isKeptExactly(key, t value.Type) bool {
	return value.KeyExact(key) && key.Kind != value.Bpchar && key.Kind != value.Array && traverse.WidenKey(key) == traverse.WidenKey(t)
}
