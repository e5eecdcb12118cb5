// Package graphdef translates between the three forms of a property graph: the statements that
// define it, its stored form in the catalog (catalog.Graph), and the Graph that queries are planned
// with.
//
// ALTER PROPERTY GRAPH edits the statement that would create the graph and then defines the graph
// again, so that CREATE and ALTER apply the same rules. The package does not bind expressions. All
// functions are safe for concurrent use.
package graphdef

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Graph is a property graph with the current names of its tables and columns.
type Graph struct {
	Name            string
	Vertices, Edges []*Element
}

// Element is a vertex table or an edge table.
type Element struct {
	Name string
	// Number is the element's position in Graph.Vertices or Graph.Edges.
	Number int
	Table  *catalog.Collection
	Key    []*catalog.Column
	// Ends holds the source and the destination of an edge table.
	Ends [2]End
	// Labels lists the labels with their properties, all of which have names.
	Labels []ast.ElementLabel
	// Stored is the stored query that the properties come from. It is nil in the result of Define.
	Stored *catalog.View
}

// The positions in Element.Ends.
const (
	Source      = 0
	Destination = 1
)

// End is the reference from an edge table to a vertex table.
type End struct {
	Vertex  *Element
	Columns []*catalog.Column // in the order of Vertex.Key
}

// IsEdge reports whether e is an edge table.
func (e *Element) IsEdge() bool { return e.Ends[Source].Vertex != nil }

// HasLabel reports whether the element's rows have the label.
func (e *Element) HasLabel(name string) bool { return labelIndex(e.Labels, name) >= 0 }

func labelIndex(labels []ast.ElementLabel, name string) int {
	return slices.IndexFunc(labels, func(l ast.ElementLabel) bool { return l.Name == name })
}

func propertyIndex(properties []ast.Target, name string) int {
	return slices.IndexFunc(properties, func(p ast.Target) bool { return p.Name == name })
}

// Property returns the expression of a property, or nil if no label of the element has it.
func (e *Element) Property(name string) ast.Expr {
	for _, l := range e.Labels {
		if i := propertyIndex(l.Properties, name); i >= 0 {
			return l.Properties[i].X
		}
	}
	return nil
}

// KeyPosition returns the position in Key of the column that x names, or -1 if x is anything else.
func (e *Element) KeyPosition(x ast.Expr) int {
	ref, ok := x.(*ast.ColumnRef)
	if !ok || ref.Star {
		return -1
	}
	return slices.IndexFunc(e.Key, func(c *catalog.Column) bool { return c.Name == ref.Parts[len(ref.Parts)-1] })
}

// IsGuaranteed reports whether a foreign key guarantees that each edge has a vertex at the given end.
func (e *Element) IsGuaranteed(end int) bool {
	to := e.Ends[end]
	return slices.ContainsFunc(e.Table.ForeignKeys, func(k catalog.ForeignKey) bool {
		return !k.NotValid && !k.Deferrable && slices.Equal(referencingColumns(e.Table, &k, to.Vertex), to.Columns)
	})
}

// referencingColumns returns the columns of a foreign key in the order of the vertex table's key. It
// returns nil if the foreign key references anything other than that key.
func referencingColumns(table *catalog.Collection, k *catalog.ForeignKey, vertex *Element) (columns []*catalog.Column) {
	if k.Parent != vertex.Table.ID || len(k.Columns) != len(vertex.Key) {
		return nil
	}
	for _, key := range vertex.Key {
		at := slices.Index(k.ParentColumns(vertex.Table), key.ID)
		if at < 0 {
			return nil
		}
		columns = append(columns, table.Column(k.Columns[at]))
	}
	return columns
}

// CheckKeys returns an error if the keys of the element cannot be compared. That can also happen
// after the graph was created, because its tables may change the types of their columns.
func (e *Element) CheckKeys() error {
	for _, c := range e.Key {
		if !value.Orderable(c.Type) {
			return dberr.New(dberr.UndefinedFunction, "could not identify an equality operator for type %s", value.FormatType(c.Type)).
				WithDetail("Column \"%s\" is part of the key of element \"%s\".", c.Name, e.Name)
		}
	}
	for _, end := range e.Ends {
		for i, c := range end.Columns {
			if key := end.Vertex.Key[i]; !logical.IsKeyComparable(key.Type, c.Type) || key.Type.Ref != c.Type.Ref {
				return dberr.New(dberr.DatatypeMismatch, "column \"%s\" of edge table \"%s\" has type %s, but references column \"%s\" of vertex table \"%s\", which has type %s",
					c.Name, e.Name, value.FormatType(c.Type), key.Name, end.Vertex.Name, value.FormatType(key.Type)).
					WithHint("Give both columns the same type.")
			}
		}
	}
	return nil
}

