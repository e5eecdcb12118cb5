package tsearch

import (
	"strconv"

	"nodedb.internal/services/base/dberr"
)

// OperatorBytes holds the bytes that end a bare word in a query.
const OperatorBytes = "!&|()<"

// maxNesting limits how deeply parentheses and negations can be nested in a query's text. It
// allows the text form of every query, so that a dump can always be restored.
const maxNesting = MaxItems

// ParseQuery reads the text form of a tsquery, which must be valid UTF-8 without zero bytes.
func ParseQuery(text string) (Query, error) {
	root, err := ParseTree(text, func(term *Node) (*Node, error) {
		if len(term.Lexeme) > MaxLexeme {
			return nil, dberr.New(dberr.ProgramLimitExceeded, "word is too long in tsquery: \"%s\"", text)
		}
		return term, nil
	})
	if err != nil {
		return "", err
	}
	return PackQuery(root)
}

// ParseTree parses the text form of a tsquery, and puts what replace returns in the place of each
// term. It returns nil for a text without terms.
func ParseTree(text string, replace func(term *Node) (*Node, error)) (*Node, error) {
	p := queryParser{scanner: scanner{input: text, rest: text, typeName: "tsquery"}, replace: replace}
	if p.skipSpaces(); p.rest == "" {
		return nil, nil
	}
	root, err := p.parseOperators(0, 0)
	if err == nil && p.rest != "" {
		err = p.errSyntax()
	}
	return root, err
}

type queryParser struct {
	scanner
	replace  func(*Node) (*Node, error)
	operands int
}

// parseOperators parses operands that are joined by operators of a precedence above the given one.
func (p *queryParser) parseOperators(above, depth int) (*Node, error) {
	left, err := p.parseOperand(depth)
	for err == nil {
		p.skipSpaces()
		before := p.rest
		var n *Node
		if n, err = p.readOperator(); err != nil || n == nil || n.Op.precedence() <= above {
			p.rest = before
			break
		}
		n.Left, left = left, n
		n.Right, err = p.parseOperators(n.Op.precedence(), depth)
	}
	return left, err
}

// readOperator returns a node for the next binary operator, or nil if there is none.
func (p *queryParser) readOperator() (*Node, error) {
	switch {
	case p.accept('&'):
		return &Node{Op: And}, nil
	case p.accept('|'):
		return &Node{Op: Or}, nil
	case !p.accept('<'):
		return nil, nil
	}
	distance, ok := p.readNumber()
	if !ok {
		distance, ok = 1, p.accept('-')
	}
	if err := CheckDistance(distance); err != nil {
		return nil, err
	}
	if !ok || !p.accept('>') || p.rest == "" {
		return nil, p.errSyntax()
	}
	return &Node{Op: Phrase, Distance: distance}, nil
}

func (p *queryParser) parseOperand(depth int) (*Node, error) {
	if p.operands++; p.operands > 2*MaxItems || depth > maxNesting {
		return nil, ErrQueryTooLarge()
	}
	switch p.skipSpaces(); {
	case p.rest == "":
		return nil, dberr.New(dberr.SyntaxError, "no operand in tsquery: \"%s\"", p.input)
	case p.accept('!'):
		operand, err := p.parseOperand(depth + 1)
		return &Node{Op: Not, Right: operand}, err
	case p.accept('('):
		inner, err := p.parseOperators(0, depth+1)
		if err == nil && !p.accept(')') {
			err = p.errSyntax()
		}
		return inner, err
	case p.rest[0] == ':':
		return nil, p.errSyntax()
	}
	lexeme, err := p.readLexeme(OperatorBytes)
	if err != nil {
		return nil, err
	}
	term := &Node{Lexeme: lexeme}
	if p.accept(':') {
		for ; p.rest != ""; p.rest = p.rest[1:] {
			if w, ok := WeightNamed(p.rest[0]); ok {
				term.Weights |= 1 << w
			} else if p.rest[0] == '*' {
				term.Prefix = true
			} else {
				break
			}
		}
	}
	return p.replace(term)
}

// AppendText appends the query's text form.
func (q Query) AppendText(dst []byte) []byte {
	if q.Len() == 0 {
		return dst
	}
	return q.appendItem(dst, 0, 0)
}

// appendItem appends the subtree at i, in parentheses if its precedence is below the given one.
func (q Query) appendItem(dst []byte, i, precedence int) []byte {
	item := q.Item(i)
	own := item.Op.precedence()
	switch {
	case own < precedence:
		return append(q.appendItem(append(dst, "( "...), i, 0), " )"...)
	case item.Op == Term:
		return appendTerm(dst, item)
	case item.Op == Not:
		return q.appendItem(append(dst, '!'), i+1, own)
	}
	dst = q.appendItem(dst, item.Left, own)
	switch {
	case item.Op == And:
		return q.appendItem(append(dst, " & "...), i+1, own)
	case item.Op == Or:
		return q.appendItem(append(dst, " | "...), i+1, own)
	case item.Distance == 1:
		dst = append(dst, " <-> "...)
	default:
		dst = append(strconv.AppendInt(append(dst, " <"...), int64(item.Distance), 10), "> "...)
	}
	// A phrase on the right of a phrase needs parentheses, because the operator is not associative.
	return q.appendItem(dst, i+1, own+1)
}

func appendTerm(dst []byte, term Item) []byte {
	if dst = appendQuoted(dst, term.Lexeme); term.Prefix || term.Weights != 0 {
		dst = append(dst, ':')
	}
	if term.Prefix {
		dst = append(dst, '*')
	}
	for _, w := range [...]Weight{A, B, C, D} {
		if term.Weights&(1<<w) != 0 {
			dst = append(dst, w.Letter())
		}
	}
	return dst
}
