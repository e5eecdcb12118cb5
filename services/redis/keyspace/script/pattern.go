package script

import "strings"

// matcher matches Lua patterns (Lua 5.1 Reference Manual, 5.4.1) by backtracking. Positions are
// indexes into s, and -1 means no match.
type matcher struct {
	*machine
	s, pattern string
	captures   [32]struct{ from, length int }
	count      int
	nesting    int
}

// Special values for the length of a capture.
const (
	unclosed  = -1
	placeOnly = -2
)

func (p *matcher) matchAt(i int) int {
	p.count = 0
	return p.match(i, 0)
}

// match matches pattern[j:] at s[i:] and returns the end of the match.
func (p *matcher) match(i, j int) int {
	if p.nesting++; p.nesting > maxNesting {
		p.fail("pattern too complex")
	}
	i = p.matchItems(i, j)
	p.nesting--
	return i
}

func (p *matcher) matchItems(i, j int) int {
	for i >= 0 {
		p.spendSteps(1)
		switch rest := p.pattern[j:]; {
		case rest == "":
			return i
		case rest == "$":
			if i < len(p.s) {
				return -1
			}
			return i
		case rest[0] == '(':
			return p.openCapture(i, j+1)
		case rest[0] == ')':
			return p.closeCapture(i, j+1)
		case strings.HasPrefix(rest, "%b"):
			i, j = p.matchBalanced(i, rest[2:]), j+4
		case strings.HasPrefix(rest, "%f"):
			i, j = p.matchFrontier(i, j+2)
		case len(rest) > 1 && rest[0] == '%' && isDigit(rest[1]):
			i, j = p.matchBackReference(i, int(rest[1])-'1'), j+2
		default:
			end := p.classEnd(j)
			if end < len(p.pattern) && strings.IndexByte("?*+-", p.pattern[end]) >= 0 {
				return p.matchRepeated(i, j, end)
			}
			if !p.matchesClass(i, j, end) {
				return -1
			}
			i, j = i+1, end
		}
	}
	return -1
}

// matchRepeated matches the class pattern[j:end] with the quantifier that follows it, and then the rest
// of the pattern.
func (p *matcher) matchRepeated(i, j, end int) int {
	least, most := i, len(p.s)
	switch p.pattern[end] {
	case '-':
		for ; ; i++ {
			if found := p.match(i, end+1); found >= 0 || !p.matchesClass(i, j, end) {
				return found
			}
		}
	case '+':
		least++
	case '?':
		most = i + 1
	}
	for i < most && p.matchesClass(i, j, end) {
		i++
	}
	for ; i >= least; i-- {
		if found := p.match(i, end+1); found >= 0 {
			return found
		}
	}
	return -1
}

func (p *matcher) openCapture(i, j int) int {
	if p.count == len(p.captures) {
		p.fail("too many captures")
	}
	c := &p.captures[p.count]
	if c.from, c.length = i, unclosed; strings.HasPrefix(p.pattern[j:], ")") {
		c.length, j = placeOnly, j+1
	}
	p.count++
	if i = p.match(i, j); i < 0 {
		p.count--
	}
	return i
}

func (p *matcher) closeCapture(i, j int) int {
	for n := p.count - 1; n >= 0; n-- {
		if c := &p.captures[n]; c.length == unclosed {
			c.length = i - c.from
			if i = p.match(i, j); i < 0 {
				c.length = unclosed
			}
			return i
		}
	}
	p.fail("invalid pattern capture")
	return -1
}

func (p *matcher) matchBalanced(i int, pair string) int {
	if len(pair) < 2 {
		p.fail("unbalanced pattern")
	}
	if i == len(p.s) || p.s[i] != pair[0] {
		return -1
	}
	open := 1
	for i++; i < len(p.s); i++ {
		switch p.spendSteps(1); p.s[i] {
		case pair[1]:
			if open--; open == 0 {
				return i + 1
			}
		case pair[0]:
			open++
		}
	}
	return -1
}

