package syntax

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// parseLabel reads an optional <<label>>.
func (p *parser) parseLabel() string {
	if !p.accept("<<") {
		return ""
	}
	name := p.parseName()
	p.expect(">>")
	return name
}

// parseEndLabel reads the optional label after END.
func (p *parser) parseEndLabel(label *Label) {
	if !p.atName() {
		return
	}
	switch t := p.tok(); {
	case label.Name == "":
		p.fail(t.Start, dberr.SyntaxError, "end label \"%s\" specified for unlabeled block", t.Text)
	case label.Name != t.Text:
		p.fail(t.Start, dberr.SyntaxError, "end label \"%s\" differs from block's label \"%s\"", t.Text, label.Name)
	}
	p.next()
}

func (p *parser) parseBlock(label string) *Block {
	b := &Block{Label: &Label{Name: label}}
	p.pushLevel(b.Label)
	defer p.popLevel()
	for declares := p.accept("declare"); declares && !p.is("begin") && !p.atEnd(); {
		if p.is("<<") {
			p.fail(p.tok().Start, dberr.SyntaxError, "block label must be placed before DECLARE, not after")
		} else if !p.accept("declare") {
			if v := p.parseDeclaration(); v != nil {
				b.Vars = append(b.Vars, v)
			}
		}
	}
	b.At = At{p.line(), "statement block"}
	p.expect("begin")
	b.Body = p.parseStatements()
	if p.accept("exception") {
		p.parseHandlers(b)
	}
	p.expect("end")
	p.parseEndLabel(b.Label)
	return b
}

func (p *parser) parseHandlers(b *Block) {
	p.pushLevel(b.Label)
	defer p.popLevel()
	b.SQLState, b.SQLErrM = p.declare("sqlstate", builtinType("text")), p.declare("sqlerrm", builtinType("text"))
	b.SQLState.Constant, b.SQLErrM.Constant = true, true
	for p.expect("when"); ; {
		var h Handler
		for p.parseCondition(&h); p.accept("or"); {
			p.parseCondition(&h)
		}
		p.expect("then")
		h.Body = p.parseStatements()
		if b.Handlers = append(b.Handlers, h); !p.accept("when") {
			return
		}
	}
}

func (p *parser) parseCondition(h *Handler) {
	switch name := p.parseName(); name {
	case "sqlstate":
		h.States = append(h.States, p.parseSQLState())
	case "others":
		h.Others = true
	default:
		h.States = append(h.States, p.statesOf(name)...)
	}
}

func (p *parser) statesOf(condition string) []string {
	states := conditions()[condition]
	if states == nil {
		p.fail(-1, dberr.UndefinedObject, "unrecognized exception condition \"%s\"", condition)
	}
	return states
}

func (p *parser) parseSQLState() string {
	t := p.tok()
	if t.Kind != sql.StringToken {
		p.failNear("syntax error")
	} else if !isSQLState(t.Text) {
		p.failNear("invalid SQLSTATE code")
	}
	p.next()
	return t.Text
}

// parseNewName reads a name that the current block has not declared yet.
func (p *parser) parseNewName() string {
	if _, taken := p.scope.level.names[p.tok().Text]; taken && p.atName() {
		p.failNear("duplicate declaration")
	} else if t := p.tok(); p.sig.Check && p.scope.Named(t.Text) != nil {
		e := dberr.New(dberr.DuplicateAlias, "variable \"%s\" shadows a previously defined variable", t.Text)
		p.f.Shadowing = append(p.f.Shadowing, e.At(p.position(t.Start)))
	}
	return p.parseName()
}

// parseDeclaration reads one declaration. It returns nil for an alias.
func (p *parser) parseDeclaration() *Var {
	line := p.line()
	name := p.parseNewName()
	switch {
	case p.is("alias") && keywordOf(p.peek(1)) == "for":
		p.i += 2
		p.parseAlias(name)
		return nil
	case p.is("cursor", "scroll", "no"):
		return p.parseCursorDeclaration(name, line)
	}
	constant := p.accept("constant")
	v := p.newVar(name, p.parseType())
	v.Constant, v.Line = constant, line
	if p.accept("collate") { // All collations compare bytes.
		for p.parseName(); p.accept("."); {
			p.parseName()
		}
	}
	notNullAt := p.tok().Start
	if v.NotNull = p.accept("not"); v.NotNull {
		p.expect("null")
	}
	if p.accept("default") || p.accept(":=") || p.accept("=") {
		v.Default = p.parseExpr(";", ";")
	}
	if p.expect(";"); v.NotNull && v.Default == nil {
		p.fail(notNullAt, dberr.NullValueNotAllowed, "variable \"%s\" must have a default value, since it's declared NOT NULL", name)
	}
	p.addName(name, v)
	return v
}

func (p *parser) parseAlias(name string) {
	t, n := p.targetAt(p.toks[p.i:])
	switch parts := dottedName(p.toks[p.i:]); {
	case parts == nil:
		p.failNear("syntax error")
	case t.Var == nil || t.Field != "":
		p.fail(p.tok().Start, dberr.UndefinedObject, "variable \"%s\" does not exist", strings.Join(parts, "."))
	default:
		p.i += n
		p.expect(";")
		p.addName(name, t.Var)
	}
}

func (p *parser) parseScroll() ast.Tri {
	if p.accept("no") {
		p.expect("scroll")
		return ast.No
	}
	if p.accept("scroll") {
		return ast.Yes
	}
	return ast.Unset
}

func (p *parser) parseCursorDeclaration(name string, line int) *Var {
	c := &BoundCursor{Scroll: p.parseScroll()}
	p.expect("cursor")
	p.pushLevel(&Label{Name: name})
	if p.accept("(") {
		for more := true; more; more = p.accept(",") {
			param := p.parseNewName()
			c.Params = append(c.Params, p.declare(param, p.parseType()))
		}
		p.expect(")")
	}
	if !p.accept("is") {
		p.expect("for")
	}
	c.Query = p.parseQuery()
	p.next()
	p.popLevel()
	v := p.declare(name, builtinType("refcursor"))
	v.Line, v.Cursor = line, c
	return v
}

// parseType reads the type in a declaration.
func (p *parser) parseType() *TypeRef {
	start := p.tok().Start
	t := &TypeRef{Pos: p.position(start)}
	if parts := dottedName(p.toks[p.i:]); parts != nil && keywordOf(p.peek(2*len(parts)-1)) == "%" {
		target, n := p.targetAt(p.toks[p.i:])
		switch p.i += 2 * len(parts); {
		case p.accept("rowtype"):
			t.Row = parts
		case !p.accept("type"):
			p.failNear("syntax error")
		case n == 2*len(parts)-1:
			t.Like, t.Field = target.Var, target.Field
		case len(parts) == 1:
			t.Name = &ast.TypeName{Name: parts[0]}
		default:
			t.Column = parts
		}
		return t
	}
	first := p.i
	for depth := 0; !p.is(";", "collate", "not", "=", ":=", "default") && (depth > 0 || !p.is(",", ")")); p.next() {
		switch {
		case p.atEnd() && depth > 0:
			p.failNear("mismatched parentheses")
			return t
		case p.atEnd():
			p.failNear("incomplete data type declaration")
			return t
		case p.is("("):
			depth++
		case p.is(")"):
			depth--
		}
	}
	if p.i == first {
		p.failNear("missing data type declaration")
		return t
	}
	var err error
	if t.Name, err = sql.ParseTypeName(p.text[start:p.toks[p.i-1].End]); err != nil {
		p.failInFragment(err, start)
	}
	return t
}
