package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// startsQuery reports whether the current token is a keyword that begins a query.
func (p *parser) startsQuery() bool {
	switch p.k {
	case kwSelect, kwWith, kwTable:
		return true
	case kwValues:
		return p.peek(1) == '('
	}
	return false
}

// queryContinues reports whether the current token continues a parenthesized query, with a set
// operation or a clause such as ORDER BY.
func (p *parser) queryContinues() bool {
	switch p.k {
	case kwUnion, kwIntersect, kwExcept, kwOrder, kwLimit, kwOffset, kwFetch, kwFor:
		return true
	}
	return false
}

// parseQuery reads a complete query (SelectStmt in PostgreSQL's grammar).
func (p *parser) parseQuery() *ast.Select {
	if !p.enterNesting() {
		p.leaveNesting()
		return &ast.Select{}
	}
	defer p.leaveNesting()
	var with *ast.With
	if p.k == kwWith {
		with = p.parseWith()
	}
	return p.queryTail(p.setOperation(p.queryTerm(), 0), with)
}

// queryInParens reads ( query ).
func (p *parser) queryInParens() *ast.Select {
	if p.k != '(' {
		p.reportUnexpected()
		return &ast.Select{}
	}
	p.next()
	if !p.startsQuery() && p.k != '(' {
		p.reportUnexpected()
		return &ast.Select{}
	}
	q := p.parseQuery()
	p.expect(')')
	return q
}

// queryTerm reads a simple query or one in parentheses.
func (p *parser) queryTerm() *ast.Select {
	switch p.k {
	case '(':
		return p.queryInParens()
	case kwSelect:
		return p.selectCore()
	case kwValues:
		q := &ast.Select{At: p.currentOffset()}
		p.next()
		for {
			p.expect('(')
			q.Values = append(q.Values, p.parseExprs())
			p.expect(')')
			if !p.accept(',') {
				return q
			}
		}
	case kwTable:
		q := &ast.Select{At: p.currentOffset()}
		p.next()
		q.Targets = []ast.Target{{At: q.At, X: &ast.ColumnRef{At: q.At, Star: true}}}
		t := p.parseRelation()
		q.From = []ast.TableExpr{&t}
		return q
	}
	p.reportUnexpected()
	return &ast.Select{}
}

// setOperation reads the UNION, INTERSECT and EXCEPT operations that follow left and have a
// precedence of at least min. INTERSECT has precedence 1, and the others have 0.
func (p *parser) setOperation(left *ast.Select, min int) *ast.Select {
	for n := p.depth; p.failed == nil; n++ {
		level, op := 0, ast.NoSetOp
		switch p.k {
		case kwUnion:
			op = ast.Union
		case kwExcept:
			op = ast.Except
		case kwIntersect:
			level, op = 1, ast.Intersect
		}
		if op == ast.NoSetOp || level < min {
			break
		}
		if n > MaxDepth {
			p.tooDeep()
			break
		}
		q := &ast.Select{At: p.currentOffset(), Op: op, Left: left}
		p.next()
		if !p.accept(kwDistinct) {
			q.All = p.accept(kwAll)
		}
		q.Right = p.setOperation(p.queryTerm(), level+1)
		left = q
	}
	return left
}

// queryTail reads the ORDER BY, LIMIT, OFFSET, FETCH and locking clauses that follow q, and
// attaches the WITH clause that preceded it. If q was parenthesized, set operations may follow too.
func (p *parser) queryTail(q *ast.Select, with *ast.With) *ast.Select {
	switch p.k {
	case kwUnion, kwIntersect, kwExcept:
		q = p.setOperation(q, 0)
	}
	if with != nil {
		if q.With != nil {
			p.errorAt(with.At, dberr.SyntaxError, "multiple WITH clauses not allowed")
			return q
		}
		q.With = with
	}
	if p.k == kwOrder {
		at := p.currentOffset()
		by := p.orderBy()
		if q.OrderBy != nil {
			if len(by) > 0 && by[0].X != nil {
				at = by[0].At
			}
			p.errorAt(at, dberr.SyntaxError, "multiple ORDER BY clauses not allowed")
			return q
		}
		q.OrderBy = by
	}
	limits, locks := false, false
	for p.failed == nil {
		switch {
		case p.k == kwFor && !locks:
			locks = true
			p.parseLocking(q)
		case (p.k == kwLimit || p.k == kwOffset || p.k == kwFetch) && !limits:
			limits = true
			p.parseLimit(q)
		case p.isWord(0, "wait") && q.Wait == nil:
			p.parseWait(q)
		default:
			p.checkTies(q)
			return q
		}
	}
	return q
}

