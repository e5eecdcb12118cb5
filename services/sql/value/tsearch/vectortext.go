package tsearch

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// IsSpace reports whether r separates words. As in the C library, spaces that forbid a line break
// do not.
func IsSpace(r rune) bool {
	return unicode.IsSpace(r) && r != 0x85 && r != 0xa0 && r != 0x2007 && r != 0x202f
}

// scanner reads the text form of a vector or a query.
type scanner struct {
	input, rest string
	typeName    string
}

func (s *scanner) errSyntax() error {
	return dberr.New(dberr.SyntaxError, "syntax error in %s: \"%s\"", s.typeName, s.input)
}

func (s *scanner) skipSpaces() { s.rest = strings.TrimLeftFunc(s.rest, IsSpace) }

func (s *scanner) atWordEnd() bool {
	r, _ := utf8.DecodeRuneInString(s.rest)
	return s.rest == "" || IsSpace(r)
}

// accept consumes c if it is the next byte.
func (s *scanner) accept(c byte) bool {
	if s.rest == "" || s.rest[0] != c {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// readNumber reads digits and saturates at 1<<30. It returns false if there are none.
func (s *scanner) readNumber() (n int, ok bool) {
	for ; s.rest != "" && ascii.IsDigit(s.rest[0]); s.rest = s.rest[1:] {
		n, ok = int(min(int64(n)*10+int64(s.rest[0]-'0'), 1<<30)), true
	}
	return n, ok
}

// readLexeme reads a quoted lexeme, or a bare one that ends before a space, a colon or a byte of
// delimiters. A colon that comes first belongs to the lexeme.
func (s *scanner) readLexeme(delimiters string) (string, error) {
	var word []byte
	quoted := s.accept('\'')
	for {
		switch {
		case quoted && s.rest == "":
			return "", s.errSyntax()
		case quoted && s.accept('\'') && !strings.HasPrefix(s.rest, "'"),
			!quoted && (s.atWordEnd() || s.rest[0] == ':' && word != nil || strings.IndexByte(delimiters, s.rest[0]) >= 0):
			if word == nil {
				return "", s.errSyntax()
			}
			return string(word), nil
		case s.accept('\\') && s.rest == "":
			return "", dberr.New(dberr.SyntaxError, "there is no escaped character: \"%s\"", s.input)
		}
		_, size := utf8.DecodeRuneInString(s.rest)
		word, s.rest = append(word, s.rest[:size]...), s.rest[size:]
	}
}

// ParseVector reads the text form of a tsvector, which must be valid UTF-8 without zero bytes.
func ParseVector(text string) (Vector, error) {
	s := scanner{input: text, rest: text, typeName: "tsvector"}
	var b VectorBuilder
	for s.skipSpaces(); s.rest != "" && b.Err() == nil; s.skipSpaces() {
		lexeme, err := s.readLexeme("")
		if err != nil {
			return "", err
		}
		if !s.accept(':') {
			b.Add(lexeme, 0)
			continue
		}
		for more := true; more; more = s.accept(',') {
			p, err := s.readPosition()
			if err != nil {
				return "", err
			}
			b.Add(lexeme, p)
		}
	}
	return b.Vector()
}

// readPosition reads a number and its weight, up to a comma or the end of the word.
func (s *scanner) readPosition() (Position, error) {
	number, ok := s.readNumber()
	if !ok {
		return 0, s.errSyntax()
	}
	if number == 0 {
		return 0, dberr.New(dberr.SyntaxError, "wrong position info in tsvector: \"%s\"", s.input)
	}
	weight := D
	for ; !s.atWordEnd() && s.rest[0] != ','; s.rest = s.rest[1:] {
		w, ok := WeightNamed(s.rest[0])
		switch {
		case ascii.IsDigit(s.rest[0]): // PostgreSQL ignores digits after a weight.
		case s.rest[0] == '*' && weight == D:
			weight = A
		case ok && weight == D:
			weight = w
		default:
			return 0, s.errSyntax()
		}
	}
	return NewPosition(number, weight), nil
}

// AppendText appends the vector's text form.
func (v Vector) AppendText(dst []byte) []byte {
	for i := range v.Len() {
		if i > 0 {
			dst = append(dst, ' ')
		}
		lexeme, positions := v.At(i)
		dst = appendQuoted(dst, lexeme)
		separator := byte(':')
		for j := range positions.Len() {
			p := positions.At(j)
			dst, separator = strconv.AppendInt(append(dst, separator), int64(p.Number()), 10), ','
			if p.Weight() != D {
				dst = append(dst, p.Weight().Letter())
			}
		}
	}
	return dst
}

func appendQuoted(dst []byte, lexeme string) []byte {
	dst = append(dst, '\'')
	for i := range len(lexeme) {
		if c := lexeme[i]; c == '\'' || c == '\\' {
			dst = append(dst, c)
		}
		dst = append(dst, lexeme[i])
	}
	return append(dst, '\'')
}
