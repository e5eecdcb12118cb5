package keyspace

import "math"

// Match reports whether s matches a glob pattern as used by KEYS and PSUBSCRIBE: *, ?, [a-z],
// [^abc], and \ to escape any of these. The cost can reach the product of the two lengths, so both
// must be short.
func Match[P, S string | []byte](pattern P, s S) bool {
	fits, _ := MatchWithin(pattern, s, math.MaxInt)
	return fits
}

// MatchBudget counts the steps spent matching patterns against one channel name. Each pattern gets
// two steps per byte of the name for free.
type MatchBudget int

// Matches reports whether a channel matches a subscription pattern. Every message is compared with
// every pattern, so matching is abandoned for a pattern that takes too many steps, and for all
// remaining patterns once the total is too high. In those cases may is true and sure is false.
func (e *MatchBudget) Matches(pattern string, channel []byte) (may, sure bool) {
	if *e > 1<<20 {
		return true, false
	}
	most := 8<<10 + 2*len(channel)
	fits, steps := MatchWithin(pattern, channel, most)
	*e += MatchBudget(max(steps-2*len(channel), 0))
	return fits || steps > most, steps <= most
}

// MatchWithin is like Match but counts its steps. If steps exceeds most, matching was abandoned and
// fits is meaningless.
func MatchWithin[P, S string | []byte](pattern P, s S, most int) (fits bool, steps int) {
	p, i := 0, 0
	star, resume := -1, 0 // where to backtrack to in pattern (after the last *) and in s
	for i < len(s) && steps <= most {
		if p < len(pattern) && pattern[p] == '*' {
			if p, steps = p+1, steps+1; p == len(pattern) {
				return true, steps
			}
			star, resume = p, i
			continue
		}
		next, ok := matchOne(pattern, p, s[i])
		if steps += max(next-p, 1); ok {
			p, i = next, i+1
		} else if star >= 0 {
			resume++
			p, i = star, resume
		} else {
			return false, steps
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p, steps = p+1, steps+1
	}
	return p == len(pattern) && i == len(s), steps
}

// matchOne compares c with the pattern element at p, and returns the position after that element.
func matchOne[P string | []byte](pattern P, p int, c byte) (next int, ok bool) {
	switch {
	case p == len(pattern):
		return p, false
	case pattern[p] == '?':
		return p + 1, true
	case pattern[p] == '\\' && p+1 < len(pattern):
		return p + 2, pattern[p+1] == c
	case pattern[p] != '[':
		return p + 1, pattern[p] == c
	}
	p++
	not := p < len(pattern) && pattern[p] == '^'
	if not {
		p++
	}
	for ; p < len(pattern) && pattern[p] != ']'; p++ {
		switch {
		case pattern[p] == '\\' && p+1 < len(pattern):
			p++
			ok = ok || pattern[p] == c
		case p+2 < len(pattern) && pattern[p+1] == '-':
			ok = ok || c >= min(pattern[p], pattern[p+2]) && c <= max(pattern[p], pattern[p+2])
			p += 2
		default:
			ok = ok || pattern[p] == c
		}
	}
	return min(p+1, len(pattern)), ok != not
}
