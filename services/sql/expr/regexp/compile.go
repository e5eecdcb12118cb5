package regexp

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Flags holds the options that the letters of PostgreSQL's flags argument select.
type Flags struct {
	IgnoreCase, Literal, expanded, global bool
	// Stop is set if . and [^x] do not match a newline. Lines is set if ^ and $ match at line
	// boundaries. The flags n and m set both, p sets only Stop, and w sets only Lines.
	Stop, Lines bool
}

func parseRegexFlags(s string) (Flags, error) {
	var f Flags
	for _, c := range s {
		switch c {
		case 'g':
			f.global = true
		case 'i':
			f.IgnoreCase = true
		case 'c', 'b', 'e', 't':
			f.IgnoreCase = f.IgnoreCase && c != 'c'
		case 'n', 'm':
			f.Stop, f.Lines = true, true
		case 'p':
			f.Stop, f.Lines = true, false
		case 'w':
			f.Stop, f.Lines = false, true
		case 's':
			f.Stop, f.Lines = false, false
		case 'q':
			f.Literal = true
		case 'x':
			f.expanded = true
		default:
			return f, dberr.New(dberr.InvalidParameterValue, "invalid regular expression option: \"%s\"", string(c))
		}
	}
	return f, nil
}

type regexKey struct {
	pattern string
	flags   Flags
}

// regexCache caches compiled patterns. It is cleared when full, which keeps it simple and bounded.
var regexCache struct {
	sync.RWMutex
	m map[regexKey]*pattern
	// length is the total length of the patterns in m.
	length int
}

const (
	regexCacheSize = 256
	// maxPatternLength limits one pattern, and all cached patterns together, in bytes. Compiling cannot
	// be canceled, and takes many times the pattern's length in memory.
	maxPatternLength = 1 << 20
)

// Compile returns the compiled pattern, from the cache if possible.
func Compile(src string, f Flags) (*pattern, error) {
	if len(src) > maxPatternLength {
		return nil, dberr.New(dberr.ProgramLimitExceeded, "regular expression is longer than %d MiB", maxPatternLength>>20)
	}
	f.global = false
	key := regexKey{src, f}
	regexCache.RLock()
	re := regexCache.m[key]
	regexCache.RUnlock()
	if re != nil {
		return re, nil
	}
	text, err := goRegex(src, f)
	if err != nil {
		return nil, err
	}
	re, err = newPattern(text)
	if err != nil {
		msg := err.Error()
		if i := strings.Index(msg, "`"); i > 0 {
			msg = strings.TrimSuffix(strings.TrimPrefix(msg[:i], "error parsing regexp: "), ": ")
		}
		return nil, dberr.New(dberr.InvalidRegularExpression, "invalid regular expression: %s", regexMessage(msg))
	}
	regexCache.Lock()
	if regexCache.m == nil || len(regexCache.m) >= regexCacheSize || regexCache.length+len(src) > maxPatternLength {
		regexCache.m, regexCache.length = map[regexKey]*pattern{}, 0
	}
	regexCache.length += len(src)
	regexCache.m[key] = re
	regexCache.Unlock()
	return re, nil
}

// regexMessage translates Go's error messages to PostgreSQL's.
func regexMessage(msg string) string {
	switch {
	case strings.Contains(msg, "missing closing )"), strings.Contains(msg, "unexpected )"):
		return "parentheses () not balanced"
	case strings.Contains(msg, "missing closing ]"):
		return "brackets [] not balanced"
	case strings.Contains(msg, "missing argument to repetition"), strings.Contains(msg, "invalid nested repetition"):
		return "quantifier operand invalid"
	case strings.Contains(msg, "invalid repeat count"):
		return "invalid repetition count(s)"
	case strings.Contains(msg, "invalid character class range"):
		return "invalid character range"
	case strings.Contains(msg, "trailing backslash"), strings.Contains(msg, "invalid escape"):
		return "invalid escape \\ sequence"
	}
	return msg
}

