package traverse

import (
	"slices"
	"sync/atomic"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/sql/value"
)

// Runs and EdgesRead count the traversals of the process and the edges that they have read.
var Runs, EdgesRead atomic.Uint64

// Table describes a vertex table or an edge table.
type Table struct {
	Name string
	Key  []value.Type
	// HasExactPrimaryKey is set if Key is the table's primary key, and its values can be decoded from it.
	HasExactPrimaryKey bool
}

// Graph holds what all nodes need to know about their graph. Reads refer to tables by their position.
type Graph struct {
	Name                     string
	VertexTables, EdgeTables []Table
	// Existing reads the keys of all visible vertices in the tables that the node can reach.
	Existing *Vertices
	// Slot is the execution slot of the node's physical.Charge.
	Slot int
}

// Vertices reads the vertices that a vertex pattern matches.
type Vertices struct {
	Reads  []VertexRead
	Values []value.Type // the types of the properties that the reads return
}

// VertexRead reads one vertex table by its key. It returns the key, followed by the properties.
type VertexRead struct {
	physical.KeyedRead
	Table int
	// Plain is set if every existing vertex matches and all properties are key columns. The read then
	// has no nodes, and KeyOf holds the position in the key of each property.
	Plain bool
	KeyOf []int
}

func (vs *Vertices) readOf(table int) *VertexRead {
	for i := range vs.Reads {
		if vs.Reads[i].Table == table {
			return &vs.Reads[i]
		}
	}
	return nil
}

// Edges reads the edges that an edge pattern matches.
type Edges struct {
	Reads  []EdgeRead
	Values []value.Type
	// Identified is set if the reads return the keys of the edges.
	Identified bool
}

// EdgeRead reads one edge table in one direction, by the key of the vertex that the edges leave. It
// returns that key, the key of the vertex at the other end, the key of the edge if the edges are
// Identified, and the properties.
type EdgeRead struct {
	physical.KeyedRead
	Table    int
	From, To int // vertex tables
	// SkipLoops is set if another read already returns the edges from a vertex to itself.
	SkipLoops bool
	// FromExists and ToExists are set if a foreign key proves that the vertex at that end exists, and
	// no row policy hides it.
	FromExists, ToExists bool
}

func (es *Edges) isIndexed() bool {
	return !slices.ContainsFunc(es.Reads, func(r EdgeRead) bool { return r.Probed == nil })
}

// estimateStep returns the expected edges per vertex and the microseconds that reading them takes. Both
// are 0 unless the edges have an index.
func (es *Edges) estimateStep() (edges, work float64) {
	for i := 0; i < len(es.Reads) && es.isIndexed(); i++ {
		edges, work = edges+es.Reads[i].RowsPerKey, work+es.Reads[i].WorkPerKey
	}
	return edges, work
}

// explainVertices adds the reads of vs, which may be nil, to the inputs of n.
func explainVertices(e *physical.Explainer, n *physical.ExplainNode, role string, vs *Vertices) {
	for i := 0; vs != nil && i < len(vs.Reads); i++ {
		if r := &vs.Reads[i]; !r.Plain {
			n.Inputs = append(n.Inputs, &physical.ExplainNode{Name: role, Inputs: []*physical.ExplainNode{r.Explain(e)}})
		}
	}
}

func explainEdges(e *physical.Explainer, n *physical.ExplainNode, role string, es *Edges) {
	for i := range es.Reads {
		n.Inputs = append(n.Inputs, &physical.ExplainNode{Name: role, Inputs: []*physical.ExplainNode{es.Reads[i].Explain(e)}})
	}
}
