package syntax

import (
	"slices"
	"strings"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
)

// newFragment registers a fragment of SQL, whose tokens are toks, in the current scope.
func (p *parser) newFragment(form Form, text string, toks []sql.Token) *SQL {
	q := &SQL{Number: p.f.Fragments, Form: form, Text: text, Scope: p.scope}
	p.f.Fragments++
	for i := range toks {
		name := nameOf(&toks[i])
		if name == "" {
			continue
		}
		// Which variable a qualified name means can depend on types, so all that have the name count.
		for l := p.scope.level; l != nil; l = l.parent {
			if v := p.scope.find(l, name); v != nil {
				q.Uses = append(q.Uses, v)
			}
		}
	}
	slices.SortFunc(q.Uses, func(a, b *Var) int { return a.Slot - b.Slot })
	q.Uses = slices.Compact(q.Uses)
	if t, n := p.targetAt(toks); form == Expression && n == len(toks) && t.Field == "" {
		q.Variable = t.Var
	}
	return q
}

// checkFragment reports the syntax error of a fragment that begins at an offset of the body. Syntax
// that NodeDB does not support fails only when it runs, because it may be in a branch that is never
// taken.
func (p *parser) checkFragment(q *SQL, offset int) *SQL {
	if p.sig.Check && p.failed == nil {
		if _, err := q.Parse(); err != nil && dberr.CodeOf(err) != dberr.FeatureNotSupported {
			p.failInFragment(err, offset)
		}
	}
	return q
}

// fragmentOf returns the fragment that consists of toks.
func (p *parser) fragmentOf(form Form, toks []sql.Token) *SQL {
	if p.failed != nil {
		return &SQL{}
	}
	start := toks[0].Start
	return p.checkFragment(p.newFragment(form, p.text[start:toks[len(toks)-1].End], toks), start)
}

// readUntil consumes the tokens before the first of the terminators that is outside parentheses.
// expected names the terminators in errors.
func (p *parser) readUntil(form Form, expected string, terminators ...string) []sql.Token {
	what := "SQL expression"
	if form != Expression {
		what = "SQL statement"
	}
	first, depth := p.i, 0
	for ; p.failed == nil && (depth > 0 || !p.is(terminators...)); p.next() {
		switch {
		case p.is("(", "["):
			depth++
		case p.is(")", "]"):
			if depth--; depth < 0 {
				p.failNear("mismatched parentheses")
			}
		case (p.atEnd() || p.is(";")) && depth > 0:
			p.failNear("mismatched parentheses")
		case p.atEnd() || p.is(";"):
			p.fail(p.tok().Start, dberr.SyntaxError, "missing \"%s\" at end of %s", expected, what)
		}
	}
	if p.i == first && form == Expression {
		p.failNear("missing expression")
	} else if p.i == first {
		p.failNear("missing SQL statement")
	}
	return p.toks[first:p.i]
}

// parseExpr reads an expression up to one of the terminators, which it does not consume.
func (p *parser) parseExpr(expected string, terminators ...string) *SQL {
	return p.fragmentOf(Expression, p.readUntil(Expression, expected, terminators...))
}

// parseExprBefore reads an expression and the word that ends it.
func (p *parser) parseExprBefore(word string) *SQL {
	q := p.parseExpr(strings.ToUpper(word), word)
	p.next()
	return q
}

// parseQuery reads a statement up to a semicolon, which it does not consume.
func (p *parser) parseQuery() *SQL { return p.fragmentOf(Statement, p.readUntil(Statement, ";", ";")) }

// parseUsing reads the optional parameters of EXECUTE.
func (p *parser) parseUsing(expected string, terminators ...string) (params []*SQL) {
	for more := p.accept("using"); more; more = p.accept(",") {
		params = append(params, p.parseExpr(expected, append(terminators, ",")...))
	}
	return params
}

// parseSource reads a query or EXECUTE, up to a semicolon.
func (p *parser) parseSource() Source {
	if !p.accept("execute") {
		return Source{Query: p.parseQuery()}
	}
	return Source{Dynamic: p.parseExpr("; or USING", ";", "using"), Using: p.parseUsing(", or ;", ";")}
}

func (p *parser) parseInto() *Into {
	return &Into{Strict: p.accept("strict"), Targets: p.parseTargets()}
}