// goRegex translates a PostgreSQL advanced regular expression (manual section 9.7.3) to Go's
// syntax. Back references and lookaround are not supported.
func goRegex(p string, f Flags) (string, error) {
	switch {
	case strings.HasPrefix(p, "***="):
		p, f.Literal = p[4:], true
	case strings.HasPrefix(p, "***:"):
		p = p[4:]
	}
	if !f.Literal && strings.HasPrefix(p, "(?") {
		if end := strings.IndexByte(p, ')'); end > 2 && strings.Trim(p[2:end], "bceimnpqstwx") == "" {
			g, err := parseRegexFlags(p[2:end])
			if err != nil {
				return "", err
			}
			if strings.ContainsAny(p[2:end], "ic") {
				f.IgnoreCase = g.IgnoreCase
			}
			if strings.ContainsAny(p[2:end], "mnpsw") {
				f.Stop, f.Lines = g.Stop, g.Lines
			}
			f.Literal, f.expanded = f.Literal || g.Literal, f.expanded || g.expanded
			p = p[end+1:]
		}
	}
	var b strings.Builder
	b.WriteString("(?")
	if f.IgnoreCase {
		b.WriteByte('i')
	}
	if f.Lines {
		b.WriteByte('m')
	}
	if !f.Stop {
		b.WriteByte('s')
	}
	if b.Len() == 2 {
		b.Reset()
	} else {
		b.WriteByte(')')
	}
	if f.Literal {
		b.WriteString(regexp.QuoteMeta(p))
		return b.String(), nil
	}
	t := regexTranslator{in: p, out: &b, flags: f}
	if err := t.translate(); err != nil {
		return "", err
	}
	return b.String(), nil
}

type regexTranslator struct {
	in    string
	i     int
	out   *strings.Builder
	flags Flags
}

func (t *regexTranslator) translate() error {
	for t.i < len(t.in) {
		c := t.in[t.i]
		switch c {
		case '\\':
			if err := t.translateEscape(); err != nil {
				return err
			}
		case '[':
			if err := t.translateBracket(); err != nil {
				return err
			}
		case '(':
			if strings.HasPrefix(t.in[t.i:], "(?=") || strings.HasPrefix(t.in[t.i:], "(?!") || strings.HasPrefix(t.in[t.i:], "(?<") {
				return dberr.New(dberr.FeatureNotSupported, "lookaround in regular expressions is not supported")
			}
			if strings.HasPrefix(t.in[t.i:], "(?#") {
				end := strings.IndexByte(t.in[t.i:], ')')
				if end < 0 {
					return dberr.New(dberr.InvalidRegularExpression, "invalid regular expression: parentheses () not balanced")
				}
				t.i += end + 1
				continue
			}
			t.copyBytes(1)
		case '{':
			if t.i+1 < len(t.in) && t.in[t.i+1] >= '0' && t.in[t.i+1] <= '9' {
				t.copyBytes(1)
			} else {
				t.out.WriteString(`\{`)
				t.i++
			}
		case '$':
			// Without (?m), $ matches only at the end of the text in Go, as it does in PostgreSQL.
			t.copyBytes(1)
		case ' ', '\t', '\n', '\r', '\f', '\v':
			if t.flags.expanded {
				t.i++
			} else {
				t.copyBytes(1)
			}
		case '#':
			if t.flags.expanded {
				for t.i < len(t.in) && t.in[t.i] != '\n' {
					t.i++
				}
			} else {
				t.copyBytes(1)
			}
		default:
			t.copyBytes(1)
		}
	}
	return nil
}

func (t *regexTranslator) copyBytes(n int) {
	t.out.WriteString(t.in[t.i : t.i+n])
	t.i += n
}

func (t *regexTranslator) translateEscape() error {
	if t.i+1 >= len(t.in) {
		return dberr.New(dberr.InvalidRegularExpression, "invalid regular expression: invalid escape \\ sequence")
	}
	c := t.in[t.i+1]
	replace := func(s string) {
		t.out.WriteString(s)
		t.i += 2
	}
	switch c {
	case 'd', 'D', 's', 'S', 'w', 'W', 'A':
		t.out.WriteString(unicodeClass(c))
		t.i += 2
	case 'm', 'M', 'y':
		// Go cannot match only the start or the end of a word, so a word boundary is the closest
		// equivalent.
		replace(`\b`)
	case 'Y':
		replace(`\B`)
	case 'Z':
		replace(`\z`)
	case 'a':
		replace(`\x07`)
	case 'b':
		replace(`\x08`)
	case 'B':
		replace(`\\`)
	case 'e':
		replace(`\x1b`)
	case 'f', 'n', 'r', 't', 'v':
		t.copyBytes(2)
	case 'c':
		if t.i+2 >= len(t.in) {
			return dberr.New(dberr.InvalidRegularExpression, "invalid regular expression: invalid escape \\ sequence")
		}
		fmt.Fprintf(t.out, `\x%02x`, t.in[t.i+2]&0x1f)
		t.i += 3
	case 'u', 'U', 'x':
		return t.translateHex(c)
	case '0':
		replace(`\x00`)
	case '1', '2', '3', '4', '5', '6', '7', '8', '9':
		return dberr.New(dberr.FeatureNotSupported, "back references in regular expressions are not supported")
	default:
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' {
			return dberr.New(dberr.InvalidRegularExpression, "invalid regular expression: invalid escape \\ sequence")
		}
		t.i++
		_, n := utf8.DecodeRuneInString(t.in[t.i:])
		t.out.WriteString(regexp.QuoteMeta(t.in[t.i : t.i+n]))
		t.i += n
	}
	return nil
}

