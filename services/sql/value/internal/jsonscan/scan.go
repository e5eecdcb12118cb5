// Package jsonscan parses JSON text. It rejects the same input as PostgreSQL, with the same error
// messages. It builds nothing itself, but passes the parts of the document to a Sink.
package jsonscan

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// jsonToken is the type of a scanned token.
type jsonToken byte

const (
	jsonEnd jsonToken = iota
	jsonString
	jsonNumber
	jsonTrue
	jsonFalse
	jsonNull
	jsonOpenObject
	jsonCloseObject
	jsonOpenArray
	jsonCloseArray
	jsonComma
	jsonColon
)

// jsonScanner tokenizes JSON text. Like PostgreSQL's scanner, it stays one token ahead of the
// parser, so that both report the same error first.
type jsonScanner struct {
	s          string
	start, pos int // the current token
	tok        jsonToken
	decode     bool   // decode strings instead of only validating them
	str        string // the current string, decoded
	buf        []byte
	depth      int
}

func jsonBlank(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '\r' }

func jsonWordChar(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' || c >= 0x80
}

// next scans the next token.
func (p *jsonScanner) next() error {
	i := p.pos
	for i < len(p.s) && jsonBlank(p.s[i]) {
		i++
	}
	p.start = i
	if i >= len(p.s) {
		p.pos, p.tok = i, jsonEnd
		return nil
	}
	p.pos = i + 1
	switch c := p.s[i]; c {
	case '{':
		p.tok = jsonOpenObject
	case '}':
		p.tok = jsonCloseObject
	case '[':
		p.tok = jsonOpenArray
	case ']':
		p.tok = jsonCloseArray
	case ',':
		p.tok = jsonComma
	case ':':
		p.tok = jsonColon
	case '"':
		p.tok = jsonString
		return p.scanString()
	default:
		if c == '-' || c >= '0' && c <= '9' {
			return p.scanNumber()
		}
		return p.scanWord()
	}
	return nil
}

func (p *jsonScanner) scanWord() error {
	i := p.start
	for i < len(p.s) && jsonWordChar(p.s[i]) {
		i++
	}
	if i == p.start {
		i++
	}
	p.pos = i
	switch p.tokenText() {
	case "true":
		p.tok = jsonTrue
	case "false":
		p.tok = jsonFalse
	case "null":
		p.tok = jsonNull
	default:
		return p.badToken()
	}
	return nil
}

func (p *jsonScanner) scanNumber() error {
	p.tok = jsonNumber
	i, ok := p.start, true
	digits := func() {
		from := i
		for i < len(p.s) && ascii.IsDigit(p.s[i]) {
			i++
		}
		ok = ok && i > from
	}
	if p.s[i] == '-' {
		i++
	}
	if i < len(p.s) && p.s[i] == '0' {
		i++
	} else {
		digits()
	}
	if i < len(p.s) && p.s[i] == '.' {
		i++
		digits()
	}
	if i < len(p.s) && (p.s[i] == 'e' || p.s[i] == 'E') {
		i++
		if i < len(p.s) && (p.s[i] == '+' || p.s[i] == '-') {
			i++
		}
		digits()
	}
	for i < len(p.s) && jsonWordChar(p.s[i]) {
		i, ok = i+1, false
	}
	p.pos = i
	if !ok {
		return p.badToken()
	}
	return nil
}

// scanString scans a string after its opening quote. If the string has no escapes, the result
// aliases the input.
func (p *jsonScanner) scanString() error {
	i := p.start + 1
	for i < len(p.s) && p.s[i] != '"' && p.s[i] != '\\' && p.s[i] >= 0x20 {
		i++
	}
	if i < len(p.s) && p.s[i] == '"' {
		p.str, p.pos = p.s[p.start+1:i], i+1
		return nil
	}
	p.buf = append(p.buf[:0], p.s[p.start+1:i]...)
	high := rune(0) // a high surrogate waiting for its low surrogate
	for {
		if i >= len(p.s) {
			p.pos = i
			return p.badToken()
		}
		c := p.s[i]
		switch {
		case c < 0x20:
			p.pos = i
			return errJSON("Character with value 0x%02x must be escaped.", c)
		case c == '\\':
			var err error
			if i, high, err = p.scanEscape(i+1, high); err != nil {
				return err
			}
			continue
		}
		if high != 0 {
			return errJSON("Unicode low surrogate must follow a high surrogate.")
		}
		if c == '"' {
			p.pos = i + 1
			if p.decode {
				p.str = string(p.buf)
			}
			return nil
		}
		p.buf = append(p.buf, c)
		i++
	}
}

// scanEscape reads what follows a backslash.
func (p *jsonScanner) scanEscape(i int, high rune) (int, rune, error) {
	if i >= len(p.s) {
		p.pos = i
		return 0, 0, p.badToken()
	}
	if p.s[i] == 'u' {
		return p.scanUnicodeEscape(i+1, high)
	}
	if high != 0 {
		return 0, 0, errJSON("Unicode low surrogate must follow a high surrogate.")
	}
	at := strings.IndexByte(`"\/bfnrt`, p.s[i])
	if at < 0 {
		_, n := utf8.DecodeRuneInString(p.s[i:])
		return 0, 0, errJSON(`Escape sequence "\%s" is invalid.`, p.s[i:i+n])
	}
	p.buf = append(p.buf, "\"\\/\b\f\n\r\t"[at])
	return i + 1, 0, nil
}

