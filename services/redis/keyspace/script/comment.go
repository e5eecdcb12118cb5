package script

import (
	"bytes"
	"strings"
)

// plainComments blanks the bracket in line comments that start with "--[=", which the lexer would
// reject as malformed long comments.
func plainComments(source []byte) []byte {
	if !bytes.Contains(source, []byte("--[=")) {
		return source
	}
	source = bytes.Clone(source)
	for rest := source; len(rest) > 0; {
		n := 1
		switch c := rest[0]; {
		case c == '"' || c == '\'':
			for ; n < len(rest) && rest[n] != c; n++ {
				if rest[n] == '\\' {
					n++
				}
			}
			n++
		case bytes.HasPrefix(rest, []byte("--")):
			if n = 2 + longBracket(rest[2:]); n > 2 {
				break
			}
			if bytes.HasPrefix(rest, []byte("--[=")) {
				rest[2] = ' '
			}
			if n = bytes.IndexAny(rest, "\r\n"); n < 0 {
				return source
			}
		case c == '[':
			n = max(1, longBracket(rest))
		}
		rest = rest[min(n, len(rest)):]
	}
	return source
}

// longBracket returns the length of the long string at the start of b, or 0.
func longBracket(b []byte) int {
	rest, opens := bytes.CutPrefix(b, []byte("["))
	text := bytes.TrimLeft(rest, "=")
	if !opens || !bytes.HasPrefix(text, []byte("[")) {
		return 0
	}
	_, after, _ := bytes.Cut(text, []byte("]"+strings.Repeat("=", len(rest)-len(text))+"]"))
	return len(b) - len(after)
}
