package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// parseInsert reads INSERT, or UPSERT.
func (p *parser) parseInsert(with *ast.With) ast.Stmt {
	s := &ast.Insert{At: p.currentOffset(), With: with, Upsert: p.k == tIdent}
	p.next()
	p.expect(kwInto)
	s.Table = p.parseName()
	if p.k == kwAs {
		p.next()
		s.Alias = ast.Alias{At: p.currentOffset(), Name: p.colID()}
	}
	switch {
	case p.accept(kwDefault):
		p.expect(kwValues)
	case p.k == '{':
		s.Documents = []ast.Expr{p.parseDocument()}
	case p.k == '[':
		s.Documents = p.parseDocuments()
	default:
		p.insertRest(s)
	}
	if p.k == kwOn {
		s.OnConflict = p.onConflict()
	}
	s.Returning = p.parseReturning()
	return s
}

// insertRest reads the columns and the query of INSERT.
func (p *parser) insertRest(s *ast.Insert) {
	if p.k == '(' {
		switch k := p.peek(1); {
		case k == kwSelect, k == kwWith, k == kwTable, k == '(', k == kwValues && p.peek(2) == '(':
		default:
			p.next()
			s.Columns = p.columnTargets()
			p.expect(')')
		}
	}
	s.Overriding = p.parseOverriding()
	if s.Columns != nil && s.Overriding == ast.NoOverriding && p.isWord(0, "values") {
		p.reportUnexpected()
	}
	if !p.startsQuery() && p.k != kwValues && p.k != '(' {
		p.reportUnexpected()
		return
	}
	s.Query = p.parseQuery()
}

// parseDocuments reads [ {...}, {...} ].
func (p *parser) parseDocuments() []ast.Expr {
	p.expect('[')
	list := []ast.Expr{}
	if p.accept(']') {
		return list
	}
	for {
		if p.k != '{' {
			p.reportUnexpected()
			return list
		}
		list = append(list, p.parseDocument())
		if !p.accept(',') {
			break
		}
	}
	p.expect(']')
	return list
}

func (p *parser) parseOverriding() ast.Overriding {
	if !p.accept(kwOverriding) {
		return ast.NoOverriding
	}
	o := ast.OverridingUser
	if !p.accept(kwUser) {
		p.expect(kwSystem)
		o = ast.OverridingSystem
	}
	p.expect(kwValue)
	return o
}

// columnTargets reads INSERT's list of columns.
func (p *parser) columnTargets() []ast.ColumnTarget {
	list := []ast.ColumnTarget{p.columnTarget()}
	for p.accept(',') {
		list = append(list, p.columnTarget())
	}
	return list
}

func (p *parser) columnTarget() ast.ColumnTarget {
	c := ast.ColumnTarget{At: p.currentOffset(), Name: p.colID()}
	for p.failed == nil {
		switch p.k {
		case '.':
			p.next()
			c.Path = append(c.Path, ast.PathStep{Field: p.colLabel()})
		case '[':
			s := p.parseSubscript()
			c.Path = append(c.Path, ast.PathStep{Index: &s})
		default:
			return c
		}
	}
	return c
}

// onConflict reads ON CONFLICT.
func (p *parser) onConflict() *ast.OnConflict {
	c := &ast.OnConflict{At: p.currentOffset()}
	p.next()
	p.expect(kwConflict)
	switch p.k {
	case '(':
		c.TargetAt = p.currentOffset()
		p.next()
		c.Columns = p.indexParts()
		p.expect(')')
		if p.accept(kwWhere) {
			c.IndexWhere = p.parseExpr()
		}
	case kwOn:
		p.next()
		p.expect(kwConstraint)
		c.Constraint = p.colID()
	}
	p.expect(kwDo)
	if p.accept(kwNothing) {
		c.DoNothing = true
		return c
	}
	p.expect(kwUpdate)
	p.expect(kwSet)
	c.Set = p.parseAssignments()
	if p.accept(kwWhere) {
		c.Where = p.parseExpr()
	}
	return c
}

// parseAssignments reads the assignments of a SET clause.
func (p *parser) parseAssignments() []ast.Assign {
	var list []ast.Assign
	for {
		a := ast.Assign{At: p.currentOffset()}
		if p.accept('(') {
			a.Multi = true
			a.Columns = p.columnTargets()
			p.expect(')')
		} else {
			a.Columns = []ast.ColumnTarget{p.columnTarget()}
		}
		p.expect('=')
		if !a.Multi && p.k == '[' {
			a.Value = p.docValue()
		} else {
			a.Value = p.parseExpr()
		}
		list = append(list, a)
		if !p.accept(',') {
			return list
		}
	}
}

