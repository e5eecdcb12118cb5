package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// parsePrimary reads a primary expression, such as a literal, a column or a call (c_expr in PostgreSQL's
// grammar).
func (p *parser) parsePrimary() ast.Expr {
	t := p.tok()
	at := ast.At(t.start)
	switch p.k {
	case tIdent:
		return p.nameExpr()
	case tInt:
		x := &ast.Literal{At: at, Kind: ast.IntLiteral, Int: t.num, Text: t.str}
		p.next()
		return x
	case tNumeric:
		x := &ast.Literal{At: at, Kind: ast.NumericLiteral, Text: t.str}
		p.next()
		return x
	case tString:
		x := &ast.Literal{At: at, Kind: ast.StringLiteral, Text: t.str}
		p.next()
		return x
	case tBit:
		return &ast.Literal{At: at, Kind: ast.BitLiteral, Text: p.consume()}
	case tHex:
		return &ast.Literal{At: at, Kind: ast.HexLiteral, Text: p.consume()}
	case tParam:
		x := &ast.Param{At: at, Number: int(t.num)}
		p.next()
		if p.k == '.' || p.k == '[' {
			return p.parseIndirection(x)
		}
		return x
	case '(':
		sel, list := p.parseParens(false)
		if sel != nil {
			return p.parseIndirection(&ast.Subquery{At: at, Kind: ast.ScalarSubquery, Query: sel})
		}
		if p.failed != nil {
			return nil
		}
		return p.parenthesizedExpr(at, list)
	case '{':
		if p.peek(1) == '}' || (p.peek(1).isLabel() || p.peek(1) == tString) && p.peek(2) == ':' {
			return p.parseDocument()
		}
	}
	if p.k.isKeyword() {
		return p.keywordExpr(at)
	}
	p.reportUnexpected()
	return nil
}

// keywordExpr reads a primary expression that begins with a keyword.
func (p *parser) keywordExpr(at ast.At) ast.Expr {
	k := p.k
	switch k {
	case kwTrue, kwFalse:
		p.next()
		x := &ast.Literal{At: at, Kind: ast.BoolLiteral}
		if k == kwTrue {
			x.Int = 1
		}
		return x
	case kwNull:
		p.next()
		return &ast.Literal{At: at, Kind: ast.NullLiteral}
	case kwCase:
		return p.caseExpr(at)
	case kwArray:
		p.next()
		if p.k == '[' {
			return p.arrayElems(at)
		}
		if p.k != '(' {
			p.reportUnexpected()
			return nil
		}
		return &ast.Subquery{At: at, Kind: ast.ArraySubquery, Query: p.queryInParens()}
	case kwCast:
		p.next()
		p.expect('(')
		c := &ast.Cast{At: at, X: p.parseExpr(), Style: ast.CastFunction}
		p.expect(kwAs)
		c.Type = p.typeName()
		p.expect(')')
		return c
	case kwCollation:
		if p.peek(1) == kwFor {
			p.next()
			p.next()
			p.expect('(')
			f := sqlCall(at, "pg_collation_for", ast.CollationCall, p.parseExpr())
			p.expect(')')
			return f
		}
	case kwRow:
		if p.peek(1) == '(' {
			p.next()
			return p.parseOverlaps(p.explicitRow(at))
		}
	case kwUnique:
		p.next()
		p.errorAt(at, dberr.FeatureNotSupported, "UNIQUE predicate is not yet implemented")
		return nil
	}
	if x := p.sqlValue(at); x != nil {
		return x
	}
	if k.class() == colName {
		if p.peek(1) == '(' {
			if x, ok := p.sqlFunction(at); ok {
				return p.callTail(x)
			}
		}
		if t := p.constType(); t != nil {
			return p.typedLiteral(at, t)
		}
	} else if t := p.constType(); t != nil {
		return p.typedLiteral(at, t)
	}
	if k.class() == reserved {
		p.reportUnexpected()
		return nil
	}
	return p.nameExpr()
}