// parseSQLStatement reads a statement that is not one of PL/pgSQL, and separates its INTO clause.
func (p *parser) parseSQLStatement() Stmt {
	s := &Exec{At: At{p.line(), "SQL statement"}, Modifies: p.is("insert", "update", "delete", "merge", "upsert")}
	first, intoStart, intoEnd := p.i, 0, 0
	definesRoutine := p.definesRoutine()
	for parens, blocks := 0, 0; p.failed == nil && !(p.is(";") && parens == 0 && blocks == 0); {
		switch {
		case p.atEnd():
			p.failNear("unexpected end of function definition")
		case p.is("("):
			parens++
		case p.is(")"):
			parens = max(parens-1, 0)
		case definesRoutine && parens == 0 && p.is("begin", "case"):
			blocks++
		case definesRoutine && parens == 0 && p.is("end"):
			blocks = max(blocks-1, 0)
		case p.is("into") && p.i > first && !definesRoutine && keywordOf(&p.toks[first]) != "import" &&
			!slices.Contains([]string{"insert", "merge", "upsert"}, keywordOf(&p.toks[p.i-1])):
			if s.Into != nil {
				p.failNear("INTO specified more than once")
			}
			intoStart = p.i
			p.next()
			s.Into, intoEnd = p.parseInto(), p.i
			continue
		}
		p.next()
	}
	if p.failed != nil {
		return s
	}
	start, toks := p.toks[first].Start, p.toks[first:p.i]
	text := p.text[start:p.toks[p.i-1].End]
	if s.Into != nil { // Spaces replace the clause, so that positions stay the same.
		from, to := p.toks[intoStart].Start-start, min(p.toks[intoEnd].Start-start, len(text))
		text = strings.TrimRight(text[:from]+strings.Repeat(" ", utf8.RuneCountInString(text[from:to]))+text[to:], " \t\r\n")
		toks = slices.Concat(p.toks[first:intoStart], p.toks[intoEnd:p.i])
	}
	s.Query = p.checkFragment(p.newFragment(Statement, text, toks), start)
	p.next()
	return s
}

// definesRoutine reports whether the current statement is CREATE FUNCTION or CREATE PROCEDURE,
// whose body can contain semicolons.
func (p *parser) definesRoutine() bool {
	kind := keywordOf(p.peek(1))
	if kind == "or" {
		kind = keywordOf(p.peek(3))
	}
	return p.is("create") && (kind == "function" || kind == "procedure")
}

func (p *parser) parseAssign() Stmt {
	s := &Assign{At: At{p.line(), "assignment"}}
	first := p.i
	s.Target = p.parseTarget()
	s.Partial = p.is("[", ".")
	if p.failed != nil {
		return s
	}
	steps := (p.i - first) / 2
	p.i = first
	toks := p.readUntil(Assignment, ";", ";")
	if p.failed != nil {
		return s
	}
	start := toks[0].Start
	s.Value = p.newFragment(Assignment, p.text[start:toks[len(toks)-1].End], toks)
	s.Value.targetSteps = steps
	p.checkFragment(s.Value, start)
	p.next()
	return s
}

func (p *parser) parsePerform() Stmt {
	s := &Perform{At: At{p.line(), "PERFORM"}}
	toks := p.readUntil(Statement, ";", ";")
	if p.failed == nil {
		text := "SELECT" + p.text[toks[0].End:toks[len(toks)-1].End]
		s.Query = p.checkFragment(p.newFragment(Statement, text, toks[1:]), toks[0].End-len("SELECT"))
	}
	p.next()
	return s
}

func (p *parser) parseExecute() Stmt {
	s := &Exec{At: At{p.line(), "EXECUTE"}}
	p.next()
	s.Dynamic = p.parseExpr("INTO or USING or ;", "into", "using", ";")
	for p.failed == nil && !p.accept(";") {
		switch {
		case s.Into == nil && p.accept("into"):
			s.Into = p.parseInto()
		case s.Using == nil && p.is("using"):
			s.Using = p.parseUsing(", or ; or INTO", ";", "into")
		default:
			p.failNear("syntax error")
		}
	}
	return s
}

// parseCall reads CALL or DO, and finds the arguments that can receive a result.
func (p *parser) parseCall() Stmt {
	s := &Call{At: At{p.line(), strings.ToUpper(p.keyword())}}
	p.f.MayEndTransaction = true
	toks := p.readUntil(Statement, ";", ";")
	s.Query = p.fragmentOf(Statement, toks)
	p.next()
	depth, first := 0, 0
	for i := range toks {
		switch word := keywordOf(&toks[i]); {
		case word == "(" || word == "[":
			if depth++; depth == 1 {
				first = i + 1
			}
		case depth == 1 && (word == "=>" || word == ":="):
			first = i + 1
		case depth == 1 && (word == "," || word == ")") && i > first:
			t, n := p.targetAt(toks[first:i])
			if n != i-first {
				t = Target{}
			}
			s.Args, first = append(s.Args, t), i+1
		}
		if word := keywordOf(&toks[i]); word == ")" || word == "]" {
			depth--
		}
	}
	return s
}
