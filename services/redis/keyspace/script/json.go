package script

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// jsonOptions holds the settings of Lua CJSON 2.1. They are reset for each script.
type jsonOptions struct {
	digits, encodeDepth, decodeDepth int
	// An array is excessively sparse if its length exceeds both sparseSafe and sparseRatio times its
	// number of values. It is then an error, or is encoded as an object if sparseAsObject is set.
	sparseAsObject          bool
	sparseRatio, sparseSafe int
}

var usualJSON = jsonOptions{digits: 14, encodeDepth: maxNesting, decodeDepth: maxNesting, sparseRatio: 2, sparseSafe: 10}

func jsonLibrary() fields {
	all := fields{
		"_NAME": "cjson", "_VERSION": "2.1.0", "null": null{}, "encode": encodeJSON, "decode": decodeJSON,
		"encode_number_precision": func(c call) { c.updateOption(0, &c.json.digits, 1, 14) },
		"encode_max_depth":        func(c call) { c.updateOption(0, &c.json.encodeDepth, 1, math.MaxInt32) },
		"decode_max_depth":        func(c call) { c.updateOption(0, &c.json.decodeDepth, 1, math.MaxInt32) },
		"encode_keep_buffer":      func(c call) { c.push(c.arg(0) != false) },
		"encode_sparse_array": func(c call) {
			if c.arg(0) != nil {
				c.json.sparseAsObject = c.arg(0) == true || c.arg(0) == "on"
			}
			c.push(c.json.sparseAsObject)
			c.updateOption(1, &c.json.sparseRatio, 0, math.MaxInt32)
			c.updateOption(2, &c.json.sparseSafe, 0, math.MaxInt32)
		},
	}
	for _, name := range []string{"new", "encode_invalid_numbers", "decode_invalid_numbers"} {
		all[name] = func(c call) { c.fail("'cjson.%s' is not supported", name) }
	}
	return all
}

// updateOption sets an option from argument i, if present, and pushes its value.
func (c call) updateOption(i int, option *int, least, most int) {
	n := c.integerOr(i, *option)
	c.checkArg(n >= least && n <= most, i, fmt.Sprintf("expected integer between %d and %d", least, most))
	*option = n
	c.push(integerValue(n))
}

func encodeJSON(c call) {
	c.checkArg(len(c.args) == 1, 0, "expected 1 argument")
	c.push(string(c.appendJSON(nil, c.args[0], 1)))
}

func (m *machine) appendJSON(buf []byte, v value, nesting int) []byte {
	m.spendSteps(4)
	switch x := v.(type) {
	case nil, null:
		return m.appendCharged(buf, "null")
	case bool:
		return m.appendCharged(buf, strconv.FormatBool(x))
	case string:
		return m.appendJSONString(buf, x)
	case float64:
		if !isFinite(x) {
			m.fail("Cannot serialise number: must not be NaN or Inf")
		}
		m.chargeGrowth(len(buf), 8)
		return appendNumber(buf, x, m.json.digits)
	case *table:
		if nesting > min(m.json.encodeDepth, maxNesting) {
			m.fail("Cannot serialise, excessive nesting (%d)", nesting)
		}
		return m.appendJSONTable(buf, x, nesting)
	}
	m.fail("Cannot serialise %s: type not supported", typeName(v))
	return nil
}

func (m *machine) appendJSONTable(buf []byte, t *table, nesting int) []byte {
	last, count, isArray := m.arrayExtent(t)
	if o := &m.json; isArray && o.sparseRatio > 0 && last > count*o.sparseRatio && last > o.sparseSafe {
		if isArray = false; !o.sparseAsObject {
			m.fail("Cannot serialise table: excessively sparse array")
		}
	}
	if isArray && last > 0 {
		before := "["
		for i := range last {
			buf, before = m.appendJSON(m.appendCharged(buf, before), t.at(i+1), nesting+1), ","
		}
		return append(buf, ']')
	}
	buf = m.appendCharged(buf, "{")
	before := ""
	for key, v := range m.pairs(t) {
		name, ok := asString(key)
		if !ok {
			m.fail("Cannot serialise %s: table key must be a number or string", typeName(key))
		}
		buf = append(m.appendJSONString(append(buf, before...), name), ':')
		buf, before = m.appendJSON(buf, v, nesting+1), ","
	}
	return append(buf, '}')
}

// arrayExtent reports whether all keys are positive integers, and if so returns the largest key and the
// number of keys.
func (m *machine) arrayExtent(t *table) (last, count int, ok bool) {
	for key := range m.pairs(t) {
		i := arrayIndex(key, math.MaxInt32)
		if i < 0 {
			return 0, 0, false
		}
		last, count = max(last, i+1), count+1
	}
	return last, count, true
}

// escaped lists the bytes that JSON writes as a backslash and a letter, and escapes lists the
// corresponding letters.
const escaped, escapes = "\"\\/\b\f\n\r\t", `"\/bfnrt`

func (m *machine) appendJSONString(buf []byte, s string) []byte {
	buf = m.appendCharged(buf, `"`)
	m.spendSteps(len(s))
	from := 0
	for i := range len(s) {
		b := s[i]
		if b >= ' ' && b != 127 && b != '"' && b != '\\' && b != '/' {
			continue
		}
		buf, from = m.appendCharged(buf, s[from:i]), i+1
		m.chargeMemory(6)
		if n := strings.IndexByte(escaped, b); n >= 0 {
			buf = append(buf, '\\', escapes[n])
		} else {
			const hex = "0123456789abcdef"
			buf = append(buf, '\\', 'u', '0', '0', hex[b>>4], hex[b&15])
		}
	}
	return append(m.appendCharged(buf, s[from:]), '"')
}

