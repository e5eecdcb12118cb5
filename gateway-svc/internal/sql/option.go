package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// stringLiteral reads a string as an expression.
func (p *parser) stringLiteral() ast.Expr {
	return &ast.Literal{At: p.currentOffset(), Kind: ast.StringLiteral, Text: p.parseString()}
}

// wordOrString reads a word or a string (opt_boolean_or_string in PostgreSQL's grammar).
func (p *parser) wordOrString() ast.Expr {
	at := p.currentOffset()
	switch {
	case p.k == tString:
		return p.stringLiteral()
	case p.k == kwTrue, p.k == kwFalse, p.k == kwOn, p.k.isNonReserved():
		return &ast.Literal{At: at, Kind: ast.StringLiteral, Word: true, Text: p.consume()}
	}
	p.reportUnexpected()
	return nil
}

// optionValue reads a word, a string or a number.
func (p *parser) optionValue() ast.Expr {
	switch p.k {
	case tInt, tNumeric, '+', '-':
		return p.numericOnly()
	}
	return p.wordOrString()
}

// utilityOptions reads the option list of EXPLAIN or VACUUM: (name [value], ...).
func (p *parser) utilityOptions() []ast.Option {
	var list []ast.Option
	p.expect('(')
	for {
		o := ast.Option{At: p.currentOffset()}
		if p.k == kwAnalyze || p.k == kwAnalyse {
			o.Name = "analyze"
			p.next()
		} else {
			o.Name = p.nonReserved()
		}
		if p.k != ',' && p.k != ')' {
			o.Value = p.optionValue()
		}
		list = append(list, o)
		if !p.accept(',') {
			break
		}
	}
	p.expect(')')
	return list
}

// relOptions reads the option list of a WITH clause: (name [= value], ...).
func (p *parser) relOptions() []ast.Option {
	var list []ast.Option
	p.expect('(')
	for {
		o := ast.Option{At: p.currentOffset(), Name: p.colLabel()}
		if p.accept('.') {
			o.Namespace, o.Name = o.Name, p.colLabel()
		}
		if p.accept('=') {
			o.Value = p.definitionArg()
		}
		list = append(list, o)
		if !p.accept(',') {
			break
		}
	}
	p.expect(')')
	return list
}

// definitionArg reads any word, an operator, a number or a string (def_arg in PostgreSQL's
// grammar).
func (p *parser) definitionArg() ast.Expr {
	at := p.currentOffset()
	switch {
	case p.k == tInt, p.k == tNumeric, p.k == '+', p.k == '-':
		return p.numericOnly()
	case p.k == tString:
		return p.stringLiteral()
	case p.k.isKeyword() && p.k.class() == reserved:
		return &ast.Literal{At: at, Kind: ast.StringLiteral, Word: true, Text: p.consume()}
	case p.k.isLabel():
		start := p.tok().start
		if p.peek(1) != '.' && p.peek(1) != '(' && p.k.isUnreserved() {
			return &ast.Literal{At: at, Kind: ast.StringLiteral, Word: true, Text: p.consume()}
		}
		p.typeName()
		return &ast.Literal{At: at, Kind: ast.StringLiteral, Word: true, Text: p.text[start:p.prevEnd()]}
	case p.k == tOp:
		return &ast.Literal{At: at, Kind: ast.StringLiteral, Word: true, Text: p.consume()}
	}
	p.reportUnexpected()
	return nil
}

// isUnreserved reports whether the token is a name or an unreserved keyword.
func (k kind) isUnreserved() bool { return k == tIdent || k.isKeyword() && k.class() == unreserved }
