package sql

import (
	"strings"
	"sync"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// MaxDepth is the maximum nesting depth of statements and expressions. A chain of binary operators
// counts as nesting, except for a chain of AND or OR, which becomes a single node.
const MaxDepth = 4000

// parser parses one text. Only the first error is kept. After an error, every token is the end of
// input, so all grammar rules return on their own, and their results are ignored.
type parser struct {
	lexer
	toks  []token // the tokens of the current statement
	i     int
	k     kind // the kind of toks[i]
	depth int
	// label is the nesting depth of the select list item being parsed, which a column label without
	// AS may follow. It is -1 outside a select list.
	label int
	// bare is the depth of the function call that cannot have FILTER or OVER.
	bare int
	// similar is the depth of the first argument of SUBSTRING, which the keyword SIMILAR terminates.
	similar int
	failed  *dberr.Error
	meter   *planmem.Meter
}

// parsers pools parsers, so that their token slices are reused.
var parsers = sync.Pool{New: func() any { return &parser{toks: make([]token, 0, 256)} }}

// maxKeptTokens bounds the memory that an idle parser holds.
const maxKeptTokens = 16 << 10

func newParser(text string) *parser {
	p := parsers.Get().(*parser)
	*p = parser{lexer: lexer{text: text}, toks: p.toks[:0], label: -1, bare: -1, similar: -1}
	return p
}

func (p *parser) free() {
	if cap(p.toks) <= maxKeptTokens {
		clear(p.toks)
		*p = parser{toks: p.toks[:0]}
		parsers.Put(p)
	}
}

// Parse parses any number of statements, separated by semicolons. It omits empty statements.
func Parse(text string) ([]ast.Spanned, error) {
	var all []ast.Spanned
	if err := ParseEach(text, nil, func(s ast.Spanned) { all = append(all, s) }); err != nil {
		return nil, err
	}
	return all, nil
}

// ParseEach is like Parse, but passes each statement to visit instead of collecting them. It
// reports the tokens to meter, which may be nil, and stops if the meter fails.
func ParseEach(text string, meter *planmem.Meter, visit func(ast.Spanned)) error {
	if err := checkText(text); err != nil {
		return err
	}
	p := newParser(text)
	defer p.free()
	for p.meter = meter; ; {
		p.lexStatement()
		if p.k != ';' && p.k != tEOF {
			start := int(p.toks[p.i].start)
			s := p.parseStatement()
			if p.k != ';' && p.k != tEOF {
				p.reportUnexpected()
			}
			if p.failed == nil {
				visit(ast.Spanned{Stmt: s, Start: start, End: p.prevEnd()})
			}
		}
		if p.failed != nil {
			return p.failed
		}
		if p.k == tEOF {
			return nil
		}
	}
}

// ParseOne parses a text that contains at most one statement. It returns nil if there is none.
func ParseOne(text string) (ast.Stmt, error) { return ParseOneWithin(text, nil) }

// ParseOneWithin is like ParseOne, and accounts for the work as a new pass of meter.
func ParseOneWithin(text string, meter *planmem.Meter) (ast.Stmt, error) {
	meter.StartPass(0)
	var stmt ast.Stmt
	count := 0
	switch err := ParseEach(text, meter, func(s ast.Spanned) { stmt, count = s.Stmt, count+1 }); {
	case err != nil:
		return nil, err
	case count > 1:
		return nil, dberr.New(dberr.SyntaxError, "cannot insert multiple commands into a prepared statement")
	}
	return stmt, nil
}

// ParseExpr parses a single expression, such as a stored default.
func ParseExpr(text string) (ast.Expr, error) {
	if err := checkText(text); err != nil {
		return nil, err
	}
	p := newParser(text)
	defer p.free()
	p.lexStatement()
	x := p.parseExpr()
	if p.k != tEOF {
		p.reportUnexpected()
	}
	if p.failed != nil {
		return nil, p.failed
	}
	return x, nil
}

// checkText returns an error if text is not valid UTF-8 or contains a NUL byte.
func checkText(text string) error {
	if utf8.ValidString(text) && strings.IndexByte(text, 0) < 0 {
		return nil
	}
	if i := strings.IndexByte(text, 0); i >= 0 && utf8.ValidString(text[:i]) {
		return dberr.New(dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "UTF8": 0x00`)
	}
	return dberr.New(dberr.CharacterNotInRepertoire, "%s", invalidUTF8([]byte(text)))
}

// lexStatement lexes the next statement.
func (p *parser) lexStatement() {
	var err error
	p.toks, err = p.lexer.scanStatement(p.toks[:0], p.meter)
	p.i, p.k = 0, p.toks[0].kind
	p.depth, p.label, p.bare, p.similar = 0, -1, -1, -1
	if p.stopOn(err); p.k == tError {
		p.reportUnexpected()
	}
}

// lexMore lexes the tokens after a semicolon that does not end the statement.
func (p *parser) lexMore() {
	var err error
	p.toks, err = p.lexer.scanStatement(p.toks, p.meter)
	p.stopOn(err)
}

// stopOn stops the parser if its meter has returned an error.
func (p *parser) stopOn(err error) {
	if err != nil {
		p.stopWithError(dberr.From(err))
	}
}

// next advances to the next token.
func (p *parser) next() {
	if p.i+1 < len(p.toks) {
		p.i++
		if p.k = p.toks[p.i].kind; p.k == tError {
			p.reportUnexpected()
		}
	}
}

// tok returns the current token.
func (p *parser) tok() *token { return &p.toks[p.i] }

// currentOffset returns the offset at which the current token begins.
func (p *parser) currentOffset() ast.At { return ast.At(p.toks[p.i].start) }

// prevEnd returns the offset at which the previous token ends.
func (p *parser) prevEnd() int {
	if p.i == 0 {
		return 0
	}
	return int(p.toks[p.i-1].end)
}

// peek returns the kind of the nth token after the current one.
func (p *parser) peek(n int) kind {
	if p.i+n < len(p.toks) {
		return p.toks[p.i+n].kind
	}
	return tEOF
}

// accept consumes the current token if it is of kind k, and reports whether it did.
func (p *parser) accept(k kind) bool {
	if p.k != k {
		return false
	}
	p.next()
	return true
}

// expect consumes a token of kind k, or reports a syntax error.
func (p *parser) expect(k kind) {
	if !p.accept(k) {
		p.reportUnexpected()
	}
}

// accept2 consumes the next two tokens if they are of kinds a and b.
func (p *parser) accept2(a, b kind) bool {
	if p.k != a || p.peek(1) != b {
		return false
	}
	p.next()
	p.next()
	return true
}

// isWord reports whether the nth token after the current one is the given unquoted identifier. It
// is for the words of NodeDB-specific statements, which are not keywords.
func (p *parser) isWord(n int, word string) bool {
	if p.i+n >= len(p.toks) {
		return false
	}
	t := &p.toks[p.i+n]
	return t.kind == tIdent && !t.quoted && t.str == word
}

// acceptWord consumes the current token if it is the given unquoted identifier.
func (p *parser) acceptWord(word string) bool {
	if !p.isWord(0, word) {
		return false
	}
	p.next()
	return true
}

// stopWithError records err as the result, unless there is an earlier error, and skips to the end of the
// input.
func (p *parser) stopWithError(err *dberr.Error) {
	if p.failed != nil {
		return
	}
	p.failed = err
	end := int32(len(p.text))
	p.toks = append(p.toks, token{kind: tEOF, start: end, end: end})
	p.i, p.k = len(p.toks)-1, tEOF
	p.pos = len(p.text)
}

// reportUnexpected reports a syntax error at the current token.
func (p *parser) reportUnexpected() {
	if p.failed != nil {
		return // only the first error is kept, and computing a position is expensive
	}
	t := p.tok()
	if t.kind == tError {
		p.stopWithError(p.lexer.err)
		return
	}
	p.stopWithError(dberr.New(dberr.SyntaxError, "syntax error%s", atOrNearSuffix(p.text, int(t.start), int(t.end))).
		At(charPos(p.text, int(t.start))))
}

// errorAt reports an error at the offset at.
func (p *parser) errorAt(at ast.At, c dberr.Code, format string, args ...any) {
	p.stopWithError(dberr.New(c, format, args...).At(charPos(p.text, int(at))))
}

// enterNesting increments the nesting depth, and returns false if parsing must stop. The caller must call
// leave in either case.
func (p *parser) enterNesting() bool {
	if p.depth++; p.depth > MaxDepth {
		p.tooDeep()
		return false
	}
	p.stopOn(p.meter.Step())
	return p.failed == nil
}

func (p *parser) tooDeep() {
	p.stopWithError(dberr.New(dberr.StatementTooComplex, "statement is nested too deeply").
		WithHint("The maximum nesting depth is %d.", MaxDepth).At(charPos(p.text, int(p.currentOffset()))))
}

func (p *parser) leaveNesting() { p.depth-- }

// consume consumes the current token and returns its text.
func (p *parser) consume() string {
	s := p.toks[p.i].str
	p.next()
	return s
}

// colID reads a word that may name a column or a table (ColId in PostgreSQL's grammar).
func (p *parser) colID() string {
	if !p.k.isColID() {
		p.reportUnexpected()
		return ""
	}
	return p.consume()
}

// colLabel reads an identifier or any keyword (ColLabel in PostgreSQL's grammar).
func (p *parser) colLabel() string {
	if !p.k.isLabel() {
		p.reportUnexpected()
		return ""
	}
	return p.consume()
}

// nonReserved reads an identifier or a keyword that is not reserved (NonReservedWord in
// PostgreSQL's grammar).
func (p *parser) nonReserved() string {
	if !p.k.isNonReserved() {
		p.reportUnexpected()
		return ""
	}
	return p.consume()
}

// parseString reads a string literal.
func (p *parser) parseString() string {
	if p.k != tString {
		p.reportUnexpected()
		return ""
	}
	return p.consume()
}

// colIDs reads a list of names, without parentheses.
func (p *parser) colIDs() []string {
	list := []string{p.colID()}
	for p.accept(',') {
		list = append(list, p.colID())
	}
	return list
}

// columnList reads (a, b, ...).
func (p *parser) columnList() []string {
	p.expect('(')
	list := p.colIDs()
	p.expect(')')
	return list
}

// optColumnList reads an optional (a, b, ...).
func (p *parser) optColumnList() []string {
	if p.k != '(' {
		return nil
	}
	return p.columnList()
}

// parseName reads the possibly qualified name of a relation (qualified_name in PostgreSQL's grammar).
func (p *parser) parseName() ast.Name {
	n := ast.Name{At: p.currentOffset()}
	n.Name = p.colID()
	for dots := 0; p.k == '.'; dots++ {
		if dots == 2 {
			p.errorAt(n.At, dberr.SyntaxError, "improper qualified name (too many dotted names): %s",
				p.parseDottedName(int(n.At)))
			break
		}
		p.next()
		n.Catalog, n.Schema, n.Name = n.Schema, n.Name, p.colLabel()
	}
	return n
}

// parseDottedName consumes the rest of the dotted name that begins at offset start, and returns its text.
func (p *parser) parseDottedName(start int) string {
	for p.accept('.') {
		p.colLabel()
	}
	return p.text[start:p.prevEnd()]
}

// parseNames reads a list of relations.
func (p *parser) parseNames() []ast.Name {
	list := []ast.Name{p.parseName()}
	for p.accept(',') {
		list = append(list, p.parseName())
	}
	return list
}

// anyName is the same as name. PostgreSQL's grammar uses any_name for objects other than relations.
func (p *parser) anyName() ast.Name { return p.parseName() }

// parseRole reads a RoleSpec. PUBLIC, CURRENT_USER and similar keywords are returned as lower-case
// words.
func (p *parser) parseRole() string {
	switch p.k {
	case kwCurrentUser, kwSessionUser, kwCurrentRole:
		return p.consume()
	}
	if p.k.isLabel() && p.tok().str == "none" {
		p.errorAt(p.currentOffset(), dberr.ReservedName, `role name "none" is reserved`)
		return ""
	}
	return p.nonReserved()
}

func (p *parser) parseRoles() []string {
	list := []string{p.parseRole()}
	for p.accept(',') {
		list = append(list, p.parseRole())
	}
	return list
}

// signedInt reads [+|-] integer.
func (p *parser) signedInt() int64 {
	sign := int64(1)
	if p.accept('-') {
		sign = -1
	} else {
		p.accept('+')
	}
	if p.k != tInt {
		p.reportUnexpected()
		return 0
	}
	n := int64(p.tok().num)
	p.next()
	return sign * n
}

// numericOnly reads a NumericOnly: a signed number. It returns a Literal, or a Unary minus on a
// Literal.
func (p *parser) numericOnly() ast.Expr {
	at := p.currentOffset()
	if p.k == '+' {
		p.next()
		return p.numberLiteral()
	}
	if p.k == '-' {
		p.next()
		return &ast.Unary{At: at, OpName: ast.OpName{Op: "-"}, X: p.numberLiteral()}
	}
	return p.numberLiteral()
}

func (p *parser) numberLiteral() ast.Expr {
	t := *p.tok()
	switch p.k {
	case tInt:
		p.next()
		return &ast.Literal{At: ast.At(t.start), Kind: ast.IntLiteral, Int: t.num, Text: t.str}
	case tNumeric:
		p.next()
		return &ast.Literal{At: ast.At(t.start), Kind: ast.NumericLiteral, Text: t.str}
	}
	p.reportUnexpected()
	return nil
}
