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
		"len":   func(c call) { c.push(integer(len(c.peek(0)))) },
		"lower": func(c call) { changeCase(c, 'A') },
		"upper": func(c call) { changeCase(c, 'a') },
		"dump":  func(c call) { c.fail("'dump' is not supported") },
		"reverse": func(c call) {
			b := c.add(nil, c.text(0))
			slices.Reverse(b)
			c.push(string(b))
		},
	}
}

// position converts a position that may be negative (relative to the end) to a 1-based position.
func position(i int, s string) int {
	if i < 0 {
		return max(i+len(s)+1, 0)
	}
	return i
}

func substring(s string, first, last int) string {
	first, last = max(position(first, s), 1), min(position(last, s), len(s))
	if first > last {
		return ""
	}
	return s[first-1 : last]
}

func stringSub(c call) { c.push(c.part(substring(c.peek(0), c.integer(1), c.integerOr(2, -1)))) }

func stringByte(c call) {
	first := c.integerOr(1, 1)
	s := substring(c.peek(0), first, c.integerOr(2, first))
	if len(s) > maxResults {
		c.fail("stack overflow (string slice too long)")
	}
	c.spend(len(s))
	for i := range len(s) {
		c.push(integer(int(s[i])))
	}
}

func stringChar(c call) {
	b := make([]byte, len(c.args))
	for i := range b {
		n := c.integer(i)
		c.check(n >= 0 && n < 256, i, "invalid value")
		b[i] = byte(n)
	}
	c.push(c.newString(b))
}

func stringRep(c call) {
	s, n := c.text(0), min(max(c.integer(1), 0), c.memory)
	c.grow(0, len(s)*n)
	c.push(strings.Repeat(s, n))
}

// changeCase flips the case of the 26 ASCII letters starting at from, which is 'a' or 'A'.
func changeCase(c call, from byte) {
	b := c.add(nil, c.text(0))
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
	rest := c.text(0)
	for i := 1; ; {
		before, behind, found := strings.Cut(rest, "%")
		if buf = c.add(buf, before); !found {
			break
		}
		if strings.HasPrefix(behind, "%") {
			buf, rest = c.add(buf, "%"), behind[1:]
			continue
		}
		c.check(i < len(c.args), i, "no value")
		var d directive
		d, rest = c.directive(behind)
		c.spend(16)
		if d.verb == 'q' {
			buf = c.quote(buf, c.text(i))
		} else {
			buf = c.add(buf, d.format(c, i))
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

func (c call) directive(s string) (d directive, rest string) {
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
		return d.print('d', truncate(c.number(i)))
	case 'u', 'o', 'x', 'X':
		if d.flags = withoutSigns.Replace(d.flags); d.verb == 'u' {
			d.verb = 'd'
		}
		return d.print(d.verb, unsigned(c.number(i)))
	case 'c':
		return untilZero(d.pad(string([]byte{byte(c.integer(i))})))
	case 'e', 'E', 'f', 'g', 'G':
		f := c.number(i)
		if !finite(f) {
			return d.pad(describe(f))
		}
		if d.precision < 0 {
			d.precision = 6
		}
		return d.print(d.verb, f)
	case 's':
		s := c.text(i)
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

func (c call) quote(buf []byte, s string) []byte {
	buf = append(buf, '"')
	for i := range len(s) {
		switch c.spend(1); s[i] {
		case '"', '\\', '\n':
			buf = c.add(append(buf, '\\'), s[i:i+1])
		case '\r':
			buf = c.add(buf, `\r`)
		case 0:
			buf = c.add(buf, `\000`)
		default:
			buf = c.add(buf, s[i:i+1])
		}
	}
	return append(buf, '"')
}

// find implements string.find, or string.match if places is false.
func find(c call, places bool) {
	s, pattern := c.peek(0), c.text(1)
	from := min(max(position(c.integerOr(2, 1), s)-1, 0), len(s))
	if places && (truthy(c.arg(3)) || !strings.ContainsAny(pattern, "^$*+?.([%-")) {
		if i := c.search(s, pattern, from); i >= 0 {
			c.pushAll(integer(i+1), integer(i+len(pattern)))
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
				c.pushAll(integer(from+1), integer(end))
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

// search is strings.Index starting at from, with step accounting, because on long strings the cost
// can reach the product of their lengths.
func (m *machine) search(s, wanted string, from int) int {
	for head := wanted[:min(len(wanted), 32)]; ; from++ {
		i := strings.Index(s[from:], head)
		if i < 0 {
			m.spend(len(s) - from)
			return -1
		}
		m.spend(1 + i + len(wanted)>>4)
		if from += i; strings.HasPrefix(s[from:], wanted) {
			return from
		}
	}
}

func gmatch(c call) {
	s, pattern, from := c.peek(0), c.peek(1), 0
	c.charge(2 * functionSize)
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
	s := c.peek(0)
	pattern, anchored := strings.CutPrefix(c.peek(1), "^")
	kind := typeName(c.arg(2))
	c.check(isText(c.arg(2)) || kind == "table" || kind == "function", 2, "string/function/table expected")
	p := matcher{machine: c.machine, s: s, pattern: pattern}
	var buf []byte
	from, count := 0, 0
	for most := c.integerOr(3, len(s)+1); count < most; {
		end := p.matchAt(from)
		if end >= 0 {
			buf, count = p.replace(buf, from, end, c.args[2]), count+1
		}
		if end > from {
			from = end
		} else if from < len(s) {
			buf, from = c.add(buf, s[from:from+1]), from+1
		} else {
			break
		}
		if anchored {
			break
		}
	}
	c.pushAll(string(c.add(buf, s[from:])), integer(count))
}

// replace appends gsub's replacement for a match.
func (p *matcher) replace(buf []byte, from, end int, with value) []byte {
	if text, ok := asString(with); ok {
		return p.expand(buf, from, end, text)
	}
	var v value
	p.held += cap(buf)
	if _, ok := with.(*table); ok {
		v = p.index(with, p.capture(0, from, end), &site{})
	} else {
		at := len(p.stack)
		p.push(with)
		p.pushCaptures(from, end)
		p.call(at, &site{})
		v = p.result(at)
	}
	p.held -= cap(buf)
	text, ok := asString(v)
	if !truthy(v) {
		text = p.s[from:end]
	} else if !ok {
		p.fail("invalid replacement value (a %s)", typeName(v))
	}
	return p.add(buf, text)
}

// expand appends a replacement string, substituting captures for %1, %2 and so on.
func (p *matcher) expand(buf []byte, from, end int, text string) []byte {
	for {
		before, behind, found := strings.Cut(text, "%")
		p.spend(2)
		switch buf = p.add(buf, before); {
		case !found:
			return buf
		case behind == "":
			return p.add(buf, "\x00")
		case behind[0] == '0':
			buf = p.add(buf, p.s[from:end])
		case isDigit(behind[0]):
			buf = p.add(buf, describe(p.capture(int(behind[0]-'1'), from, end)))
		default:
			buf = p.add(buf, behind[:1])
		}
		text = behind[1:]
	}
}
