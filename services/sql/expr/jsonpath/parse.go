package jsonpath

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/regexp"
	"nodedb.internal/services/sql/value"
)

// A SQL/JSON path (ISO/IEC 9075-2, manual section 9.16.2) is a tree of steps. For an accessor, x is
// the step that it is applied to.
type pathStep struct {
	op   pathOp
	name string // key, variable or method name, or like_regex flags
	lit  value.Value
	x, y *pathStep
	subs []pathRange // [subscripts]
	// from and upto are the levels in .**{from to upto}. -1 stands for the keyword last.
	from, upto int
}

// pathRange is one array subscript or subscript range. to is nil for a single subscript.
type pathRange struct{ from, to *pathStep }

type pathOp uint8

const (
	pathRoot pathOp = iota
	pathCurrent
	pathVar
	pathLast
	pathLiteral
	pathKey
	pathAnyKey
	pathAnyElem
	pathSubscript
	pathAnyLevel
	pathFilter
	pathMethod
	pathAdd
	pathSub
	pathMul
	pathDiv
	pathMod
	pathPlus
	pathMinus
	// All remaining operations are predicates.
	pathAnd
	pathOr
	pathNot
	pathEQ
	pathNE
	pathLT
	pathLE
	pathGT
	pathGE
	pathExists
	pathIsUnknown
	pathLike
	pathStarts
)

func (s *pathStep) isPredicate() bool { return s.op >= pathAnd }

// jsonPathExpr is a parsed path.
type jsonPathExpr struct {
	strict bool
	root   *pathStep
}

// maxPathDepth bounds the nesting of paths.
const maxPathDepth = 500

// maxPathLength limits the text of a path, in bytes. A chain of accessors or operators does not count
// as nesting, but printing and evaluating it recurse once per step, and a stack overflow would end
// the process.
const maxPathLength = 256 << 10

type pathParser struct {
	in    string
	i     int
	depth int
	inner int // filter nesting depth; @ is valid if positive
	subs  int // subscript nesting depth; last is valid if positive
}

func parseJSONPath(s string) (p *jsonPathExpr, err error) {
	if len(s) > maxPathLength {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "jsonpath is longer than %d KiB", maxPathLength>>10)
	}
	k := &pathParser{in: s}
	out := &jsonPathExpr{}
	switch k.peekWord() {
	case "strict":
		out.strict = true
		k.accept("strict")
	case "lax":
		k.accept("lax")
	}
	if out.root, err = k.parseOr(); err != nil {
		return nil, err
	}
	k.skipSpace()
	if k.i < len(k.in) {
		return nil, k.syntaxError()
	}
	return out, nil
}

func (k *pathParser) syntaxError() error {
	k.skipSpace()
	if k.i >= len(k.in) {
		if strings.TrimSpace(k.in) == "" {
			return dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type jsonpath: \"%s\"", k.in)
		}
		return dberr.New(dberr.SyntaxError, "syntax error at end of jsonpath input")
	}
	w := k.peekWord()
	if w == "" {
		_, n := utf8.DecodeRuneInString(k.in[k.i:])
		w = k.in[k.i : k.i+n]
	}
	return dberr.New(dberr.SyntaxError, "syntax error at or near \"%s\" of jsonpath input", w)
}

func (k *pathParser) skipSpace() {
	for k.i < len(k.in) {
		switch {
		case isSpace(k.in[k.i]) || k.in[k.i] == '\f':
			k.i++
		case strings.HasPrefix(k.in[k.i:], "/*"):
			end := strings.Index(k.in[k.i+2:], "*/")
			if end < 0 {
				k.i = len(k.in)
				return
			}
			k.i += end + 4
		default:
			return
		}
	}
}

// peekWord returns the next identifier without consuming it.
func (k *pathParser) peekWord() string {
	k.skipSpace()
	i := k.i
	for i < len(k.in) {
		r, n := utf8.DecodeRuneInString(k.in[i:])
		if r != '_' && !unicode.IsLetter(r) && (i == k.i || !unicode.IsDigit(r)) {
			break
		}
		i += n
	}
	return k.in[k.i:i]
}

// accept consumes tok if it is the next token. A keyword must match a whole word.
func (k *pathParser) accept(tok string) bool {
	k.skipSpace()
	if !strings.HasPrefix(k.in[k.i:], tok) {
		return false
	}
	if unicode.IsLetter(rune(tok[0])) && k.peekWord() != tok {
		return false
	}
	k.i += len(tok)
	return true
}

func (k *pathParser) enterNesting() error {
	if k.depth++; k.depth > maxPathDepth {
		return dberr.New(dberr.StatementTooComplex, "jsonpath nests more than %d levels deep", maxPathDepth)
	}
	return nil
}

func (k *pathParser) parseOr() (*pathStep, error) {
	return k.parseLogical("||", pathOr, (*pathParser).parseAnd)
}

func (k *pathParser) parseAnd() (*pathStep, error) {
	return k.parseLogical("&&", pathAnd, (*pathParser).parseNot)
}

func (k *pathParser) parseLogical(tok string, op pathOp, next func(*pathParser) (*pathStep, error)) (*pathStep, error) {
	if err := k.enterNesting(); err != nil {
		return nil, err
	}
	defer func() { k.depth-- }()
	x, err := next(k)
	if err != nil {
		return nil, err
	}
	for k.accept(tok) {
		y, err := next(k)
		if err != nil {
			return nil, err
		}
		if !x.isPredicate() || !y.isPredicate() {
			return nil, k.syntaxError()
		}
		x = &pathStep{op: op, x: x, y: y}
	}
	return x, nil
}

