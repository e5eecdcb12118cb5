package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// selectCore reads SELECT up to its WINDOW clause.
func (p *parser) selectCore() *ast.Select {
	q := &ast.Select{At: p.currentOffset()}
	p.next()
	switch p.k {
	case kwAll:
		p.next()
	case kwDistinct:
		p.next()
		q.Distinct = true
		if p.accept(kwOn) {
			p.expect('(')
			q.DistinctOn = p.parseExprs()
			p.expect(')')
		}
	}
	if q.Distinct || !p.endsTargets() {
		q.Targets = p.parseTargets()
	}
	if p.accept(kwInto) {
		q.Into = p.parseInto()
	}
	if p.accept(kwFrom) {
		q.From = p.fromList()
	}
	if p.k == kwAs && p.peek(1) == kwOf && p.peek(2) == kwSystem {
		p.next()
		q.AsOf = p.asOf()
	}
	if p.accept(kwWhere) {
		q.Where = p.parseExpr()
	}
	if p.k == kwGroup {
		p.next()
		p.expect(kwBy)
		if !p.accept(kwAll) {
			q.GroupDistinct = p.accept(kwDistinct)
		}
		q.GroupBy = p.groupItems()
	}
	if p.accept(kwHaving) {
		q.Having = p.parseExpr()
	}
	if p.accept(kwWindow) {
		for {
			name := p.colID()
			p.expect(kwAs)
			w := p.parseWindow()
			w.Name = name
			q.Windows = append(q.Windows, *w)
			if !p.accept(',') {
				break
			}
		}
	}
	return q
}

// endsTargets reports whether the select list is empty.
func (p *parser) endsTargets() bool {
	switch p.k {
	case tEOF, ';', ')', kwFrom, kwInto, kwWhere, kwGroup, kwHaving, kwWindow, kwUnion, kwIntersect, kwExcept,
		kwOrder, kwLimit, kwOffset, kwFetch, kwFor, kwOn:
		return p.failed == nil
	}
	return false
}

// asOf reads the rest of AS OF SYSTEM TIME, after AS.
func (p *parser) asOf() ast.Expr {
	p.expect(kwOf)
	p.expect(kwSystem)
	p.expect(kwTime)
	return p.parseExpr()
}

// parseTargets reads a select list or a RETURNING list.
func (p *parser) parseTargets() []ast.Target {
	outer := p.label
	defer func() { p.label = outer }()
	p.label = p.depth
	list := make([]ast.Target, 0, 4)
	for {
		t := ast.Target{At: p.currentOffset()}
		if p.k == '*' {
			p.next()
			t.X = &ast.ColumnRef{At: t.At, Star: true}
		} else {
			t.X = p.parseExpr()
			switch {
			case p.k == kwAs && p.peek(1) == kwOf && p.peek(2) == kwSystem:
			case p.accept(kwAs):
				t.Name = p.colLabel()
			case p.k.isBareLabel():
				t.Name = p.consume()
			}
		}
		list = append(list, t)
		if !p.accept(',') {
			return list
		}
	}
}

// parseInto reads SELECT INTO's target.
func (p *parser) parseInto() *ast.Into {
	t := &ast.Into{}
	switch p.k {
	case kwLocal, kwGlobal:
		if k := p.peek(1); k == kwTemporary || k == kwTemp {
			p.next()
			p.next()
			t.Temporary = true
		}
	case kwTemporary, kwTemp:
		p.next()
		t.Temporary = true
	case kwUnlogged:
		p.next()
		t.Unlogged = true
	}
	p.accept(kwTable)
	t.Name = p.parseName()
	return t
}

// groupItems reads GROUP BY's list.
func (p *parser) groupItems() []ast.GroupItem {
	var list []ast.GroupItem
	for {
		list = append(list, p.groupItem())
		if !p.accept(',') {
			return list
		}
	}
}

func (p *parser) groupItem() ast.GroupItem {
	g := ast.GroupItem{At: p.currentOffset()}
	switch {
	case p.k == '(' && p.peek(1) == ')':
		p.next()
		p.next()
		g.Kind = ast.GroupEmpty
	case (p.k == kwRollup || p.k == kwCube) && p.peek(1) == '(':
		g.Kind = ast.GroupRollup
		if p.k == kwCube {
			g.Kind = ast.GroupCube
		}
		p.next()
		p.next()
		g.Exprs = p.parseExprs()
		p.expect(')')
	case p.k == kwGrouping && p.peek(1) == kwSets:
		g.Kind = ast.GroupSets
		p.next()
		p.next()
		p.expect('(')
		if p.enterNesting() {
			g.Sets = p.groupItems()
		}
		p.leaveNesting()
		p.expect(')')
	default:
		g.Exprs = []ast.Expr{p.parseExpr()}
	}
	return g
}

// parseWindow reads a window specification in parentheses.
func (p *parser) parseWindow() *ast.Window {
	w := &ast.Window{At: p.currentOffset()}
	p.expect('(')
	if p.k.isColID() && p.k != kwPartition && p.k != kwRange && p.k != kwRows && p.k != kwGroups {
		w.Ref = p.consume()
	}
	if p.accept(kwPartition) {
		p.expect(kwBy)
		w.PartitionBy = p.parseExprs()
	}
	if p.k == kwOrder {
		w.OrderBy = p.orderBy()
	}
	switch p.k {
	case kwRange, kwRows, kwGroups:
		w.Frame = p.parseFrame()
	}
	p.expect(')')
	return w
}
