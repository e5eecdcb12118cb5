package joinorder

import (
	"math"
	"math/rand/v2"
	"testing"
)

// graph returns the Step function for n random relations, each of which is connected to an earlier
// one.
func graph(rng *rand.Rand, n int, tried *int) Step {
	rows, to := make([]float64, n), make([]int, n)
	for i := range n {
		rows[i], to[i] = math.Pow(10, 4*rng.Float64()), rng.IntN(max(i, 1))
	}
	return func(j Joined, i int) (Joined, bool) {
		*tried++
		j.Set, j.Rows = j.Set|Of(i), 1
		for k := range n {
			if Of(k).Within(j.Set) {
				j.Rows *= rows[k]
			}
			if k > 0 && (Of(k) | Of(to[k])).Within(j.Set) {
				j.Rows /= max(rows[k], rows[to[k]])
			}
		}
		j.Cost += j.Rows
		return j, true
	}
}

func cheapest(n int, step Step, j Joined) float64 {
	if j.Set == Below(n) {
		return j.Cost
	}
	best := math.Inf(1)
	for i := range n {
		if !Of(i).Within(j.Set) {
			next, _ := step(j, i)
			best = min(best, cheapest(n, step, next))
		}
	}
	return best
}

func TestAsGoodAsAllOrders(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range 140 {
		n := 1 + round%7
		step := graph(rng, n, new(int))
		order, got := Best(n, step)
		var again Joined
		for _, i := range order {
			again, _ = step(again, i)
		}
		if want := cheapest(n, step, Joined{}); again != got || got.Cost*math.Pow(minImprovement, float64(n)) > want {
			t.Fatalf("order %v costs %v and is said to cost %v; the cheapest %v", order, again.Cost, got.Cost, want)
		}
	}
}

func TestWorkIsBounded(t *testing.T) {
	for _, n := range []int{11, 20, Max} {
		tried := 0
		if order, _ := Best(n, graph(rand.New(rand.NewPCG(1, 2)), n, &tried)); len(order) != n || tried > maxSteps {
			t.Errorf("%d relations: an order of %d after %d steps", n, len(order), tried)
		}
	}
}
