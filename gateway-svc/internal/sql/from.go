package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// fromList reads FROM's list.
func (p *parser) fromList() []ast.TableExpr {
	list := make([]ast.TableExpr, 1, 2)
	list[0] = p.tableRef()
	for p.accept(',') {
		list = append(list, p.tableRef())
	}
	return list
}

// tableRef reads an item of FROM with its joins.
func (p *parser) tableRef() ast.TableExpr {
	if !p.enterNesting() {
		p.leaveNesting()
		return nil
	}
	defer p.leaveNesting()
	return p.parseJoins(p.tablePrimary())
}

// parseJoins reads the joins that follow left.
func (p *parser) parseJoins(left ast.TableExpr) ast.TableExpr {
	for n := p.depth; p.failed == nil; n++ {
		if n > MaxDepth {
			p.tooDeep()
			break
		}
		before := p.i
		if left = p.oneJoin(left); p.i == before {
			break
		}
	}
	return left
}

// joinOperand reads the right side of a join that needs a condition.
func (p *parser) joinOperand() ast.TableExpr {
	right := p.tablePrimary()
	if p.k == kwOn || p.k == kwUsing || p.failed != nil {
		return right
	}
	if !p.enterNesting() {
		p.leaveNesting()
		return right
	}
	defer p.leaveNesting()
	for p.k != kwOn && p.k != kwUsing && p.failed == nil {
		before := p.i
		if right = p.oneJoin(right); p.i == before {
			break
		}
	}
	return right
}

// oneJoin reads one join after left. If no join follows, it returns left.
func (p *parser) oneJoin(left ast.TableExpr) ast.TableExpr {
	j := &ast.Join{At: p.currentOffset(), Left: left, Kind: ast.InnerJoin}
	switch p.k {
	case kwCross:
		p.next()
		p.expect(kwJoin)
		j.Kind, j.Right = ast.CrossJoin, p.tablePrimary()
		return j
	case kwNatural:
		p.next()
		j.Natural = true
	}
	switch p.k {
	case kwJoin:
	case kwInner:
		p.next()
	case kwLeft, kwRight, kwFull:
		switch p.k {
		case kwLeft:
			j.Kind = ast.LeftJoin
		case kwRight:
			j.Kind = ast.RightJoin
		default:
			j.Kind = ast.FullJoin
		}
		p.next()
		p.accept(kwOuter)
	default:
		if j.Natural {
			p.reportUnexpected()
		}
		return left
	}
	p.expect(kwJoin)
	if j.Natural {
		j.Right = p.tablePrimary()
		return j
	}
	j.Right = p.joinOperand()
	p.joinQual(j)
	return j
}

// joinQual reads ON or USING.
func (p *parser) joinQual(j *ast.Join) {
	if p.accept(kwUsing) {
		j.Using = p.columnList()
		if p.k == kwAs {
			p.next()
			j.UsingAlias = ast.Alias{At: p.currentOffset(), Name: p.colID()}
		}
		return
	}
	p.expect(kwOn)
	j.On = p.parseExpr()
}

// tablePrimary reads an item of FROM without joins.
func (p *parser) tablePrimary() ast.TableExpr {
	at := p.currentOffset()
	switch p.k {
	case '(':
		sel, t := p.parenTable()
		if sel != nil {
			return &ast.SubqueryTable{At: at, Query: sel, Alias: p.parseAlias()}
		}
		return t
	case kwLateral:
		p.next()
		if p.k == '(' {
			return &ast.SubqueryTable{At: at, Lateral: true, Query: p.queryInParens(), Alias: p.parseAlias()}
		}
		t := p.functionOrTable(at)
		if f, ok := t.(*ast.FuncTable); ok {
			f.Lateral = true
		} else if _, ok := t.(*ast.Table); ok {
			// LATERAL must be followed by a function or a query.
			p.reportUnexpected()
		}
		return t
	case kwXmltable:
		p.next()
		p.skipParens()
		p.parseAlias()
		return &ast.UnsupportedTable{At: at, Name: "XMLTABLE"}
	}
	return p.functionOrTable(at)
}

