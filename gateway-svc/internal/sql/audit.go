package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// parseAudit reads AUDIT. second is the word that follows it.
func (p *parser) parseAudit(at ast.At, second string) ast.Stmt {
	s := &ast.Audit{At: at}
	p.next()
	switch second {
	case "keep":
		p.next()
		s.Keep = p.signedInt()
	case "all", "writes", "none":
		p.next()
		if s.Level = second; p.accept(kwOn) {
			p.accept(kwTable)
			s.Table = new(p.parseName())
		}
	default:
		p.reportUnexpected()
	}
	return s
}

// showAudit reads the rest of SHOW AUDIT or SHOW QUARANTINE. It returns nil for other SHOW
// statements.
func (p *parser) showAudit(at ast.At) ast.Stmt {
	switch {
	case p.isWord(0, "quarantine") && p.peek(1) != '.':
		p.next()
		return &ast.ShowQuarantine{At: at}
	case !p.isWord(0, "audit") || !p.isWord(1, "log") && p.peek(1) != kwChain:
		return nil
	}
	p.next()
	s := &ast.ShowAudit{At: at, Chain: p.k == kwChain, Limit: -1}
	if p.next(); !s.Chain && p.accept(kwLimit) {
		if p.k != tInt {
			p.reportUnexpected()
		}
		s.Limit = p.signedInt()
	}
	return s
}
