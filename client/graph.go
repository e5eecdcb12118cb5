package client

import (
	"context"
	"encoding/json"

	"nodedb.internal/client/protocol"
)

// Traversal describes where a search of a property graph starts and which edges it follows.
type Traversal struct {
	// If Schema is empty, the graph is looked up in the search path.
	Schema string
	// Source and Target hold the text of each key column of a vertex. Only ShortestPath has a Target.
	Source, Target []string
	// SourceTable and TargetTable name their vertex tables. They are needed if there are several.
	SourceTable, TargetTable string
	// EdgeLabel restricts the search to the edges with that label.
	EdgeLabel string
	// Direction is "out", which is the default, "in" or "both".
	Direction string

	// Weight names the edge property whose sum ShortestPath minimizes. Without it, each edge counts 1.
	Weight string
	// Hops is the greatest distance at which Neighbors looks. The default is 1.
	Hops int
	// Cursor and Limit select a page of Neighbors. The zero values select the first 100 vertices.
	Cursor string
	Limit  int
}

// Vertex is a vertex that a search of a graph has found.
type Vertex struct {
	// Table is the name of the vertex table in the graph, and Key holds the text of each key column.
	Table string
	Key   []string
	// Distance is the number of edges from the source. On a path, Cost is the sum of their weights.
	Distance int
	Cost     float64
}

// Neighbors returns the vertices near the source, ordered by their distance and then by their key. If
// there are more than the limit, it also returns the cursor for the next page.
func (r requests) Neighbors(ctx context.Context, graph string, t Traversal) (_ []Vertex, next string, _ error) {
	return r.traverse(ctx, protocol.Neighbors, graph, t)
}

// ShortestPath returns the vertices of a shortest path from the source to the target, both included.
// The result is empty if there is no path.
func (r requests) ShortestPath(ctx context.Context, graph string, t Traversal) ([]Vertex, error) {
	path, _, err := r.traverse(ctx, protocol.Path, graph, t)
	return path, err
}

func (r requests) traverse(ctx context.Context, op protocol.Op, graph string, t Traversal) (_ []Vertex, next string, _ error) {
	o, err := r.Do(ctx, Operation{Op: op, Schema: t.Schema, Collection: graph, Key: t.Source, Cursor: t.Cursor, Limit: t.Limit, Graph: &protocol.GraphQuery{
		Target: t.Target, SourceTable: t.SourceTable, TargetTable: t.TargetTable, EdgeLabel: t.EdgeLabel, Direction: t.Direction, Weight: t.Weight, Hops: t.Hops,
	}})
	if err != nil {
		return nil, "", err
	}
	vertices := make([]Vertex, len(o.Documents))
	for i, d := range o.Documents {
		var row struct {
			Table          string `json:"vertex_table"`
			Distance, Step int
			Cost           float64
		}
		if err := json.Unmarshal([]byte(d.JSON), &row); err != nil {
			return nil, "", err
		}
		vertices[i] = Vertex{Table: row.Table, Key: d.Key, Distance: max(row.Distance, row.Step), Cost: row.Cost}
	}
	return vertices, o.Next, nil
}
