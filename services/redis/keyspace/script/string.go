package script

import (
	"fmt"
	"slices"
	"strings"
)

func stringLibrary() fields {
	return fields{
		"byte": stringByte, "char": stringChar, "format": format, "rep": stringRep, "sub": stringSub,
		"gmatch": gmatch, "gfind": gmatch, "gsub": gsub,
		"find":  func(c call) { find(c, true) },
		"match": func(c call) { find(c, false) },
		"len":   func(c call) { c.push(integerValue(len(c.peekStringArg(0)))) },
		"lower": func(c call) { changeCase(c, 'A') },
		"upper": func(c call) { changeCase(c, 'a') },
		"dump":  func(c call) { c.fail("'dump' is not supported") },
		"reverse": func(c call) {
			b := c.appendCharged(nil, c.stringArg(0))
			slices.Reverse(b)
			c.push(string(b))
		},
	}
}

// absolutePosition converts a position that may be negative (relative to the end) to a 1-based position.
func absolutePosition(i int, s string) int {
	if i < 0 {
		return max(i+len(s)+1, 0)
	}
	return i
}

func substring(s string, first, last int) string {
	first, last = max(absolutePosition(first, s), 1), min(absolutePosition(last, s), len(s))
	if first > last {
		return ""
	}
	return s[first-1 : last]
}

func stringSub(c call) {
	c.push(c.copySubstring(substring(c.peekStringArg(0), c.integerArg(1), c.integerOr(2, -1))))
}

func stringByte(c call) {
	first := c.integerOr(1, 1)
	s := substring(c.peekStringArg(0), first, c.integerOr(2, first))
	if len(s) > maxResults {
		c.fail("stack overflow (string slice too long)")
	}
	c.spendSteps(len(s))
	for i := range len(s) {
		c.push(integerValue(int(s[i])))
	}
}

func stringChar(c call) {
	b := make([]byte, len(c.args))
	for i := range b {
		n := c.integerArg(i)
		c.checkArg(n >= 0 && n < 256, i, "invalid value")
		b[i] = byte(n)
	}
	c.push(c.newString(b))
}

func stringRep(c call) {
	s, n := c.stringArg(0), min(max(c.integerArg(1), 0), c.memory)
	c.chargeGrowth(0, len(s)*n)
	c.push(strings.Repeat(s, n))
}

// changeCase flips the case of the 26 ASCII letters starting at from, which is 'a' or 'A'.
func changeCase(c call, from byte) {
	b := c.appendCharged(nil, c.stringArg(0))
	for i := range b {
		if b[i]-from < 26 {
			b[i] ^= 'a' - 'A'
		}
	}
	c.push(string(b))
}

func isDigit(b byte) bool { return b-'0' < 10 }

func format(c call) {
	var buf []byte
	rest := c.stringArg(0)
	for i := 1; ; {
		before, behind, found := strings.Cut(rest, "%")
		if buf = c.appendCharged(buf, before); !found {
			break
		}
		if strings.HasPrefix(behind, "%") {
			buf, rest = c.appendCharged(buf, "%"), behind[1:]
			continue
		}
		c.checkArg(i < len(c.args), i, "no value")
		var d directive
		d, rest = c.parseDirective(behind)
		c.spendSteps(16)
		if d.verb == 'q' {
			buf = c.appendQuoted(buf, c.stringArg(i))
		} else {
			buf = c.appendCharged(buf, d.format(c, i))
		}
		i++
	}
	c.push(string(buf))
}

// directive is a conversion specification of C's printf.
type directive struct {
	flags            string
	width, precision int // precision is -1 if none was given
	verb             byte
}

func (c call) parseDirective(s string) (d directive, rest string) {
	rest = strings.TrimLeft(s, "-+ #0")
	if d.flags, d.precision = s[:len(s)-len(rest)], -1; len(d.flags) > 5 {
		c.fail("invalid format (repeated flags)")
	}
	digits := func() (n int) {
		for count := 0; rest != "" && isDigit(rest[0]); count++ {
			if count == 2 {
				c.fail("invalid format (width or precision too long)")
			}
			n, rest = 10*n+int(rest[0]-'0'), rest[1:]
		}
		return n
	}
	if d.width = digits(); strings.HasPrefix(rest, ".") {
		rest = rest[1:]
		d.precision = digits()
	}
	if rest == "" {
		c.fail("invalid option '%%' to 'format'")
	}
	d.verb = rest[0]
	return d, rest[1:]
}

var withoutSigns = strings.NewReplacer("+", "", " ", "")

func (d directive) format(c call, i int) string {
	switch d.verb {
	case 'd', 'i':
		return d.print('d', truncateToInt(c.numberArg(i)))
	case 'u', 'o', 'x', 'X':
		if d.flags = withoutSigns.Replace(d.flags); d.verb == 'u' {
			d.verb = 'd'
		}
		return d.print(d.verb, truncateToUint(c.numberArg(i)))
	case 'c':
		return untilZero(d.pad(string([]byte{byte(c.integerArg(i))})))
	case 'e', 'E', 'f', 'g', 'G':
		f := c.numberArg(i)
		if !isFinite(f) {
			return d.pad(rawToString(f))
		}
		if d.precision < 0 {
			d.precision = 6
		}
		return d.print(d.verb, f)
	case 's':
		s := c.stringArg(i)
		if d.precision >= 0 {
			s = s[:min(len(s), d.precision)]
		}
		if len(s) < 100 { // Lua passes only short strings through C's sprintf
			s = untilZero(s)
		}
		return d.pad(s)
	}
	c.fail("invalid option '%%%c' to 'format'", d.verb)
	return ""
}

