package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// isWaitClause reports whether the WAIT clause of a query comes next. The word is not reserved, so it is an
// alias unless something follows that can only be the time to wait.
func (p *parser) isWaitClause() bool {
	if !p.isWord(0, "wait") {
		return false
	}
	next := p.peek(1)
	return next == tString || next == tParam || next == kwInterval || next == kwNull
}

// parseWait reads WAIT and the time that follows it. The word cannot be an alias here.
func (p *parser) parseWait(q *ast.Select) {
	p.next()
	q.Wait = p.parseExpr()
}

// liveSelect reads LIVE SELECT.
func (p *parser) liveSelect(at ast.At) ast.Stmt {
	p.next()
	return &ast.LiveSelect{At: at, Query: p.parseQuery()}
}
