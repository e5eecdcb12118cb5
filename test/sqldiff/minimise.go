package sqldiff

// Minimise returns the smallest query that it finds for which fails is still
// true: parts are replaced by what they are made of, or by constants.
func Minimise(n *Node, fails func(sql string) bool, tries int) *Node {
	for changed := true; changed && tries > 0; {
		changed = false
		walk(n, func(p **Node) bool {
			old := *p
			for _, alt := range smaller(old) {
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

// smaller lists replacements of a part. Not all keep the type: then both servers
// refuse the query, and it does not fail.
func smaller(n *Node) []*Node {
	if len(n.Parts) == 0 {
		return n.Alt
	}
	out := append([]*Node{}, n.Alt...)
	for _, s := range []string{"true", "1", "'a'"} {
		out = append(out, leaf(s))
	}
	return out
}

// walk calls f for every part below n until it returns false.
func walk(n *Node, f func(p **Node) bool) bool {
	for i := range n.Parts {
		if !f(&n.Parts[i]) || !walk(n.Parts[i], f) {
			return false
		}
	}
	return true
}