// parseReturning reads an optional RETURNING clause.
func (p *parser) parseReturning() []ast.Target {
	if !p.accept(kwReturning) {
		return nil
	}
	return p.parseTargets()
}

// writeTarget reads the target table of UPDATE, DELETE or MERGE. The word SET cannot be an alias there.
func (p *parser) writeTarget() ast.Table {
	t := p.parseRelation()
	switch {
	case p.k == kwAs:
		p.next()
		t.Alias = ast.Alias{At: p.currentOffset(), Name: p.colID()}
	case p.k.isColID() && p.k != kwSet:
		t.Alias = ast.Alias{At: p.currentOffset(), Name: p.consume()}
	}
	return t
}

// parseUpdate reads UPDATE.
func (p *parser) parseUpdate(with *ast.With) ast.Stmt {
	s := &ast.Update{At: p.currentOffset(), With: with}
	p.next()
	s.Table = p.writeTarget()
	p.expect(kwSet)
	s.Set = p.parseAssignments()
	if p.accept(kwFrom) {
		s.From = p.fromList()
	}
	s.Where = p.whereOrCurrent()
	s.Returning = p.parseReturning()
	return s
}

// parseDelete reads DELETE.
func (p *parser) parseDelete(with *ast.With) ast.Stmt {
	s := &ast.Delete{At: p.currentOffset(), With: with}
	p.next()
	p.expect(kwFrom)
	s.Table = p.writeTarget()
	if p.accept(kwUsing) {
		s.Using = p.fromList()
	}
	s.Where = p.whereOrCurrent()
	s.Returning = p.parseReturning()
	return s
}

// whereOrCurrent reads an optional WHERE clause, including WHERE CURRENT OF.
func (p *parser) whereOrCurrent() ast.Expr {
	if !p.accept(kwWhere) {
		return nil
	}
	if at := p.currentOffset(); p.accept2(kwCurrent, kwOf) {
		return &ast.CurrentOf{At: at, Cursor: p.colID()}
	}
	return p.parseExpr()
}

// parseMerge reads MERGE.
func (p *parser) parseMerge(with *ast.With) ast.Stmt {
	s := &ast.Merge{At: p.currentOffset(), With: with}
	p.next()
	p.expect(kwInto)
	s.Table = p.writeTarget()
	p.expect(kwUsing)
	s.Source = p.tableRef()
	p.expect(kwOn)
	s.On = p.parseExpr()
	for first := true; first || p.k == kwWhen; first = false {
		s.Whens = append(s.Whens, p.mergeWhen())
	}
	return s
}

func (p *parser) mergeWhen() ast.MergeWhen {
	w := ast.MergeWhen{At: p.currentOffset()}
	p.expect(kwWhen)
	w.Matched = !p.accept(kwNot)
	p.expect(kwMatched)
	if p.accept(kwAnd) {
		w.Cond = p.parseExpr()
	}
	p.expect(kwThen)
	switch {
	case p.accept(kwDo):
		p.expect(kwNothing)
	case w.Matched && p.accept(kwUpdate):
		w.Action = ast.MergeUpdate
		p.expect(kwSet)
		w.Set = p.parseAssignments()
	case w.Matched && p.accept(kwDelete):
		w.Action = ast.MergeDelete
	case !w.Matched && p.accept(kwInsert):
		w.Action = ast.MergeInsert
		if p.accept('(') {
			w.Columns = p.columnTargets()
			p.expect(')')
		}
		w.Overriding = p.parseOverriding()
		if p.accept2(kwDefault, kwValues) {
			break
		}
		p.expect(kwValues)
		p.expect('(')
		w.Values = p.parseExprs()
		p.expect(')')
	default:
		p.reportUnexpected()
	}
	return w
}

// parseTruncate reads TRUNCATE.
func (p *parser) parseTruncate() ast.Stmt {
	s := &ast.Truncate{At: p.currentOffset()}
	p.next()
	p.accept(kwTable)
	p.acceptWord("collection")
	s.Tables = p.parseRelations()
	switch p.k {
	case kwContinue:
		p.next()
		p.expect(kwIdentity)
	case kwRestart:
		p.next()
		p.expect(kwIdentity)
		s.RestartIdentity = true
	}
	s.Cascade = p.parseCascade()
	return s
}

// parseRelations reads a list of tables (relation_expr_list in PostgreSQL's grammar).
func (p *parser) parseRelations() []ast.Table {
	list := []ast.Table{p.parseRelation()}
	for p.accept(',') {
		list = append(list, p.parseRelation())
	}
	return list
}

// parseCascade reads CASCADE or RESTRICT.
func (p *parser) parseCascade() bool {
	if p.accept(kwCascade) {
		return true
	}
	p.accept(kwRestrict)
	return false
}
