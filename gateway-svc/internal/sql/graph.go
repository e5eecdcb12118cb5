package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// acceptGraphWord consumes one of the words, which may or may not be keywords.
func (p *parser) acceptGraphWord(words ...string) bool {
	for _, word := range words {
		if t := p.tok(); p.k.isLabel() && !t.quoted && t.str == word {
			p.next()
			return true
		}
	}
	return false
}

func (p *parser) expectGraphWord(word string) {
	if !p.acceptGraphWord(word) {
		p.reportUnexpected()
	}
}

// acceptPropertyGraph consumes the words PROPERTY GRAPH.
func (p *parser) acceptPropertyGraph() bool {
	return p.isWord(0, "property") && p.isWord(1, "graph") && p.acceptWord("property") && p.acceptWord("graph")
}

// createGraph reads the rest of CREATE PROPERTY GRAPH.
func (p *parser) createGraph(at ast.At, persistence ast.Persistence) ast.Stmt {
	s := &ast.CreateGraph{At: at, Persistence: persistence, IfNotExists: p.ifNotExists()}
	s.Name = p.parseName()
	s.Tables = p.elementTables(false)
	return s
}

// elementTables reads the optional clauses VERTEX TABLES and EDGE TABLES. In ALTER, the word ADD may
// be repeated before the second one.
func (p *parser) elementTables(altering bool) (all []ast.ElementTable) {
	list := func(edges bool) {
		p.expect(kwTables)
		p.expect('(')
		for all = append(all, p.elementTable(edges)); p.accept(','); {
			all = append(all, p.elementTable(edges))
		}
		p.expect(')')
	}
	if p.acceptGraphWord("vertex", "node") {
		list(false)
	}
	again := altering && all != nil && p.accept(kwAdd)
	if p.acceptGraphWord("edge", "relationship") {
		list(true)
	} else if again || altering && all == nil {
		p.reportUnexpected()
	}
	return all
}

func (p *parser) elementTable(edge bool) ast.ElementTable {
	t := ast.ElementTable{At: p.currentOffset(), Table: p.parseName()}
	if p.accept(kwAs) {
		t.Alias = p.colID()
	}
	if p.accept(kwKey) {
		t.Key = p.columnList()
	}
	if edge {
		t.Source = p.edgeEnd("source")
		t.Destination = p.edgeEnd("destination")
	}
	if p.k == kwNo || p.isWord(0, "properties") {
		t.Labels = []ast.ElementLabel{p.labelProperties(ast.ElementLabel{At: p.currentOffset()})}
		return t
	}
	for p.k == kwLabel || p.k == kwDefault {
		t.Labels = append(t.Labels, p.elementLabel())
	}
	return t
}

func (p *parser) edgeEnd(word string) *ast.EdgeEnd {
	end := &ast.EdgeEnd{At: p.currentOffset()}
	p.expectGraphWord(word)
	if p.k != kwKey || p.peek(1) != '(' {
		end.Vertex = p.colID()
		return end
	}
	p.next()
	end.Columns = p.columnList()
	p.expect(kwReferences)
	end.Vertex = p.colID()
	end.References = p.optColumnList()
	return end
}

// elementLabel reads LABEL name or DEFAULT LABEL, and the properties.
func (p *parser) elementLabel() ast.ElementLabel {
	l := ast.ElementLabel{At: p.currentOffset()}
	if !p.accept2(kwDefault, kwLabel) {
		p.expect(kwLabel)
		l.Name = p.colID()
	}
	return p.labelProperties(l)
}

func (p *parser) labelProperties(l ast.ElementLabel) ast.ElementLabel {
	switch {
	case p.accept(kwNo):
		p.expectGraphWord("properties")
	case !p.acceptWord("properties"):
		l.AllColumns = true
	case p.k == '(':
		l.Properties = p.namedExprs()
	default:
		p.acceptWord("are")
		p.expect(kwAll)
		p.expect(kwColumns)
		l.AllColumns = true
	}
	return l
}

// namedExprs reads (expression [AS name], ...).
func (p *parser) namedExprs() (list []ast.Target) {
	p.expect('(')
	for {
		t := ast.Target{At: p.currentOffset(), X: p.parseExpr()}
		if p.accept(kwAs) {
			t.Name = p.colLabel()
		}
		if list = append(list, t); !p.accept(',') {
			p.expect(')')
			return list
		}
	}
}

// alterGraph reads the rest of ALTER PROPERTY GRAPH.
func (p *parser) alterGraph(at ast.At) ast.Stmt {
	s := &ast.AlterGraph{At: at, IfExists: p.ifExists()}
	s.Name = p.parseName()
	switch {
	case p.accept2(kwRename, kwTo):
		return &ast.Rename{At: at, Type: ast.PropertyGraph, Name: s.Name, IfExists: s.IfExists, To: p.colID()}
	case p.k == kwOwner, p.k == kwSet && p.peek(1) == kwSchema:
		actions := []ast.AlterAction{p.alterAction(ast.PropertyGraph)}
		return &ast.AlterTable{At: at, Type: ast.PropertyGraph, Name: s.Name, IfExists: s.IfExists, Actions: actions}
	case p.accept(kwAdd):
		s.Kind, s.Tables = ast.AddElementTables, p.elementTables(true)
	case p.accept(kwDrop):
		s.Kind, s.Edges = ast.DropElementTables, p.vertexOrEdge()
		p.expect(kwTables)
		s.Names = p.columnList()
		s.Cascade = p.parseCascade()
	default:
		p.expect(kwAlter)
		s.Edges = p.vertexOrEdge()
		p.expect(kwTable)
		s.Element = p.colID()
		p.alterElementTable(s)
	}
	return s
}

// vertexOrEdge reads VERTEX, EDGE or a synonym, and reports whether it stands for edges.
func (p *parser) vertexOrEdge() bool {
	if p.acceptGraphWord("edge", "relationship") {
		return true
	}
	if !p.acceptGraphWord("vertex", "node") {
		p.reportUnexpected()
	}
	return false
}

func (p *parser) alterElementTable(s *ast.AlterGraph) {
	if p.k == kwAdd {
		for s.Kind = ast.AddLabels; p.accept(kwAdd); {
			s.Labels = append(s.Labels, p.elementLabel())
		}
		return
	}
	drop := p.accept(kwDrop)
	if !drop {
		p.expect(kwAlter)
	}
	p.expect(kwLabel)
	s.Labels = []ast.ElementLabel{{At: p.currentOffset(), Name: p.colID()}}
	switch {
	case drop:
		s.Kind, s.Cascade = ast.DropLabel, p.parseCascade()
	case p.accept(kwAdd):
		p.expectGraphWord("properties")
		s.Kind, s.Labels[0].Properties = ast.AddProperties, p.namedExprs()
	default:
		p.expect(kwDrop)
		p.expectGraphWord("properties")
		s.Kind, s.Names = ast.DropProperties, p.columnList()
		s.Cascade = p.parseCascade()
	}
}
