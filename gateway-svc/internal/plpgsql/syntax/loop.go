package syntax

import (
	"strconv"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
)

// parseLabeled reads a block or a loop, whose label has been read.
func (p *parser) parseLabeled(label string) Stmt {
	defer p.expect(";")
	if p.is("declare", "begin") {
		return p.parseBlock(label)
	}
	l := Loop{At: At{Line: p.line()}, Label: &Label{Name: label, Loop: true}}
	p.pushLevel(l.Label)
	defer p.popLevel()
	switch {
	case p.accept("for"):
		return p.parseFor(l)
	case p.accept("foreach"):
		return p.parseForeach(l)
	case p.accept("while"):
		l.While = p.parseExpr("LOOP", "loop")
		p.parseLoopBody(&l, "WHILE")
	default:
		p.parseLoopBody(&l, "LOOP")
	}
	return &l
}

// parseLoopBody reads LOOP ... END LOOP.
func (p *parser) parseLoopBody(l *Loop, what string) {
	p.expect("loop")
	l.What, l.Body = what, p.parseStatements()
	p.expect("end")
	p.expect("loop")
	p.parseEndLabel(l.Label)
}

// parseFor reads the four kinds of FOR. Loops over integers and cursors declare their variable, so
// it is resolved only once the kind is known.
func (p *parser) parseFor(l Loop) Stmt {
	variables := p.i
	for !p.atEnd() && !p.is("in", ";") {
		p.next()
	}
	count := p.i - variables
	p.expect("in")
	if cursor, n := p.targetAt(p.toks[p.i:]); cursor.Var != nil && cursor.Field == "" && isCursor(cursor.Var) {
		if cursor.Var.Cursor == nil {
			p.fail(p.tok().Start, dberr.SyntaxError, "cursor FOR loop must use a bound cursor variable")
			return nil
		}
		p.i += n
		s := &ForCursor{Loop: l, Cursor: cursor.Var, Args: p.parseCursorArgs(cursor.Var)}
		s.Row = p.declareLoopVariable(variables, count, "record", "cursor FOR loop must have only one target variable")
		p.parseLoopBody(&s.Loop, "FOR over cursor")
		return s
	}
	s, what := &ForQuery{Loop: l}, "FOR over EXECUTE statement"
	if p.accept("execute") {
		s.Source = Source{Dynamic: p.parseExpr("LOOP or USING", "loop", "using"), Using: p.parseUsing(", or LOOP", "loop")}
	} else {
		reverseAt := p.tok().Start
		reverse := p.scope.Named("reverse") == nil && p.accept("reverse")
		toks := p.readUntil(Expression, "LOOP", "..", "loop")
		if p.accept("..") {
			return p.parseForRange(&ForRange{Loop: l, From: p.fragmentOf(Expression, toks), Reverse: reverse}, variables, count)
		}
		if reverse {
			p.fail(reverseAt, dberr.SyntaxError, "cannot specify REVERSE in query FOR loop")
		}
		s.Query, what = p.fragmentOf(Statement, toks), "FOR over SELECT rows"
	}
	if body := p.i; p.failed == nil {
		p.i = variables
		s.Targets = p.parseLoopTargets("loop variable of loop over rows must be a record variable or list of scalar variables")
		if p.expect("in"); p.failed == nil {
			p.i = body
		}
	}
	p.parseLoopBody(&s.Loop, what)
	return s
}

// parseLoopTargets reads the existing variables that a loop assigns to. message is the error for a
// single name that is not a variable.
func (p *parser) parseLoopTargets(message string) []Target {
	if t, _ := p.targetAt(p.toks[p.i:]); t.Var == nil && p.atName() && keywordOf(p.peek(1)) != "," && keywordOf(p.peek(1)) != "." {
		p.fail(p.tok().Start, dberr.SyntaxError, "%s", message)
	}
	return p.parseTargets()
}

// declareLoopVariable declares the variable of a loop, which was written as count tokens from the
// index first on.
func (p *parser) declareLoopVariable(first, count int, typeName, tooMany string) *Var {
	t := &p.toks[first]
	if count != 1 || t.Kind != sql.WordToken {
		p.fail(t.Start, dberr.SyntaxError, "%s", tooMany)
	}
	return p.declare(t.Text, builtinType(typeName))
}

func (p *parser) parseForRange(s *ForRange, variables, count int) Stmt {
	if s.To = p.parseExpr("LOOP", "loop", "by"); p.accept("by") {
		s.By = p.parseExpr("LOOP", "loop")
	}
	s.Var = p.declareLoopVariable(variables, count, "int4", "integer FOR loop must have only one target variable")
	p.parseLoopBody(&s.Loop, "FOR with integer loop variable")
	return s
}

func (p *parser) parseForeach(l Loop) Stmt {
	s := &Foreach{Loop: l, Targets: p.parseLoopTargets("loop variable of FOREACH must be a known variable or list of variables")}
	if p.accept("slice") {
		n, err := strconv.ParseUint(p.keyword(), 10, 31)
		if s.Slice = int(n); err != nil {
			p.failNear("syntax error")
		}
		p.next()
	}
	p.expect("in")
	p.expect("array")
	s.Array = p.parseExpr("LOOP", "loop")
	p.parseLoopBody(&s.Loop, "FOREACH over array")
	return s
}
