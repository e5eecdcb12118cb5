package syntax

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

const (
	// MaxDepth limits the nesting of statements.
	MaxDepth = 200
	// MaxLength limits the size of a body in bytes.
	MaxLength = 4 << 20
)

// parser parses one body. Only the first error is kept. After an error every token is the end of
// the input, so all rules return by themselves.
type parser struct {
	sig    Signature
	text   string
	toks   []sql.Token
	i      int
	lines  []int // the offsets of the line breaks
	f      *Function
	scope  Scope
	depth  int
	failed *dberr.Error
	// runes is the number of characters before the offset near, which was converted last.
	near, runes int
}

func newParser(body string, sig Signature) (*parser, error) {
	if len(body) > MaxLength {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "the body of the routine is %d bytes long, which exceeds the limit of %d bytes", len(body), MaxLength)
	}
	toks, err := sql.Scan(body)
	if err != nil {
		return nil, err
	}
	p := &parser{sig: sig, text: body, toks: toks, f: &Function{}}
	for i := range len(body) {
		if body[i] == '\n' {
			p.lines = append(p.lines, i)
		}
	}
	p.pushLevel(&Label{Name: sig.Name})
	return p, nil
}

// Parse parses the body of a PL/pgSQL routine. The position of an error refers to the body.
func Parse(body string, sig Signature) (*Function, error) {
	p, err := newParser(body, sig)
	if err != nil {
		return nil, err
	}
	p.declarePredefined()
	p.parseOptions()
	p.f.Body = p.parseBlock(p.parseLabel())
	if p.accept(";"); !p.atEnd() {
		p.failNear("syntax error")
	}
	if p.failed != nil {
		return nil, p.failed
	}
	return p.f, nil
}

// ParseSQL parses the body of a SQL routine. The result is a block of steps, in which only the input
// parameters have names.
func ParseSQL(body string, sig Signature) (*Function, error) {
	p, err := newParser(body, sig)
	if err != nil {
		return nil, err
	}
	inputs := 0
	for _, param := range sig.Params {
		if v := p.newVar(param.Name, nil); param.In {
			inputs++
			p.nameParam(v, inputs)
		}
	}
	all, err := sql.Parse(body)
	if err != nil {
		return nil, err
	}
	p.f.Conflict, p.f.Body = UseColumn, &Block{}
	for i, s := range all {
		for p.tok().Start < s.Start {
			p.i++
		}
		first := p.i
		for !p.atEnd() && p.tok().Start < s.End {
			p.i++
		}
		q := p.newFragment(Statement, body[s.Start:s.End], p.toks[first:p.i])
		p.f.Body.Body = append(p.f.Body.Body, &Step{At: At{Line: i + 1}, Query: q, Last: i == len(all)-1, Position: p.position(s.Start)})
	}
	return p.f, nil
}

func (p *parser) nameParam(v *Var, number int) {
	positional := "$" + strconv.Itoa(number)
	if p.addName(positional, v); v.Name == "" {
		v.Name = positional
	} else if _, taken := p.scope.level.names[v.Name]; taken {
		p.fail(-1, dberr.InvalidFunctionDefinition, "parameter name \"%s\" used more than once", v.Name)
	} else {
		p.addName(v.Name, v)
	}
}

func (p *parser) declarePredefined() {
	for i, param := range p.sig.Params {
		p.nameParam(p.newVar(param.Name, nil), i+1)
	}
	if p.sig.Polymorphic && !p.hasOutputs() {
		p.f.Result = p.declare("$0", nil)
	}
	if p.sig.Trigger {
		for _, name := range triggerVarNames {
			p.f.Trigger = append(p.f.Trigger, p.declare(name, nil))
		}
	}
	p.f.Found = p.declare("found", builtinType("bool"))
}

func (p *parser) hasOutputs() bool {
	return slices.ContainsFunc(p.sig.Params, func(a Param) bool { return a.Out })
}

func builtinType(name string) *TypeRef {
	return &TypeRef{Name: &ast.TypeName{Schema: "pg_catalog", Name: name}}
}