// parenTable reads a parenthesised query, or a join in parentheses with its
// alias. Exactly one of the results is set.
func (p *parser) parenTable() (*ast.Select, ast.TableExpr) {
	if !p.enterNesting() {
		p.leaveNesting()
		return &ast.Select{}, nil
	}
	defer p.leaveNesting()
	p.expect('(')
	if p.startsQuery() {
		q := p.parseQuery()
		p.expect(')')
		return q, nil
	}
	var t ast.TableExpr
	at := p.currentOffset()
	if p.k == '(' {
		sel, inner := p.parenTable()
		if sel != nil {
			if p.queryContinues() {
				sel = p.queryTail(sel, nil)
				p.expect(')')
				return sel, nil
			}
			if p.accept(')') {
				return sel, nil
			}
			inner = &ast.SubqueryTable{At: at, Query: sel, Alias: p.parseAlias()}
		}
		t = p.parseJoins(inner)
	} else {
		t = p.tableRef()
	}
	j, ok := t.(*ast.Join)
	if !ok || p.k != ')' {
		p.reportUnexpected()
		return nil, t
	}
	p.next()
	if a := p.parseAlias(); a.Name != "" {
		if j.Alias.Name != "" {
			// The join already has an alias from the inner parentheses, so wrap it to keep both.
			j = &ast.Join{At: j.At, Kind: ast.CrossJoin, Left: j}
		}
		j.Alias = a
	}
	return nil, j
}

// functionOrTable reads a table or a function call in FROM, with its alias and other trailing
// clauses.
func (p *parser) functionOrTable(at ast.At) ast.TableExpr {
	if p.k == kwRows && p.peek(1) == kwFrom && p.peek(2) == '(' {
		return p.rowsFrom(at)
	}
	if p.k == kwOnly {
		return p.parseTable()
	}
	if p.isWord(0, "graph_table") && p.peek(1) == '(' {
		return p.graphTable(at)
	}
	if p.isTopicRead() {
		return p.topicRead(at)
	}
	if p.isFunction() {
		f := &ast.FuncTable{At: at, Funcs: []ast.FuncItem{{Func: p.parseWindowlessCall()}}}
		if p.acceptConsumerGroup() {
			return p.streamGroupRead(at, f.Funcs[0].Func)
		}
		p.functionTail(f)
		return f
	}
	if p.k.isTypeFunc() && !p.k.isColID() {
		p.next() // a function name without an argument list
		p.reportUnexpected()
		return &ast.Table{}
	}
	return p.parseTable()
}

// isFunction reports whether a call, rather than a table's name, comes next.
func (p *parser) isFunction() bool {
	switch p.k {
	case kwCurrentDate, kwCurrentTime, kwCurrentTimestamp, kwLocaltime, kwLocaltimestamp, kwCurrentRole,
		kwCurrentUser, kwSessionUser, kwUser, kwCurrentCatalog, kwCurrentSchema, kwCast:
		return true
	case kwCollation:
		return p.peek(1) == kwFor
	}
	n := 0
	for {
		if !p.peekKind(n).isLabel() {
			return false
		}
		if k := p.peek(n + 1); k != '.' {
			return k == '(' && (n > 0 || p.k.isTypeFunc() || p.sqlFunctionName())
		}
		n += 2
	}
}

func (p *parser) peekKind(n int) kind {
	if n == 0 {
		return p.k
	}
	return p.peek(n)
}

// sqlFunctionName reports whether the current keyword names a function with special syntax.
func (p *parser) sqlFunctionName() bool {
	switch p.k {
	case kwCoalesce, kwExtract, kwGreatest, kwLeast, kwNormalize, kwNullif, kwOverlay, kwPosition, kwSubstring,
		kwTreat, kwTrim, kwXmlconcat, kwXmlelement, kwXmlexists, kwXmlforest, kwXmlparse, kwXmlpi, kwXmlroot,
		kwXmlserialize:
		return true
	}
	return false
}

// parseWindowlessCall reads a function call in a context such as FROM, where it cannot have FILTER or OVER.
func (p *parser) parseWindowlessCall() ast.Expr {
	outer := p.bare
	p.bare = p.depth
	x := p.parsePrimary()
	p.bare = outer
	return x
}

