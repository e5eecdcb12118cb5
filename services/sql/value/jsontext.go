package value

import (
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/internal/jsonscan"
)

// AppendJSONString appends s as a JSON string, quoted and escaped.
func AppendJSONString(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	from := 0
	for i := range len(s) {
		c := s[i]
		if c >= 0x20 && c != '"' && c != '\\' {
			continue
		}
		dst = append(dst, s[from:i]...)
		from = i + 1
		if at := strings.IndexByte("\"\\\b\f\n\r\t", c); at >= 0 {
			dst = append(dst, '\\', `"\bfnrt`[at])
		} else {
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		}
	}
	return append(append(dst, s[from:]...), '"')
}

// AppendText appends the JSON text of n as jsonb shows it.
func (n Node) AppendText(dst []byte) []byte { return n.appendText(dst, -1) }

// JSONPretty is jsonb_pretty.
func JSONPretty(v Value) string { return string(JSONRoot(v).appendText(nil, 0)) }

// appendText appends the JSON text of n. level is the nesting depth for indented output, or -1 for
// single-line output.
func (n Node) appendText(dst []byte, level int) []byte {
	switch n.Kind() {
	case NodeNull:
		return append(dst, "null"...)
	case NodeBool:
		if n.Bool() {
			return append(dst, "true"...)
		}
		return append(dst, "false"...)
	case NodeString:
		return AppendJSONString(dst, n.Str())
	case NodeNumber:
		return appendNumeric(dst, n.Number())
	case NodeArray:
		dst = append(dst, '[')
		for i := range n.Len() {
			dst = appendBreak(dst, i, level)
			dst = n.Elem(i).appendText(dst, nextIndentLevel(level))
		}
		return append(appendIndent(dst, level), ']')
	case NodeObject:
		dst = append(dst, '{')
		for i := range n.Len() {
			dst = appendBreak(dst, i, level)
			dst = append(AppendJSONString(dst, n.Key(i)), ": "...)
			dst = n.Val(i).appendText(dst, nextIndentLevel(level))
		}
		return append(appendIndent(dst, level), '}')
	}
	return dst
}

func nextIndentLevel(level int) int {
	if level < 0 {
		return level
	}
	return level + 1
}

// appendBreak appends the separator that precedes member i.
func appendBreak(dst []byte, i, level int) []byte {
	if i > 0 {
		dst = append(dst, ',')
		if level < 0 {
			return append(dst, ' ')
		}
	}
	return appendIndent(dst, nextIndentLevel(level))
}

func appendIndent(dst []byte, level int) []byte {
	if level < 0 {
		return dst
	}
	dst = append(dst, '\n')
	for range level {
		dst = append(dst, "    "...)
	}
	return dst
}

// Text returns n as ->> does, with strings unquoted. It returns false if n is absent or JSON null.
func (n Node) Text() (string, bool) {
	switch n.Kind() {
	case NodeAbsent, NodeNull:
		return "", false
	case NodeString:
		return n.Str(), true
	}
	return string(n.AppendText(nil)), true
}

// JSONTypeOf is jsonb_typeof.
func JSONTypeOf(n Node) string {
	return [...]string{"", "null", "string", "number", "boolean", "array", "object"}[n.Kind()]
}

// jsonReader is the jsonscan.Sink that builds a JSONB value.
type jsonReader struct{ *JSONBuilder }

// Err stops the scanner when the builder has failed.
func (b jsonReader) Err() error { return b.err }

// Numbers are stored and printed with all their digits, so a few bytes of exponents could expand to
// gigabytes. Exponents above floatExponent therefore count toward a limit of maxZeros per document.
const floatExponent, maxZeros = 400, 1 << 20

func (b jsonReader) Numeral(text string) error {
	v, err := ParseNumeric(text)
	if err != nil {
		return err
	}
	if at := max(strings.IndexByte(text, 'e'), strings.IndexByte(text, 'E')); at >= 0 {
		if n, _ := strconv.Atoi(strings.TrimLeft(text[at+1:], "+-")); n > floatExponent {
			b.zeros += min(n, maxZeros)
		}
	}
	if b.zeros > maxZeros {
		return dberr.New(dberr.ProgramLimitExceeded, "the exponents in a jsonb value expand to more than %d digits", maxZeros)
	}
	b.Number(v)
	return b.err
}

// ValidateJSON checks JSON text, as the type json accepts it.
func ValidateJSON(s string) error {
	if err := CheckText(s); err != nil {
		return err
	}
	return jsonscan.Check(s)
}

// ParseJSON reads JSON text to a JSONB of at most MaxDecoded bytes.
func ParseJSON(s string) (Value, error) { return ParseJSONWithin(s, nil) }

// ParseJSONWithin is ParseJSON limited by meter instead, unless that is nil.
func ParseJSONWithin(s string, meter Meter) (Value, error) {
	if err := CheckText(s); err != nil {
		return Value{}, err
	}
	b := JSONBuilder{limited: true, limit: decodeLimit{meter: meter}}
	if err := jsonscan.Scan(s, jsonReader{&b}); err != nil {
		return Value{}, err
	}
	return b.Done()
}