// parseOptions reads the options that begin with #.
func (p *parser) parseOptions() {
	for p.accept("#") {
		switch {
		case p.accept("option"):
			p.expect("dump") // It only writes to PostgreSQL's log.
		case p.accept("print_strict_params"):
			if p.f.PrintStrictParams = ast.Yes; !p.accept("on") {
				p.f.PrintStrictParams = ast.No
				p.expect("off")
			}
		case p.accept("variable_conflict"):
			if p.f.Conflict = ConflictOf(p.keyword()); p.f.Conflict == DefaultConflict {
				p.failNear("syntax error")
			}
			p.next()
		default:
			p.failNear("syntax error")
		}
	}
}

// ConflictOf returns the Conflict for a value of plpgsql.variable_conflict.
func ConflictOf(word string) Conflict {
	return Conflict(slices.Index([]string{"error", "use_variable", "use_column"}, word) + 1)
}

func (p *parser) tok() *sql.Token { return p.peek(0) }

func (p *parser) peek(n int) *sql.Token { return &p.toks[min(p.i+n, len(p.toks)-1)] }

func (p *parser) atEnd() bool { return p.tok().Kind == sql.EndToken }

func (p *parser) next() { p.i = min(p.i+1, len(p.toks)-1) }

// keywordOf returns the text of an unquoted word or of a symbol, and "" for any other token.
func keywordOf(t *sql.Token) string {
	if t.Kind == sql.OtherToken || t.Kind == sql.WordToken && !t.Quoted {
		return t.Text
	}
	return ""
}

func (p *parser) keyword() string { return keywordOf(p.tok()) }

// is reports whether the current token is one of the given words or symbols.
func (p *parser) is(words ...string) bool { return slices.Contains(words, p.keyword()) }

func (p *parser) accept(word string) bool {
	if p.keyword() != word {
		return false
	}
	p.next()
	return true
}

func (p *parser) expect(word string) {
	if !p.accept(word) {
		p.failNear("syntax error")
	}
}

// reserved lists the words that cannot name a variable without quotes.
var reserved = strings.Fields(`all begin by case declare else end execute for foreach from if in into loop not null or strict
	then to using when while`)

func (p *parser) atName() bool { return p.tok().Kind == sql.WordToken && !p.is(reserved...) }

func (p *parser) parseName() string {
	name := p.tok().Text
	if !p.atName() {
		p.failNear("syntax error")
	}
	p.next()
	return name
}

func (p *parser) line() int {
	n, _ := slices.BinarySearch(p.lines, p.tok().Start)
	return n + 1
}

// position converts a byte offset to a 1-based character position. It returns 0 for -1.
func (p *parser) position(offset int) int {
	switch {
	case offset < 0:
		return 0
	case offset >= p.near:
		p.runes += utf8.RuneCountInString(p.text[p.near:offset])
	default:
		p.runes -= utf8.RuneCountInString(p.text[offset:p.near])
	}
	p.near = offset
	return p.runes + 1
}

func (p *parser) stop(err *dberr.Error) {
	if p.failed != nil {
		return
	}
	if err.Position == 0 {
		err = err.WithContext("%s", CompilationContext(p.sig.Name, p.line()))
	}
	p.failed, p.i = err, len(p.toks)-1
}

// CompilationContext returns the context line of an error that is found in a body before it runs.
func CompilationContext(routine string, line int) string {
	return "compilation of PL/pgSQL function \"" + routine + "\" near line " + strconv.Itoa(line)
}

func (p *parser) fail(offset int, c dberr.Code, format string, args ...any) {
	if p.failed == nil {
		p.stop(dberr.New(c, format, args...).At(p.position(offset)))
	}
}

func (p *parser) failWithHint(offset int, c dberr.Code, message, hint string) {
	if p.failed == nil {
		p.stop(dberr.New(c, "%s", message).WithHint("%s", hint).At(p.position(offset)))
	}
}

// failNear reports a syntax error at the current token.
func (p *parser) failNear(message string) {
	if t := p.tok(); t.Kind == sql.EndToken {
		p.fail(t.Start, dberr.SyntaxError, "%s at end of input", message)
	} else {
		p.fail(t.Start, dberr.SyntaxError, "%s at or near \"%s\"", message, p.text[t.Start:t.End])
	}
}