// rowsFrom reads ROWS FROM (...).
func (p *parser) rowsFrom(at ast.At) ast.TableExpr {
	f := &ast.FuncTable{At: at, RowsFrom: true}
	p.next()
	p.next()
	p.expect('(')
	for {
		item := ast.FuncItem{Func: p.parseWindowlessCall()}
		if p.accept(kwAs) {
			p.expect('(')
			item.Defs = p.elementDefs()
			p.expect(')')
		}
		f.Funcs = append(f.Funcs, item)
		if !p.accept(',') {
			break
		}
	}
	p.expect(')')
	p.functionTail(f)
	return f
}

// functionTail reads WITH ORDINALITY and the alias of a function.
func (p *parser) functionTail(f *ast.FuncTable) {
	f.Ordinality = p.accept2(kwWith, kwOrdinality)
	at := p.currentOffset()
	switch {
	case p.k == kwAs && p.peek(1) == '(':
		p.next()
		p.next()
		f.Defs = p.elementDefs()
		p.expect(')')
		return
	case p.k == kwAs && p.peek(1) == kwOf && p.peek(2) == kwSystem:
		return
	case p.accept(kwAs):
		f.Alias = ast.Alias{At: at, Name: p.colID()}
	case p.k.isColID() && !p.isWaitClause():
		f.Alias = ast.Alias{At: at, Name: p.consume()}
	default:
		return
	}
	if !p.accept('(') {
		return
	}
	if k := p.peek(1); p.k.isColID() && (k == ',' || k == ')') {
		f.Alias.Columns = p.colIDs()
	} else {
		f.Defs = p.elementDefs()
	}
	p.expect(')')
}

// elementDefs reads name type [COLLATE c], ...
func (p *parser) elementDefs() []ast.ColumnDef {
	var list []ast.ColumnDef
	for {
		d := ast.ColumnDef{At: p.currentOffset(), Name: p.colID()}
		d.Type = p.typeName()
		if p.accept(kwCollate) {
			n := p.anyName()
			d.Collation = &n
		}
		list = append(list, d)
		if !p.accept(',') {
			return list
		}
	}
}

// parseRelation reads [ONLY] name [*] (relation_expr in PostgreSQL's grammar).
func (p *parser) parseRelation() ast.Table {
	t := ast.Table{At: p.currentOffset()}
	if p.accept(kwOnly) {
		t.Only = true
		if p.accept('(') {
			t.Name = p.parseName()
			p.expect(')')
			return t
		}
		t.Name = p.parseName()
		return t
	}
	t.Name = p.parseName()
	p.accept('*')
	return t
}

// parseTable reads a relation with its alias and sample.
func (p *parser) parseTable() ast.TableExpr {
	t := p.parseRelation()
	t.Alias = p.parseAlias()
	if p.accept(kwTablesample) {
		s := &ast.Sample{At: p.currentOffset(), Method: p.anyName()}
		p.expect('(')
		s.Args = p.parseExprs()
		p.expect(')')
		if p.accept(kwRepeatable) {
			p.expect('(')
			s.Repeatable = p.parseExpr()
			p.expect(')')
		}
		t.Sample = s
	}
	return &t
}

// parseAlias reads an optional [AS] name [(columns)].
func (p *parser) parseAlias() ast.Alias {
	a := ast.Alias{At: p.currentOffset()}
	switch {
	case p.k == kwAs:
		if p.peek(1) == kwOf && p.peek(2) == kwSystem {
			return ast.Alias{}
		}
		p.next()
		a.Name = p.colID()
	case p.k.isColID() && !p.isWaitClause():
		a.Name = p.consume()
	default:
		return ast.Alias{}
	}
	a.Columns = p.optColumnList()
	return a
}

// skipParens skips a balanced pair of parentheses and its contents.
func (p *parser) skipParens() {
	p.expect('(')
	for n := 1; n > 0 && p.failed == nil; {
		switch p.k {
		case '(':
			n++
		case ')':
			n--
		case tEOF, ';':
			p.reportUnexpected()
			return
		}
		p.next()
	}
}
