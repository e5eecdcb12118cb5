package syntax

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
)

// parseStatements reads statements up to a word that ends the list.
func (p *parser) parseStatements() (list []Stmt) {
	if p.depth++; p.depth > MaxDepth {
		p.fail(p.tok().Start, dberr.StatementTooComplex, "statements are nested more than %d levels deep", MaxDepth)
	}
	for !p.atEnd() && (p.atAssignment() || !p.is("end", "else", "elsif", "elseif", "when", "exception")) {
		if s := p.parseStatement(); s != nil {
			list = append(list, s)
		}
	}
	p.depth--
	return list
}

// atAssignment reports whether the statement begins with a name that is assigned to. Such a name
// may be a keyword that is not reserved.
func (p *parser) atAssignment() bool {
	return (p.atName() || p.tok().Kind == sql.ParamToken) && slices.Contains([]string{":=", "=", "[", "."}, keywordOf(p.peek(1)))
}

// parseStatement reads a statement with its semicolon. It returns nil for NULL.
func (p *parser) parseStatement() Stmt {
	if p.atAssignment() {
		return p.parseAssign()
	}
	switch p.keyword() {
	case "<<", "declare", "begin", "loop", "while", "for", "foreach":
		return p.parseLabeled(p.parseLabel())
	case "if":
		return p.parseIf()
	case "case":
		return p.parseCase()
	case "exit", "continue":
		return p.parseExit()
	case "return":
		return p.parseReturn()
	case "raise":
		return p.parseRaise()
	case "assert":
		return p.parseAssert()
	case "execute":
		return p.parseExecute()
	case "perform":
		return p.parsePerform()
	case "call", "do":
		return p.parseCall()
	case "get":
		return p.parseGetDiagnostics()
	case "open":
		return p.parseOpen()
	case "fetch", "move":
		return p.parseFetch()
	case "close":
		return p.parseClose()
	case "commit", "rollback":
		if next := keywordOf(p.peek(1)); p.is("commit") && (next == "offset" || next == "offsets") {
			return p.parseSQLStatement()
		}
		return p.parseEndTransaction()
	case "null":
		p.next()
		p.expect(";")
		return nil
	}
	if !p.atName() {
		p.failNear("syntax error")
	}
	return p.parseSQLStatement()
}

func (p *parser) parseIf() Stmt {
	s := &If{At: At{p.line(), "IF"}}
	for p.next(); ; {
		s.Branches = append(s.Branches, Branch{p.parseExprBefore("then"), p.parseStatements()})
		if !p.accept("elsif") && !p.accept("elseif") {
			break
		}
	}
	if p.accept("else") {
		s.Else = p.parseStatements()
	}
	p.expect("end")
	p.expect("if")
	p.expect(";")
	return s
}

func (p *parser) parseCase() Stmt {
	s := &Case{At: At{p.line(), "CASE"}}
	p.next()
	p.pushLevel(nil)
	defer p.popLevel()
	if !p.is("when") {
		s.Operand = p.parseExpr("WHEN", "when")
		s.Subject = p.declare("__Case__Variable_"+strconv.Itoa(len(p.f.Vars))+"__", nil)
	}
	for p.expect("when"); ; {
		cond := p.parseExprBefore("then")
		if s.Subject != nil {
			cond.Text = `"` + s.Subject.Name + `" IN (` + cond.Text + ")"
			cond.Uses, cond.Variable = append(cond.Uses, s.Subject), nil
		}
		if s.Branches = append(s.Branches, Branch{cond, p.parseStatements()}); !p.accept("when") {
			break
		}
	}
	if s.HasElse = p.accept("else"); s.HasElse {
		s.Else = p.parseStatements()
	}
	p.expect("end")
	p.expect("case")
	p.expect(";")
	return s
}

func (p *parser) parseExit() Stmt {
	start := p.tok().Start
	s := &Exit{At: At{p.line(), strings.ToUpper(p.keyword())}, Continue: p.is("continue")}
	p.next()
	name, nameAt := "", p.tok().Start
	if p.atName() {
		name = p.parseName()
	}
	if p.accept("when") {
		s.When = p.parseExpr(";", ";")
	}
	p.expect(";")
	for l := p.scope.level; l != nil && s.Label == nil; l = l.parent {
		if l.label != nil && (name == "" && l.label.Loop || name != "" && l.label.Name == name) {
			s.Label = l.label
		}
	}
	switch {
	case s.Label == nil && name != "":
		p.fail(nameAt, dberr.SyntaxError, "there is no label \"%s\" attached to any block or loop enclosing this statement", name)
	case s.Label == nil && s.Continue:
		p.fail(start, dberr.SyntaxError, "CONTINUE cannot be used outside a loop")
	case s.Label == nil:
		p.fail(start, dberr.SyntaxError, "EXIT cannot be used outside a loop, unless it has a label")
	case s.Continue && !s.Label.Loop:
		p.fail(nameAt, dberr.SyntaxError, "block label \"%s\" cannot be used in CONTINUE", name)
	}
	return s
}

func (p *parser) parseReturn() Stmt {
	line, start := p.line(), p.tok().Start
	p.next()
	if p.is("next", "query") && (p.scope.Named(p.keyword()) == nil || p.sig.ReturnsSet) {
		return p.parseReturnRows(line, start)
	}
	s := &Return{At: At{line, "RETURN"}}
	switch at := p.tok().Start; {
	case !p.sig.ReturnsSet && !p.sig.Void && !p.sig.Procedure && !p.hasOutputs():
		s.Value = p.parseExpr(";", ";")
	case p.is(";"):
	case p.sig.ReturnsSet:
		p.failWithHint(at, dberr.DatatypeMismatch, "RETURN cannot have a parameter in function returning set", "Use RETURN NEXT or RETURN QUERY.")
	case p.sig.Procedure && !p.hasOutputs():
		p.fail(at, dberr.SyntaxError, "RETURN cannot have a parameter in a procedure")
	case p.sig.Void:
		p.fail(at, dberr.DatatypeMismatch, "RETURN cannot have a parameter in function returning void")
	default:
		p.fail(at, dberr.DatatypeMismatch, "RETURN cannot have a parameter in function with OUT parameters")
	}
	p.expect(";")
	return s
}

