package regexp

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"sync"
	"unicode/utf8"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
)

// pattern is a compiled regular expression. contextual is set if it depends on the text around a
// match, through ^, $ or word boundaries.
type pattern struct {
	*regexp.Regexp
	contextual bool
	// withPrecedingChar returns a regexp that matches any one character followed by the pattern. It lets a
	// contextual pattern see the preceding character when a search resumes in the middle of a text.
	withPrecedingChar func() (*regexp.Regexp, error)
	// parts finds the submatches within a shortest match. It is nil if Regexp already finds them
	// correctly.
	parts *regexp.Regexp
}

// newPattern compiles text, which has Go's syntax, to match what PostgreSQL would.
func newPattern(text string) (*pattern, error) {
	tree, err := syntax.Parse(text, syntax.Perl)
	if err != nil {
		return nil, err
	}
	p := &pattern{contextual: isContextual(tree)}
	whole, lazy := greedOf(text)
	if lazy {
		propagateGreed(tree)
		text = tree.String()
	}
	if whole == shortest && !p.contextual {
		if p.parts, err = regexp.Compile(`\A(?:` + text + `)\z`); err != nil {
			return nil, err
		}
		setGreed(tree, syntax.NonGreedy)
		text = tree.String()
	}
	compile := func(text string) (*regexp.Regexp, error) {
		re, err := regexp.Compile(text)
		if err == nil && whole != shortest {
			re.Longest()
		}
		return re, err
	}
	p.withPrecedingChar = sync.OnceValues(func() (*regexp.Regexp, error) { return compile("(?s:.)(?:" + text + ")") })
	p.Regexp, err = compile(text)
	return p, err
}

// isContextual reports whether a parsed expression contains an assertion.
func isContextual(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return true
	}
	return slices.ContainsFunc(re.Sub, isContextual)
}

// findFirst finds the first match, with its groups.
func (p *pattern) findFirst(s string) []int {
	m := p.FindStringSubmatchIndex(s)
	if len(m) > 2 && p.parts != nil {
		return shiftOffsets(p.parts.FindStringSubmatchIndex(s[m[0]:m[1]]), m[0])
	}
	return m
}

func shiftOffsets(m []int, by int) []int {
	for i := range m {
		if m[i] >= 0 {
			m[i] += by
		}
	}
	return m
}

// findNext finds the first match that begins at or after byte at.
func (p *pattern) findNext(s string, at int) ([]int, error) {
	if at == 0 || !p.contextual {
		return shiftOffsets(p.findFirst(s[at:]), at), nil
	}
	behind, err := p.withPrecedingChar()
	if err != nil {
		return nil, dberr.New(dberr.InvalidRegularExpression, "invalid regular expression: regular expression is too complex")
	}
	_, size := utf8.DecodeLastRuneInString(s[:at])
	m := shiftOffsets(behind.FindStringSubmatchIndex(s[at-size:]), at-size)
	if m != nil {
		_, size = utf8.DecodeRuneInString(s[m[0]:])
		m[0] += size
	}
	return m, nil
}

// findAll returns up to n matches, or all if n is negative, that start at or after byte from, with
// their submatches. Unlike in Go, an empty match may directly follow a non-empty one. The search
// stops if the execution is canceled.
func (p *pattern) findAll(c *fn.Ctx, s string, from, n int) ([][]int, error) {
	var out [][]int
	for at := from; at <= len(s) && len(out) != n; {
		if len(out)&0xff == 0xff {
			if err := c.More(len(out)); err != nil {
				return nil, err
			}
		}
		m, err := p.findNext(s, at)
		if m == nil {
			return out, err
		}
		out = append(out, m)
		at = m[1]
		if m[0] == m[1] {
			_, size := utf8.DecodeRuneInString(s[at:])
			at += max(size, 1)
		}
	}
	return out, nil
}
