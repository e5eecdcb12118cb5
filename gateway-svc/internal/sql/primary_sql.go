package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// sqlFunction reads a function with special syntax, whose keyword is the current token and is
// followed by a parenthesis. If the keyword is not such a function, it consumes nothing and returns
// false.
func (p *parser) sqlFunction(at ast.At) (ast.Expr, bool) {
	k := p.k
	switch k {
	case kwCoalesce, kwExists, kwExtract, kwGreatest, kwGrouping, kwLeast, kwNormalize, kwNullif, kwOverlay,
		kwPosition, kwSubstring, kwTreat, kwTrim, kwXmlconcat, kwXmlelement, kwXmlexists, kwXmlforest,
		kwXmlparse, kwXmlpi, kwXmlroot, kwXmlserialize:
	default:
		return nil, false
	}
	p.next()
	if k == kwExists {
		return &ast.Subquery{At: at, Kind: ast.ExistsSubquery, Query: p.queryInParens()}, true
	}
	p.expect('(')
	var x ast.Expr
	switch k {
	case kwCoalesce:
		x = &ast.Coalesce{At: at, Args: p.parseExprs()}
	case kwGreatest, kwLeast:
		x = &ast.MinMax{At: at, Greatest: k == kwGreatest, Args: p.parseExprs()}
	case kwGrouping:
		x = &ast.Grouping{At: at, Args: p.parseExprs()}
	case kwNullif:
		n := &ast.NullIf{At: at, L: p.parseExpr()}
		p.expect(',')
		n.R = p.parseExpr()
		x = n
	case kwExtract:
		x = p.parseExtract(at)
	case kwNormalize:
		f := sqlCall(at, "normalize", ast.NormalizeCall, p.parseExpr())
		if p.accept(',') {
			form := p.currentOffset()
			switch p.k {
			case kwNfc, kwNfd, kwNfkc, kwNfkd:
				f.Args = append(f.Args, &ast.Literal{At: form, Kind: ast.StringLiteral, Word: true, Text: p.consume()})
			default:
				p.reportUnexpected()
			}
		}
		x = f
	case kwOverlay:
		x = p.parseOverlay(at)
	case kwPosition:
		sub := p.bExpr()
		p.expect(kwIn)
		x = sqlCall(at, "position", ast.PositionCall, p.bExpr(), sub)
	case kwSubstring:
		x = p.parseSubstring(at)
	case kwTreat:
		v := p.parseExpr()
		p.expect(kwAs)
		t := p.typeName()
		if t != nil {
			x = sqlCall(at, t.Name, ast.TreatCall, v)
		}
	case kwTrim:
		x = p.parseTrim(at)
	default:
		x = p.parseXML(at, k)
	}
	p.expect(')')
	return x, true
}

// parseExtract reads the arguments of EXTRACT.
func (p *parser) parseExtract(at ast.At) ast.Expr {
	field := &ast.Literal{At: p.currentOffset(), Kind: ast.StringLiteral}
	switch {
	case p.k == tIdent, p.k == tString:
	case p.k == kwYear, p.k == kwMonth, p.k == kwDay, p.k == kwHour, p.k == kwMinute, p.k == kwSecond:
	default:
		p.reportUnexpected()
		return nil
	}
	field.Text = p.consume()
	p.expect(kwFrom)
	return sqlCall(at, "extract", ast.ExtractCall, field, p.parseExpr())
}

// parseOverlay reads the arguments of OVERLAY, in the SQL standard's syntax or as a plain call.
func (p *parser) parseOverlay(at ast.At) ast.Expr {
	if p.k == ')' {
		return sqlCall(at, "overlay", ast.PlainCall)
	}
	f := sqlCall(at, "overlay", ast.OverlayCall, p.parseArgument())
	if p.accept(kwPlacing) {
		f.Args = append(f.Args, p.parseExpr())
		p.expect(kwFrom)
		f.Args = append(f.Args, p.parseExpr())
		if p.accept(kwFor) {
			f.Args = append(f.Args, p.parseExpr())
		}
		return f
	}
	f.Syntax, f.Schema = ast.PlainCall, ""
	for p.accept(',') {
		f.Args = append(f.Args, p.parseArgument())
	}
	return f
}

// parseSubstring reads the arguments of SUBSTRING, in the SQL standard's syntax or as a plain call.
func (p *parser) parseSubstring(at ast.At) ast.Expr {
	if p.k == ')' {
		return sqlCall(at, "substring", ast.PlainCall)
	}
	outer := p.similar
	p.similar = p.depth
	f := sqlCall(at, "substring", ast.SubstringCall, p.parseArgument())
	p.similar = outer
	switch p.k {
	case kwFrom:
		p.next()
		f.Args = append(f.Args, p.parseExpr())
		if p.accept(kwFor) {
			f.Args = append(f.Args, p.parseExpr())
		}
	case kwFor:
		p.next()
		length := p.parseExpr()
		from := ast.Expr(&ast.Literal{At: -1, Kind: ast.IntLiteral, Int: 1, Text: "1"})
		if p.accept(kwFrom) {
			from = p.parseExpr()
		} else {
			length = &ast.Cast{At: -1, X: length, Type: &ast.TypeName{At: -1, Schema: "pg_catalog", Name: "int4"}, Style: ast.CastOperator}
		}
		f.Args = append(f.Args, from, length)
	case kwSimilar:
		p.next()
		f.Syntax = ast.SimilarCall
		f.Args = append(f.Args, p.parseExpr())
		p.expect(kwEscape)
		f.Args = append(f.Args, p.parseExpr())
	default:
		f.Syntax, f.Schema = ast.PlainCall, ""
		for p.accept(',') {
			f.Args = append(f.Args, p.parseArgument())
		}
	}
	return f
}

