package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// acceptChangeStream consumes the words CHANGE STREAM if they come next.
func (p *parser) acceptChangeStream() bool {
	return p.isWord(0, "change") && p.isWord(1, "stream") && p.acceptWord("change") && p.acceptWord("stream")
}

// createStream parses what follows CREATE CHANGE STREAM.
func (p *parser) createStream(at ast.At) ast.Stmt {
	s := &ast.CreateStream{At: at, IfNotExists: p.ifNotExists()}
	s.Name = p.parseName()
	p.expect(kwOn)
	p.accept(kwTable)
	s.Tables = p.streamTables()
	if p.accept(kwWith) {
		s.Options = p.relOptions()
	}
	return withWebhook(s, s.Name, &s.Options)
}

// streamTables parses a list of tables, each with optional columns and an optional row filter.
func (p *parser) streamTables() (tables []ast.StreamTable) {
	for more := true; more; more = p.accept(',') {
		t := ast.StreamTable{Name: p.parseName()}
		t.Columns = p.optColumnList()
		if p.accept(kwWhere) {
			t.Where = p.parseExpr()
		}
		tables = append(tables, t)
	}
	return tables
}

// alterStream parses what follows ALTER CHANGE STREAM.
func (p *parser) alterStream(at ast.At) ast.Stmt {
	s := &ast.AlterStream{At: at, IfExists: p.ifExists()}
	s.Name = p.parseName()
	switch {
	case p.accept2(kwAdd, kwTable):
		s.AddTables = p.streamTables()
	case p.accept2(kwSet, kwTable):
		s.SetTables = p.streamTables()
	case p.accept2(kwDrop, kwTable):
		s.DropTables = p.parseNames()
	case p.accept2(kwRename, kwTo):
		s.RenameTo = p.colID()
	case p.accept2(kwOwner, kwTo):
		s.OwnerTo = p.parseRole()
	case p.accept2(kwSet, kwSchema):
		s.ToSchema = p.colID()
	default:
		p.expect(kwSet)
		s.Options = p.relOptions()
	}
	return s
}
