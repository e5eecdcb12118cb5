package resp

import (
	"bytes"
	"io"

	"nodedb.internal/services/base/dberr"
)

// Token is a reply, or the beginning of one that has others in it.
type Token struct {
	// Kind is the first byte: one of + - : $ * and, in RESP3, of _ , # ( = ! % ~ >. RESP2's two nulls
	// are '_' too.
	Kind byte
	// Text is the line or the string; it lies within what was read.
	Text []byte
	// N is the integer, or how many replies follow that belong to this one: two for each pair of a map.
	N int64
}

// Nests tells whether N replies follow that belong to t.
func (t Token) Nests() bool { return t.Kind == '*' || t.Kind == '%' || t.Kind == '~' || t.Kind == '>' }

var errReply = dberr.New(dberr.ProtocolViolation, "malformed RESP reply")

// Next takes the first token off b. It is io.ErrUnexpectedEOF that asks for more bytes.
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

// Cut takes the first reply off b, with all that is in it.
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

// ParseInt reads an integer as Redis does: only the one way in which it is written, without spaces,
// plus or leading zeros.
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