// matchFrontier implements the %f pattern item. It matches the position between a byte that is not in
// the set at pattern[j] and a byte that is.
func (p *matcher) matchFrontier(i, j int) (_, end int) {
	if !strings.HasPrefix(p.pattern[j:], "[") {
		p.fail("missing '[' after '%%f' in pattern")
	}
	end = p.classEnd(j)
	var before, here byte
	if i > 0 {
		before = p.s[i-1]
	}
	if i < len(p.s) {
		here = p.s[i]
	}
	if set := p.pattern[j+1 : end-1]; inSet(before, set) || !inSet(here, set) {
		return -1, end
	}
	return i, end
}

// matchBackReference matches a back-reference to capture n.
func (p *matcher) matchBackReference(i, n int) int {
	if n < 0 || n >= p.count || p.captures[n].length == unclosed {
		p.fail("invalid capture index")
	}
	c := p.captures[n]
	if p.spendSteps(max(c.length, 0) >> 4); c.length < 0 || !strings.HasPrefix(p.s[i:], p.s[c.from:c.from+c.length]) {
		return -1
	}
	return i + c.length
}

// classEnd returns the end of the character class that starts at j.
func (p *matcher) classEnd(j int) int {
	switch p.pattern[j] {
	case '%':
		if j+1 == len(p.pattern) {
			p.fail("malformed pattern (ends with '%%')")
		}
		return j + 2
	case '[':
		if j++; strings.HasPrefix(p.pattern[j:], "^") {
			j++
		}
		for first := j; j < len(p.pattern); j++ {
			if p.spendSteps(1); p.pattern[j] == '%' {
				j++
			} else if p.pattern[j] == ']' && j > first {
				return j + 1
			}
		}
		p.fail("malformed pattern (missing ']')")
	}
	return j + 1
}

// matchesClass reports whether s[i] is in the class pattern[j:end].
func (p *matcher) matchesClass(i, j, end int) bool {
	if p.spendSteps(end - j); i >= len(p.s) {
		return false
	}
	switch b := p.s[i]; p.pattern[j] {
	case '.':
		return true
	case '%':
		return inClass(b, p.pattern[j+1])
	case '[':
		return inSet(b, p.pattern[j+1:end-1])
	default:
		return b == p.pattern[j]
	}
}

func inSet(b byte, set string) bool {
	set, negated := strings.CutPrefix(set, "^")
	for found := false; set != ""; {
		switch {
		case set[0] == '%' && len(set) > 1:
			found, set = inClass(b, set[1]), set[2:]
		case len(set) > 2 && set[1] == '-':
			found, set = set[0] <= b && b <= set[2], set[3:]
		default:
			found, set = b == set[0], set[1:]
		}
		if found {
			return !negated
		}
	}
	return negated
}

func isLetter(b byte) bool { return b|0x20-'a' < 26 }

func inClass(b, class byte) bool {
	if !isLetter(class) {
		return b == class
	}
	var in bool
	switch class | 0x20 {
	case 'a':
		in = isLetter(b)
	case 'c':
		in = b < ' ' || b == 127
	case 'd':
		in = isDigit(b)
	case 'l':
		in = b-'a' < 26
	case 'p':
		in = b > ' ' && b < 127 && !isLetter(b) && !isDigit(b)
	case 's':
		in = b == ' ' || b-'\t' < 5
	case 'u':
		in = b-'A' < 26
	case 'w':
		in = isLetter(b) || isDigit(b)
	case 'x':
		in = isDigit(b) || b|0x20-'a' < 6
	case 'z':
		in = b == 0
	default:
		return b == class
	}
	return in == (class >= 'a')
}

// captureValue returns capture n. If the pattern has no captures, capture 0 is the whole match,
// s[from:end].
func (p *matcher) captureValue(n, from, end int) value {
	if n == 0 && p.count == 0 {
		return p.copySubstring(p.s[from:end])
	}
	if n >= p.count {
		p.fail("invalid capture index")
	}
	c := p.captures[n]
	switch c.length {
	case unclosed:
		p.fail("unfinished capture")
	case placeOnly:
		return integerValue(c.from + 1)
	}
	return p.copySubstring(p.s[c.from : c.from+c.length])
}

func (p *matcher) pushCaptures(from, end int) {
	for n := range max(p.count, 1) {
		p.push(p.captureValue(n, from, end))
	}
}