// sqlValue reads a function without parentheses, such as CURRENT_DATE. It returns nil if the
// current token is not one.
func (p *parser) sqlValue(at ast.At) ast.Expr {
	v := &ast.SQLValue{At: at, Precision: -1}
	switch p.k {
	case kwCurrentDate:
		v.Kind = ast.CurrentDate
	case kwCurrentTime:
		v.Kind = ast.CurrentTime
	case kwCurrentTimestamp:
		v.Kind = ast.CurrentTimestamp
	case kwLocaltime:
		v.Kind = ast.LocalTime
	case kwLocaltimestamp:
		v.Kind = ast.LocalTimestamp
	case kwCurrentRole:
		v.Kind = ast.CurrentRole
	case kwCurrentUser:
		v.Kind = ast.CurrentUser
	case kwSessionUser:
		v.Kind = ast.SessionUser
	case kwUser:
		v.Kind = ast.UserKeyword
	case kwCurrentCatalog:
		v.Kind = ast.CurrentCatalog
	case kwCurrentSchema:
		if p.peek(1) == '(' {
			return nil
		}
		v.Kind = ast.CurrentSchema
	default:
		return nil
	}
	p.next()
	if p.k == '(' && v.Kind >= ast.CurrentTime && v.Kind <= ast.LocalTimestamp {
		p.next()
		if p.k != tInt {
			p.reportUnexpected()
			return v
		}
		v.Precision = int(p.tok().num)
		p.next()
		p.expect(')')
	}
	return v
}

// typedLiteral reads the string of a typed literal, `type 'string'`, whose type has already been
// read.
func (p *parser) typedLiteral(at ast.At, t *ast.TypeName) ast.Expr {
	lit := &ast.Literal{At: p.currentOffset(), Kind: ast.StringLiteral, Text: p.parseString()}
	if t.Name == "interval" && t.Schema == "pg_catalog" && len(t.Mods) == 0 {
		p.intervalFields(t)
	}
	return &ast.Cast{At: at, X: lit, Type: t, Style: ast.CastPrefix}
}

// caseExpr reads CASE.
func (p *parser) caseExpr(at ast.At) ast.Expr {
	p.next()
	c := &ast.Case{At: at}
	if p.k != kwWhen {
		c.Arg = p.parseExpr()
	}
	for first := true; first || p.k == kwWhen; first = false {
		w := ast.When{At: p.currentOffset()}
		p.expect(kwWhen)
		w.Cond = p.parseExpr()
		p.expect(kwThen)
		w.Then = p.parseExpr()
		c.Whens = append(c.Whens, w)
	}
	if p.accept(kwElse) {
		c.Else = p.parseExpr()
	}
	p.expect(kwEnd)
	return c
}

// arrayElems reads [...] of an ARRAY constructor.
func (p *parser) arrayElems(at ast.At) ast.Expr {
	a := &ast.ArrayCtor{At: at}
	p.expect('[')
	if !p.enterNesting() {
		p.leaveNesting()
		return a
	}
	defer p.leaveNesting()
	if p.accept(']') {
		return a
	}
	nested := p.k == '['
	for {
		if nested {
			if p.k != '[' {
				p.reportUnexpected()
				break
			}
			a.Elems = append(a.Elems, p.arrayElems(p.currentOffset()))
		} else {
			a.Elems = append(a.Elems, p.parseExpr())
		}
		if !p.accept(',') {
			break
		}
	}
	p.expect(']')
	return a
}

// nameExpr reads an expression that begins with a name: a column reference, a function call or a
// typed literal.
func (p *parser) nameExpr() ast.Expr {
	first := p.k
	t := *p.tok()
	at := ast.At(t.start)
	p.next()
	switch p.k {
	case '(':
		if first.isTypeFunc() {
			return p.parseCall(at, "", t.str)
		}
	case tString:
		if first.isTypeFunc() {
			return p.typedLiteral(at, &ast.TypeName{At: at, Name: t.str})
		}
	case '.', '[':
		return p.dottedExpr(at, first, t.str)
	}
	if !first.isColID() {
		p.reportUnexpected()
		return nil
	}
	ref := &struct {
		ast.ColumnRef
		part [1]string
	}{}
	ref.part[0] = t.str
	ref.At, ref.Parts = at, ref.part[:]
	return &ref.ColumnRef
}

// dottedExpr reads the rest of a dotted or subscripted name, after its first part.
func (p *parser) dottedExpr(at ast.At, first kind, name string) ast.Expr {
	if !first.isColID() {
		// PostgreSQL allows type_func_name keywords only as unqualified function names.
		p.reportUnexpected()
		return nil
	}
	ref := &struct {
		ast.ColumnRef
		part [2]string
	}{}
	ref.At = at
	ref.Parts = append(ref.part[:0], name)
	for p.k == '.' && p.failed == nil {
		p.next()
		if p.accept('*') {
			ref.Star = true
			return &ref.ColumnRef
		}
		ref.Parts = append(ref.Parts, p.colLabel())
	}
	if n := len(ref.Parts); n > 1 && (p.k == '(' || p.k == tString) {
		f := ref.Parts[n-1]
		schema := ref.Parts[n-2]
		if n > 3 {
			p.errorAt(at, dberr.SyntaxError, "improper qualified name (too many dotted names): %s",
				p.text[at:p.prevEnd()])
			return nil
		}
		if p.k == '(' {
			return p.parseCall(at, schema, f)
		}
		return p.typedLiteral(at, &ast.TypeName{At: at, Schema: schema, Name: f})
	}
	if p.k == '[' {
		return p.parseIndirection(&ref.ColumnRef)
	}
	return &ref.ColumnRef
}

