package catalog

import "slices"

// Graph is the structure of a property graph.
//
// A property graph is stored as a view without columns. The FROM clause of the view's query lists the
// element tables, and its select list holds the key columns and the expressions of the properties.
// The query is never run. It gives the graph what a view has: it follows renames and rewrites, and
// it keeps the objects that it uses from being dropped. Graph refers to the select list by position.
type Graph struct {
	// Elements corresponds to the FROM clause. Vertex tables come before edge tables.
	Elements []GraphElement `json:"elements"`
}

// GraphElement is a vertex table or an edge table of a property graph.
type GraphElement struct {
	Name string `json:"name"`
	Key  []int  `json:"key"`
	// Source and Destination are nil for a vertex table.
	Source      *GraphEnd    `json:"source,omitempty"`
	Destination *GraphEnd    `json:"destination,omitempty"`
	Labels      []GraphLabel `json:"labels"`
}

// GraphEnd is the reference from an edge table to a vertex table.
type GraphEnd struct {
	Vertex  int   `json:"vertex"`  // a position in Graph.Elements
	Columns []int `json:"columns"` // in the order of the vertex table's key
}

// GraphLabel is a label of an element table, with the properties that it exposes.
type GraphLabel struct {
	Name       string          `json:"name"`
	Properties []GraphProperty `json:"properties,omitempty"`
}

// GraphProperty is a named entry of the select list.
type GraphProperty struct {
	Name string `json:"name"`
	Expr int    `json:"expr"`
}

// IsGraph reports whether the collection is a property graph. IsView is also true for a graph.
func (c *Collection) IsGraph() bool { return c.View != nil && c.View.Graph != nil }

// FixingTypeOf returns the views that keep the type of a column from changing. A property graph
// stores no types, so it is among them only if another object depends on it.
func (s *Snapshot) FixingTypeOf(id ID, column uint32) []*Collection {
	return slices.DeleteFunc(s.Viewing(id, column), func(v *Collection) bool { return v.IsGraph() && len(s.Dependents(v.ID)) == 0 })
}
