package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// parseReindex reads REINDEX.
func (p *parser) parseReindex() ast.Stmt {
	s := &ast.Reindex{At: p.currentOffset()}
	p.next()
	if p.k == '(' {
		s.Options = p.utilityOptions()
	}
	target := p.k
	switch target {
	case kwIndex, kwTable, kwSchema, kwDatabase, kwSystem:
		s.Target = joinUpper(p.consume())
	default:
		p.reportUnexpected()
	}
	s.Concurrently = p.accept(kwConcurrently)
	if target == kwIndex || target == kwTable {
		s.Name = p.parseName()
	} else {
		s.Name = ast.Name{At: p.currentOffset(), Name: p.colID()}
	}
	return s
}