// parseReturnRows reads the rest of RETURN NEXT or RETURN QUERY.
func (p *parser) parseReturnRows(line, start int) Stmt {
	at := At{line, "RETURN " + strings.ToUpper(p.keyword())}
	if !p.sig.ReturnsSet {
		p.fail(start, dberr.DatatypeMismatch, "cannot use %s in a non-SETOF function", at.What)
	}
	defer p.expect(";")
	if p.accept("query") {
		return &ReturnQuery{At: at, Source: p.parseSource()}
	}
	if p.next(); !p.hasOutputs() {
		return &ReturnNext{At: at, Value: p.parseExpr(";", ";")}
	}
	if !p.is(";") {
		p.fail(p.tok().Start, dberr.DatatypeMismatch, "RETURN NEXT cannot have a parameter in function with OUT parameters")
	}
	return &ReturnNext{At: at}
}

func (p *parser) parseRaise() Stmt {
	s := &Raise{At: At{p.line(), "RAISE"}, Level: "EXCEPTION"}
	if p.next(); p.accept(";") {
		return s
	}
	if p.is("debug", "log", "info", "notice", "warning", "exception") {
		s.Level = strings.ToUpper(p.keyword())
		p.next()
	}
	switch {
	case p.atEnd():
		p.failNear("unexpected end of function definition")
	case p.tok().Kind == sql.StringToken:
		s.Format = new(p.tok().Text)
		for p.next(); p.accept(","); {
			s.Args = append(s.Args, p.parseExpr(", or ; or USING", ",", ";", "using"))
		}
	case p.accept("sqlstate"):
		s.Condition = p.parseSQLState()
	case !p.is("using"):
		s.Condition = p.parseName()
		p.statesOf(s.Condition)
	}
	for more := p.accept("using"); more; more = p.accept(",") {
		if !p.is("errcode", "message", "detail", "hint", "column", "constraint", "datatype", "table", "schema") {
			p.failNear("unrecognized RAISE statement option")
		}
		name := strings.ToUpper(p.keyword())
		if p.next(); !p.accept("=") && !p.accept(":=") {
			p.failNear("syntax error, expected \"=\"")
		}
		s.Options = append(s.Options, RaiseOption{name, p.parseExpr(", or ;", ",", ";")})
	}
	if p.expect(";"); s.Format != nil {
		switch n := strings.Count(strings.ReplaceAll(*s.Format, "%%", ""), "%"); {
		case n < len(s.Args):
			p.fail(-1, dberr.SyntaxError, "too many parameters specified for RAISE")
		case n > len(s.Args):
			p.fail(-1, dberr.SyntaxError, "too few parameters specified for RAISE")
		}
	}
	return s
}

func (p *parser) parseAssert() Stmt {
	s := &Assert{At: At{p.line(), "ASSERT"}}
	p.next()
	if s.Cond = p.parseExpr(", or ;", ",", ";"); p.accept(",") {
		s.Message = p.parseExpr(";", ";")
	}
	p.expect(";")
	return s
}

var stackedItems = strings.Fields(`RETURNED_SQLSTATE MESSAGE_TEXT PG_EXCEPTION_DETAIL PG_EXCEPTION_HINT PG_EXCEPTION_CONTEXT
	COLUMN_NAME CONSTRAINT_NAME PG_DATATYPE_NAME TABLE_NAME SCHEMA_NAME`)

func (p *parser) parseGetDiagnostics() Stmt {
	s, start := &GetDiagnostics{At: At{p.line(), "GET DIAGNOSTICS"}}, p.tok().Start
	p.next()
	if s.Stacked = !p.accept("current") && p.accept("stacked"); s.Stacked {
		s.What = "GET STACKED DIAGNOSTICS"
	}
	p.expect("diagnostics")
	for more := true; more; more = p.accept(",") {
		target := p.parseTarget()
		if !p.accept(":=") {
			p.expect("=")
		}
		name := strings.ToUpper(p.keyword())
		switch stacked := slices.Contains(stackedItems, name); {
		case !stacked && name != "ROW_COUNT" && name != "PG_CONTEXT":
			p.failNear("unrecognized GET DIAGNOSTICS item")
		case stacked && !s.Stacked:
			p.fail(start, dberr.SyntaxError, "diagnostics item %s is not allowed in GET CURRENT DIAGNOSTICS", name)
		case name == "ROW_COUNT" && s.Stacked:
			p.fail(start, dberr.SyntaxError, "diagnostics item %s is not allowed in GET STACKED DIAGNOSTICS", name)
		}
		p.next()
		s.Items = append(s.Items, DiagnosticsItem{target, name})
	}
	p.expect(";")
	return s
}

func (p *parser) parseEndTransaction() Stmt {
	s := &EndTransaction{At: At{p.line(), strings.ToUpper(p.keyword())}, Commit: p.is("commit")}
	p.f.MayEndTransaction = true
	if p.next(); p.accept("and") {
		s.Chain = !p.accept("no")
		p.expect("chain")
	}
	p.expect(";")
	return s
}
