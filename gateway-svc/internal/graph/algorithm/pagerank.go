package algorithm

import (
	"context"
	"math"
)

// PageRankBytes is the memory that PageRank needs for each vertex.
const PageRankBytes = 4 * 8

// PageRank returns the rank of each vertex by power iteration (Page, Brin, Motwani and Winograd, 1999).
// The ranks add up to 1. A vertex passes its rank along its edges in proportion to their weights, or to
// all vertices if it has no edges. The iteration ends when the ranks together change by less than
// tolerance. PageRank changes the weights in l.
func PageRank(ctx context.Context, l *EdgeList, damping float64, iterations int, tolerance float64) ([]float64, error) {
	n := l.vertices
	ranks, next, outgoing, shares := make([]float64, n), make([]float64, n), make([]float64, n), make([]float64, n)
	for v := range ranks {
		ranks[v] = 1 / float64(n)
	}
	err := l.eachChunk(ctx, func(c *chunk) {
		for i, e := range c.edges {
			outgoing[e.from] += c.weight(i)
		}
	})
	if l.weighted && err == nil {
		err = normalizeWeights(ctx, l, outgoing)
	}
	for change := math.Inf(1); err == nil && iterations > 0 && change >= tolerance; iterations-- {
		spread := 1 - damping
		for v, rank := range ranks {
			if outgoing[v] == 0 {
				spread += damping * rank
			} else {
				shares[v] = damping * rank / outgoing[v]
			}
		}
		for v := range next {
			next[v] = spread / float64(n)
		}
		err = l.eachChunk(ctx, func(c *chunk) {
			for i, e := range c.edges {
				next[e.to] += shares[e.from] * c.weight(i)
			}
		})
		change = 0
		for v := range next {
			change += math.Abs(next[v] - ranks[v])
		}
		ranks, next = next, ranks
	}
	return ranks, err
}

// normalizeWeights scales the weights of each vertex's edges so that they add up to 1, and updates their
// sums. Dividing a rank by a tiny sum would overflow.
func normalizeWeights(ctx context.Context, l *EdgeList, sums []float64) error {
	err := l.eachChunk(ctx, func(c *chunk) {
		for i, e := range c.edges {
			if sums[e.from] > 0 {
				c.weights[i] /= sums[e.from]
			}
		}
	})
	for v, sum := range sums {
		if sum > 0 {
			sums[v] = 1
		}
	}
	return err
}
