package sql

import (
	"strings"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
)

// stringContinuation reports whether the string that ends at offset end is continued, and returns
// the offset of the next opening quote. The two parts must be separated by white space that
// contains a line break, and may be separated by comments.
func (l *lexer) stringContinuation(end int) (int, bool) {
	newline := false
	for i := end; i < len(l.text); i++ {
		switch b := l.text[i]; {
		case b == '\n' || b == '\r':
			newline = true
		case classes[b]&cSpace != 0:
		case b == '-' && l.byteAt(i+1) == '-':
			n := strings.IndexAny(l.text[i:], "\r\n")
			if n < 0 {
				return 0, false
			}
			i += n - 1
		case b == '\'':
			return i, newline
		default:
			return 0, false
		}
	}
	return 0, false
}

// scanQuotedString reads a string whose opening quote is at offset open. If open is greater than start, the
// string has an E prefix and may contain escapes.
func (l *lexer) scanQuotedString(t *token, start, open int) {
	escapes := open > start
	i := open + 1
	// The common case needs no copy.
	if !escapes {
		if n := strings.IndexByte(l.text[i:], '\''); n >= 0 && l.byteAt(i+n+1) != '\'' {
			end := i + n + 1
			if _, more := l.stringContinuation(end); !more {
				t.kind, t.str, l.pos = tString, l.text[i:i+n], end
				return
			}
		}
	}
	var buf []byte
	for {
		if i >= len(l.text) {
			l.fail(t, start, len(l.text), dberr.SyntaxError, "unterminated quoted string")
			return
		}
		switch b := l.text[i]; {
		case b == '\'' && l.byteAt(i+1) == '\'':
			buf = append(buf, '\'')
			i += 2
		case b == '\'':
			next, more := l.stringContinuation(i + 1)
			if !more {
				l.pos = i + 1
				if !utf8.Valid(buf) {
					l.failPlain(t, start, dberr.CharacterNotInRepertoire, invalidUTF8(buf))
					l.err.Position = 0
					return
				}
				t.kind, t.str = tString, string(buf)
				return
			}
			i = next + 1
		case b == '\\' && escapes:
			var ok bool
			if buf, i, ok = l.scanEscape(t, start, buf, i); !ok {
				return
			}
		default:
			buf = append(buf, b)
			i++
		}
	}
}

func invalidUTF8(b []byte) string {
	const digits = "0123456789abcdef"
	for i := 0; i < len(b); {
		r, n := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && n <= 1 {
			var s strings.Builder
			s.WriteString(`invalid byte sequence for encoding "UTF8":`)
			want := 1
			switch c := b[i]; {
			case c >= 0xf0 && c < 0xf8:
				want = 4
			case c >= 0xe0 && c < 0xf0:
				want = 3
			case c >= 0xc0 && c < 0xe0:
				want = 2
			}
			for j := i; j < len(b) && j < i+want; j++ {
				s.WriteString(" 0x")
				s.WriteByte(digits[b[j]>>4])
				s.WriteByte(digits[b[j]&15])
			}
			return s.String()
		}
		i += n
	}
	return `invalid byte sequence for encoding "UTF8"`
}

// scanEscape reads the backslash escape at offset i of an E'...' string.
func (l *lexer) scanEscape(t *token, start int, buf []byte, i int) ([]byte, int, bool) {
	if i+1 >= len(l.text) {
		l.fail(t, start, len(l.text), dberr.SyntaxError, "unterminated quoted string")
		return nil, 0, false
	}
	switch c := l.text[i+1]; c {
	case 'b':
		return append(buf, '\b'), i + 2, true
	case 'f':
		return append(buf, '\f'), i + 2, true
	case 'n':
		return append(buf, '\n'), i + 2, true
	case 'r':
		return append(buf, '\r'), i + 2, true
	case 't':
		return append(buf, '\t'), i + 2, true
	case '0', '1', '2', '3', '4', '5', '6', '7':
		n, j := 0, i+1
		for ; j < i+4 && l.byteAt(j) >= '0' && l.byteAt(j) <= '7'; j++ {
			n = n*8 + int(l.text[j]-'0')
		}
		return l.byteEscape(t, start, buf, byte(n), j)
	case 'x':
		n, j := 0, i+2
		for ; j < i+4 && hexDigit(l.byteAt(j)) >= 0; j++ {
			n = n*16 + hexDigit(l.text[j])
		}
		if j == i+2 {
			return append(buf, 'x'), j, true
		}
		return l.byteEscape(t, start, buf, byte(n), j)
	case 'u', 'U':
		return l.unicodeEscape(t, start, buf, i)
	default:
		_, n := utf8.DecodeRuneInString(l.text[i+1:])
		return append(buf, l.text[i+1:i+1+n]...), i + 1 + n, true
	}
}