// failInFragment reports the error of a fragment that begins at an offset of the body.
func (p *parser) failInFragment(err error, offset int) {
	e := *dberr.From(err)
	if e.Position > 0 {
		e.Position += p.position(offset) - 1
	}
	p.stop(&e)
}

func (p *parser) pushLevel(label *Label) {
	p.scope.level = &level{parent: p.scope.level, label: label}
}

func (p *parser) popLevel() { p.scope.level = p.scope.level.parent }

func (p *parser) newVar(name string, t *TypeRef) *Var {
	v := &Var{Slot: len(p.f.Vars), Name: name, Line: p.line(), Type: t}
	p.f.Vars = append(p.f.Vars, v)
	return v
}

func (p *parser) addName(name string, v *Var) {
	l := p.scope.level
	if l.names == nil {
		l.names = map[string]declaration{}
	}
	l.names[name] = declaration{v, p.scope.declared}
	p.scope.declared++
}

func (p *parser) declare(name string, t *TypeRef) *Var {
	v := p.newVar(name, t)
	p.addName(name, v)
	return v
}

// mayBeComposite reports whether a variable can have fields, as far as that is known without a
// catalog.
func mayBeComposite(v *Var) bool {
	if v.Type == nil || v.Type.Name == nil {
		return true
	}
	n := v.Type.Name
	_, builtin := value.TypeByName(n.Name)
	return n.ArrayDims == 0 && (n.Name == "record" || !builtin || n.Schema != "" && n.Schema != "pg_catalog")
}

// nameOf returns the name by which a token can refer to a variable, or "".
func nameOf(t *sql.Token) string {
	switch t.Kind {
	case sql.WordToken:
		return t.Text
	case sql.ParamToken:
		return "$" + strconv.Itoa(t.Number)
	}
	return ""
}

// dottedName returns the parts of the dotted name at the start of toks, up to three.
func dottedName(toks []sql.Token) []string {
	if len(toks) == 0 || nameOf(&toks[0]) == "" {
		return nil
	}
	parts := []string{nameOf(&toks[0])}
	for i := 1; len(parts) < 3 && i+1 < len(toks) && keywordOf(&toks[i]) == "." && toks[i+1].Kind == sql.WordToken; i += 2 {
		parts = append(parts, toks[i+1].Text)
	}
	return parts
}

// targetAt returns the variable or field that toks begins with, and the number of its tokens.
func (p *parser) targetAt(toks []sql.Token) (Target, int) {
	parts := dottedName(toks)
	if parts == nil {
		return Target{}, 0
	}
	v, n := p.scope.Lookup(parts, mayBeComposite)
	switch {
	case v == nil:
		return Target{}, 0
	case n < len(parts):
		return Target{v, parts[n]}, 2*n + 1
	}
	return Target{Var: v}, 2*n - 1
}

// parseTarget reads a variable or a field that is assigned to.
func (p *parser) parseTarget() Target {
	start := p.tok().Start
	t, n := p.targetAt(p.toks[p.i:])
	switch {
	case t.Var == nil:
		p.failNotVariable()
		return Target{Var: &Var{}}
	case t.Var.Constant:
		p.fail(start, dberr.ErrorInAssignment, "variable \"%s\" is declared CONSTANT", t.Var.Name)
	default:
		p.i += n
	}
	return t
}

func (p *parser) failNotVariable() {
	if parts := dottedName(p.toks[p.i:]); parts != nil && !p.is(reserved...) {
		p.fail(p.tok().Start, dberr.SyntaxError, "\"%s\" is not a known variable", strings.Join(parts, "."))
	}
	p.failNear("syntax error")
}

// maxTargets limits a list of variables.
const maxTargets = 1024

func (p *parser) parseTargets() []Target {
	list := []Target{p.parseTarget()}
	for p.accept(",") {
		if len(list) == maxTargets {
			p.fail(p.tok().Start, dberr.ProgramLimitExceeded, "too many INTO variables specified")
		}
		list = append(list, p.parseTarget())
	}
	return list
}
