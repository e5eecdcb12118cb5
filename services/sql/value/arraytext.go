package value

import (
	"fmt"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// arrayParser reads the text of an array, level by level.
type arrayParser struct {
	all   string // the whole text, for errors
	s     string // remaining input
	elem  Type
	env   *Env
	elems ArrayBuilder
	dims  []int // lengths by depth; -1 until a level of that depth has ended
	depth int   // depth of the elements; 0 if not yet known
}

func (p *arrayParser) errMalformed(format string, args ...any) error {
	return dberr.New(dberr.InvalidTextRepresentation, "malformed array literal: \"%s\"", p.all).
		WithDetail("%s", fmt.Sprintf(format, args...))
}

func (p *arrayParser) errUnexpected(c byte) error {
	return p.errMalformed(`Unexpected "%c" character.`, c)
}

func (p *arrayParser) skipBlanks() { p.s = strings.TrimLeft(p.s, ascii.Blanks) }

// parseArray reads {1,2,{...}} with optional bounds [1:2][0:1]= before it.
func parseArray(t Type, s string, env *Env) (Value, error) {
	p := arrayParser{all: s, s: s, elem: t.ElemType().Bare(), env: env, elems: NewArrayBuilder(t.Elem, env)}
	bounds, err := p.parseBounds()
	if err != nil {
		return Value{}, err
	}
	if !strings.HasPrefix(p.s, "{") {
		if bounds != nil {
			return Value{}, p.errMalformed("Array contents must start with \"{\".")
		}
		return Value{}, p.errMalformed("Array value must start with \"{\" or dimension information.")
	}
	p.s = p.s[1:]
	if _, err := p.parseLevel(1); err != nil {
		return Value{}, err
	}
	if p.skipBlanks(); p.s != "" {
		return Value{}, p.errMalformed("Junk after closing right brace.")
	}
	if p.elems.Len() == 0 && bounds == nil {
		return packArray(t.Elem, nil, nil), nil
	}
	if p.elems.Len() == 0 {
		p.dims = nil
	}
	dims := make([]Dim, len(p.dims))
	for i, n := range p.dims {
		dims[i] = Dim{Len: int32(n), Lower: 1}
	}
	if bounds != nil {
		if len(bounds) != len(dims) {
			return Value{}, p.errMalformed("Specified array dimensions do not match array contents.")
		}
		for i := range dims {
			if bounds[i].Len != dims[i].Len {
				return Value{}, p.errMalformed("Specified array dimensions do not match array contents.")
			}
			dims[i].Lower = bounds[i].Lower
		}
	}
	return p.elems.buildValue(dims), nil
}

// parseBounds parses [lower:upper]... and the = that follows.
func (p *arrayParser) parseBounds() ([]Dim, error) {
	var dims []Dim
	for {
		p.skipBlanks()
		if !strings.HasPrefix(p.s, "[") {
			break
		}
		if len(dims) >= maxArrayDims {
			return nil, errArrayDims(len(dims) + 1)
		}
		inside, rest, ok := strings.Cut(p.s[1:], "]")
		if !ok {
			return nil, p.errMalformed("Missing \"%s\" after array dimensions.", "]")
		}
		p.s = rest
		lower, upper, both := strings.Cut(inside, ":")
		if !both {
			lower, upper = "1", inside
		}
		lo, err1 := strconv.ParseInt(lower, 10, 32)
		up, err2 := strconv.ParseInt(upper, 10, 32)
		if err1 != nil || err2 != nil {
			return nil, p.errMalformed("\"[\" must introduce explicitly-specified array dimensions.")
		}
		if up < lo {
			return nil, dberr.New(dberr.ArraySubscriptError, "upper bound cannot be less than lower bound")
		}
		if up-lo+1 > maxArrayLen || up == 1<<31-1 {
			return nil, errArraySize()
		}
		dims = append(dims, Dim{Len: int32(up - lo + 1), Lower: int32(lo)})
	}
	if dims == nil {
		return nil, nil
	}
	if !strings.HasPrefix(p.s, "=") {
		return nil, p.errMalformed("Missing \"%s\" after array dimensions.", "=")
	}
	p.s = p.s[1:]
	p.skipBlanks()
	return dims, nil
}

// parseLevel parses the members of one pair of braces. It starts after the opening brace and consumes
// the closing one.
func (p *arrayParser) parseLevel(depth int) (n int, err error) {
	if depth > maxArrayDims {
		return 0, errArrayDims(depth)
	}
	if len(p.dims) < depth {
		p.dims = append(p.dims, -1)
	}
	first, nested := true, false
	for {
		p.skipBlanks()
		if p.s == "" {
			return 0, p.errMalformed("Unexpected end of input.")
		}
		switch c := p.s[0]; {
		case c == '}' && first && depth == 1:
			p.s = p.s[1:]
			return 0, nil
		case c == '}' || c == ',':
			return 0, p.errUnexpected(c)
		case c == '{':
			if !first && !nested {
				return 0, p.errUnexpected(c)
			}
			nested = true
			p.s = p.s[1:]
			if _, err := p.parseLevel(depth + 1); err != nil {
				return 0, err
			}
		case nested:
			return 0, p.errMalformed("Unexpected array element.")
		default:
			if err := p.parseElement(depth); err != nil {
				return 0, err
			}
		}
		first = false
		n++
		if n > maxArrayLen {
			return 0, errArraySize()
		}
		closed, err := p.parseDelimiter()
		if err != nil {
			return 0, err
		}
		if closed {
			return n, p.checkLevelLength(depth, n)
		}
	}
}

// parseDelimiter consumes the comma or closing brace after a member.
func (p *arrayParser) parseDelimiter() (closed bool, err error) {
	p.skipBlanks()
	if p.s == "" {
		return false, p.errMalformed("Unexpected end of input.")
	}
	c := p.s[0]
	switch c {
	case ',', '}':
		p.s = p.s[1:]
		return c == '}', nil
	case '{', '\\':
		return false, p.errUnexpected(c)
	}
	return false, p.errMalformed("Unexpected array element.")
}

// checkLevelLength checks that all sub-arrays at a depth have the same length.
func (p *arrayParser) checkLevelLength(depth, n int) error {
	switch p.dims[depth-1] {
	case -1:
		p.dims[depth-1] = n
	case n:
	default:
		return p.errMalformed("Multidimensional arrays must have sub-arrays with matching dimensions.")
	}
	return nil
}

// parseElement reads one element, quoted or not.
func (p *arrayParser) parseElement(depth int) error {
	if p.depth == 0 {
		p.depth = depth
	} else if p.depth != depth {
		return p.errMalformed("Multidimensional arrays must have sub-arrays with matching dimensions.")
	}
	text, quoted, err := p.parseElementText()
	if err != nil {
		return err
	}
	if !quoted && strings.EqualFold(text, "null") {
		return p.elems.Add(Value{})
	}
	v, err := Parse(p.elem, text, p.env)
	if err != nil {
		return err
	}
	return p.elems.Add(v)
}

func (p *arrayParser) parseElementText() (text string, quoted bool, err error) {
	if p.s[0] == '"' {
		var b []byte
		for i := 1; i < len(p.s); i++ {
			switch p.s[i] {
			case '"':
				p.s = p.s[i+1:]
				return string(b), true, nil
			case '\\':
				i++
				if i == len(p.s) {
					return "", false, p.errMalformed("Unexpected end of input.")
				}
			}
			b = append(b, p.s[i])
		}
		return "", false, p.errMalformed("Unexpected end of input.")
	}
	var b []byte
	keep := 0 // length of b without unescaped trailing blanks
	for i := 0; i < len(p.s); i++ {
		switch c := p.s[i]; c {
		case ',', '}':
			p.s = p.s[i:]
			return string(b[:keep]), quoted, nil
		case '{':
			return "", false, p.errUnexpected(c)
		case '"':
			return "", false, p.errMalformed("Unexpected array element.")
		case '\\':
			i++
			if i == len(p.s) {
				return "", false, p.errMalformed("Unexpected end of input.")
			}
			b = append(b, p.s[i])
			keep, quoted = len(b), true // an escaped element is never NULL
		default:
			b = append(b, c)
			if !ascii.IsBlank(c) {
				keep = len(b)
			}
		}
	}
	return "", false, p.errMalformed("Unexpected end of input.")
}

func appendArray(dst []byte, v Value, env *Env) []byte {
	a := viewArray(v)
	if a.n == 0 {
		return append(dst, "{}"...)
	}
	for d := range a.ndim {
		if a.dim(d).Lower == 1 {
			continue
		}
		// If any lower bound is not 1, all bounds are printed.
		for d := range a.ndim {
			dim := a.dim(d)
			dst = strconv.AppendInt(append(dst, '['), int64(dim.Lower), 10)
			dst = strconv.AppendInt(append(dst, ':'), int64(dim.Lower)+int64(dim.Len)-1, 10)
			dst = append(dst, ']')
		}
		dst = append(dst, '=')
		break
	}
	return a.appendLevel(dst, 0, 0, a.n, env)
}

// appendLevel appends n elements, starting at index at, as dimension d.
func (a *arrayView) appendLevel(dst []byte, d, at, n int, env *Env) []byte {
	dst = append(dst, '{')
	step := n / int(a.dim(d).Len)
	for i := at; i < at+n; i += step {
		if i > at {
			dst = append(dst, ',')
		}
		switch {
		case d+1 < a.ndim:
			dst = a.appendLevel(dst, d+1, i, step, env)
		case a.isNull(i):
			dst = append(dst, "NULL"...)
		default:
			start := len(dst)
			dst = quoteFrom(AppendText(dst, a.at(i), env), start, arrayNeedsQuotes)
		}
	}
	return append(dst, '}')
}

func arrayNeedsQuotes(b []byte) bool {
	if len(b) == 0 || len(b) == 4 && strings.EqualFold(string(b), "null") {
		return true
	}
	for _, c := range b {
		if c == '"' || c == '\\' || c == '{' || c == '}' || c == ',' || ascii.IsBlank(c) {
			return true
		}
	}
	return false
}

// quoteFrom quotes dst[start:] if it needs quotes.
func quoteFrom(dst []byte, start int, needs func([]byte) bool) []byte {
	if !needs(dst[start:]) {
		return dst
	}
	text := string(dst[start:])
	dst = append(dst[:start], '"')
	for i := range len(text) {
		if text[i] == '"' || text[i] == '\\' {
			dst = append(dst, '\\')
		}
		dst = append(dst, text[i])
	}
	return append(dst, '"')
}
