package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// graphTable reads GRAPH_TABLE (...) with its alias.
func (p *parser) graphTable(at ast.At) ast.TableExpr {
	p.next()
	p.expect('(')
	t := &ast.GraphTable{At: at, Graph: p.parseName()}
	p.expect(kwMatch)
	for t.Paths = append(t.Paths, p.pathPattern()); p.accept(','); {
		t.Paths = append(t.Paths, p.pathPattern())
	}
	if p.accept(kwWhere) {
		t.Where = p.parseExpr()
	}
	p.expect(kwColumns)
	t.Columns = p.namedExprs()
	p.expect(')')
	t.Alias = p.parseAlias()
	return t
}

// atSymbol reports whether the current token is the character c, or an operator that begins with c.
func (p *parser) atSymbol(c byte) bool {
	return p.k == kind(c) || p.k == tOp && p.tok().str[0] == c
}

// acceptSymbol consumes the character c. The lexer joins the characters of a pattern such as ]->* into
// one operator, so acceptSymbol leaves the rest of an operator as the current token.
func (p *parser) acceptSymbol(c byte) bool {
	if !p.atSymbol(c) {
		return false
	}
	if t := p.tok(); p.k == tOp && len(t.str) > 1 {
		t.start, t.str = t.start+1, t.str[1:]
	} else {
		p.next()
	}
	return true
}

func (p *parser) expectSymbol(c byte) {
	if !p.acceptSymbol(c) {
		p.reportUnexpected()
	}
}

func (p *parser) pathPattern() *ast.PathPattern {
	path := &ast.PathPattern{At: p.currentOffset()}
	if p.k.isColID() && p.peek(1) == '=' {
		path.Variable = p.consume()
		p.next()
	}
	path.Selector = p.pathSelector()
	for mode, word := range [...]string{ast.Walk: "walk", ast.Trail: "trail", ast.Simple: "simple", ast.Acyclic: "acyclic"} {
		if p.acceptGraphWord(word) {
			path.Mode = ast.PathMode(mode)
			break
		}
	}
	p.acceptGraphWord("path", "paths")
	path.Elements = p.pathElements()
	return path
}

func (p *parser) pathSelector() (s ast.PathSelector) {
	at, counted := p.currentOffset(), false
	switch {
	case p.accept(kwAll):
		if p.acceptWord("shortest") {
			return ast.AllShortest
		}
		return ast.AllPaths
	case p.accept(kwAny):
		if p.acceptWord("shortest") {
			return ast.AnyShortest
		}
		s, counted = ast.AnyPath, p.k == tInt
	case p.acceptWord("shortest"):
		s, counted = ast.AnyShortest, p.k == tInt
	}
	if counted && p.signedInt() != 1 {
		p.errorAt(at, dberr.FeatureNotSupported, "selecting a number of paths other than 1 is not supported")
	}
	return s
}

// pathElements reads one or more vertex patterns, edge patterns and parenthesized path patterns.
func (p *parser) pathElements() (all []*ast.PathElement) {
	defer p.leaveNesting()
	if !p.enterNesting() {
		return nil
	}
	for p.k == '(' || p.atSymbol('-') || p.atSymbol('<') {
		e := &ast.PathElement{At: p.currentOffset()}
		if p.accept('(') {
			p.vertexOrGroup(e)
		} else {
			p.edgePattern(e)
		}
		if e.Kind != ast.VertexPattern {
			e.Quantifier = p.pathQuantifier()
		}
		all = append(all, e)
	}
	if all == nil {
		p.reportUnexpected()
	}
	return all
}

func (p *parser) vertexOrGroup(e *ast.PathElement) {
	if p.k == '(' || p.atSymbol('-') || p.atSymbol('<') {
		if e.Kind, e.Elements = ast.PathGroup, p.pathElements(); p.accept(kwWhere) {
			e.Where = p.parseExpr()
		}
	} else {
		p.elementFiller(e)
	}
	p.expect(')')
}

func (p *parser) edgePattern(e *ast.PathElement) {
	left := p.acceptSymbol('<')
	if p.expectSymbol('-'); p.accept('[') {
		p.elementFiller(e)
		p.expect(']')
		p.expectSymbol('-')
	}
	switch right := p.acceptSymbol('>'); {
	case left == right:
		e.Kind = ast.EdgeAny
	case left:
		e.Kind = ast.EdgeLeft
	default:
		e.Kind = ast.EdgeRight
	}
}

// elementFiller reads [variable] [IS labels] [WHERE condition].
func (p *parser) elementFiller(e *ast.PathElement) {
	if p.k.isColID() {
		e.Variable = p.consume()
	}
	if p.accept(kwIs) || p.accept(':') {
		e.Label = p.labelList('|')
	}
	if p.accept(kwWhere) {
		e.Where = p.parseExpr()
	}
}

// labelList reads operands that are separated by op, which is | or the stronger &.
func (p *parser) labelList(op byte) *ast.LabelExpr {
	list := &ast.LabelExpr{At: p.currentOffset(), Op: op}
	for more := true; more; more = p.acceptSymbol(op) {
		if op == '|' {
			list.Args = append(list.Args, p.labelList('&'))
		} else {
			list.Args = append(list.Args, p.labelFactor())
		}
	}
	if len(list.Args) == 1 {
		return list.Args[0]
	}
	return list
}

func (p *parser) labelFactor() *ast.LabelExpr {
	x := &ast.LabelExpr{At: p.currentOffset()}
	defer p.leaveNesting()
	switch {
	case !p.enterNesting():
	case p.acceptSymbol('!'):
		x.Op, x.Args = '!', []*ast.LabelExpr{p.labelFactor()}
	case p.acceptSymbol('%'):
		x.Op = '%'
	case p.accept('('):
		x = p.labelList('|')
		p.expect(')')
	default:
		x.Name = p.colID()
	}
	return x
}

// pathQuantifier reads an optional *, +, {n} or {[min],[max]}.
func (p *parser) pathQuantifier() *ast.Quantifier {
	q := &ast.Quantifier{At: p.currentOffset(), Max: ast.Unbounded}
	switch {
	case p.acceptSymbol('*'):
	case p.acceptSymbol('+'):
		q.Min = 1
	case p.atSymbol('?'):
		p.errorAt(q.At, dberr.FeatureNotSupported, "the quantifier ? is not supported; use {0,1}")
	case p.accept('{'):
		if p.k != ',' {
			q.Min = p.quantifierBound()
		}
		if !p.accept(',') {
			q.Max = q.Min
		} else if p.k != '}' {
			q.Max = p.quantifierBound()
		}
		p.expect('}')
	default:
		return nil
	}
	return q
}

func (p *parser) quantifierBound() int {
	if p.k != tInt {
		p.reportUnexpected()
	}
	return int(p.signedInt())
}
