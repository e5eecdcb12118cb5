package json

import (
	"strings"

	"nodedb.internal/services/sql/value"
)

// jsonDoc is a node within a json or jsonb value. A json value keeps its original text, which was
// validated on input, so its parts are found by scanning.
type jsonDoc struct {
	text   string
	node   value.Node
	binary bool
}

func newJSONDoc(v value.Value) jsonDoc {
	if v.Kind() == value.JSONB {
		return jsonDoc{node: value.JSONRoot(v), binary: true}
	}
	return jsonDoc{text: strings.Trim(v.Str(), jsonBlanks)}
}

// openJSONDoc is newJSONDoc for functions that decode keys or strings. The type json stores
// escapes that text cannot represent, \u0000 and unpaired surrogates, and these functions fail
// for a document that contains one anywhere.
func openJSONDoc(v value.Value) (jsonDoc, error) {
	d := newJSONDoc(v)
	if !mayHaveBadEscape(d.text) {
		return d, nil
	}
	for rest := d.text; ; {
		start := strings.IndexByte(rest, '"')
		if start < 0 {
			return d, nil
		}
		end := start + jsonEnd(rest[start:])
		if literal := rest[start:end]; mayHaveBadEscape(literal) {
			if _, err := value.ParseJSON(literal); err != nil {
				return jsonDoc{}, err
			}
		}
		rest = rest[end:]
	}
}

func mayHaveBadEscape(s string) bool {
	return strings.IndexByte(s, '\\') >= 0 &&
		(strings.Contains(s, `\u0000`) || strings.Contains(s, `\ud`) || strings.Contains(s, `\uD`))
}

const jsonBlanks = " \t\r\n"

// kind returns the kind of the node, or NodeAbsent if there is none.
func (d jsonDoc) kind() value.NodeKind {
	if d.binary {
		return d.node.Kind()
	}
	if d.text == "" {
		return value.NodeAbsent
	}
	switch d.text[0] {
	case '{':
		return value.NodeObject
	case '[':
		return value.NodeArray
	case '"':
		return value.NodeString
	case 't', 'f':
		return value.NodeBool
	case 'n':
		return value.NodeNull
	}
	return value.NodeNumber
}

// typeName returns the result of json_typeof.
func (d jsonDoc) typeName() string {
	switch d.kind() {
	case value.NodeObject:
		return "object"
	case value.NodeArray:
		return "array"
	case value.NodeString:
		return "string"
	case value.NodeBool:
		return "boolean"
	case value.NodeNull:
		return "null"
	}
	return "number"
}

// value returns the node as a json or jsonb value, matching the document's type.
func (d jsonDoc) value() value.Value {
	if d.binary {
		if d.node.Kind() == value.NodeAbsent {
			return null
		}
		return d.node.Value()
	}
	if d.text == "" {
		return null
	}
	return value.NewString(value.JSON, d.text)
}

// asText implements ->>. Strings are unquoted, and JSON null becomes NULL.
func (d jsonDoc) asText() value.Value {
	if d.binary {
		if s, ok := d.node.Text(); ok {
			return value.NewText(s)
		}
		return null
	}
	switch d.kind() {
	case value.NodeAbsent, value.NodeNull:
		return null
	case value.NodeString:
		return value.NewText(unquoteJSON(d.text))
	}
	return value.NewText(d.text)
}

// unquoteJSON decodes a JSON string. It returns invalid input unchanged.
func unquoteJSON(s string) string {
	if len(s) >= 2 && strings.IndexByte(s, '\\') < 0 {
		return s[1 : len(s)-1]
	}
	v, err := value.ParseJSON(s)
	if err != nil {
		return s
	}
	return value.JSONRoot(v).Str()
}

