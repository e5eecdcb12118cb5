package format

import (
	"strconv"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// CreateGraph returns the statement as SQL, with one line for each element table. The tables must
// have their aliases, keys, labels and properties spelled out, and vertex tables must come first.
func CreateGraph(s *ast.CreateGraph) string {
	var f formatter
	f.add("CREATE PROPERTY GRAPH ")
	f.writeName(s.Name)
	for i := range s.Tables {
		t := &s.Tables[i]
		switch edge := t.Source != nil; {
		case i == 0:
			f.add("\n    VERTEX TABLES (")
		case edge && s.Tables[i-1].Source == nil:
			f.add("\n    )\n    EDGE TABLES (")
		default:
			f.add(",")
		}
		f.add("\n        ")
		f.writeElementTable(t)
	}
	if len(s.Tables) > 0 {
		f.add("\n    )")
	}
	return f.String()
}

func (f *formatter) writeElementTable(t *ast.ElementTable) {
	if f.writeName(t.Table); t.Alias != t.Table.Name {
		f.add(" AS ", sql.QuoteName(t.Alias))
	}
	f.add(" KEY (")
	f.nameList(t.Key)
	f.add(")")
	if t.Source != nil {
		f.writeEdgeEnd("SOURCE", t.Source)
		f.writeEdgeEnd("DESTINATION", t.Destination)
	}
	for _, l := range t.Labels {
		if f.add(" LABEL ", sql.QuoteName(l.Name)); len(l.Properties) == 0 {
			f.add(" NO PROPERTIES")
			continue
		}
		f.add(" PROPERTIES ")
		f.writeNamedExprs(l.Properties)
	}
}

func (f *formatter) writeEdgeEnd(word string, end *ast.EdgeEnd) {
	f.add(" ", word, " KEY (")
	f.nameList(end.Columns)
	f.add(") REFERENCES ", sql.QuoteName(end.Vertex), " (")
	f.nameList(end.References)
	f.add(")")
}

// writeNamedExprs writes (expression AS name, ...). It writes only the name for a column of that name.
func (f *formatter) writeNamedExprs(list []ast.Target) {
	for i, t := range list {
		f.add([...]string{"(", ", "}[min(i, 1)])
		f.writeExpr(t.X)
		if c, ok := t.X.(*ast.ColumnRef); t.Name != "" && !(ok && len(c.Parts) == 1 && c.Parts[0] == t.Name) {
			f.add(" AS ", sql.QuoteName(t.Name))
		}
	}
	f.add(")")
}

func (f *formatter) writeGraphTable(t *ast.GraphTable) {
	f.add("GRAPH_TABLE (")
	f.writeName(t.Graph)
	for i, path := range t.Paths {
		f.add([...]string{" MATCH ", ", "}[min(i, 1)])
		if path = applySwap(f, path); path.Variable != "" {
			f.add(sql.QuoteName(path.Variable), " = ")
		}
		for _, word := range []string{path.Selector.String(), path.Mode.String()} {
			if word != "" {
				f.add(word, " ")
			}
		}
		f.writePathElements(path.Elements)
	}
	f.writePatternCondition(t.Where)
	f.add(" COLUMNS ")
	f.writeNamedExprs(t.Columns)
	f.add(")")
	f.writeAlias(t.Alias)
}

func (f *formatter) writePatternCondition(where ast.Expr) {
	if where != nil {
		f.add(" WHERE ")
		f.writeExpr(where)
	}
}

// elementBrackets holds the symbols that open and close each kind of element.
var elementBrackets = [...][2]string{
	ast.VertexPattern: {"(", ")"}, ast.PathGroup: {"(", ")"},
	ast.EdgeRight: {"-[", "]->"}, ast.EdgeLeft: {"<-[", "]-"}, ast.EdgeAny: {"-[", "]-"},
}

func (f *formatter) writePathElements(list []*ast.PathElement) {
	for _, e := range list {
		e = applySwap(f, e)
		if f.add(elementBrackets[e.Kind][0]); e.Variable != "" {
			f.add(sql.QuoteName(e.Variable))
		}
		if e.Label != nil {
			if e.Variable != "" {
				f.add(" ")
			}
			f.add("IS ")
			f.writeLabel(e.Label)
		}
		f.writePathElements(e.Elements)
		f.writePatternCondition(e.Where)
		f.add(elementBrackets[e.Kind][1])
		if q := e.Quantifier; q != nil {
			if f.add("{", strconv.Itoa(q.Min), ","); q.Max != ast.Unbounded {
				f.add(strconv.Itoa(q.Max))
			}
			f.add("}")
		}
	}
}

func (f *formatter) writeLabel(x *ast.LabelExpr) {
	switch x.Op {
	case 0:
		f.add(sql.QuoteName(x.Name))
	case '%':
		f.add("%")
	}
	for i, arg := range x.Args {
		if i > 0 {
			f.add(" ", string(x.Op), " ")
		} else if x.Op == '!' {
			f.add("!")
		}
		if len(arg.Args) == 0 {
			f.writeLabel(arg)
			continue
		}
		f.add("(")
		f.writeLabel(arg)
		f.add(")")
	}
}