func (d directive) print(verb byte, v any) string {
	if d.precision < 0 {
		return fmt.Sprintf("%"+d.flags+"*"+string(verb), d.width, v)
	}
	return fmt.Sprintf("%"+d.flags+"*.*"+string(verb), d.width, d.precision, v)
}

// pad pads s to the width in bytes. Package fmt would count runes.
func (d directive) pad(s string) string {
	fill := strings.Repeat(" ", max(d.width-len(s), 0))
	if strings.Contains(d.flags, "-") {
		return s + fill
	}
	return fill + s
}

func (c call) appendQuoted(buf []byte, s string) []byte {
	buf = append(buf, '"')
	for i := range len(s) {
		switch c.spendSteps(1); s[i] {
		case '"', '\\', '\n':
			buf = c.appendCharged(append(buf, '\\'), s[i:i+1])
		case '\r':
			buf = c.appendCharged(buf, `\r`)
		case 0:
			buf = c.appendCharged(buf, `\000`)
		default:
			buf = c.appendCharged(buf, s[i:i+1])
		}
	}
	return append(buf, '"')
}

// find implements string.find, or string.match if places is false.
func find(c call, places bool) {
	s, pattern := c.peekStringArg(0), c.stringArg(1)
	from := min(max(absolutePosition(c.integerOr(2, 1), s)-1, 0), len(s))
	if places && (truthy(c.arg(3)) || !strings.ContainsAny(pattern, "^$*+?.([%-")) {
		if i := c.findSubstring(s, pattern, from); i >= 0 {
			c.pushAll(integerValue(i+1), integerValue(i+len(pattern)))
		} else {
			c.push(nil)
		}
		return
	}
	pattern, anchored := strings.CutPrefix(pattern, "^")
	p := matcher{machine: c.machine, s: s, pattern: pattern}
	for ; from <= len(s); from++ {
		if end := p.matchAt(from); end >= 0 {
			if places {
				c.pushAll(integerValue(from+1), integerValue(end))
			}
			if !places || p.count > 0 {
				p.pushCaptures(from, end)
			}
			return
		} else if anchored {
			break
		}
	}
	c.push(nil)
}

// findSubstring is strings.Index starting at from, with step accounting, because on long strings the cost
// can reach the product of their lengths.
func (m *machine) findSubstring(s, wanted string, from int) int {
	for head := wanted[:min(len(wanted), 32)]; ; from++ {
		i := strings.Index(s[from:], head)
		if i < 0 {
			m.spendSteps(len(s) - from)
			return -1
		}
		m.spendSteps(1 + i + len(wanted)>>4)
		if from += i; strings.HasPrefix(s[from:], wanted) {
			return from
		}
	}
}

func gmatch(c call) {
	s, pattern, from := c.peekStringArg(0), c.peekStringArg(1), 0
	c.chargeMemory(2 * functionSize)
	c.push(&function{name: "gmatch", cells: []*cell{{s}, {pattern}}, native: func(c call) {
		p := matcher{machine: c.machine, s: s, pattern: pattern}
		for ; from <= len(s); from++ {
			if end := p.matchAt(from); end >= 0 {
				p.pushCaptures(from, end)
				from = max(end, from+1)
				return
			}
		}
	}})
}

func gsub(c call) {
	s := c.peekStringArg(0)
	pattern, anchored := strings.CutPrefix(c.peekStringArg(1), "^")
	kind := typeName(c.arg(2))
	c.checkArg(isText(c.arg(2)) || kind == "table" || kind == "function", 2, "string/function/table expected")
	p := matcher{machine: c.machine, s: s, pattern: pattern}
	var buf []byte
	from, count := 0, 0
	for most := c.integerOr(3, len(s)+1); count < most; {
		end := p.matchAt(from)
		if end >= 0 {
			buf, count = p.appendReplacement(buf, from, end, c.args[2]), count+1
		}
		if end > from {
			from = end
		} else if from < len(s) {
			buf, from = c.appendCharged(buf, s[from:from+1]), from+1
		} else {
			break
		}
		if anchored {
			break
		}
	}
	c.pushAll(string(c.appendCharged(buf, s[from:])), integerValue(count))
}

// appendReplacement appends gsub's replacement for a match.
func (p *matcher) appendReplacement(buf []byte, from, end int, with value) []byte {
	if text, ok := asString(with); ok {
		return p.expandCaptures(buf, from, end, text)
	}
	var v value
	p.held += cap(buf)
	if _, ok := with.(*table); ok {
		v = p.indexValue(with, p.captureValue(0, from, end), &site{})
	} else {
		at := len(p.stack)
		p.push(with)
		p.pushCaptures(from, end)
		p.call(at, &site{})
		v = p.popResult(at)
	}
	p.held -= cap(buf)
	text, ok := asString(v)
	if !truthy(v) {
		text = p.s[from:end]
	} else if !ok {
		p.fail("invalid replacement value (a %s)", typeName(v))
	}
	return p.appendCharged(buf, text)
}

// expandCaptures appends a replacement string, substituting captures for %1, %2 and so on.
func (p *matcher) expandCaptures(buf []byte, from, end int, text string) []byte {
	for {
		before, behind, found := strings.Cut(text, "%")
		p.spendSteps(2)
		switch buf = p.appendCharged(buf, before); {
		case !found:
			return buf
		case behind == "":
			return p.appendCharged(buf, "\x00")
		case behind[0] == '0':
			buf = p.appendCharged(buf, p.s[from:end])
		case isDigit(behind[0]):
			buf = p.appendCharged(buf, rawToString(p.captureValue(int(behind[0]-'1'), from, end)))
		default:
			buf = p.appendCharged(buf, behind[:1])
		}
		text = behind[1:]
	}
}
