package regexp

import (
	"regexp"
	"regexp/syntax"
	"strings"
)

// greed says whether an expression as a whole takes the longest match or the shortest
// (manual section 9.7.3.5). In Go each quantifier decides for itself.
type greed uint8

const (
	undecided greed = iota
	longest
	shortest
)

// lexeme cuts Go's syntax into escapes, classes, beginnings of groups, quantifiers and characters.
var lexeme = regexp.MustCompile(`(?s)\\[px]\{\w*\}|\\.|\[(?:\[:\w*:\]|\\.|[^]])*\]|\(\??|(?:[*+?]|\{[\d,]+\})\??|.`)

// greedOf returns the greed of a valid expression: longest if it has branches, else that of the
// first part that has one. lazy tells that some quantifier is not greedy. It reads the text,
// since Go's parser merges branches.
func greedOf(text string) (whole greed, lazy bool) {
	var around []greed // of the open groups, so far
	last := undecided  // of the atom that a quantifier would repeat
	for _, l := range append(lexeme.FindAllString(text, -1), " ") {
		if strings.IndexByte("*+?{", l[0]) >= 0 {
			switch {
			case l[0] == '{' && !strings.Contains(l, ","): // a fixed count has its atom's
			case len(l) > 1 && l[len(l)-1] == '?':
				last, lazy = shortest, true
			default:
				last = longest
			}
			continue
		}
		if whole == undecided {
			whole = last
		}
		last = undecided
		switch n := len(around); {
		case l[0] == '(':
			around, whole = append(around, whole), undecided
		case l == ")" && n > 0:
			last, whole, around = whole, around[n-1], around[:n-1]
		case l == "|":
			whole = longest
		}
	}
	return whole, lazy
}

// inherit gives what a quantifier repeats the quantifier's preference: in
// PostgreSQL (a*){1,1}? is as short as can be, whatever is in it.
func inherit(re *syntax.Regexp) {
	for _, sub := range re.Sub {
		inherit(sub)
	}
	if quantifies(re) {
		for _, sub := range re.Sub {
			prefer(sub, re.Flags&syntax.NonGreedy)
		}
	}
}

func prefer(re *syntax.Regexp, how syntax.Flags) {
	if quantifies(re) {
		re.Flags = re.Flags&^syntax.NonGreedy | how
	}
	for _, sub := range re.Sub {
		prefer(sub, how)
	}
}

func quantifies(re *syntax.Regexp) bool {
	return re.Op >= syntax.OpStar && re.Op <= syntax.OpRepeat
}
