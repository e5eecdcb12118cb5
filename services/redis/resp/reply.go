package resp

import (
	"bytes"
	"io"

	"nodedb.internal/services/base/dberr"
)

// Token is a simple reply, or the header of an aggregate reply.
type Token struct {
	// Kind is the first byte: one of + - : $ * and, in RESP3, _ , # ( = ! % ~ >. The two RESP2 nulls
	// are also reported as '_'.
	Kind byte
	// Text is the content of the line or bulk string. It aliases the input.
	Text []byte
	// N is the value of an integer, or the number of nested replies that follow (two for each pair
	// of a map).
	N int64
}

// Nests reports whether t is an aggregate header, followed by N nested replies.
func (t Token) Nests() bool { return t.Kind == '*' || t.Kind == '%' || t.Kind == '~' || t.Kind == '>' }

var errReply = dberr.New(dberr.ProtocolViolation, "malformed RESP reply")

// Next decodes the first token in b. It returns io.ErrUnexpectedEOF if more bytes are needed.
func Next(b []byte) (t Token, rest []byte, err error) {
	end := bytes.IndexByte(b, '\n')
	if end < 0 {
		return t, nil, io.ErrUnexpectedEOF
	}
	if end < 2 || b[end-1] != '\r' {
		return t, nil, errReply
	}
	t, rest = Token{Kind: b[0], Text: b[1 : end-1]}, b[end+1:]
	switch t.Kind {
	case '+', '-', '_', ',', '#', '(':
		return t, rest, nil
	}
	n, ok := ParseInt(t.Text)
	switch {
	case ok && t.Kind == ':':
		t.N = n
	case n == -1 && (t.Kind == '$' || t.Kind == '*'):
		t = Token{Kind: '_'}
	case !ok || n < 0 || n > 1<<40:
		return Token{}, nil, errReply
	case t.Kind == '%':
		t.N = 2 * n
	case t.Nests():
		t.N = n
	case t.Kind != '$' && t.Kind != '=' && t.Kind != '!':
		return Token{}, nil, errReply
	case int64(len(rest)) < n+2:
		return Token{}, nil, io.ErrUnexpectedEOF
	default:
		t.Text, rest = rest[:n:n], rest[n+2:]
	}
	return t, rest, nil
}

// Cut splits b after the first complete reply, including its nested replies.
func Cut(b []byte) (reply, rest []byte, err error) {
	rest = b
	for left := int64(1); left > 0; left-- {
		var t Token
		if t, rest, err = Next(rest); err != nil {
			return nil, nil, err
		}
		if t.Nests() {
			left += t.N
		}
	}
	return b[:len(b)-len(rest)], rest, nil
}

// ParseInt parses an integer as Redis does. It accepts only the canonical form, without spaces, a
// plus sign or leading zeros.
func ParseInt[S string | []byte](s S) (int64, bool) {
	digits, limit := s, uint64(1<<63-1)
	if len(s) > 0 && s[0] == '-' {
		digits, limit = s[1:], 1<<63
	}
	if len(digits) == 0 || len(digits) > 19 || digits[0] == '0' && len(s) > 1 {
		return 0, false
	}
	var n uint64
	for i := range len(digits) {
		d := digits[i] - '0'
		if d > 9 {
			return 0, false
		}
		n = n*10 + uint64(d)
	}
	switch {
	case n > limit:
		return 0, false
	case len(digits) < len(s):
		return -int64(n), true
	}
	return int64(n), true
}
