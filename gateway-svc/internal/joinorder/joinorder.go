// Package joinorder finds the order in which to join relations. It knows no SQL: its caller says
// what it costs to join one more relation to some others.
//
// The search is dynamic programming over sets of relations, by their size (Selinger et al. 1979).
// Of each size only the cheapest sets are taken further, so that the work is bounded by a count
// and not by a clock: load never changes a plan. Up to 11 relations that is all sets.
package joinorder

import (
	"cmp"
	"math/bits"
	"slices"
)

// Max is how many relations there may be.
const Max = 64

// Set is a set of relations, by their numbers.
type Set uint64

// Of is the set of one relation, Below that of all before one.
func Of(i int) Set    { return 1 << i }
func Below(i int) Set { return 1<<i - 1 }

// Within reports whether o has all relations of s.
func (s Set) Within(o Set) bool { return s&^o == 0 }

// Only returns the one relation of a set, -1 if it has more or none.
func (s Set) Only() int {
	if bits.OnesCount64(uint64(s)) != 1 {
		return -1
	}
	return bits.TrailingZeros64(uint64(s))
}

// Joined is some relations, joined. Its zero value is none.
type Joined struct {
	Set        Set
	Rows, Cost float64
}

// Step joins relation i to some others, which may be none; false if it cannot come next.
type Step func(to Joined, i int) (next Joined, ok bool)

// steps is about how many steps a search may try.
const steps = 30_000

// better is what an order has to save to replace one that is closer to the written order.
const better = 0.99

type state struct {
	Joined
	last, before int // the relation that came last, and the state that it was joined to
}

// Best returns the cheapest order of n relations that it finds; nil if there is none.
func Best(n int, step Step) ([]int, Joined) {
	width := max(1, 2*steps/(n*n))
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
				} else if j.Cost < better*next[k].Cost {
					next[k] = state{j, i, before}
				}
			}
		}
		if len(next) == 0 {
			return nil, Joined{}
		}
		if len(next) > width { // rows count, since each will cost again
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