// parseTrim reads the arguments of TRIM.
func (p *parser) parseTrim(at ast.At) ast.Expr {
	name := "btrim"
	switch p.k {
	case kwBoth:
		p.next()
	case kwLeading:
		name = "ltrim"
		p.next()
	case kwTrailing:
		name = "rtrim"
		p.next()
	}
	var args []ast.Expr
	if p.accept(kwFrom) {
		args = p.parseExprs()
	} else {
		args = p.parseExprs()
		if len(args) == 1 && p.accept(kwFrom) {
			args = append(p.parseExprs(), args[0])
		}
	}
	return sqlCall(at, name, ast.TrimCall, args...)
}

// parseXML reads the arguments of an XML expression.
func (p *parser) parseXML(at ast.At, k kind) ast.Expr {
	x := &ast.XML{At: at, Name: keywords[k-firstKeyword].word}
	labelled := func() {
		for {
			x.Args = append(x.Args, p.parseExpr())
			if p.accept(kwAs) {
				p.colLabel()
			}
			if !p.accept(',') {
				return
			}
		}
	}
	attributes := func() {
		p.expect(kwXmlattributes)
		p.expect('(')
		labelled()
		p.expect(')')
	}
	switch k {
	case kwXmlconcat:
		x.Args = p.parseExprs()
	case kwXmlelement:
		p.expect(kwName)
		p.colLabel()
		if p.accept(',') {
			if p.k == kwXmlattributes {
				attributes()
				if p.accept(',') {
					x.Args = append(x.Args, p.parseExprs()...)
				}
			} else {
				x.Args = p.parseExprs()
			}
		}
	case kwXmlexists:
		x.Args = []ast.Expr{p.parsePrimary()}
		p.expect(kwPassing)
		p.xmlBy()
		x.Args = append(x.Args, p.parsePrimary())
		p.xmlBy()
	case kwXmlforest:
		labelled()
	case kwXmlparse:
		if !p.accept(kwDocument) {
			p.expect(kwContent)
		}
		x.Args = []ast.Expr{p.parseExpr()}
		if p.accept(kwPreserve) || p.accept(kwStrip) {
			p.expect(kwWhitespace)
		}
	case kwXmlpi:
		p.expect(kwName)
		p.colLabel()
		if p.accept(',') {
			x.Args = []ast.Expr{p.parseExpr()}
		}
	case kwXmlroot:
		x.Args = []ast.Expr{p.parseExpr()}
		p.expect(',')
		p.expect(kwVersion)
		if p.accept(kwNo) {
			p.expect(kwValue)
		} else {
			x.Args = append(x.Args, p.parseExpr())
		}
		if p.accept(',') {
			p.expect(kwStandalone)
			if p.accept(kwNo) {
				p.accept(kwValue)
			} else {
				p.expect(kwYes)
			}
		}
	case kwXmlserialize:
		if !p.accept(kwDocument) {
			p.expect(kwContent)
		}
		x.Args = []ast.Expr{p.parseExpr()}
		p.expect(kwAs)
		p.typeName()
	}
	return x
}

// xmlBy reads BY REF or BY VALUE.
func (p *parser) xmlBy() {
	if p.accept(kwBy) && !p.accept(kwRef) {
		p.expect(kwValue)
	}
}

// parseDocument reads { name: value, ... }.
func (p *parser) parseDocument() ast.Expr {
	d := &ast.Document{At: p.currentOffset()}
	p.expect('{')
	if !p.enterNesting() {
		p.leaveNesting()
		return d
	}
	defer p.leaveNesting()
	if p.accept('}') {
		return d
	}
	seen := map[string]bool{}
	for {
		f := ast.DocField{At: p.currentOffset()}
		if p.k == tString {
			f.Name = p.consume()
		} else {
			// Unlike SQL identifiers, field names keep their case.
			f.Name = p.fieldName()
		}
		if seen[f.Name] {
			p.errorAt(f.At, dberr.DuplicateJSONObjectKey, "duplicate field %q in a document", f.Name)
		}
		seen[f.Name] = true
		p.expect(':')
		f.Value = p.docValue()
		d.Fields = append(d.Fields, f)
		if !p.accept(',') || p.k == '}' {
			break
		}
	}
	p.expect('}')
	return d
}

// fieldName reads a field's name as it is written.
func (p *parser) fieldName() string {
	t := *p.tok()
	if p.colLabel(); t.quoted {
		return t.str
	}
	return p.text[t.start:t.end]
}

// docValue reads a value in a document: [ ... ], or any expression.
func (p *parser) docValue() ast.Expr {
	if p.k != '[' {
		return p.parseExpr()
	}
	a := &ast.DocArray{At: p.currentOffset()}
	p.next()
	if !p.enterNesting() {
		p.leaveNesting()
		return a
	}
	defer p.leaveNesting()
	if p.accept(']') {
		return a
	}
	for {
		a.Elems = append(a.Elems, p.docValue())
		if !p.accept(',') || p.k == ']' {
			break
		}
	}
	p.expect(']')
	return a
}