func (k *pathParser) parseNot() (*pathStep, error) {
	k.skipSpace()
	if strings.HasPrefix(k.in[k.i:], "!") && !strings.HasPrefix(k.in[k.i:], "!=") {
		k.i++
		k.skipSpace()
		if !strings.HasPrefix(k.in[k.i:], "(") && k.peekWord() != "exists" {
			return nil, k.syntaxError()
		}
		x, err := k.parseComparison()
		if err != nil {
			return nil, err
		}
		if !x.isPredicate() {
			return nil, k.syntaxError()
		}
		return &pathStep{op: pathNot, x: x}, nil
	}
	return k.parseComparison()
}

var pathComparisons = []struct {
	tok string
	op  pathOp
}{{"==", pathEQ}, {"!=", pathNE}, {"<>", pathNE}, {"<=", pathLE}, {">=", pathGE}, {"<", pathLT}, {">", pathGT}}

func (k *pathParser) parseComparison() (*pathStep, error) {
	x, err := k.parseSum()
	if err != nil {
		return nil, err
	}
	if x.isPredicate() {
		return x, nil
	}
	for _, c := range pathComparisons {
		if k.accept(c.tok) {
			y, err := k.parseSum()
			if err != nil {
				return nil, err
			}
			return &pathStep{op: c.op, x: x, y: y}, nil
		}
	}
	switch {
	case k.accept("like_regex"):
		return k.parseLikeRegex(x)
	case k.accept("starts"):
		if !k.accept("with") {
			return nil, k.syntaxError()
		}
		y, err := k.parsePrimary()
		if err != nil {
			return nil, err
		}
		return &pathStep{op: pathStarts, x: x, y: y}, nil
	}
	return x, nil
}

func (k *pathParser) parseLikeRegex(x *pathStep) (*pathStep, error) {
	k.skipSpace()
	pattern, err := k.parseString()
	if err != nil {
		return nil, err
	}
	s := &pathStep{op: pathLike, x: x, lit: value.NewText(pattern)}
	if k.accept("flag") {
		k.skipSpace()
		if s.name, err = k.parseString(); err != nil {
			return nil, err
		}
	}
	flags, err := pathRegexFlags(s.name)
	if err != nil {
		return nil, err
	}
	_, err = regexp.Compile(pattern, flags)
	return s, err
}

// pathRegexFlags parses XQuery regular expression flags. A dot does not match a newline unless the
// flag s is given.
func pathRegexFlags(s string) (regexp.Flags, error) {
	f := regexp.Flags{Stop: true}
	for _, c := range s {
		switch c {
		case 'i':
			f.IgnoreCase = true
		case 's':
			f.Stop = false
		case 'm':
			f.Lines = true
		case 'q':
			f.Literal = true
		case 'x':
			return f, dberr.New(dberr.FeatureNotSupported, "XQuery \"x\" flag (expanded regular expressions) is not implemented")
		default:
			return f, dberr.New(dberr.SyntaxError, "invalid input syntax for type jsonpath").
				WithDetail("Unrecognized flag character \"%c\" in LIKE_REGEX predicate.", c)
		}
	}
	return f, nil
}

func (k *pathParser) parseSum() (*pathStep, error) {
	if err := k.enterNesting(); err != nil {
		return nil, err
	}
	defer func() { k.depth-- }()
	x, err := k.parseProduct()
	if err != nil {
		return nil, err
	}
	for {
		op := pathAdd
		switch {
		case k.accept("+"):
		case k.accept("-"):
			op = pathSub
		default:
			return x, nil
		}
		y, err := k.parseProduct()
		if err != nil {
			return nil, err
		}
		x = &pathStep{op: op, x: x, y: y}
	}
}

func (k *pathParser) parseProduct() (*pathStep, error) {
	x, err := k.parseUnary()
	if err != nil {
		return nil, err
	}
	for {
		op := pathMul
		switch {
		case k.accept("*"):
		case k.accept("/"):
			op = pathDiv
		case k.accept("%"):
			op = pathMod
		default:
			return x, nil
		}
		y, err := k.parseUnary()
		if err != nil {
			return nil, err
		}
		x = &pathStep{op: op, x: x, y: y}
	}
}

func (k *pathParser) parseUnary() (*pathStep, error) {
	op := pathPlus
	switch {
	case k.accept("+"):
	case k.accept("-"):
		op = pathMinus
	default:
		return k.parseAccessors()
	}
	if err := k.enterNesting(); err != nil {
		return nil, err
	}
	defer func() { k.depth-- }()
	x, err := k.parseUnary()
	if err != nil {
		return nil, err
	}
	if n := literalNumber(x); !n.IsNull() { // fold the sign into the literal
		if op == pathMinus {
			n = value.NumericNeg(n)
		}
		return &pathStep{op: pathLiteral, lit: jsonNumber(n)}, nil
	}
	return &pathStep{op: op, x: x}, nil
}

// literalNumber returns the value of a numeric literal, or NULL for any other step.
func literalNumber(s *pathStep) value.Value {
	if s.op != pathLiteral || rootNode(s.lit).Kind() != value.NodeNumber {
		return null
	}
	return rootNode(s.lit).Number()
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }
