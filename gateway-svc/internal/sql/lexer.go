package sql

import (
	"math"
	"strings"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/planmem"
	"nodedb.internal/services/base/dberr"
)

// maxName is the maximum length of an identifier, in bytes. Longer identifiers are truncated.
const maxName = 63

// lexer splits a text into tokens. Invalid input becomes a final tError token instead of an
// immediate error, so that the parser can report an earlier syntax error first.
type lexer struct {
	text string
	pos  int
	err  *dberr.Error
}

// Character classes.
const (
	cSpace = 1 << iota
	cIdentStart
	cIdentPart
	cDigit
	cOp
	cSelf
	cUpper
)

var classes = func() (c [256]uint8) {
	for i := range 256 {
		b := byte(i)
		switch {
		case b >= 'a' && b <= 'z', b == '_', b >= 0x80:
			c[i] = cIdentStart | cIdentPart
		case b >= 'A' && b <= 'Z':
			c[i] = cIdentStart | cIdentPart | cUpper
		case b >= '0' && b <= '9':
			c[i] = cDigit | cIdentPart
		case b == '$':
			c[i] = cIdentPart
		case strings.IndexByte(" \t\n\r\f", b) >= 0:
			c[i] = cSpace
		}
		if strings.IndexByte("~!@#^&|`?+-*/%<>=", b) >= 0 {
			c[i] |= cOp
		}
		if strings.IndexByte(",()[].;:+-*/%^<>=", b) >= 0 {
			c[i] |= cSelf
		}
	}
	return c
}()

func (l *lexer) byteAt(i int) byte {
	if i < len(l.text) {
		return l.text[i]
	}
	return 0
}

// scanStatement appends the tokens of one statement to toks. The last token is the semicolon or the end
// of the text. It stops early if meter returns an error.
func (l *lexer) scanStatement(toks []token, meter *planmem.Meter) ([]token, error) {
	for {
		toks = append(toks, token{})
		t := &toks[len(toks)-1]
		l.next(t)
		if err := meter.Add(planmem.TokenSize); err != nil || t.kind == ';' || t.kind == tEOF || t.kind == tError {
			return toks, err
		}
	}
}

// fail turns t into an error token for the bytes [start, end). It appends PostgreSQL's "at or near"
// suffix to the message.
func (l *lexer) fail(t *token, start, end int, c dberr.Code, message string) {
	l.failPlain(t, start, c, message+atOrNearSuffix(l.text, start, end))
}

func (l *lexer) failPlain(t *token, start int, c dberr.Code, message string) *dberr.Error {
	l.err = dberr.New(c, "%s", message).At(charPos(l.text, start))
	t.kind, t.start, t.end = tError, int32(start), int32(len(l.text))
	l.pos = len(l.text)
	return l.err
}

// atOrNearSuffix returns the "at or near" suffix for an error about text[start:end].
func atOrNearSuffix(text string, start, end int) string {
	if start >= len(text) {
		return " at end of input"
	}
	return ` at or near "` + text[start:end] + `"`
}

// charPos converts a byte offset to a 1-based character position.
func charPos(text string, off int) int {
	return utf8.RuneCountInString(text[:min(off, len(text))]) + 1
}

// next reads one token.
func (l *lexer) next(t *token) {
	if !l.skipSpace(t) {
		return
	}
	start := l.pos
	t.start = int32(start)
	if start >= len(l.text) {
		t.kind, t.end = tEOF, int32(start)
		return
	}
	b := l.text[start]
	switch class := classes[b]; {
	case class&cIdentStart != 0:
		l.scanWord(t, b)
	case class&cDigit != 0:
		l.scanNumber(t)
	case b == '\'':
		l.scanQuotedString(t, start, start)
	case b == '"':
		if s, ok := l.scanQuotedIdentifier(t, start, start+1); ok {
			t.kind, t.quoted, t.str = tIdent, true, truncateName(s)
		}
	case b == '$':
		l.scanDollar(t)
	case b == '.':
		switch c := l.byteAt(start + 1); {
		case classes[c]&cDigit != 0 && start+1 < len(l.text):
			l.scanNumber(t)
		case c == '.':
			t.kind, l.pos = tDotDot, start+2
		default:
			t.kind, l.pos = '.', start+1
		}
	case b == ':':
		switch l.byteAt(start + 1) {
		case ':':
			t.kind, l.pos = tTypecast, start+2
		case '=':
			t.kind, l.pos = tColonEquals, start+2
		default:
			t.kind, l.pos = ':', start+1
		}
	case class&cOp != 0:
		l.scanOperator(t)
	default: // one of , ( ) [ ] ; or a character that the grammar does not use
		t.kind, l.pos = kind(b), start+1
	}
	if t.kind != tError {
		t.end = int32(l.pos)
	}
}

