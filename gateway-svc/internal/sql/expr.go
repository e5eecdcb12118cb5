package sql

import (
	"math"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// Operator precedences, from PostgreSQL's grammar. A higher value binds more tightly.
const (
	precNone = iota
	precOr
	precAnd
	precNot
	precIs      // IS ISNULL NOTNULL, not associative
	precCompare // < > = <= >= <>, not associative
	precLike    // BETWEEN IN LIKE ILIKE SIMILAR, not associative
	precOp      // all other operators
	precAdd
	precMul
	precPow
	precAt // AT TIME ZONE
	precCollate
	precUnary
	precCast
)

// parseExpr reads a general expression (a_expr in PostgreSQL's grammar).
func (p *parser) parseExpr() ast.Expr { return p.exprAt(precNone, false) }

// bExpr reads a b_expr: an expression without AND, OR, NOT, IN, LIKE and BETWEEN, and without most
// forms of IS.
func (p *parser) bExpr() ast.Expr { return p.exprAt(precNone, true) }

// parseExprs reads a list of expressions.
func (p *parser) parseExprs() []ast.Expr {
	list := make([]ast.Expr, 1, 4)
	list[0] = p.parseExpr()
	for p.accept(',') {
		list = append(list, p.parseExpr())
	}
	return list
}

// exprAt reads an expression whose operators have a precedence of at least min. If restricted is
// set, it reads a b_expr.
func (p *parser) exprAt(min int, restricted bool) ast.Expr {
	if !p.enterNesting() {
		p.leaveNesting()
		return nil
	}
	left := p.parsePrefix(restricted)
	left = p.parseInfix(left, min, restricted)
	p.leaveNesting()
	return left
}

// parsePrefix reads a prefix operator with its operand, or a primary expression.
func (p *parser) parsePrefix(restricted bool) ast.Expr {
	at := p.currentOffset()
	switch p.k {
	case '+':
		p.next()
		return &ast.Unary{At: at, OpName: ast.OpName{Op: "+"}, X: p.exprAt(precUnary, restricted)}
	case '-':
		p.next()
		return p.negateExpr(at, p.exprAt(precUnary, restricted))
	case kwNot:
		if restricted {
			break
		}
		p.next()
		return &ast.Not{At: at, X: p.exprAt(precNot, false)}
	case tOp, kwOperator:
		if p.k == kwOperator && p.peek(1) != '(' {
			break
		}
		op := p.operatorName()
		return &ast.Unary{At: at, OpName: op, X: p.exprAt(precOp, restricted)}
	case kwDefault:
		if restricted {
			break
		}
		p.next()
		return &ast.Default{At: at}
	}
	return p.parsePrimary()
}

// negateExpr applies a unary minus to x. As in PostgreSQL, the sign becomes part of a numeric literal.
func (p *parser) negateExpr(at ast.At, x ast.Expr) ast.Expr {
	n, ok := x.(*ast.Literal)
	if !ok || n.Kind != ast.IntLiteral && n.Kind != ast.NumericLiteral {
		return &ast.Unary{At: at, OpName: ast.OpName{Op: "-"}, X: x}
	}
	if text, negative := strings.CutPrefix(n.Text, "-"); negative {
		n.Text = text
	} else {
		n.Text = "-" + n.Text
	}
	n.At = at
	switch {
	case n.Kind == ast.IntLiteral && n.Int != math.MinInt32:
		n.Int = -n.Int
	case n.Kind == ast.IntLiteral:
		n.Kind, n.Int = ast.NumericLiteral, 0
	case n.Text == "-2147483648":
		n.Kind, n.Int = ast.IntLiteral, math.MinInt32
	}
	return n
}

// infixPrec returns the precedence of the current token as an infix operator, or precNone if it is
// not one.
func (p *parser) infixPrec(restricted bool) int {
	switch p.k {
	case '+', '-':
		return precAdd
	case '*', '/', '%':
		return precMul
	case '^':
		return precPow
	case '=', '<', '>', tLessEquals, tGreaterEquals, tNotEquals:
		return precCompare
	case tOp:
		return precOp
	case kwOperator:
		if p.peek(1) == '(' {
			return precOp
		}
	case tTypecast:
		return precCast
	case kwIs:
		if !p.atBareLabel() {
			return precIs
		}
	}
	if restricted || p.k < firstKeyword {
		return precNone
	}
	prec := precNone
	switch p.k {
	case kwOr:
		prec = precOr
	case kwAnd:
		prec = precAnd
	case kwIsnull, kwNotnull:
		return precIs
	case kwBetween, kwIn, kwLike, kwIlike:
		prec = precLike
	case kwSimilar:
		if p.depth-1 == p.similar && p.peek(1) != kwTo {
			return precNone
		}
		prec = precLike
	case kwNot:
		switch p.peek(1) {
		case kwBetween, kwIn, kwLike, kwIlike, kwSimilar:
			return precLike
		}
	case kwAt:
		if p.peek(1) == kwTime {
			return precAt
		}
	case kwCollate:
		prec = precCollate
	}
	if prec != precNone && p.atBareLabel() {
		return precNone
	}
	return prec
}

// atBareLabel reports whether the current keyword is a bare column label rather than an operator,
// because no operand follows it.
func (p *parser) atBareLabel() bool {
	if p.label < 0 || p.depth != p.label+1 {
		return false
	}
	switch p.peek(1) {
	case ',', ')', ';', tEOF, kwFrom, kwWhere, kwGroup, kwHaving, kwWindow, kwUnion, kwIntersect, kwExcept,
		kwOrder, kwLimit, kwOffset, kwFetch, kwFor, kwInto:
		return true
	}
	return false
}

// parseInfix reads the operators that follow left.
func (p *parser) parseInfix(left ast.Expr, min int, restricted bool) ast.Expr {
	chained := precNone // precedence of the previous operator, if it is not associative
	for n := p.depth; ; {
		prec := p.infixPrec(restricted)
		if prec == precNone || prec < min {
			return left
		}
		if prec == chained {
			p.reportUnexpected()
			return left
		}
		if prec != precOr && prec != precAnd {
			if n++; n > MaxDepth {
				p.tooDeep()
				return left
			}
		}
		chained = precNone
		at := p.currentOffset()
		switch {
		case p.k == tTypecast:
			p.next()
			left = &ast.Cast{At: at, X: left, Type: p.typeName(), Style: ast.CastOperator}
		case p.k == kwOr:
			left = p.chainOr(at, left)
		case p.k == kwAnd:
			left = p.chainAnd(at, left)
		case prec == precIs:
			left, chained = p.parseIs(at, left, restricted)
		case prec == precLike:
			left, chained = p.parsePredicate(at, left)
		case p.k == kwAt:
			p.next()
			p.next()
			p.expect(kwZone)
			zone := p.exprAt(precAt+1, restricted)
			left = &ast.Func{At: at, Schema: "pg_catalog", Name: "timezone", Args: []ast.Expr{zone, left}, Syntax: ast.AtTimeZoneCall}
		case p.k == kwCollate:
			p.next()
			left = &ast.Collate{At: at, X: left, Name: p.anyName()}
		default:
			op := p.operatorName()
			if q, ok := p.parseQuantified(at, op, left); ok {
				left = q
				break
			}
			right := p.exprAt(prec+1, restricted)
			if prec == precCompare {
				chained = prec
			}
			left = &ast.Binary{At: at, OpName: op, L: left, R: right}
		}
		if p.failed != nil {
			return left
		}
	}
}

// chainOr and chainAnd read a whole chain of OR or AND operators into one node.
func (p *parser) chainOr(at ast.At, left ast.Expr) ast.Expr {
	args := make([]ast.Expr, 1, 2)
	args[0] = left
	for p.k == kwOr && p.failed == nil {
		if p.atBareLabel() {
			break
		}
		p.next()
		args = append(args, p.exprAt(precOr+1, false))
	}
	return &ast.Or{At: at, Args: args}
}

func (p *parser) chainAnd(at ast.At, left ast.Expr) ast.Expr {
	args := make([]ast.Expr, 1, 2)
	args[0] = left
	for p.k == kwAnd && p.failed == nil {
		if p.atBareLabel() {
			break
		}
		p.next()
		args = append(args, p.exprAt(precAnd+1, false))
	}
	return &ast.And{At: at, Args: args}
}

// operatorName reads an operator: a symbol, or OPERATOR(schema.symbol).
func (p *parser) operatorName() ast.OpName {
	if p.k != kwOperator {
		return ast.OpName{Op: p.parseSymbol()}
	}
	p.next()
	p.expect('(')
	op := p.anyOperator()
	p.expect(')')
	return op
}

// anyOperator reads [schema.]symbol.
func (p *parser) anyOperator() ast.OpName {
	var op ast.OpName
	for p.k.isColID() {
		op.Schema = p.consume()
		p.expect('.')
	}
	op.Op = p.parseSymbol()
	return op
}

// parseSymbol reads an operator's symbol.
func (p *parser) parseSymbol() string {
	switch p.k {
	case tOp, '+', '-', '*', '/', '%', '^', '=', '<', '>', tLessEquals, tGreaterEquals, tNotEquals:
		return p.consume()
	}
	p.reportUnexpected()
	return ""
}

// parseQuantified reads ANY, SOME or ALL after an operator.
func (p *parser) parseQuantified(at ast.At, op ast.OpName, left ast.Expr) (ast.Expr, bool) {
	if p.k != kwAny && p.k != kwSome && p.k != kwAll {
		return nil, false
	}
	q := &ast.Quantified{At: at, OpName: op, X: left, All: p.k == kwAll}
	p.next()
	if p.k != '(' {
		p.reportUnexpected()
		return q, true
	}
	sel, list := p.parseParens(true)
	if q.Query = sel; sel == nil && len(list) == 1 {
		q.Array = list[0]
	}
	return q, true
}

// parseIs reads IS ..., ISNULL or NOTNULL after x. The second result is the precedence level that must
// not follow directly, or precNone.
func (p *parser) parseIs(at ast.At, x ast.Expr, restricted bool) (ast.Expr, int) {
	switch p.k {
	case kwIsnull:
		p.next()
		return &ast.IsNull{At: at, X: x, Not: false}, precNone
	case kwNotnull:
		p.next()
		return &ast.IsNull{At: at, X: x, Not: true}, precNone
	}
	p.next()
	not := p.accept(kwNot)
	if restricted && p.k != kwDistinct && p.k != kwDocument {
		p.reportUnexpected()
		return x, precNone
	}
	switch p.k {
	case kwNull:
		p.next()
		return &ast.IsNull{At: at, X: x, Not: not}, precNone
	case kwTrue:
		p.next()
		return &ast.IsBool{At: at, X: x, Test: ast.TestTrue, Not: not}, precNone
	case kwFalse:
		p.next()
		return &ast.IsBool{At: at, X: x, Test: ast.TestFalse, Not: not}, precNone
	case kwUnknown:
		p.next()
		return &ast.IsBool{At: at, X: x, Test: ast.TestUnknown, Not: not}, precNone
	case kwDistinct:
		p.next()
		p.expect(kwFrom)
		return &ast.IsDistinct{At: at, L: x, R: p.exprAt(precIs+1, restricted), Not: not}, precIs
	case kwDocument:
		p.next()
		doc := ast.Expr(&ast.XML{At: at, Name: "is document", Args: []ast.Expr{x}})
		if not {
			doc = &ast.Not{At: at, X: doc}
		}
		return doc, precNone
	case kwNormalized:
		p.next()
		return &ast.IsNormalized{At: at, X: x, Form: "", Not: not}, precNone
	case kwNfc, kwNfd, kwNfkc, kwNfkd:
		form := p.consume()
		p.expect(kwNormalized)
		return &ast.IsNormalized{At: at, X: x, Form: form, Not: not}, precNone
	}
	p.reportUnexpected()
	return x, precNone
}

// parsePredicate reads [NOT] BETWEEN, IN, LIKE, ILIKE or SIMILAR TO after x.
func (p *parser) parsePredicate(at ast.At, x ast.Expr) (ast.Expr, int) {
	not := p.accept(kwNot)
	switch p.k {
	case kwBetween:
		p.next()
		b := &ast.Between{At: at, X: x, Not: not}
		if !p.accept(kwAsymmetric) {
			b.Symmetric = p.accept(kwSymmetric)
		}
		b.Lo = p.bExpr()
		p.expect(kwAnd)
		b.Hi = p.exprAt(precLike+1, false)
		return b, precLike
	case kwIn:
		p.next()
		if p.k != '(' {
			p.reportUnexpected()
			return x, precNone
		}
		sel, list := p.parseParens(false)
		return &ast.In{At: at, X: x, List: list, Query: sel, Not: not}, precNone
	}
	l := &ast.Like{At: at, X: x, Not: not}
	op := "~~"
	switch p.k {
	case kwIlike:
		l.Kind, op = ast.ILikeOp, "~~*"
	case kwSimilar:
		l.Kind, op = ast.SimilarOp, ""
		p.next()
		if p.k != kwTo {
			p.reportUnexpected()
			return x, precNone
		}
	}
	p.next()
	if op != "" {
		if not {
			op = "!" + op
		}
		if q, ok := p.parseQuantified(at, ast.OpName{Op: op}, x); ok {
			return q, precNone
		}
	}
	l.Pattern = p.exprAt(precLike+1, false)
	if p.accept(kwEscape) {
		l.Escape = p.exprAt(precLike+1, false)
	}
	return l, precLike
}

// parseParens reads a parenthesized query or expression list, where the context allows both. Exactly one
// of the results is set. If single is set, the list must have one element.
func (p *parser) parseParens(single bool) (*ast.Select, []ast.Expr) {
	p.expect('(')
	if !p.enterNesting() {
		p.leaveNesting()
		return nil, nil
	}
	defer p.leaveNesting()
	if p.startsQuery() {
		sel := p.parseQuery()
		p.expect(')')
		return sel, nil
	}
	if p.k != '(' {
		list := []ast.Expr{p.parseExpr()}
		for !single && p.accept(',') {
			list = append(list, p.parseExpr())
		}
		p.expect(')')
		return nil, list
	}
	// A second opening parenthesis may start a nested query or the first operand of an expression.
	at := p.currentOffset()
	sel, list := p.parseParens(false)
	var left ast.Expr
	if sel != nil {
		if p.queryContinues() {
			sel = p.queryTail(sel, nil)
			p.expect(')')
			return sel, nil
		}
		if p.accept(')') {
			return sel, nil
		}
		left = p.parseIndirection(&ast.Subquery{At: at, Kind: ast.ScalarSubquery, Query: sel})
	} else {
		left = p.parenthesizedExpr(at, list)
	}
	first := p.parseInfix(left, precNone, false)
	list = []ast.Expr{first}
	for !single && p.accept(',') {
		list = append(list, p.parseExpr())
	}
	p.expect(')')
	return nil, list
}

// parenthesizedExpr returns the expression for a parenthesized list: its only element, or a row.
func (p *parser) parenthesizedExpr(at ast.At, list []ast.Expr) ast.Expr {
	if len(list) == 1 {
		return p.parseIndirection(list[0])
	}
	return p.parseOverlaps(&ast.RowCtor{At: at, Fields: list})
}

// parseOverlaps reads an optional OVERLAPS after a row constructor.
func (p *parser) parseOverlaps(left *ast.RowCtor) ast.Expr {
	if p.k != kwOverlaps {
		return left
	}
	at := p.currentOffset()
	p.next()
	rightAt := p.currentOffset()
	var right *ast.RowCtor
	if p.accept(kwRow) {
		right = p.explicitRow(rightAt)
	} else if p.k == '(' {
		sel, list := p.parseParens(false)
		if sel != nil || len(list) < 2 {
			p.reportUnexpected()
		}
		right = &ast.RowCtor{At: rightAt, Fields: list}
	} else {
		p.reportUnexpected()
		return left
	}
	if p.failed != nil {
		return left
	}
	if len(left.Fields) != 2 {
		p.errorAt(left.At, dberr.SyntaxError, "wrong number of parameters on left side of OVERLAPS expression")
		return left
	}
	if len(right.Fields) != 2 {
		p.errorAt(right.At, dberr.SyntaxError, "wrong number of parameters on right side of OVERLAPS expression")
		return left
	}
	return &ast.Func{At: at, Schema: "pg_catalog", Name: "overlaps", Syntax: ast.OverlapsCall,
		Args: []ast.Expr{left.Fields[0], left.Fields[1], right.Fields[0], right.Fields[1]}}
}

// explicitRow reads the parenthesised part of ROW(...).
func (p *parser) explicitRow(at ast.At) *ast.RowCtor {
	r := &ast.RowCtor{At: at, Explicit: true}
	p.expect('(')
	if p.accept(')') {
		return r
	}
	r.Fields = p.parseExprs()
	p.expect(')')
	return r
}

// parseIndirection reads field selections (.name and .*) and subscripts after x, which is a
// parenthesized expression, a subquery or a parameter.
func (p *parser) parseIndirection(x ast.Expr) ast.Expr {
	for n := p.depth; p.failed == nil; n++ {
		if n > MaxDepth {
			p.tooDeep()
			break
		}
		switch p.k {
		case '.':
			p.next()
			at := p.currentOffset()
			if p.accept('*') {
				x = &ast.FieldStar{At: at, X: x}
				continue
			}
			x = &ast.Field{At: at, X: x, Name: p.colLabel()}
		case '[':
			s := &ast.Subscript{At: p.currentOffset(), X: x}
			for p.k == '[' && p.failed == nil {
				s.Index = append(s.Index, p.parseSubscript())
			}
			x = s
		default:
			return x
		}
	}
	return x
}

// parseSubscript reads [i] or [l:u].
func (p *parser) parseSubscript() ast.SubscriptIndex {
	s := ast.SubscriptIndex{At: p.currentOffset()}
	p.expect('[')
	if p.k != ':' {
		s.Upper = p.parseExpr()
	}
	if p.accept(':') {
		s.Slice = true
		s.Lower, s.Upper = s.Upper, nil
		if p.k != ']' {
			s.Upper = p.parseExpr()
		}
	}
	p.expect(']')
	return s
}
