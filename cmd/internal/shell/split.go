package shell

import "strings"

// splitter splits incrementally arriving text into statements. It understands only enough SQL to
// recognize the semicolons that end a statement: quotes, dollar quotes, comments and parentheses.
type splitter struct{ buf string }

// add appends text.
func (s *splitter) add(text string) { s.buf += text }

// next returns the next statement without its semicolon, or false if no statement is complete.
func (s *splitter) next() (string, bool) {
	end, ok := findStatementEnd(s.buf)
	if !ok {
		return "", false
	}
	stmt := s.buf[:end]
	s.buf = s.buf[end+1:]
	return strings.TrimSpace(stmt[leadingBlankLen(stmt):]), true
}

// remainingText returns the unterminated text that remains at the end of the input.
func (s *splitter) remainingText() string {
	rest := s.buf[leadingBlankLen(s.buf):]
	s.buf = ""
	return strings.TrimSpace(rest)
}

// findStatementEnd returns the position of the first semicolon in s that is outside quotes, comments and
// parentheses.
func findStatementEnd(s string) (end int, ok bool) {
	parens := 0
	for i := 0; i < len(s); {
		switch c := s[i]; {
		case c == ';' && parens <= 0:
			return i, true
		case c == '(':
			parens++
			i++
		case c == ')':
			parens--
			i++
		case c == '\'':
			i = skipQuoted(s, i, hasEscapePrefix(s, i))
		case c == '"':
			i = skipQuoted(s, i, false)
		case c == '$':
			i = skipDollar(s, i)
		case strings.HasPrefix(s[i:], "--"):
			i = skipLine(s, i)
		case strings.HasPrefix(s[i:], "/*"):
			i = skipComment(s, i)
		default:
			i++
		}
	}
	return 0, false
}

// hasEscapePrefix reports whether the string literal that begins at i has the escape prefix E.
func hasEscapePrefix(s string, i int) bool {
	return i > 0 && (s[i-1] == 'e' || s[i-1] == 'E') && (i == 1 || !isWordByte(s[i-2]))
}

func isWordByte(c byte) bool {
	return c == '_' || c == '$' || c >= 0x80 || c >= '0' && c <= '9' || c|0x20 >= 'a' && c|0x20 <= 'z'
}

// The skip functions return the position after the construct that begins at i, or len(s) if it is
// unterminated.

func skipQuoted(s string, i int, backslash bool) int {
	quote := s[i]
	for i++; i < len(s); i++ {
		switch {
		case backslash && s[i] == '\\':
			i++
		case s[i] == quote && i+1 < len(s) && s[i+1] == quote:
			i++
		case s[i] == quote:
			return i + 1
		}
	}
	return len(s)
}

func skipDollar(s string, i int) int {
	if i > 0 && isWordByte(s[i-1]) {
		return i + 1
	}
	end := i + 1
	for end < len(s) && isWordByte(s[end]) && s[end] != '$' {
		end++
	}
	if end >= len(s) || s[end] != '$' || end > i+1 && s[i+1] >= '0' && s[i+1] <= '9' {
		return i + 1 // a parameter such as $1, or a lone dollar sign
	}
	tag := s[i : end+1]
	if close := strings.Index(s[end+1:], tag); close >= 0 {
		return end + 1 + close + len(tag)
	}
	return len(s)
}

func skipLine(s string, i int) int {
	if nl := strings.IndexByte(s[i:], '\n'); nl >= 0 {
		return i + nl + 1
	}
	return len(s)
}

func skipComment(s string, i int) int {
	depth := 0
	for i < len(s) {
		switch {
		case strings.HasPrefix(s[i:], "/*"):
			depth++
			i += 2
		case strings.HasPrefix(s[i:], "*/"):
			depth--
			i += 2
			if depth == 0 {
				return i
			}
		default:
			i++
		}
	}
	return len(s)
}

// isBlank reports whether s contains only whitespace and comments.
func isBlank(s string) bool { return leadingBlankLen(s) == len(s) }

// leadingBlankLen returns the length of the whitespace and comments at the start of s.
func leadingBlankLen(s string) int {
	for i := 0; i < len(s); {
		switch {
		case strings.HasPrefix(s[i:], "--"):
			i = skipLine(s, i)
		case strings.HasPrefix(s[i:], "/*"):
			i = skipComment(s, i)
		case strings.IndexByte(" \t\r\n\f\v", s[i]) >= 0:
			i++
		default:
			return i
		}
	}
	return len(s)
}