// checkTies refuses FETCH ... WITH TIES together with SKIP LOCKED.
func (p *parser) checkTies(q *ast.Select) {
	for i := range q.Locking {
		if q.WithTies && q.Locking[i].Wait == ast.LockSkipLocked && p.failed == nil {
			p.stopWithError(dberr.New(dberr.SyntaxError, "SKIP LOCKED and WITH TIES options cannot be used together"))
		}
	}
}

// parseLimit reads LIMIT or FETCH, and OFFSET, in either order.
func (p *parser) parseLimit(q *ast.Select) {
	for first := true; ; first = false {
		switch p.k {
		case kwLimit:
			at := p.currentOffset()
			p.next()
			var x ast.Expr
			valueAt := p.currentOffset()
			if !p.accept(kwAll) {
				x = p.parseExpr()
			}
			if p.k == ',' {
				p.next()
				p.parseExpr()
				if p.failed == nil {
					p.stopWithError(dberr.New(dberr.SyntaxError, "LIMIT #,# syntax is not supported").
						WithHint("Use separate LIMIT and OFFSET clauses.").At(charPos(p.text, int(at))))
				}
				return
			}
			p.setLimit(q, x, valueAt)
		case kwFetch:
			p.next()
			if !p.accept(kwFirst) {
				p.expect(kwNext)
			}
			at := p.currentOffset()
			x := ast.Expr(&ast.Literal{At: at, Kind: ast.IntLiteral, Int: 1, Text: "1"})
			if p.k != kwRow && p.k != kwRows || p.k == kwRow && p.peek(1) == '(' {
				x = p.fetchCount()
			}
			if !p.accept(kwRow) {
				p.expect(kwRows)
			}
			if p.k == kwWith {
				tiesAt := p.currentOffset()
				p.next()
				p.expect(kwTies)
				q.WithTies = true
				if q.OrderBy == nil {
					p.errorAt(tiesAt, dberr.SyntaxError, "WITH TIES cannot be specified without ORDER BY clause")
					p.failed.Position = 0
					return
				}
			} else {
				p.expect(kwOnly)
			}
			p.setLimit(q, x, at)
		case kwOffset:
			p.next()
			at := p.currentOffset()
			x := p.parseExpr()
			if !p.accept(kwRow) {
				p.accept(kwRows)
			}
			if q.Offset != nil {
				p.errorAt(at, dberr.SyntaxError, "multiple OFFSET clauses not allowed")
				return
			}
			q.Offset = x
			if first && (p.k == kwLimit || p.k == kwFetch) {
				continue
			}
			return
		}
		if !first || p.k != kwOffset {
			return
		}
	}
}

func (p *parser) setLimit(q *ast.Select, x ast.Expr, at ast.At) {
	if q.Limit != nil {
		p.errorAt(at, dberr.SyntaxError, "multiple LIMIT clauses not allowed")
		return
	}
	q.Limit = x
}

// fetchCount reads the row count of FETCH FIRST, which is a signed constant or a primary
// expression.
func (p *parser) fetchCount() ast.Expr {
	if p.k == '+' || p.k == '-' {
		at, minus := p.currentOffset(), p.k == '-'
		p.next()
		x := p.numberLiteral()
		if minus && x != nil {
			x = p.negateExpr(at, x)
		}
		return x
	}
	return p.parsePrimary()
}

// parseLocking reads locking clauses, such as FOR UPDATE.
func (p *parser) parseLocking(q *ast.Select) {
	if p.accept2(kwFor, kwRead) {
		p.expect(kwOnly)
		return
	}
	for p.k == kwFor && p.failed == nil {
		l := ast.Locking{At: p.currentOffset()}
		p.next()
		switch p.k {
		case kwUpdate:
			l.Strength = ast.LockForUpdate
		case kwShare:
			l.Strength = ast.LockForShare
		case kwNo:
			p.next()
			if p.k != kwKey {
				p.reportUnexpected()
				return
			}
			p.next()
			l.Strength = ast.LockForNoKeyUpdate
			if p.k != kwUpdate {
				p.reportUnexpected()
			}
		case kwKey:
			p.next()
			l.Strength = ast.LockForKeyShare
			if p.k != kwShare {
				p.reportUnexpected()
			}
		default:
			p.reportUnexpected()
		}
		p.next()
		if p.accept(kwOf) {
			l.Of = p.parseNames()
		}
		switch p.k {
		case kwNowait:
			p.next()
			l.Wait = ast.LockNoWait
		case kwSkip:
			p.next()
			p.expect(kwLocked)
			l.Wait = ast.LockSkipLocked
		}
		q.Locking = append(q.Locking, l)
	}
}