// parseCall reads the arguments and clauses of a function call, after its name.
func (p *parser) parseCall(at ast.At, schema, name string) ast.Expr {
	f := &ast.Func{At: at, Schema: schema, Name: name}
	p.expect('(')
	if !p.enterNesting() {
		p.leaveNesting()
		return f
	}
	switch {
	case p.accept(')'):
		p.leaveNesting()
		return p.callTail(f)
	case p.accept('*'):
		f.Star = true
		p.expect(')')
		p.leaveNesting()
		return p.callTail(f)
	case p.accept(kwDistinct):
		f.Distinct = true
	default:
		p.accept(kwAll)
	}
	for {
		variadic := !f.Distinct && p.k == kwVariadic
		if variadic {
			p.next()
			f.Variadic = true
		}
		f.Args = append(f.Args, p.parseArgument())
		if variadic || !p.accept(',') {
			break
		}
	}
	if p.k == kwOrder {
		f.OrderBy = p.orderBy()
	}
	p.expect(')')
	p.leaveNesting()
	if p.k == tString && !f.Distinct && !f.Variadic {
		return p.modifiedLiteral(f)
	}
	return p.callTail(f)
}

// modifiedLiteral handles name(modifiers) 'string', which starts like a function call but is a
// typed literal.
func (p *parser) modifiedLiteral(f *ast.Func) ast.Expr {
	for _, a := range f.Args {
		if n, ok := a.(*ast.NamedArg); ok {
			p.errorAt(n.At, dberr.SyntaxError, "type modifier cannot have parameter name")
			return f
		}
	}
	if f.OrderBy != nil {
		p.errorAt(f.At, dberr.SyntaxError, "type modifier cannot have ORDER BY")
		return f
	}
	return p.typedLiteral(f.At, &ast.TypeName{At: f.At, Schema: f.Schema, Name: f.Name, Mods: f.Args})
}

// parseArgument reads a function argument, which may be named.
func (p *parser) parseArgument() ast.Expr {
	if next := p.peek(1); (next == tEqualsGreater || next == tColonEquals) && p.k.isTypeFunc() {
		n := &ast.NamedArg{At: p.currentOffset(), Name: p.consume()}
		p.next()
		n.X = p.parseExpr()
		return n
	}
	return p.parseExpr()
}

// callTail reads WITHIN GROUP, FILTER and OVER.
func (p *parser) callTail(x ast.Expr) ast.Expr {
	f, ok := x.(*ast.Func)
	if !ok || p.depth == p.bare {
		return x
	}
	if p.k == kwWithin {
		at := p.currentOffset()
		p.next()
		p.expect(kwGroup)
		p.expect('(')
		by := p.orderBy()
		p.expect(')')
		switch {
		case len(f.OrderBy) > 0:
			p.errorAt(at, dberr.SyntaxError, "cannot use multiple ORDER BY clauses with WITHIN GROUP")
		case f.Distinct:
			p.errorAt(at, dberr.SyntaxError, "cannot use DISTINCT with WITHIN GROUP")
		case f.Variadic:
			p.errorAt(at, dberr.SyntaxError, "cannot use VARIADIC with WITHIN GROUP")
		}
		f.WithinGroup, f.OrderBy = true, by
	}
	if p.k == kwFilter && p.peek(1) == '(' {
		p.next()
		p.expect('(')
		p.expect(kwWhere)
		f.Filter = p.parseExpr()
		p.expect(')')
	}
	if p.k == kwOver && p.peek(1) != tString && (p.peek(1) != kwInterval || p.peek(2) != tString) { // OVER 'interval' belongs to an alert.
		p.next()
		if p.k == '(' {
			f.Over = p.parseWindow()
		} else {
			f.Over = &ast.Window{At: p.currentOffset(), Bare: true}
			f.Over.Ref = p.colID()
		}
	}
	return f
}

// sqlCall returns a call of a pg_catalog function that was written in special SQL syntax.
func sqlCall(at ast.At, name string, syntax ast.FuncSyntax, args ...ast.Expr) *ast.Func {
	return &ast.Func{At: at, Schema: "pg_catalog", Name: name, Syntax: syntax, Args: args}
}