// forEachMember calls visit for each member of an object or element of an array, in order, until visit
// returns false. A json object may have duplicate keys.
func (d jsonDoc) forEachMember(visit func(key string, x jsonDoc) bool) {
	kind := d.kind()
	if d.binary {
		for i := range d.node.Len() {
			key, x := "", value.Node{}
			if kind == value.NodeObject {
				key = d.node.Key(i)
				x = d.node.Field(key)
			} else {
				x = d.node.Elem(i)
			}
			if !visit(key, jsonDoc{node: x, binary: true}) {
				return
			}
		}
		return
	}
	if kind != value.NodeObject && kind != value.NodeArray {
		return
	}
	s := d.text[1:]
	for {
		s = strings.TrimLeft(s, jsonBlanks)
		if s == "" || s[0] == '}' || s[0] == ']' {
			return
		}
		key := ""
		if kind == value.NodeObject {
			n := jsonEnd(s)
			key = unquoteJSON(s[:n])
			s = strings.TrimLeft(s[n:], jsonBlanks)
			s = strings.TrimLeft(strings.TrimPrefix(s, ":"), jsonBlanks)
		}
		n := jsonEnd(s)
		if n == 0 || !visit(key, jsonDoc{text: s[:n]}) {
			return
		}
		s = strings.TrimLeft(s[n:], jsonBlanks)
		s = strings.TrimPrefix(s, ",")
	}
}

// jsonEnd returns the length of the JSON value at the start of s.
func jsonEnd(s string) int {
	depth := 0
	for i := 0; i < len(s); {
		switch c := s[i]; c {
		case '"':
			i++
			for i < len(s) && s[i] != '"' {
				if s[i] == '\\' {
					i++
				}
				i++
			}
			i = min(i+1, len(s))
			if depth == 0 {
				return i
			}
		case '{', '[':
			depth++
			i++
		case '}', ']':
			depth--
			i++
			if depth <= 0 {
				return i
			}
		default:
			if depth > 0 {
				i++
				continue
			}
			for i < len(s) && strings.IndexByte(",]}: \t\r\n", s[i]) < 0 {
				i++
			}
			return i
		}
	}
	return len(s)
}

// field returns the last member of an object with the given key.
func (d jsonDoc) field(key string) jsonDoc {
	if d.kind() != value.NodeObject {
		return jsonDoc{}
	}
	if d.binary {
		return jsonDoc{node: d.node.Field(key), binary: true}
	}
	var found jsonDoc
	d.forEachMember(func(k string, x jsonDoc) bool {
		if k == key {
			found = x
		}
		return true
	})
	return found
}

func (d jsonDoc) length() int {
	if d.binary {
		return d.node.Len()
	}
	n := 0
	d.forEachMember(func(string, jsonDoc) bool { n++; return true })
	return n
}

// elem returns an element of an array, counted from the end if i is negative.
func (d jsonDoc) elem(i int64) jsonDoc {
	if k := d.kind(); d.binary && k != value.NodeArray && k != value.NodeObject && (i == 0 || i == -1) {
		return d // as in PostgreSQL, a jsonb scalar acts as a one-element array
	}
	if d.kind() != value.NodeArray {
		return jsonDoc{}
	}
	if d.binary {
		return jsonDoc{node: Elem(d.node, i), binary: true}
	}
	if i < 0 {
		i += int64(d.length())
	}
	var found jsonDoc
	n := int64(0)
	d.forEachMember(func(_ string, x jsonDoc) bool {
		if n == i {
			found = x
		}
		n++
		return n <= i
	})
	return found
}

// followPath returns the node at path. Each step is an object key or, in an array, an index.
func (d jsonDoc) followPath(path []string) jsonDoc {
	for _, p := range path {
		switch d.kind() {
		case value.NodeObject:
			d = d.field(p)
		case value.NodeArray:
			i, ok := arrayIndex(p)
			if !ok {
				return jsonDoc{}
			}
			d = d.elem(i)
		default:
			return jsonDoc{}
		}
	}
	return d
}

// arrayIndex parses an integer like strtol, allowing leading whitespace.
func arrayIndex(s string) (int64, bool) {
	s = strings.TrimLeft(s, " \t\n\v\f\r")
	neg := strings.HasPrefix(s, "-")
	digits := strings.TrimPrefix(strings.TrimPrefix(s, "-"), "+")
	if digits == "" || len(digits) > 10 || len(s)-len(digits) > 1 {
		return 0, false
	}
	n := int64(0)
	for i := 0; i < len(digits); i++ {
		if digits[i] < '0' || digits[i] > '9' {
			return 0, false
		}
		n = n*10 + int64(digits[i]-'0')
	}
	if neg {
		n = -n
	}
	return n, n == int64(int32(n))
}

// Elem returns element i of an array, counted from the end if negative.
func Elem(n value.Node, i int64) value.Node {
	if i < 0 {
		i += int64(n.Len())
	}
	if i < 0 || i >= int64(n.Len()) {
		return value.Node{}
	}
	return n.Elem(int(i))
}
