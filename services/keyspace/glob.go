package keyspace

// Match tells whether s fits a pattern of KEYS and PSUBSCRIBE: *, ?, [a-z], [^abc] and \ before any of
// these. It takes at most as many steps as the product of the two lengths.
func Match[P, S string | []byte](pattern P, s S) bool {
	p, i := 0, 0
	star, resume := -1, 0 // behind the last *, and where in s the rest was tried
	for i < len(s) {
		if p < len(pattern) && pattern[p] == '*' {
			if p++; p == len(pattern) {
				return true
			}
			star, resume = p, i
			continue
		}
		if next, ok := matchOne(pattern, p, s[i]); ok {
			p, i = next, i+1
		} else if star >= 0 {
			resume++
			p, i = star, resume
		} else {
			return false
		}
	}
	for p < len(pattern) && pattern[p] == '*' {
		p++
	}
	return p == len(pattern)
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
