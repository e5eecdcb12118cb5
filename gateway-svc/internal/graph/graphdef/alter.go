package graphdef

import (
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// Alter returns the element tables that the graph has after the statement. The caller passes them
// to Define, which checks them.
func (g *Graph) Alter(s *ast.AlterGraph) ([]ast.ElementTable, error) {
	tables := g.Tables()
	switch s.Kind {
	case ast.AddElementTables:
		return append(tables, s.Tables...), nil
	case ast.DropElementTables:
		return g.dropTables(tables, s)
	}
	at, err := g.findTable(tables, s.Element, s.Edges)
	if err != nil {
		return nil, err
	}
	return tables, alterLabels(&tables[at], s)
}

func (g *Graph) findTable(tables []ast.ElementTable, name string, edge bool) (int, error) {
	at := slices.IndexFunc(tables, func(t ast.ElementTable) bool { return t.Alias == name && (t.Source != nil) == edge })
	switch {
	case at >= 0:
		return at, nil
	case edge:
		return 0, dberr.New(dberr.UndefinedObject, "property graph \"%s\" has no edge table \"%s\"", g.Name, name)
	}
	return 0, dberr.New(dberr.UndefinedObject, "property graph \"%s\" has no vertex table \"%s\"", g.Name, name)
}

func (g *Graph) dropTables(tables []ast.ElementTable, s *ast.AlterGraph) ([]ast.ElementTable, error) {
	for _, name := range s.Names {
		at, err := g.findTable(tables, name, s.Edges)
		if err != nil {
			return nil, err
		}
		refers := func(t ast.ElementTable) bool {
			return t.Source != nil && (t.Source.Vertex == name || t.Destination.Vertex == name)
		}
		if edge := slices.IndexFunc(tables, refers); edge >= 0 && !s.Cascade {
			return nil, dberr.New(dberr.DependentObjectsStillExist, "cannot drop vertex table \"%s\" because edge table \"%s\" refers to it", name, tables[edge].Alias).
				WithHint("Use CASCADE to drop the edge table from the graph too.")
		}
		tables = slices.DeleteFunc(slices.Delete(tables, at, at+1), refers)
	}
	return tables, nil
}

func alterLabels(t *ast.ElementTable, s *ast.AlterGraph) error {
	if s.Kind == ast.AddLabels {
		t.Labels = append(t.Labels, s.Labels...)
		return nil
	}
	at := labelIndex(t.Labels, s.Labels[0].Name)
	if at < 0 {
		return dberr.New(dberr.UndefinedObject, "element table \"%s\" has no label \"%s\"", t.Alias, s.Labels[0].Name)
	}
	if s.Kind == ast.DropLabel {
		if len(t.Labels) == 1 {
			return invalidDefinition("cannot drop the only label of element table \"%s\"", t.Alias)
		}
		t.Labels = slices.Delete(t.Labels, at, at+1)
		return nil
	}
	label := &t.Labels[at]
	label.Properties = slices.Concat(label.Properties, s.Labels[0].Properties)
	for _, name := range s.Names {
		i := propertyIndex(label.Properties, name)
		if i < 0 {
			return dberr.New(dberr.UndefinedObject, "label \"%s\" of element table \"%s\" has no property \"%s\"", label.Name, t.Alias, name)
		}
		label.Properties = slices.Delete(label.Properties, i, i+1)
	}
	return nil
}
