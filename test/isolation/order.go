package isolation

import "math/rand/v2"

// interleavings returns interleavings of n[0] steps of session 0, n[1] steps of session 1, and so on. Each
// is a list of session numbers. It returns all interleavings if most is 0 or their number does not
// exceed it, and otherwise a sample without repetition.
func interleavings(rng *rand.Rand, n []int, most int) [][]int {
	total := 1
	steps := 0
	for _, k := range n { // the multinomial, as a product of binomials
		for i := 1; i <= k; i++ {
			steps++
			total = total * steps / i
			if total > 1<<30 {
				total = 1 << 30
			}
		}
	}
	if most > 0 && total > most {
		seen := map[string]bool{}
		var out [][]int
		for len(out) < most {
			var o []int
			for s, k := range n {
				for range k {
					o = append(o, s)
				}
			}
			rng.Shuffle(len(o), func(i, j int) { o[i], o[j] = o[j], o[i] })
			key := ""
			for _, s := range o {
				key += string(rune('a' + s))
			}
			if !seen[key] {
				seen[key] = true
				out = append(out, o)
			}
		}
		return out
	}
	var out [][]int
	left := append([]int(nil), n...)
	order := make([]int, 0, steps)
	var walk func()
	walk = func() {
		if len(order) == steps {
			out = append(out, append([]int(nil), order...))
			return
		}
		for s := range left {
			if left[s] > 0 {
				left[s]--
				order = append(order, s)
				walk()
				order = order[:len(order)-1]
				left[s]++
			}
		}
	}
	walk()
	return out
}
