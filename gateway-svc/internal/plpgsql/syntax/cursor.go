package syntax

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// isCursor reports whether a variable is declared as a cursor.
func isCursor(v *Var) bool {
	return v.Type != nil && v.Type.Name != nil && v.Type.Name.Name == "refcursor" && v.Type.Name.ArrayDims == 0
}

func (p *parser) parseCursorVariable() *Var {
	start := p.tok().Start
	t, n := p.targetAt(p.toks[p.i:])
	switch {
	case t.Var == nil:
		p.failNotVariable()
		return &Var{}
	case t.Field != "" || keywordOf(p.peek(n)) == "[":
		p.fail(start, dberr.DatatypeMismatch, "cursor variable must be a simple variable")
	case t.Var.Type != nil && t.Var.Type.Name != nil && !isCursor(t.Var):
		p.fail(start, dberr.DatatypeMismatch, "variable \"%s\" must be of type cursor or refcursor", t.Var.Name)
	default:
		p.i += n
	}
	return t.Var
}

// parseCursorArgs reads the arguments of a bound cursor, and returns them in the order of its
// parameters.
func (p *parser) parseCursorArgs(v *Var) []*SQL {
	params := v.Cursor.Params
	switch {
	case len(params) == 0 && p.is("("):
		p.fail(p.tok().Start, dberr.SyntaxError, "cursor \"%s\" has no arguments", v.Name)
	case len(params) > 0 && !p.accept("("):
		p.fail(p.tok().Start, dberr.SyntaxError, "cursor \"%s\" has arguments", v.Name)
	}
	args := make([]*SQL, len(params))
	for i := 0; i < len(params) && p.failed == nil; i++ {
		at, start := i, p.tok().Start
		if p.atName() && keywordOf(p.peek(1)) == ":=" {
			name := p.parseName()
			if at = slices.IndexFunc(params, func(a *Var) bool { return a.Name == name }); at < 0 {
				p.fail(start, dberr.SyntaxError, "cursor \"%s\" has no argument named \"%s\"", v.Name, name)
				break
			}
			p.next()
		}
		if args[at] != nil {
			p.fail(start, dberr.SyntaxError, "value for parameter \"%s\" of cursor \"%s\" specified more than once", params[at].Name, v.Name)
		}
		switch args[at] = p.parseExpr(",\" or \")", ",", ")"); {
		case p.is(")") && i < len(params)-1:
			p.fail(p.tok().Start, dberr.SyntaxError, "not enough arguments for cursor \"%s\"", v.Name)
		case p.is(",") && i == len(params)-1:
			p.fail(p.tok().Start, dberr.SyntaxError, "too many arguments for cursor \"%s\"", v.Name)
		}
		p.next()
	}
	return args
}

func (p *parser) parseOpen() Stmt {
	s := &Open{At: At{p.line(), "OPEN"}}
	p.next()
	defer p.expect(";")
	if s.Cursor = p.parseCursorVariable(); s.Cursor.Cursor != nil {
		s.Args = p.parseCursorArgs(s.Cursor)
		return s
	}
	if s.Scroll = p.parseScroll(); !p.accept("for") {
		p.failNear("syntax error, expected \"FOR\"")
	}
	s.Source = p.parseSource()
	return s
}

func (p *parser) parseClose() Stmt {
	s := &Close{At: At{p.line(), "CLOSE"}}
	p.next()
	s.Cursor = p.parseCursorVariable()
	p.expect(";")
	return s
}

func (p *parser) parseFetch() Stmt {
	s, start := &Fetch{At: At{p.line(), strings.ToUpper(p.keyword())}, Count: 1}, p.tok().Start
	p.next()
	many := p.parseDirection(s)
	if s.Cursor = p.parseCursorVariable(); s.What == "FETCH" {
		p.expect("into")
		if s.Targets = p.parseTargets(); many {
			p.fail(start, dberr.FeatureNotSupported, "FETCH statement cannot return multiple rows")
		}
	}
	p.expect(";")
	return s
}

// parseDirection reads the direction of FETCH or MOVE with its FROM or IN. It reports whether the
// direction can select several rows.
func (p *parser) parseDirection(s *Fetch) (many bool) {
	count := func() { s.CountExpr = p.parseExpr("FROM or IN", "from", "in") }
	if t, _ := p.targetAt(p.toks[p.i:]); t.Var != nil {
		return false
	}
	switch {
	case p.accept("next"), p.is("from", "in"):
	case p.accept("prior"):
		s.Direction = ast.FetchBackward
	case p.accept("first"):
		s.Direction = ast.FetchAbsolute
	case p.accept("last"):
		s.Direction, s.Count = ast.FetchAbsolute, -1
	case p.accept("absolute"):
		s.Direction = ast.FetchAbsolute
		count()
	case p.accept("relative"):
		s.Direction = ast.FetchRelative
		count()
	default:
		if !p.accept("forward") && p.accept("backward") {
			s.Direction = ast.FetchBackward
		}
		if many = !p.is("from", "in"); p.accept("all") {
			s.Count = ast.FetchAll
		} else if many {
			count()
		}
	}
	if !p.accept("from") && !p.accept("in") {
		p.failNear("expected FROM or IN")
	}
	return many
}
