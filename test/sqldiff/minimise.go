package sqldiff

// Minimise returns the smallest query it can find for which fails still returns true. It replaces
// parts of the query with their subexpressions or with constants.
func Minimise(n *Node, fails func(sql string) bool, tries int) *Node {
	for changed := true; changed && tries > 0; {
		changed = false
		walk(n, func(p **Node) bool {
			old := *p
			for _, alt := range simplerReplacements(old) {
				if tries--; tries < 0 {
					return false
				}
				*p = alt
				if fails(n.String()) {
					changed = true
					return false
				}
				*p = old
			}
			return true
		})
	}
	return n
}

// simplerReplacements lists the replacements for a part. Some change its type. Both servers then reject the
// query, so it does not count as failing.
func simplerReplacements(n *Node) []*Node {
	if len(n.Parts) == 0 {
		return n.Alt
	}
	out := append([]*Node{}, n.Alt...)
	for _, s := range []string{"true", "1", "'a'"} {
		out = append(out, newLeaf(s))
	}
	return out
}

// walk calls f for every descendant of n, and stops when f returns false.
func walk(n *Node, f func(p **Node) bool) bool {
	for i := range n.Parts {
		if !f(&n.Parts[i]) || !walk(n.Parts[i], f) {
			return false
		}
	}
	return true
}
