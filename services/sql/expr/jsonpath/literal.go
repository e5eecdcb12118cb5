package jsonpath

import (
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// peek returns the next byte, or 0 at the end of the path.
func (k *pathParser) peek() byte {
	if k.i >= len(k.in) {
		return 0
	}
	return k.in[k.i]
}

// isKeyByte reports whether c may be part of a key without quotes.
func isKeyByte(c byte) bool {
	return c != 0 && strings.IndexByte("?%$.[]{}()|&!=<>@#,*:-+/\\\" \t\n\r\f", c) < 0
}

func (k *pathParser) skipDigits() {
	for k.peek() >= '0' && k.peek() <= '9' {
		k.i++
	}
}

// parseNumber reads a number. A point after the digits always belongs to the number, so a method is
// applied to an integer by writing (1).type().
func (k *pathParser) parseNumber() (*pathStep, error) {
	start := k.i
	if k.peek() == '0' {
		k.i++
	} else {
		k.skipDigits()
	}
	if k.peek() == '.' {
		k.i++
		k.skipDigits()
	}
	if k.peek() == 'e' || k.peek() == 'E' {
		k.i++
		if k.peek() == '+' || k.peek() == '-' {
			k.i++
		}
		k.skipDigits()
	}
	if isKeyByte(k.peek()) {
		_, n := utf8.DecodeRuneInString(k.in[k.i:])
		return nil, dberr.New(dberr.SyntaxError, "trailing junk after numeric literal at or near \"%s\" of jsonpath input", k.in[start:k.i+n])
	}
	n, err := value.ParseNumeric(k.in[start:k.i])
	if err != nil {
		return nil, k.syntaxError()
	}
	return &pathStep{op: pathLiteral, lit: jsonNumber(n)}, nil
}

// parseString reads a string in double quotes.
func (k *pathParser) parseString() (string, error) {
	if k.peek() != '"' {
		return "", k.syntaxError()
	}
	k.i++
	s, err := k.unescapeWhile(func(c byte) bool { return c != '"' })
	if err != nil {
		return "", err
	}
	if k.peek() != '"' {
		return "", dberr.New(dberr.SyntaxError, "unterminated quoted string at end of jsonpath input")
	}
	k.i++
	return s, nil
}

// unquotedKey reads the key or the method name that follows a point.
func (k *pathParser) unquotedKey() (string, error) {
	if c := k.peek(); c >= '0' && c <= '9' || c != '\\' && !isKeyByte(c) {
		return "", k.syntaxError()
	}
	return k.unescapeWhile(isKeyByte)
}

// unescapeWhile reads escape sequences and the bytes that accept allows.
func (k *pathParser) unescapeWhile(accept func(byte) bool) (string, error) {
	var out []byte
	for k.i < len(k.in) {
		switch c := k.in[k.i]; {
		case c == '\\':
			r, err := k.parseEscape()
			if err != nil {
				return "", err
			}
			out = utf8.AppendRune(out, r)
		case accept(c):
			out = append(out, c)
			k.i++
		default:
			return string(out), nil
		}
	}
	return string(out), nil
}

// parseEscape reads an escape sequence as in JavaScript. A backslash before any other character
// stands for that character.
func (k *pathParser) parseEscape() (rune, error) {
	k.i++
	if c := k.peek(); c == 'u' || c == 'x' {
		return k.unicodeEscape()
	}
	r, n := utf8.DecodeRuneInString(k.in[k.i:])
	if n == 0 {
		return 0, dberr.New(dberr.SyntaxError, "unexpected end after backslash at end of jsonpath input")
	}
	k.i += n
	if at := strings.IndexRune("bfnrtv", r); at >= 0 {
		return rune("\b\f\n\r\t\v"[at]), nil
	}
	return r, nil
}

// unicodeEscape reads a code point, or the two escapes of a surrogate pair.
func (k *pathParser) unicodeEscape() (rune, error) {
	r, err := k.codePoint()
	switch {
	case err != nil:
		return 0, err
	case r == 0:
		return 0, dberr.New(dberr.UntranslatableCharacter, "unsupported Unicode escape sequence").
			WithDetail(`\u0000 cannot be converted to text.`)
	case !utf16.IsSurrogate(r):
		return r, nil
	}
	var low rune
	if strings.HasPrefix(k.in[k.i:], `\u`) {
		k.i++
		if low, err = k.codePoint(); err != nil {
			return 0, err
		}
	}
	if r = utf16.DecodeRune(r, low); r == utf8.RuneError {
		return 0, dberr.New(dberr.InvalidTextRepresentation, "invalid input syntax for type jsonpath").
			WithDetail("Unicode low surrogate must follow a high surrogate.")
	}
	return r, nil
}

// codePoint reads xHH, uHHHH, or u{H...} with up to six digits.
func (k *pathParser) codePoint() (rune, error) {
	rest := k.in[k.i:]
	var digits string
	var length int
	switch end := strings.IndexByte(rest[:min(len(rest), len("u{123456}"))], '}'); {
	case strings.HasPrefix(rest, "u{") && end > 0:
		digits, length = rest[2:end], end+1
	case rest[0] == 'u' && len(rest) >= 5:
		digits, length = rest[1:5], 5
	case rest[0] == 'x' && len(rest) >= 3:
		digits, length = rest[1:3], 3
	}
	n, err := strconv.ParseUint(digits, 16, 32)
	if err != nil || n > utf8.MaxRune {
		return 0, dberr.New(dberr.SyntaxError, "invalid Unicode escape sequence in jsonpath input")
	}
	k.i += length
	return rune(n), nil
}
