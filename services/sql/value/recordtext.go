package value

import (
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/ascii"
)

// maxFieldEscapes limits the quotes and backslashes in the text of one field. Each level of nested rows
// doubles them, so a short statement could otherwise use up the memory of the process.
const maxFieldEscapes = 64 << 20

// appendRecord panics if a field exceeds maxFieldEscapes, because text output cannot return an error.
// The panic fails only the statement or its connection.
func appendRecord(dst []byte, v Value, env *Env) []byte {
	dst = append(dst, '(')
	for r := readRecord(v); r.next(); {
		if r.i > 1 {
			dst = append(dst, ',')
		}
		if r.val.IsNull() {
			continue
		}
		text := TextOf(r.val, env)
		if !recordNeedsQuotes(text) {
			dst = append(dst, text...)
			continue
		}
		if len(text) > maxFieldEscapes && strings.Count(text, `"`)+strings.Count(text, `\`) > maxFieldEscapes {
			panic("the text form of a row is too long; use fewer levels of nested rows")
		}
		dst = append(dst, '"')
		for i := range len(text) {
			if text[i] == '"' || text[i] == '\\' {
				dst = append(dst, text[i])
			}
			dst = append(dst, text[i])
		}
		dst = append(dst, '"')
	}
	return append(dst, ')')
}

func recordNeedsQuotes(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"' || c == '\\' || c == '(' || c == ')' || c == ',' || ascii.IsBlank(c):
			return true
		}
	}
	return s == ""
}

// ParseRecord parses the text form of a row, such as (1,"a b",). The fields get the given types
// and, if names is not nil, the given names.
func ParseRecord(names []string, types []Type, s string, env *Env) (Value, error) {
	malformed := func(detail string) (Value, error) {
		return Value{}, dberr.New(dberr.InvalidTextRepresentation, "malformed record literal: \"%s\"", s).
			WithDetail("%s", detail)
	}
	rest := strings.TrimLeft(s, ascii.Blanks)
	if !strings.HasPrefix(rest, "(") {
		return malformed("Missing left parenthesis.")
	}
	rest = rest[1:]
	fields := make([]Value, len(types))
	for i, t := range types {
		if i > 0 {
			if !strings.HasPrefix(rest, ",") {
				return malformed("Too few columns.")
			}
			rest = rest[1:]
		}
		text, null, after, ok := recordField(rest)
		if !ok {
			return malformed("Unexpected end of input.")
		}
		rest = after
		if null {
			continue
		}
		v, err := Parse(t, text, env)
		if err == nil {
			v, err = ApplyTypmod(v, t, false)
		}
		if err != nil {
			return Value{}, err
		}
		fields[i] = v
	}
	if !strings.HasPrefix(rest, ")") {
		return malformed("Too many columns.")
	}
	if strings.Trim(rest[1:], ascii.Blanks) != "" {
		return malformed("Junk after right parenthesis.")
	}
	return NewNamedRecord(names, types, fields), nil
}

// recordField parses one field, up to the next comma or closing parenthesis. An empty unquoted
// field is NULL.
func recordField(s string) (text string, null bool, rest string, ok bool) {
	if s != "" && (s[0] == ',' || s[0] == ')') {
		return "", true, s, true
	}
	var b []byte
	quoted := false
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case !quoted && (c == ',' || c == ')'):
			return string(b), false, s[i:], true
		case c == '\\':
			if i++; i == len(s) {
				return "", false, "", false
			}
			b = append(b, s[i])
		case c == '"' && quoted && i+1 < len(s) && s[i+1] == '"':
			b = append(b, c)
			i++
		case c == '"':
			quoted = !quoted
		default:
			b = append(b, c)
		}
	}
	return "", false, "", false
}