// parseWith reads WITH [RECURSIVE].
func (p *parser) parseWith() *ast.With {
	w := &ast.With{At: p.currentOffset()}
	p.next()
	if next := p.peek(1); next != '(' && next != kwAs {
		w.Recursive = p.accept(kwRecursive)
	}
	for {
		w.CTEs = append(w.CTEs, p.parseCTE())
		if !p.accept(',') {
			return w
		}
	}
}

func (p *parser) parseCTE() ast.CTE {
	c := ast.CTE{At: p.currentOffset(), Name: p.colID()}
	c.Columns = p.optColumnList()
	p.expect(kwAs)
	switch {
	case p.accept(kwMaterialized):
		c.Materialize = ast.MaterializeAlways
	case p.accept2(kwNot, kwMaterialized):
		c.Materialize = ast.MaterializeNever
	}
	p.expect('(')
	c.Stmt = p.parsePreparable()
	p.expect(')')
	if p.k == kwSearch {
		s := &ast.CTESearch{At: p.currentOffset()}
		p.next()
		if s.Breadth = p.accept(kwBreadth); !s.Breadth {
			p.expect(kwDepth)
		}
		p.expect(kwFirst)
		p.expect(kwBy)
		s.By = p.colIDs()
		p.expect(kwSet)
		s.Set = p.colID()
		c.Search = s
	}
	if p.k == kwCycle {
		y := &ast.CTECycle{At: p.currentOffset()}
		p.next()
		y.Columns = p.colIDs()
		p.expect(kwSet)
		y.Mark = p.colID()
		if p.accept(kwTo) {
			y.Value = p.parsePrimary()
			p.expect(kwDefault)
			y.Default = p.parsePrimary()
		}
		p.expect(kwUsing)
		y.Path = p.colID()
		c.Cycle = y
	}
	return c
}

// parsePreparable reads a statement that is allowed in a CTE or in PREPARE: SELECT, VALUES, INSERT,
// UPSERT, UPDATE, DELETE or MERGE.
func (p *parser) parsePreparable() ast.Stmt {
	if !p.enterNesting() {
		p.leaveNesting()
		return nil
	}
	defer p.leaveNesting()
	switch {
	case p.startsQuery(), p.k == '(':
		if p.k == kwWith {
			return p.withStatement()
		}
		return p.parseQuery()
	case p.k == kwInsert:
		return p.parseInsert(nil)
	case p.k == kwUpdate:
		return p.parseUpdate(nil)
	case p.k == kwDelete:
		return p.parseDelete(nil)
	case p.isWord(0, "upsert") && p.peek(1) == kwInto:
		return p.parseInsert(nil)
	case p.k == kwMerge:
		return p.parseMerge(nil)
	}
	p.reportUnexpected()
	return nil
}

// withStatement reads a statement that begins with WITH.
func (p *parser) withStatement() ast.Stmt {
	with := p.parseWith()
	switch p.k {
	case kwInsert:
		return p.parseInsert(with)
	case kwUpdate:
		return p.parseUpdate(with)
	case kwDelete:
		return p.parseDelete(with)
	case kwMerge:
		return p.parseMerge(with)
	}
	if p.isWord(0, "upsert") && p.peek(1) == kwInto {
		return p.parseInsert(with)
	}
	return p.queryTail(p.setOperation(p.queryTerm(), 0), with)
}

// orderBy reads ORDER BY with its list.
func (p *parser) orderBy() []ast.SortItem {
	p.expect(kwOrder)
	p.expect(kwBy)
	var list []ast.SortItem
	for {
		s := ast.SortItem{At: p.currentOffset(), X: p.parseExpr()}
		switch p.k {
		case kwAsc:
			p.next()
		case kwDesc:
			p.next()
			s.Desc = true
		case kwUsing:
			p.next()
			var op ast.OpName
			if p.k == kwOperator {
				op = p.operatorName()
			} else {
				op.Op = p.parseSymbol()
			}
			s.Using = &op
		}
		s.Nulls = p.nullsOrder()
		list = append(list, s)
		if !p.accept(',') {
			return list
		}
	}
}

// nullsOrder reads NULLS FIRST or LAST.
func (p *parser) nullsOrder() ast.NullsOrder {
	switch {
	case p.accept2(kwNulls, kwFirst):
		return ast.NullsFirst
	case p.accept2(kwNulls, kwLast):
		return ast.NullsLast
	}
	return ast.NullsDefault
}
