package graphdef

import (
	"cmp"
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// The limits of a graph's definition. Views also limit the total length of their text.
const (
	maxElements   = 256
	maxLabels     = 64 // per element table
	maxKeyColumns = 32
	maxProperties = 1600 // per label
)

// Define checks the element tables of a statement, fills in their defaults and returns the graph.
// Vertex tables must come before the edge tables that refer to them. findTable resolves a table's name.
func Define(name string, tables []ast.ElementTable, findTable func(*ast.Name) (*catalog.Collection, error)) (*Graph, error) {
	if len(tables) > maxElements {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "a property graph can have at most %d element tables", maxElements)
	}
	g := &Graph{Name: name}
	for i := range tables {
		t := &tables[i]
		table, err := findTable(&t.Table)
		if err != nil {
			return nil, err
		}
		e, err := g.defineElement(t, table)
		if err != nil {
			return nil, err
		}
		g.add(e)
	}
	return g, g.checkLabels()
}

func invalidDefinition(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InvalidObjectDefinition, format, args...)
}

// Named returns the element of a list that has the given name, or nil if there is none.
func Named(list []*Element, name string) *Element {
	if i := slices.IndexFunc(list, func(e *Element) bool { return e.Name == name }); i >= 0 {
		return list[i]
	}
	return nil
}

func (g *Graph) defineElement(t *ast.ElementTable, table *catalog.Collection) (e *Element, err error) {
	e = &Element{Name: cmp.Or(t.Alias, table.Name), Table: table}
	switch {
	case table.IsSequence() || table.IsGraph():
		return nil, dberr.New(dberr.WrongObjectType, "%s \"%s\" cannot be an element table of a property graph", table.Kind(), table.Name)
	case table.Engine.Lacks(catalog.Scans) || table.Engine.Lacks(catalog.Lookups):
		return nil, dberr.New(dberr.FeatureNotSupported, "%s collection \"%s\" cannot be an element table of a property graph", table.Engine.Noun(), table.Name)
	case Named(g.Vertices, e.Name) != nil || Named(g.Edges, e.Name) != nil:
		return nil, dberr.New(dberr.DuplicateAlias, "element table \"%s\" specified more than once", e.Name).WithHint("Use AS to give it another name.")
	case t.Key != nil:
		e.Key, err = findColumns(table, t.Key)
	case table.HiddenKey:
		err = invalidDefinition("element table \"%s\" has no primary key", e.Name).WithHint("Use KEY (columns) to name the columns that identify a row.")
	default:
		for _, id := range table.PrimaryKey {
			e.Key = append(e.Key, table.Column(id))
		}
	}
	for i, end := range []*ast.EdgeEnd{t.Source, t.Destination} {
		if err == nil && end != nil {
			e.Ends[i], err = g.defineEnd(e, end)
		}
	}
	if err != nil {
		return nil, err
	}
	return e, cmp.Or(e.CheckKeys(), e.defineLabels(t.Labels))
}

func findColumns(table *catalog.Collection, names []string) (columns []*catalog.Column, _ error) {
	if len(names) > maxKeyColumns {
		return nil, dberr.New(dberr.TooManyColumns, "a key in a property graph can have at most %d columns", maxKeyColumns)
	}
	for _, name := range names {
		switch c := table.ColumnNamed(name); {
		case c == nil:
			return nil, dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", name, table.Name)
		case slices.Contains(columns, c):
			return nil, dberr.New(dberr.DuplicateColumn, "column \"%s\" appears twice in a key", name)
		default:
			columns = append(columns, c)
		}
	}
	return columns, nil
}

func (g *Graph) defineEnd(e *Element, end *ast.EdgeEnd) (End, error) {
	vertex := Named(g.Vertices, end.Vertex)
	if vertex == nil {
		return End{}, dberr.New(dberr.UndefinedObject, "edge table \"%s\" refers to \"%s\", which is not a vertex table of the graph", e.Name, end.Vertex)
	}
	if end.Columns == nil {
		return endOfForeignKey(e, vertex)
	}
	columns, err := findColumns(e.Table, end.Columns)
	referenced := vertex.Key
	if err == nil && end.References != nil {
		referenced, err = findColumns(vertex.Table, end.References)
	}
	if err != nil {
		return End{}, err
	}
	if len(columns) != len(referenced) {
		return End{}, invalidDefinition("number of referencing and referenced columns for edge table \"%s\" disagree", e.Name)
	}
	out := End{Vertex: vertex}
	for _, key := range vertex.Key {
		at := slices.Index(referenced, key)
		if at < 0 || len(referenced) != len(vertex.Key) {
			return End{}, dberr.New(dberr.FeatureNotSupported, "edge table \"%s\" must reference the key of vertex table \"%s\"", e.Name, vertex.Name).
				WithHint("Declare the referenced columns as the KEY of the vertex table.")
		}
		out.Columns = append(out.Columns, columns[at])
	}
	return out, nil
}

// endOfForeignKey returns the end that the only foreign key from the edge table to the vertex table describes.
func endOfForeignKey(e, vertex *Element) (End, error) {
	var found []End
	for i := range e.Table.ForeignKeys {
		if columns := referencingColumns(e.Table, &e.Table.ForeignKeys[i], vertex); columns != nil {
			found = append(found, End{vertex, columns})
		}
	}
	if len(found) != 1 {
		return End{}, invalidDefinition("edge table \"%s\" has %d foreign keys to the key of vertex table \"%s\", but needs exactly one", e.Name, len(found), vertex.Name).
			WithHint("Name the columns with KEY (columns) REFERENCES.")
	}
	return found[0], nil
}

