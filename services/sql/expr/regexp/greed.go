package regexp

import (
	"regexp"
	"regexp/syntax"
	"strings"
)

// greed says whether an expression as a whole prefers the longest or the shortest match (manual
// section 9.7.3.5). Go has no such concept: each quantifier has its own preference.
type greed uint8

const (
	undecided greed = iota
	longest
	shortest
)

// lexeme splits a pattern in Go's syntax into escapes, character classes, group openings,
// quantifiers and single characters.
var lexeme = regexp.MustCompile(`(?s)\\[px]\{\w*\}|\\.|\[(?:\[:\w*:\]|\\.|[^]])*\]|\(\??|(?:[*+?]|\{[\d,]+\})\??|.`)

// greedOf returns the greediness of a valid expression. An alternation is greedy. Any other
// expression takes the preference of its first part that has one. lazy reports whether any
// quantifier is non-greedy. greedOf scans the text because Go's parser merges alternatives.
func greedOf(text string) (whole greed, lazy bool) {
	var around []greed // greediness so far of each open group
	last := undecided  // greediness of the atom that a quantifier would repeat
	for _, l := range append(lexeme.FindAllString(text, -1), " ") {
		if strings.IndexByte("*+?{", l[0]) >= 0 {
			switch {
			case l[0] == '{' && !strings.Contains(l, ","): // a fixed count keeps the atom's greediness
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

// propagateGreed propagates each quantifier's greediness to the expression that it repeats. In PostgreSQL,
// (a*){1,1}? matches as little as possible regardless of its contents.
func propagateGreed(re *syntax.Regexp) {
	for _, sub := range re.Sub {
		propagateGreed(sub)
	}
	if isQuantifier(re) {
		for _, sub := range re.Sub {
			setGreed(sub, re.Flags&syntax.NonGreedy)
		}
	}
}

func setGreed(re *syntax.Regexp, how syntax.Flags) {
	if isQuantifier(re) {
		re.Flags = re.Flags&^syntax.NonGreedy | how
	}
	for _, sub := range re.Sub {
		setGreed(sub, how)
	}
}

func isQuantifier(re *syntax.Regexp) bool {
	return re.Op >= syntax.OpStar && re.Op <= syntax.OpRepeat
}