// skipSpace skips white space and comments. It returns false for an unterminated comment.
func (l *lexer) skipSpace(t *token) bool {
	for l.pos < len(l.text) {
		switch b := l.text[l.pos]; {
		case classes[b]&cSpace != 0:
			l.pos++
		case b == '-' && l.byteAt(l.pos+1) == '-':
			l.skipLine()
		case b == '/' && l.byteAt(l.pos+1) == '*':
			start, depth := l.pos, 1
			l.pos += 2
			for depth > 0 {
				switch {
				case l.pos >= len(l.text):
					l.fail(t, start, len(l.text), dberr.SyntaxError, "unterminated /* comment")
					return false
				case l.text[l.pos] == '*' && l.byteAt(l.pos+1) == '/':
					depth--
					l.pos += 2
				case l.text[l.pos] == '/' && l.byteAt(l.pos+1) == '*':
					depth++
					l.pos += 2
				default:
					l.pos++
				}
			}
		default:
			return true
		}
	}
	return true
}

// skipLine skips the rest of the line.
func (l *lexer) skipLine() {
	if i := strings.IndexAny(l.text[l.pos:], "\r\n"); i >= 0 {
		l.pos += i
		return
	}
	l.pos = len(l.text)
}

// scanWord reads a keyword, an identifier, or a string with a prefix letter such as E'...'.
func (l *lexer) scanWord(t *token, first byte) {
	start := l.pos
	if next := l.byteAt(start + 1); next == '\'' {
		switch first {
		case 'e', 'E':
			l.scanQuotedString(t, start, start+1)
			return
		case 'b', 'B', 'x', 'X':
			l.scanBitString(t, first|0x20)
			return
		case 'n', 'N':
			// Return only the prefix. The string is the next token.
			t.kind, t.str, l.pos = kwNchar, "nchar", start+1
			return
		}
	} else if next == '&' && first|0x20 == 'u' {
		switch l.byteAt(start + 2) {
		case '\'':
			l.unicodeString(t)
			return
		case '"':
			l.unicodeName(t)
			return
		}
	}
	i := start
	folded := classes[first]
	for i++; i < len(l.text); i++ {
		c := classes[l.text[i]]
		if c&cIdentPart == 0 {
			break
		}
		folded |= c
	}
	l.pos = i
	s := l.text[start:i]
	if folded&cUpper != 0 {
		s = lowerASCII(s)
	}
	t.kind = lookupKeyword(s)
	if t.kind == tIdent {
		t.str = truncateName(s)
	} else {
		t.str = keywords[t.kind-firstKeyword].word
	}
}

// lowerASCII converts ASCII letters to lower case and leaves other characters unchanged.
func lowerASCII(s string) string {
	var buf [maxName]byte
	if len(s) > len(buf) {
		return strings.Map(func(r rune) rune {
			if r >= 'A' && r <= 'Z' {
				r += 'a' - 'A'
			}
			return r
		}, s)
	}
	for i := range len(s) {
		b := s[i]
		if classes[b]&cUpper != 0 {
			b += 'a' - 'A'
		}
		buf[i] = b
	}
	if len(s) <= maxKeyword {
		if k := lookupKeyword(string(buf[:len(s)])); k != tIdent {
			return keywords[k-firstKeyword].word
		}
	}
	return string(buf[:len(s)])
}