// jsonReader parses JSON text token by token.
type jsonReader struct {
	*machine
	s string
	// The current token is s[from:at]. kind is CJSON's name for the token, or a description of the
	// error.
	from, at int
	kind     string
	value    value // set for a scalar token
}

func decodeJSON(c call) {
	c.checkArg(len(c.args) == 1, 0, "expected 1 argument")
	r := jsonReader{machine: c.machine, s: c.stringArg(0)}
	if len(r.s) >= 2 && (r.s[0] == 0 || r.s[1] == 0) {
		c.fail("JSON parser does not support UTF-16 or UTF-32")
	}
	r.scanToken()
	c.push(r.parseValue(1))
	r.expect("T_END", "the end")
}

func (r *jsonReader) failUnexpected(wanted string) {
	r.fail("Expected %s but found %s at character %d", wanted, r.kind, r.from+1)
}

func (r *jsonReader) expect(kind, wanted string) {
	if r.kind != kind {
		r.failUnexpected(wanted)
	}
	r.scanToken()
}

// parseValue parses the value that starts at the current token.
func (r *jsonReader) parseValue(nesting int) value {
	if v := r.value; v != nil {
		r.scanToken()
		return v
	}
	isObject, end, wanted := r.kind == "T_OBJ_BEGIN", "T_ARR_END", "comma or array end"
	if isObject {
		end, wanted = "T_OBJ_END", "comma or object end"
	} else if r.kind != "T_ARR_BEGIN" {
		r.failUnexpected("value")
	}
	if nesting > min(r.json.decodeDepth, maxNesting) {
		r.fail("Found too many nested data structures (%d) at character %d", nesting, r.at)
	}
	t := r.newTable(0)
	r.scanToken()
	for first := true; r.kind != end; first = false {
		if !first {
			r.expect("T_COMMA", wanted)
		}
		if isObject {
			key := r.value
			r.expect("T_STRING", "object key string")
			r.expect("T_COLON", "colon")
			r.chargeMemory(t.set(key, r.parseValue(nesting+1)))
		} else {
			r.chargeMemory(slotSize)
			t.array = append(t.array, r.parseValue(nesting+1))
		}
	}
	r.scanToken()
	return t
}

var jsonMarks = [...]string{"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END", "T_COMMA", "T_COLON"}

func (r *jsonReader) scanToken() {
	rest := strings.TrimLeft(r.s[r.at:], " \t\r\n")
	r.from, r.value = len(r.s)-len(rest), nil
	r.spendSteps(4)
	token := func(kind string, length int, v value) { r.kind, r.at, r.value = kind, r.from+length, v }
	switch {
	case rest == "" || rest[0] == 0:
		token("T_END", 0, nil)
	case strings.IndexByte("{}[],:", rest[0]) >= 0:
		token(jsonMarks[strings.IndexByte("{}[],:", rest[0])], 1, nil)
	case rest[0] == '"':
		r.scanString()
	case strings.HasPrefix(rest, "true"):
		token("T_BOOLEAN", 4, true)
	case strings.HasPrefix(rest, "false"):
		token("T_BOOLEAN", 5, false)
	case strings.HasPrefix(rest, "null"):
		token("T_NULL", 4, null{})
	default:
		n := 0
		for n < len(rest) && (isDigit(rest[n]) || isLetter(rest[n]) || strings.IndexByte("+-.", rest[n]) >= 0) {
			n++
		}
		if f, ok := parseNumber(rest[:n]); ok && rest[0] != '.' {
			token("T_NUMBER", n, numberValue(f))
		} else if rest[0] == '-' || isDigit(rest[0]) {
			token("invalid number", 0, nil)
		} else {
			token("invalid token", 0, nil)
		}
	}
}

func (r *jsonReader) scanString() {
	var buf []byte
	for r.from++; ; {
		rest := r.s[r.from:]
		n := strings.IndexAny(rest, "\"\\\x00")
		if r.spendSteps(4); n < 0 || rest[n] == 0 {
			r.kind, r.from = "unexpected end of string", r.from+len(untilZero(rest))
			return
		}
		if buf = r.appendCharged(buf, rest[:n]); rest[n] == '"' {
			r.kind, r.value, r.from, r.at = "T_STRING", string(buf), r.stringStart(), r.from+n+1
			return
		}
		r.from += n
		char, length, wrong := unescape(rest[n:])
		if wrong != "" {
			r.kind = wrong
			return
		}
		r.chargeMemory(length)
		buf, r.from = utf8.AppendRune(buf, char), r.from+length
	}
}

// stringStart returns the start of the string being scanned. At this point r.at is still the end of the
// previous token.
func (r *jsonReader) stringStart() int { return r.at + strings.IndexByte(r.s[r.at:], '"') }

// unescape decodes the escape sequence at the start of s.
func unescape(s string) (char rune, length int, wrong string) {
	if len(s) > 1 && s[1] != 'u' {
		if n := strings.IndexByte(escapes, s[1]); n >= 0 {
			return rune(escaped[n]), 2, ""
		}
	}
	if !strings.HasPrefix(s, `\u`) {
		return 0, 0, "invalid escape code"
	}
	unit := func(s string) rune {
		if len(s) >= 6 && s[:2] == `\u` {
			if n, err := strconv.ParseUint(s[2:6], 16, 16); err == nil {
				return rune(n)
			}
		}
		return -1
	}
	if char = unit(s); utf16.IsSurrogate(char) {
		if char = utf16.DecodeRune(char, unit(s[6:])); char != utf8.RuneError {
			return char, 12, ""
		}
	} else if char >= 0 {
		return char, 6, ""
	}
	return 0, 0, "invalid unicode escape code"
}