// Open returns the graph that the collection c stores. visible is as for viewdef.Text.
func Open(snap *catalog.Snapshot, c *catalog.Collection, visible viewdef.Visible) (*Graph, error) {
	text, err := viewdef.Text(snap, c, visible)
	if err != nil {
		return nil, err
	}
	q, err := viewdef.Parse(text)
	if err != nil {
		return nil, err
	}
	d := decoder{targets: q.Targets}
	g := &Graph{Name: c.Name}
	for _, stored := range c.View.Graph.Elements {
		from := slices.IndexFunc(c.View.Sources, func(s catalog.ViewSource) bool { return s.Alias == stored.Name })
		if d.corrupt = d.corrupt || from < 0; d.corrupt {
			break
		}
		e := d.decodeElement(g, &stored, snap.Collection(c.View.Sources[from].ID))
		e.Stored = c.View
		g.add(e)
	}
	if d.corrupt {
		return nil, dberr.New(dberr.DataCorrupted, "the definition of property graph \"%s\" cannot be read", c.Name)
	}
	return g, nil
}

func (g *Graph) add(e *Element) {
	list := &g.Vertices
	if e.IsEdge() {
		list = &g.Edges
	}
	e.Number, *list = len(*list), append(*list, e)
}

// decoder resolves the positions in a catalog.Graph.
type decoder struct {
	targets []ast.Target
	corrupt bool
}

func (d *decoder) decodeElement(g *Graph, stored *catalog.GraphElement, table *catalog.Collection) *Element {
	e := &Element{Name: stored.Name, Table: table, Key: d.decodeColumns(table, stored.Key)}
	for i, end := range []*catalog.GraphEnd{stored.Source, stored.Destination} {
		switch {
		case stored.Source == nil:
		case end == nil || end.Vertex < 0 || end.Vertex >= len(g.Vertices) || len(end.Columns) != len(g.Vertices[end.Vertex].Key):
			d.corrupt = true
		default:
			e.Ends[i] = End{Vertex: g.Vertices[end.Vertex], Columns: d.decodeColumns(table, end.Columns)}
		}
	}
	for _, l := range stored.Labels {
		label := ast.ElementLabel{At: -1, Name: l.Name}
		for _, p := range l.Properties {
			label.Properties = append(label.Properties, ast.Target{At: -1, X: d.decodeExpr(p.Expr), Name: p.Name})
		}
		e.Labels = append(e.Labels, label)
	}
	return e
}

// decodeExpr returns an entry of the select list. It removes the qualifier from a plain column.
func (d *decoder) decodeExpr(at int) ast.Expr {
	if at < 0 || at >= len(d.targets) {
		d.corrupt = true
		return nil
	}
	if ref, ok := d.targets[at].X.(*ast.ColumnRef); ok && !ref.Star && len(ref.Parts) == 2 {
		return ColumnRef(ref.Parts[1])
	}
	return d.targets[at].X
}

func (d *decoder) decodeColumns(table *catalog.Collection, positions []int) (columns []*catalog.Column) {
	for _, at := range positions {
		ref, ok := d.decodeExpr(at).(*ast.ColumnRef)
		if !ok || len(ref.Parts) != 1 || table.ColumnNamed(ref.Parts[0]) == nil {
			d.corrupt = true
			return nil
		}
		columns = append(columns, table.ColumnNamed(ref.Parts[0]))
	}
	return columns
}

// ColumnRef returns an unqualified reference to a column.
func ColumnRef(name string) ast.Expr { return &ast.ColumnRef{At: -1, Parts: []string{name}} }

// Tables returns the element tables of a statement that creates the graph, with all defaults spelled out.
func (g *Graph) Tables() (all []ast.ElementTable) {
	for _, e := range slices.Concat(g.Vertices, g.Edges) {
		t := ast.ElementTable{
			At: -1, Table: ast.Name{At: -1, Schema: e.Table.Schema, Name: e.Table.Name}, Alias: e.Name, Key: namesOf(e.Key), Labels: slices.Clone(e.Labels),
		}
		if e.IsEdge() {
			t.Source, t.Destination = e.Ends[Source].syntax(), e.Ends[Destination].syntax()
		}
		all = append(all, t)
	}
	return all
}

func (end End) syntax() *ast.EdgeEnd {
	return &ast.EdgeEnd{At: -1, Vertex: end.Vertex.Name, Columns: namesOf(end.Columns), References: namesOf(end.Vertex.Key)}
}

func namesOf(columns []*catalog.Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

// Text returns the statement that creates the graph that c stores.
func Text(snap *catalog.Snapshot, c *catalog.Collection, visible viewdef.Visible) (string, error) {
	g, err := Open(snap, c, visible)
	if err != nil {
		return "", err
	}
	return format.CreateGraph(&ast.CreateGraph{Name: ast.Name{Schema: c.Schema, Name: c.Name}, Tables: g.Tables()}), nil
}
