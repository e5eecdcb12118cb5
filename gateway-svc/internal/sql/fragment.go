package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// This file lets the PL/pgSQL parser use the SQL lexer, and parse the fragments of SQL that a
// routine contains.

// TokenKind is the kind of a Token.
type TokenKind uint8

const (
	EndToken    TokenKind = iota
	WordToken             // an identifier or a keyword
	StringToken           // a string constant
	ParamToken            // $1
	OtherToken            // a number, an operator or punctuation
)

// Token is one token, which covers the bytes [Start, End) of its text.
type Token struct {
	Kind   TokenKind
	Quoted bool // the word was in double quotes
	// Text is the case-folded word, the unescaped string, or else the token as it was written.
	Text       string
	Number     int // of a parameter
	Start, End int
}

// Scan returns the tokens of a text. The last one is an EndToken.
func Scan(text string) ([]Token, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	var all []Token
	for l := (lexer{text: text}); ; {
		var t token
		if l.next(&t); t.kind == tError {
			return nil, l.err
		}
		out := Token{Kind: OtherToken, Text: text[t.start:t.end], Start: int(t.start), End: int(t.end)}
		switch {
		case t.kind == tEOF:
			out.Kind = EndToken
			return append(all, out), nil
		case t.kind.isLabel():
			out.Kind, out.Text, out.Quoted = WordToken, t.str, t.quoted
		case t.kind == tString:
			out.Kind, out.Text = StringToken, t.str
		case t.kind == tParam:
			out.Kind, out.Number = ParamToken, int(t.num)
		}
		all = append(all, out)
	}
}

// parseFragment calls read, which must consume the whole text.
func parseFragment(text string, read func(*parser)) error {
	p := newParser(text)
	defer p.free()
	p.lexStatement()
	if read(p); p.k != tEOF {
		p.reportUnexpected()
	}
	if p.failed != nil {
		return p.failed
	}
	return nil
}

// ParseTypeName parses the name of a type.
func ParseTypeName(text string) (t *ast.TypeName, err error) {
	err = parseFragment(text, func(p *parser) { t = p.typeName() })
	return t, err
}

// ParseSelectList parses a query without its keyword SELECT, which is what PL/pgSQL accepts as an
// expression.
func ParseSelectList(text string) (q *ast.Select, err error) {
	err = parseFragment(text, func(p *parser) { q = p.selectList() })
	return q, err
}

// ParseAssignment parses a PL/pgSQL assignment. path holds the fields and subscripts that follow
// the first name of the target.
func ParseAssignment(text string) (path []ast.PathStep, q *ast.Select, err error) {
	err = parseFragment(text, func(p *parser) {
		p.relabelToken(tIdent) // PL/pgSQL has already resolved the name, which may be $1.
		path = p.columnTarget().Path
		if !p.accept(tColonEquals) {
			p.expect('=')
		}
		q = p.selectList()
	})
	return path, q, err
}

func (p *parser) relabelToken(k kind) {
	if p.failed == nil {
		p.toks[p.i].kind, p.k = k, k
	}
}

// selectList reads a query as if the keyword SELECT preceded the current token.
func (p *parser) selectList() *ast.Select {
	if p.failed != nil {
		return nil
	}
	at := p.toks[p.i].start
	p.toks = append(p.toks, token{})
	copy(p.toks[p.i+1:], p.toks[p.i:])
	p.toks[p.i], p.k = token{kind: kwSelect, start: at, end: at}, kwSelect
	q := p.selectCore()
	if p.k == kwUnion || p.k == kwIntersect || p.k == kwExcept {
		p.reportUnexpected()
	}
	if q.Into != nil {
		p.errorAt(q.Into.Name.At, dberr.SyntaxError, "syntax error at or near \"into\"")
	}
	return p.queryTail(q, nil)
}
