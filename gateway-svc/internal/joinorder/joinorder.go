// Package joinorder finds the order in which to join relations. It does not depend on SQL: the
// caller supplies the cost of joining one more relation to a set of others.
//
// The search uses dynamic programming over sets of relations of increasing size (Selinger et al.
// 1979). Only the cheapest sets of each size are extended. The work is therefore bounded by a step
// count and not by a timeout, so system load never changes a plan. With up to 11 relations, all
// sets are considered.
package joinorder

import (
	"cmp"
	"math/bits"
	"slices"
)

// Max is the maximum number of relations.
const Max = 64

// Set is a bit set of relation numbers.
type Set uint64

// Of returns the set that contains only relation i. Below returns the set of all relations numbered
// less than i.
func Of(i int) Set    { return 1 << i }
func Below(i int) Set { return 1<<i - 1 }

// Within reports whether s is a subset of o.
func (s Set) Within(o Set) bool { return s&^o == 0 }

// Only returns the only relation of the set, or -1 if the set does not have exactly one.
func (s Set) Only() int {
	if bits.OnesCount64(uint64(s)) != 1 {
		return -1
	}
	return bits.TrailingZeros64(uint64(s))
}

// Joined is the estimated result of joining a set of relations. The zero value is the empty set.
type Joined struct {
	Set        Set
	Rows, Cost float64
}

// Step joins relation i to the relations in to, which may be empty. It returns false if i cannot
// come next.
type Step func(to Joined, i int) (next Joined, ok bool)

// maxSteps is the approximate maximum number of steps that a search tries.
const maxSteps = 30_000

// minImprovement is the cost ratio that an order must beat to replace one that is closer to the
// order in the query.
const minImprovement = 0.99

type state struct {
	Joined
	last, before int // the last relation joined, and the index of the state that it was joined to
}

// Best returns the cheapest order of n relations that it finds, or nil if there is no valid order.
func Best(n int, step Step) ([]int, Joined) {
	width := max(1, 2*maxSteps/(n*n))
	levels := [][]state{{{}}}
	at := map[Set]int{}
	for range n {
		var next []state
		clear(at)
		for before, s := range levels[len(levels)-1] {
			for i := range n {
				if Of(i).Within(s.Set) {
					continue
				}
				j, ok := step(s.Joined, i)
				if !ok {
					continue
				}
				if k, seen := at[j.Set]; !seen {
					at[j.Set], next = len(next), append(next, state{j, i, before})
				} else if j.Cost < minImprovement*next[k].Cost {
					next[k] = state{j, i, before}
				}
			}
		}
		if len(next) == 0 {
			return nil, Joined{}
		}
		if len(next) > width { // Rank by rows too, because each row adds cost in later steps.
			slices.SortFunc(next, func(a, b state) int {
				return cmp.Or(cmp.Compare(a.Cost+a.Rows, b.Cost+b.Rows), cmp.Compare(a.Set, b.Set))
			})
			next = next[:width]
		}
		levels = append(levels, next)
	}
	order := make([]int, n)
	for size, k := n, 0; size > 0; size-- {
		order[size-1], k = levels[size][k].last, levels[size][k].before
	}
	return order, levels[n][0].Joined
}