// truncateName truncates a name to at most maxName bytes, at a character boundary.
func truncateName(s string) string {
	if len(s) <= maxName {
		return s
	}
	n := maxName
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// wordEnd returns the end offset of the word that contains offset i.
func (l *lexer) wordEnd(i int) int {
	for i < len(l.text) && classes[l.text[i]]&cIdentPart != 0 {
		i++
	}
	return i
}

// scanNumber reads an integer or a decimal number.
func (l *lexer) scanNumber(t *token) {
	start, i := l.pos, l.pos
	digits := func() {
		for i < len(l.text) && classes[l.text[i]]&cDigit != 0 {
			i++
		}
	}
	digits()
	integer := true
	if l.byteAt(i) == '.' && l.byteAt(i+1) != '.' {
		integer = false
		i++
		digits()
	}
	if e := l.byteAt(i); e == 'e' || e == 'E' {
		j := i + 1
		if s := l.byteAt(j); s == '+' || s == '-' {
			j++
		}
		if j < len(l.text) && classes[l.text[j]]&cDigit != 0 {
			integer = false
			i = j
			digits()
		} else if j > i+1 {
			l.fail(t, start, j, dberr.SyntaxError, "trailing junk after numeric literal")
			return
		}
	}
	if i < len(l.text) && classes[l.text[i]]&cIdentStart != 0 {
		l.fail(t, start, l.wordEnd(i), dberr.SyntaxError, "trailing junk after numeric literal")
		return
	}
	l.pos = i
	t.kind, t.str = tNumeric, l.text[start:i]
	if !integer {
		return
	}
	n := int64(0)
	for _, d := range []byte(t.str) {
		if n = n*10 + int64(d-'0'); n > math.MaxInt32 {
			return
		}
	}
	t.kind, t.num = tInt, int32(n)
}

// scanDollar reads $1 or a $tag$ string.
func (l *lexer) scanDollar(t *token) {
	start := l.pos
	i := start + 1
	if classes[l.byteAt(i)]&cDigit != 0 && i < len(l.text) {
		n := int64(0)
		for ; i < len(l.text) && classes[l.text[i]]&cDigit != 0; i++ {
			n = min(n*10+int64(l.text[i]-'0'), math.MaxInt32)
		}
		if i < len(l.text) && classes[l.text[i]]&cIdentStart != 0 {
			l.fail(t, start, l.wordEnd(i), dberr.SyntaxError, "trailing junk after parameter")
			return
		}
		t.kind, t.num, l.pos = tParam, int32(n), i
		return
	}
	if i < len(l.text) && classes[l.text[i]]&cIdentStart != 0 {
		for i++; i < len(l.text) && classes[l.text[i]]&(cIdentStart|cDigit) != 0; i++ {
		}
	}
	if l.byteAt(i) != '$' {
		t.kind, l.pos = '$', start+1
		return
	}
	i++
	tag := l.text[start:i]
	n := strings.Index(l.text[i:], tag)
	if n < 0 {
		l.fail(t, start, len(l.text), dberr.SyntaxError, "unterminated dollar-quoted string")
		return
	}
	t.kind, t.str = tString, l.text[i:i+n]
	l.pos = i + n + len(tag)
}

// scanOperator reads an operator by PostgreSQL's rules. An operator ends before a comment, and it can
// end in + or - only if it contains one of ~ ! @ # % ^ & | ` ?.
func (l *lexer) scanOperator(t *token) {
	start, i := l.pos, l.pos
	free := false
	for ; i < len(l.text) && classes[l.text[i]]&cOp != 0; i++ {
		b := l.text[i]
		if i > start && (b == '-' && l.byteAt(i+1) == '-' || b == '/' && l.byteAt(i+1) == '*') {
			break
		}
		free = free || strings.IndexByte("~!@#^&|`?%", b) >= 0
	}
	if !free {
		for i > start+1 && (l.text[i-1] == '+' || l.text[i-1] == '-') {
			i--
		}
	}
	s := l.text[start:i]
	l.pos = i
	switch {
	case len(s) == 1 && classes[s[0]]&cSelf != 0:
		t.kind = kind(s[0])
	case s == "=>":
		t.kind = tEqualsGreater
	case s == "<=":
		t.kind = tLessEquals
	case s == ">=":
		t.kind = tGreaterEquals
	case s == "<>", s == "!=":
		t.kind, s = tNotEquals, "<>"
	case len(s) > maxName:
		l.fail(t, start, i, dberr.SyntaxError, "operator too long")
		return
	default:
		t.kind = tOp
	}
	t.str = s
}
