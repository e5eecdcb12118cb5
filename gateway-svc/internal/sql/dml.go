package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// insert reads INSERT, or UPSERT.
func (p *parser) insert(with *ast.With) ast.Stmt {
	s := &ast.Insert{At: p.here(), With: with, Upsert: p.k == tIdent}
	p.next()
	p.expect(kwInto)
	s.Table = p.name()
	if p.k == kwAs {
		p.next()
		s.Alias = ast.Alias{At: p.here(), Name: p.colID()}
	}
	switch {
	case p.accept(kwDefault):
		p.expect(kwValues)
	case p.k == '{':
		s.Documents = []ast.Expr{p.document()}
	case p.k == '[':
		s.Documents = p.documents()
	default:
		p.insertRest(s)
	}
	if p.k == kwOn {
		s.OnConflict = p.onConflict()
	}
	s.Returning = p.returning()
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
	s.Overriding = p.overriding()
	if s.Columns != nil && s.Overriding == ast.NoOverriding && p.isWord(0, "values") {
		p.unexpected()
	}
	if !p.startsQuery() && p.k != kwValues && p.k != '(' {
		p.unexpected()
		return
	}
	s.Query = p.query()
}

// documents reads [ {...}, {...} ].
func (p *parser) documents() []ast.Expr {
	p.expect('[')
	list := []ast.Expr{}
	if p.accept(']') {
		return list
	}
	for {
		if p.k != '{' {
			p.unexpected()
			return list
		}
		list = append(list, p.document())
		if !p.accept(',') {
			break
		}
	}
	p.expect(']')
	return list
}

func (p *parser) overriding() ast.Overriding {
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
	c := ast.ColumnTarget{At: p.here(), Name: p.colID()}
	for p.failed == nil {
		switch p.k {
		case '.':
			p.next()
			c.Path = append(c.Path, ast.PathStep{Field: p.colLabel()})
		case '[':
			s := p.subscript()
			c.Path = append(c.Path, ast.PathStep{Index: &s})
		default:
			return c
		}
	}
	return c
}

// onConflict reads ON CONFLICT.
func (p *parser) onConflict() *ast.OnConflict {
	c := &ast.OnConflict{At: p.here()}
	p.next()
	p.expect(kwConflict)
	switch p.k {
	case '(':
		c.TargetAt = p.here()
		p.next()
		c.Columns = p.indexParts()
		p.expect(')')
		if p.accept(kwWhere) {
			c.IndexWhere = p.expr()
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
	c.Set = p.assigns()
	if p.accept(kwWhere) {
		c.Where = p.expr()
	}
	return c
}

// assigns reads the assignments of a SET clause.
func (p *parser) assigns() []ast.Assign {
	var list []ast.Assign
	for {
		a := ast.Assign{At: p.here()}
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
			a.Value = p.expr()
		}
		list = append(list, a)
		if !p.accept(',') {
			return list
		}
	}
}

// returning reads an optional RETURNING clause.
func (p *parser) returning() []ast.Target {
	if !p.accept(kwReturning) {
		return nil
	}
	return p.targets()
}

// writeTarget reads the target table of UPDATE, DELETE or MERGE. The word SET cannot be an alias there.
func (p *parser) writeTarget() ast.Table {
	t := p.relation()
	switch {
	case p.k == kwAs:
		p.next()
		t.Alias = ast.Alias{At: p.here(), Name: p.colID()}
	case p.k.isColID() && p.k != kwSet:
		t.Alias = ast.Alias{At: p.here(), Name: p.consume()}
	}
	return t
}

// update reads UPDATE.
func (p *parser) update(with *ast.With) ast.Stmt {
	s := &ast.Update{At: p.here(), With: with}
	p.next()
	s.Table = p.writeTarget()
	p.expect(kwSet)
	s.Set = p.assigns()
	if p.accept(kwFrom) {
		s.From = p.fromList()
	}
	s.Where = p.whereOrCurrent()
	s.Returning = p.returning()
	return s
}

// delete reads DELETE.
func (p *parser) delete(with *ast.With) ast.Stmt {
	s := &ast.Delete{At: p.here(), With: with}
	p.next()
	p.expect(kwFrom)
	s.Table = p.writeTarget()
	if p.accept(kwUsing) {
		s.Using = p.fromList()
	}
	s.Where = p.whereOrCurrent()
	s.Returning = p.returning()
	return s
}

// whereOrCurrent reads an optional WHERE clause, including WHERE CURRENT OF.
func (p *parser) whereOrCurrent() ast.Expr {
	if !p.accept(kwWhere) {
		return nil
	}
	if at := p.here(); p.accept2(kwCurrent, kwOf) {
		return &ast.CurrentOf{At: at, Cursor: p.colID()}
	}
	return p.expr()
}

// merge reads MERGE.
func (p *parser) merge(with *ast.With) ast.Stmt {
	s := &ast.Merge{At: p.here(), With: with}
	p.next()
	p.expect(kwInto)
	s.Table = p.writeTarget()
	p.expect(kwUsing)
	s.Source = p.tableRef()
	p.expect(kwOn)
	s.On = p.expr()
	for first := true; first || p.k == kwWhen; first = false {
		s.Whens = append(s.Whens, p.mergeWhen())
	}
	return s
}

func (p *parser) mergeWhen() ast.MergeWhen {
	w := ast.MergeWhen{At: p.here()}
	p.expect(kwWhen)
	w.Matched = !p.accept(kwNot)
	p.expect(kwMatched)
	if p.accept(kwAnd) {
		w.Cond = p.expr()
	}
	p.expect(kwThen)
	switch {
	case p.accept(kwDo):
		p.expect(kwNothing)
	case w.Matched && p.accept(kwUpdate):
		w.Action = ast.MergeUpdate
		p.expect(kwSet)
		w.Set = p.assigns()
	case w.Matched && p.accept(kwDelete):
		w.Action = ast.MergeDelete
	case !w.Matched && p.accept(kwInsert):
		w.Action = ast.MergeInsert
		if p.accept('(') {
			w.Columns = p.columnTargets()
			p.expect(')')
		}
		w.Overriding = p.overriding()
		if p.accept2(kwDefault, kwValues) {
			break
		}
		p.expect(kwValues)
		p.expect('(')
		w.Values = p.exprs()
		p.expect(')')
	default:
		p.unexpected()
	}
	return w
}

// truncate reads TRUNCATE.
func (p *parser) truncate() ast.Stmt {
	s := &ast.Truncate{At: p.here()}
	p.next()
	p.accept(kwTable)
	p.acceptWord("collection")
	s.Tables = p.relations()
	switch p.k {
	case kwContinue:
		p.next()
		p.expect(kwIdentity)
	case kwRestart:
		p.next()
		p.expect(kwIdentity)
		s.RestartIdentity = true
	}
	s.Cascade = p.cascade()
	return s
}

// relations reads a list of tables (relation_expr_list in PostgreSQL's grammar).
func (p *parser) relations() []ast.Table {
	list := []ast.Table{p.relation()}
	for p.accept(',') {
		list = append(list, p.relation())
	}
	return list
}

// cascade reads CASCADE or RESTRICT.
func (p *parser) cascade() bool {
	if p.accept(kwCascade) {
		return true
	}
	p.accept(kwRestrict)
	return false
}
