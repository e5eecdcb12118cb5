package keyspace

import "math"

// Match tells whether s fits a pattern of KEYS and PSUBSCRIBE: *, ?, [a-z], [^abc] and \ before any of
// these. It may take as many steps as the product of the two lengths, so both have to be short.
func Match[P, S string | []byte](pattern P, s S) bool {
	fits, _ := MatchWithin(pattern, s, math.MaxInt)
	return fits
}

// Effort counts the steps that patterns have taken over one channel, beyond two each for each of its bytes.
type Effort int

// Concerns tells whether a message is for those who have subscribed to a pattern. Each message is compared
// with all patterns, so that one which takes long is given up, and so are the rest once all together have:
// then it may be, but that is not sure.
func (e *Effort) Concerns(pattern string, channel []byte) (may, sure bool) {
	if *e > 1<<20 {
		return true, false
	}
	most := 8<<10 + 2*len(channel)
	fits, steps := MatchWithin(pattern, channel, most)
	*e += Effort(max(steps-2*len(channel), 0))
	return fits || steps > most, steps <= most
}

// MatchWithin is Match that counts its steps, and says nothing if they are more than most.
func MatchWithin[P, S string | []byte](pattern P, s S, most int) (fits bool, steps int) {
	p, i := 0, 0
	star, resume := -1, 0 // behind the last *, and where in s the rest was tried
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

// matchOne compares c with what stands at p, and returns where that ends.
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