func unicodeClass(c byte) string {
	switch c {
	case 'w':
		return `[\pL\pN_]`
	case 'W':
		return `[^\pL\pN_]`
	}
	return `\` + string(c)
}

// translateHex reads \uXXXX, \UXXXXXXXX and \x with any number of digits.
func (t *regexTranslator) translateHex(c byte) error {
	want := map[byte]int{'u': 4, 'U': 8, 'x': 255}[c]
	start := t.i + 2
	end := start
	for end < len(t.in) && end-start < want && strings.IndexByte("0123456789abcdefABCDEF", t.in[end]) >= 0 {
		end++
	}
	digits := strings.TrimLeft(t.in[start:end], "0")
	if end == start || c != 'x' && end-start < want || len(digits) > 6 {
		return dberr.New(dberr.InvalidRegularExpression, "invalid regular expression: invalid escape \\ sequence")
	}
	fmt.Fprintf(t.out, `\x{%s}`, "0"+digits)
	t.i = end
	return nil
}

// translateBracket translates a bracket expression. PostgreSQL treats a leading ] as a literal and supports
// the collating elements [.x.] and [=x=]. Go requires [ and \ to be escaped.
func (t *regexTranslator) translateBracket() error {
	unbalanced := dberr.New(dberr.InvalidRegularExpression, "invalid regular expression: brackets [] not balanced")
	for word, to := range map[string]string{"[[:<:]]": `\b`, "[[:>:]]": `\b`} {
		if strings.HasPrefix(t.in[t.i:], word) {
			t.out.WriteString(to)
			t.i += len(word)
			return nil
		}
	}
	t.copyBytes(1)
	if t.i < len(t.in) && t.in[t.i] == '^' {
		t.copyBytes(1)
		if t.flags.Stop {
			t.out.WriteString(`\n`)
		}
	}
	first := true
	for t.i < len(t.in) {
		c := t.in[t.i]
		switch {
		case c == ']' && !first:
			t.copyBytes(1)
			return nil
		case c == ']':
			t.out.WriteString(`\]`)
			t.i++
		case c == '[' && t.i+1 < len(t.in) && t.in[t.i+1] == ':':
			end := strings.Index(t.in[t.i:], ":]")
			if end < 0 {
				return unbalanced
			}
			t.out.WriteString(posixClass(t.in[t.i+2 : t.i+end]))
			t.i += end + 2
		case c == '[' && t.i+1 < len(t.in) && (t.in[t.i+1] == '.' || t.in[t.i+1] == '='):
			end := strings.Index(t.in[t.i:], t.in[t.i+1:t.i+2]+"]")
			if end < 2 {
				return unbalanced
			}
			t.out.WriteString(regexp.QuoteMeta(t.in[t.i+2 : t.i+end]))
			t.i += end + 2
		case c == '[':
			t.out.WriteString(`\[`)
			t.i++
		case c == '\\':
			if t.i+1 < len(t.in) && (t.in[t.i+1] == 'w' || t.in[t.i+1] == 'W') {
				if t.in[t.i+1] == 'w' {
					t.out.WriteString(`\pL\pN_`)
				} else {
					t.out.WriteString(`\W`)
				}
				t.i += 2
			} else if err := t.translateEscape(); err != nil {
				return err
			}
		default:
			_, n := utf8.DecodeRuneInString(t.in[t.i:])
			t.copyBytes(n)
		}
		first = false
	}
	return unbalanced
}

func posixClass(name string) string {
	switch name {
	case "alpha":
		return `\pL`
	case "alnum":
		return `\pL\pN`
	case "upper":
		return `\p{Lu}`
	case "lower":
		return `\p{Ll}`
	case "digit":
		return `0-9`
	case "punct":
		return `[:punct:]`
	}
	return "[:" + name + ":]"
}

// regexOp is ~ and its variants.
type regexOp struct{ negate, fold bool }

func (r regexOp) Prepare(pattern value.Value) (func(s string) (bool, error), error) {
	re, err := Compile(pattern.Str(), Flags{IgnoreCase: r.fold})
	if err != nil {
		return nil, err
	}
	return func(s string) (bool, error) { return re.MatchString(s) != r.negate, nil }, nil
}

func (r regexOp) Match(s, pattern value.Value) (bool, error) {
	re, err := Compile(pattern.Str(), Flags{IgnoreCase: r.fold})
	if err != nil {
		return false, err
	}
	return re.MatchString(s.Str()) != r.negate, nil
}