// scanUnicodeEscape reads the four digits of \u.
func (p *jsonScanner) scanUnicodeEscape(i int, high rune) (int, rune, error) {
	r := rune(0)
	for range 4 {
		if i >= len(p.s) {
			p.pos = i
			return 0, 0, p.badToken()
		}
		d := ascii.HexDigit(p.s[i])
		if d < 0 {
			return 0, 0, errJSON(`"\u" must be followed by four hexadecimal digits.`)
		}
		r = r<<4 | rune(d)
		i++
	}
	if !p.decode {
		return i, 0, nil
	}
	switch {
	case r >= 0xd800 && r < 0xdc00:
		if high != 0 {
			return 0, 0, errJSON("Unicode high surrogate must not follow a high surrogate.")
		}
		return i, r, nil
	case r >= 0xdc00 && r < 0xe000:
		if high == 0 {
			return 0, 0, errJSON("Unicode low surrogate must follow a high surrogate.")
		}
		r = 0x10000 + (high-0xd800)<<10 + (r - 0xdc00)
	case high != 0:
		return 0, 0, errJSON("Unicode low surrogate must follow a high surrogate.")
	case r == 0:
		return 0, 0, dberr.New(dberr.UntranslatableCharacter, "unsupported Unicode escape sequence").
			WithDetail(`\u0000 cannot be converted to text.`)
	}
	p.buf = utf8.AppendRune(p.buf, r)
	return i, 0, nil
}

// tokenText returns the source text of the current token.
func (p *jsonScanner) tokenText() string { return p.s[p.start:p.pos] }

func errJSON(format string, args ...any) error {
	return dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type json").
		WithDetail("%s", fmt.Sprintf(format, args...))
}

func (p *jsonScanner) badToken() error { return errJSON(`Token "%s" is invalid.`, p.tokenText()) }

// errUnexpected returns the error for finding the current token instead of want.
func (p *jsonScanner) errUnexpected(want string) error {
	if p.tok == jsonEnd {
		return errJSON("The input string ended unexpectedly.")
	}
	return errJSON(`Expected %s, but found "%s".`, want, p.tokenText())
}

// expect consumes the current token, or returns an error if it is not tok.
func (p *jsonScanner) expect(tok jsonToken, want string) error {
	if p.tok != tok {
		return p.errUnexpected(want)
	}
	return p.next()
}

// Sink receives the parts of a document.
type Sink interface {
	BeginObject()
	BeginArray()
	End()
	Key(k string)
	Null()
	Bool(b bool)
	Str(s string)
	Numeral(text string) error
	// Err is called before each value. An error ends the scan.
	Err() error
}

// noSink discards everything. It is used for validation.
type noSink struct{}

func (noSink) BeginObject()         {}
func (noSink) BeginArray()          {}
func (noSink) End()                 {}
func (noSink) Key(string)           {}
func (noSink) Null()                {}
func (noSink) Bool(bool)            {}
func (noSink) Str(string)           {}
func (noSink) Numeral(string) error { return nil }
func (noSink) Err() error           { return nil }

// Check returns an error if s is not valid JSON.
func Check(s string) error { return parseJSON(s, noSink{}, false) }

// Scan parses the JSON text s and passes its parts to sink.
func Scan(s string, sink Sink) error { return parseJSON(s, sink, true) }

func parseJSON(s string, sink Sink, decode bool) error {
	p := jsonScanner{s: s, decode: decode}
	if err := p.next(); err != nil {
		return err
	}
	if err := p.parseValue(sink); err != nil {
		return err
	}
	if p.tok != jsonEnd {
		return p.errUnexpected("end of input")
	}
	return nil
}

func (p *jsonScanner) parseValue(sink Sink) error {
	if err := sink.Err(); err != nil {
		return err
	}
	switch p.tok {
	case jsonOpenObject, jsonOpenArray:
		if p.depth++; p.depth > MaxDepth {
			return ErrDepth()
		}
		var err error
		if p.tok == jsonOpenObject {
			err = p.parseObject(sink)
		} else {
			err = p.parseArray(sink)
		}
		p.depth--
		return err
	case jsonString:
		sink.Str(p.str)
	case jsonNumber:
		if err := sink.Numeral(p.tokenText()); err != nil {
			return err
		}
	case jsonTrue, jsonFalse:
		sink.Bool(p.tok == jsonTrue)
	case jsonNull:
		sink.Null()
	default:
		return p.errUnexpected("JSON value")
	}
	return p.next()
}

func (p *jsonScanner) parseObject(sink Sink) error {
	sink.BeginObject()
	if err := p.next(); err != nil {
		return err
	}
	switch p.tok {
	case jsonString:
		for {
			if p.tok != jsonString {
				return p.errUnexpected("string")
			}
			sink.Key(p.str)
			if err := p.next(); err != nil {
				return err
			}
			if err := p.expect(jsonColon, `":"`); err != nil {
				return err
			}
			if err := p.parseValue(sink); err != nil {
				return err
			}
			if p.tok != jsonComma {
				break
			}
			if err := p.next(); err != nil {
				return err
			}
		}
	case jsonCloseObject:
	default:
		return p.errUnexpected(`string or "}"`)
	}
	sink.End()
	return p.expect(jsonCloseObject, `"," or "}"`)
}

func (p *jsonScanner) parseArray(sink Sink) error {
	sink.BeginArray()
	if err := p.next(); err != nil {
		return err
	}
	if p.tok != jsonCloseArray {
		for {
			if err := p.parseValue(sink); err != nil {
				return err
			}
			if p.tok != jsonComma {
				break
			}
			if err := p.next(); err != nil {
				return err
			}
		}
	}
	sink.End()
	return p.expect(jsonCloseArray, `"," or "]"`)
}

// MaxDepth limits nesting, which bounds the depth of recursion over a document.
const MaxDepth = 5000

// ErrDepth returns the error for nesting deeper than MaxDepth.
func ErrDepth() error {
	return dberr.New(dberr.StatementTooComplex, "stack depth limit exceeded")
}