func (l *lexer) byteEscape(t *token, start int, buf []byte, b byte, next int) ([]byte, int, bool) {
	if b == 0 {
		l.failPlain(t, start, dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "UTF8": 0x00`)
		l.err.Position = 0
		return nil, 0, false
	}
	return append(buf, b), next, true
}

// unicodeEscape reads \uXXXX or \UXXXXXXXX, surrogate pairs included.
func (l *lexer) unicodeEscape(t *token, start int, buf []byte, i int) ([]byte, int, bool) {
	hex := func(at int) (rune, int) {
		n := 4
		if l.byteAt(at+1) == 'U' {
			n = 8
		}
		r := rune(0)
		for j := at + 2; j < at+2+n; j++ {
			d := hexDigit(l.byteAt(j))
			if d < 0 {
				return -1, 0
			}
			r = r<<4 | rune(d)
		}
		return r, at + 2 + n
	}
	r, next := hex(i)
	if next == 0 {
		e := l.failPlain(t, i, dberr.InvalidEscapeSequence, "invalid Unicode escape")
		l.err = e.WithHint(`Unicode escapes must be \uXXXX or \UXXXXXXXX.`)
		return nil, 0, false
	}
	bad := func(at, end int) ([]byte, int, bool) {
		l.fail(t, at, end, dberr.SyntaxError, "invalid Unicode surrogate pair")
		return nil, 0, false
	}
	switch {
	case r >= 0xd800 && r < 0xdc00:
		if l.byteAt(next) != '\\' || l.byteAt(next+1)|0x20 != 'u' {
			return bad(next, min(next+1, len(l.text)))
		}
		low, after := hex(next)
		if after == 0 {
			e := l.failPlain(t, next, dberr.InvalidEscapeSequence, "invalid Unicode escape")
			l.err = e.WithHint(`Unicode escapes must be \uXXXX or \UXXXXXXXX.`)
			return nil, 0, false
		}
		if low < 0xdc00 || low > 0xdfff {
			return bad(next, after)
		}
		r, next = 0x10000+(r-0xd800)<<10+(low-0xdc00), after
	case r >= 0xdc00 && r < 0xe000:
		return bad(i, next)
	case r <= 0 || r > utf8.MaxRune:
		l.fail(t, i, next, dberr.SyntaxError, "invalid Unicode escape value")
		return nil, 0, false
	}
	return utf8.AppendRune(buf, r), next, true
}

func hexDigit(b byte) int {
	switch {
	case b >= '0' && b <= '9':
		return int(b - '0')
	case b >= 'a' && b <= 'f':
		return int(b-'a') + 10
	case b >= 'A' && b <= 'F':
		return int(b-'A') + 10
	}
	return -1
}

// scanBitString reads B'...' or X'...'. The digits are validated later, by the type's input function.
func (l *lexer) scanBitString(t *token, letter byte) {
	start, i := l.pos, l.pos+2
	var buf []byte
	for {
		n := strings.IndexByte(l.text[i:], '\'')
		if n < 0 {
			what := "unterminated bit string literal"
			if letter == 'x' {
				what = "unterminated hexadecimal string literal"
			}
			l.fail(t, start, len(l.text), dberr.SyntaxError, what)
			return
		}
		buf = append(buf, l.text[i:i+n]...)
		i += n + 1
		next, more := l.stringContinuation(i)
		if !more {
			break
		}
		i = next + 1
	}
	t.kind, t.str, l.pos = tBit, string(buf), i
	if letter == 'x' {
		t.kind = tHex
	}
}

// scanQuotedIdentifier reads the rest of a double-quoted identifier whose first character is at offset i.
func (l *lexer) scanQuotedIdentifier(t *token, start, i int) (string, bool) {
	open := i
	var buf []byte
	for {
		n := strings.IndexByte(l.text[i:], '"')
		if n < 0 {
			l.fail(t, start, len(l.text), dberr.SyntaxError, "unterminated quoted identifier")
			return "", false
		}
		if l.byteAt(i+n+1) == '"' {
			buf = append(buf, l.text[i:i+n+1]...)
			i += n + 2
			continue
		}
		l.pos = i + n + 1
		if l.pos == open+1 {
			l.fail(t, start, l.pos, dberr.SyntaxError, "zero-length delimited identifier")
			return "", false
		}
		if buf == nil {
			return l.text[i : i+n], true
		}
		return string(append(buf, l.text[i:i+n]...)), true
	}
}

// unicodeString reads U&'...' [UESCAPE 'c'].
func (l *lexer) unicodeString(t *token) {
	start := l.pos
	var body token
	l.scanQuotedString(&body, start+2, start+2)
	if body.kind == tError {
		*t = body
		if t.start == int32(start+2) {
			l.fail(t, start, len(l.text), dberr.SyntaxError, "unterminated quoted string")
		}
		return
	}
	l.resolveUnicodeEscapes(t, start, body.str, tString)
}

// unicodeName reads U&"..." [UESCAPE 'c'].
func (l *lexer) unicodeName(t *token) {
	start := l.pos
	s, ok := l.scanQuotedIdentifier(t, start, start+3)
	if !ok {
		return
	}
	l.resolveUnicodeEscapes(t, start, s, tIdent)
	if t.kind == tIdent {
		t.quoted, t.str = true, truncateName(t.str)
	}
}

// resolveUnicodeEscapes reads an optional UESCAPE clause and then resolves the Unicode escapes in s.
func (l *lexer) resolveUnicodeEscapes(t *token, start int, s string, k kind) {
	end := l.pos
	escape := byte('\\')
	var next token
	probe := lexer{text: l.text, pos: l.pos}
	if probe.next(&next); next.kind == kwUescape {
		probe.next(&next)
		if next.kind == tError {
			l.err, l.pos, *t = probe.err, probe.pos, next
			return
		}
		if next.kind != tString {
			l.fail(t, int(next.start), int(next.end), dberr.SyntaxError, "UESCAPE must be followed by a simple string literal")
			return
		}
		if len(next.str) != 1 || hexDigit(next.str[0]) >= 0 || strings.IndexByte("+'\"", next.str[0]) >= 0 ||
			classes[next.str[0]]&cSpace != 0 {
			l.fail(t, int(next.start), int(next.end), dberr.SyntaxError, "invalid Unicode escape character")
			return
		}
		escape = next.str[0]
		l.pos, end = probe.pos, probe.pos
	}
	if strings.IndexByte(s, escape) < 0 {
		t.kind, t.str, l.pos = k, s, end
		return
	}
	bodyAt := start + 3
	bad := func(at int, c dberr.Code, message string) *dberr.Error {
		return l.failPlain(t, bodyAt+at, c, message)
	}
	var buf []byte
	high := rune(0)
	for i := 0; i < len(s); {
		if s[i] != escape {
			if high != 0 {
				bad(i, dberr.SyntaxError, "invalid Unicode surrogate pair")
				return
			}
			buf = append(buf, s[i])
			i++
			continue
		}
		if i+1 < len(s) && s[i+1] == escape {
			if high != 0 {
				bad(i, dberr.SyntaxError, "invalid Unicode surrogate pair")
				return
			}
			buf = append(buf, escape)
			i += 2
			continue
		}
		from, n := i+1, 4
		if from < len(s) && s[from] == '+' {
			from, n = from+1, 6
		}
		r := rune(0)
		for j := from; j < from+n; j++ {
			d := -1
			if j < len(s) {
				d = hexDigit(s[j])
			}
			if d < 0 {
				e := bad(i, dberr.SyntaxError, "invalid Unicode escape")
				l.err = e.WithHint(`Unicode escapes must be \XXXX or \+XXXXXX.`)
				return
			}
			r = r<<4 | rune(d)
		}
		low := r >= 0xdc00 && r < 0xe000
		switch {
		case r == 0 || r > utf8.MaxRune:
			bad(i, dberr.SyntaxError, "invalid Unicode escape value")
			return
		case (high != 0) != low:
			bad(i, dberr.SyntaxError, "invalid Unicode surrogate pair")
			return
		case high != 0:
			buf = utf8.AppendRune(buf, 0x10000+(high-0xd800)<<10+(r-0xdc00))
			high = 0
		case r >= 0xd800 && r < 0xdc00:
			high = r
		default:
			buf = utf8.AppendRune(buf, r)
		}
		i = from + n
	}
	if high != 0 {
		bad(len(s), dberr.SyntaxError, "invalid Unicode surrogate pair")
		return
	}
	t.kind, t.str, l.pos = k, string(buf), end
}