func (e *Element) defineLabels(labels []ast.ElementLabel) error {
	if labels == nil {
		labels = []ast.ElementLabel{{AllColumns: true}}
	}
	if len(labels) > maxLabels {
		return dberr.New(dberr.ProgramLimitExceeded, "an element table can have at most %d labels", maxLabels)
	}
	written := map[string]string{} // the expression of each property
	for _, l := range labels {
		label := ast.ElementLabel{At: -1, Name: cmp.Or(l.Name, e.Name)}
		if e.HasLabel(label.Name) {
			return dberr.New(dberr.DuplicateObject, "element table \"%s\" already has label \"%s\"", e.Name, label.Name)
		}
		for i := 0; l.AllColumns && i < len(e.Table.Columns); i++ {
			if c := &e.Table.Columns[i]; c.State == catalog.Public {
				l.Properties = append(l.Properties, ast.Target{At: -1, X: ColumnRef(c.Name)})
			}
		}
		if len(l.Properties) > maxProperties {
			return dberr.New(dberr.TooManyColumns, "a label can have at most %d properties", maxProperties)
		}
		for _, p := range l.Properties {
			if ref, ok := p.X.(*ast.ColumnRef); ok && ref.Star {
				return dberr.New(dberr.SyntaxError, "a property cannot be \"*\"").WithHint("Use PROPERTIES ALL COLUMNS.")
			} else if ok {
				p.Name = cmp.Or(p.Name, ref.Parts[len(ref.Parts)-1])
			}
			switch text := e.exprText(p.X); {
			case p.Name == "":
				return dberr.New(dberr.SyntaxError, "property %s of element table \"%s\" needs a name", text, e.Name).WithHint("Add AS name.")
			case propertyIndex(label.Properties, p.Name) >= 0:
				return dberr.New(dberr.DuplicateObject, "label \"%s\" already has property \"%s\"", label.Name, p.Name)
			case cmp.Or(written[p.Name], text) != text:
				return invalidDefinition("property \"%s\" of element table \"%s\" has different expressions in different labels", p.Name, e.Name)
			default:
				written[p.Name], label.Properties = text, append(label.Properties, p)
			}
		}
		e.Labels = append(e.Labels, label)
	}
	return nil
}

// exprText returns the text of a property's expression without the qualifiers of its columns.
func (e *Element) exprText(x ast.Expr) string {
	return format.SwappedExpr(x, func(node any) any {
		if ref, ok := node.(*ast.ColumnRef); ok && !ref.Star && len(ref.Parts) == 2 && ref.Parts[0] == e.Name {
			return ColumnRef(ref.Parts[1])
		}
		return node
	})
}

// checkLabels returns an error unless each label has the same properties in all element tables.
func (g *Graph) checkLabels() error {
	first := map[string][]string{}
	for _, e := range slices.Concat(g.Vertices, g.Edges) {
		for _, l := range e.Labels {
			var names []string
			for _, p := range l.Properties {
				names = append(names, p.Name)
			}
			slices.Sort(names)
			if other, seen := first[l.Name]; seen && !slices.Equal(other, names) {
				return invalidDefinition("label \"%s\" of element table \"%s\" has other properties than the same label of another table", l.Name, e.Name)
			}
			first[l.Name] = names
		}
	}
	return nil
}

// Store returns the stored form of the graph. The caller defines a view with the query. Before that,
// it must bind each entry of the select list with only the table of FROM that owners names for it,
// because the expressions of properties need not qualify their columns.
func (g *Graph) Store() (stored *catalog.Graph, q *ast.Select, owners []int) {
	stored, q = &catalog.Graph{Elements: []catalog.GraphElement{}}, &ast.Select{}
	for n, e := range slices.Concat(g.Vertices, g.Edges) {
		q.From = append(q.From, e.From())
		positions := map[string]int{}
		add := func(x ast.Expr) int {
			text := e.exprText(x)
			if _, ok := positions[text]; !ok {
				positions[text], q.Targets, owners = len(q.Targets), append(q.Targets, ast.Target{X: x}), append(owners, n)
			}
			return positions[text]
		}
		addColumns := func(columns []*catalog.Column) (all []int) {
			for _, c := range columns {
				all = append(all, add(ColumnRef(c.Name)))
			}
			return all
		}
		out := catalog.GraphElement{Name: e.Name, Key: addColumns(e.Key)}
		if from, to := e.Ends[Source], e.Ends[Destination]; e.IsEdge() {
			out.Source = &catalog.GraphEnd{Vertex: from.Vertex.Number, Columns: addColumns(from.Columns)}
			out.Destination = &catalog.GraphEnd{Vertex: to.Vertex.Number, Columns: addColumns(to.Columns)}
		}
		for _, l := range e.Labels {
			label := catalog.GraphLabel{Name: l.Name}
			for _, p := range l.Properties {
				label.Properties = append(label.Properties, catalog.GraphProperty{Name: p.Name, Expr: add(p.X)})
			}
			out.Labels = append(out.Labels, label)
		}
		stored.Elements = append(stored.Elements, out)
	}
	return stored, q, owners
}

// From returns the item of FROM that reads the element's table under the element's name.
func (e *Element) From() *ast.Table {
	return &ast.Table{At: -1, Name: ast.Name{At: -1, Schema: e.Table.Schema, Name: e.Table.Name}, Alias: ast.Alias{At: -1, Name: e.Name}}
}
