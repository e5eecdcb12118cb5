// Package algorithm has the algorithms that need a whole graph in memory: PageRank, connected
// components and label propagation.
//
// Vertices are the numbers from 0 to n-1. The package reads nothing and charges no memory. It states
// the memory that each algorithm needs, so that its caller can charge it first. Its types are not safe
// for concurrent use.
package algorithm

import "context"

// chunkEdges is the number of edges in one allocation. A list that grew as one slice would need up to
// twice its size while it is copied.
const chunkEdges = 4096

// EdgeList holds directed edges in 8 bytes each, or 16 with weights.
type EdgeList struct {
	vertices int
	weighted bool
	chunks   []*chunk
	n        int
}

type chunk struct {
	edges   []edge
	weights []float64 // nil if all weights are 1
}

type edge struct{ from, to int32 }

// NewEdgeList returns an empty list for a graph with the given number of vertices.
func NewEdgeList(vertices int, weighted bool) *EdgeList {
	return &EdgeList{vertices: vertices, weighted: weighted}
}

// Add adds an edge. A list that is not weighted ignores the weight.
func (l *EdgeList) Add(from, to int32, weight float64) {
	if l.n%chunkEdges == 0 {
		c := &chunk{edges: make([]edge, 0, chunkEdges)}
		if l.weighted {
			c.weights = make([]float64, 0, chunkEdges)
		}
		l.chunks = append(l.chunks, c)
	}
	c := l.chunks[len(l.chunks)-1]
	if c.edges, l.n = append(c.edges, edge{from, to}), l.n+1; l.weighted {
		c.weights = append(c.weights, weight)
	}
}

// Len returns the number of edges.
func (l *EdgeList) Len() int { return l.n }

// Bytes returns the memory in use.
func (l *EdgeList) Bytes() int {
	if l.weighted {
		return 16 * chunkEdges * len(l.chunks)
	}
	return 8 * chunkEdges * len(l.chunks)
}

// eachChunk calls visit for each chunk, until ctx is canceled.
func (l *EdgeList) eachChunk(ctx context.Context, visit func(*chunk)) error {
	for i := 0; i < len(l.chunks) && ctx.Err() == nil; i++ {
		visit(l.chunks[i])
	}
	return ctx.Err()
}

func (c *chunk) weight(i int) float64 {
	if c.weights == nil {
		return 1
	}
	return c.weights[i]
}

// numberGroups replaces each label, which is a vertex, with the number of its group. Groups are numbered
// from 1 in the order of their first vertices.
func numberGroups(labels []int32) []int32 {
	numbers, last := make([]int32, len(labels)), int32(0)
	for v, label := range labels {
		if numbers[label] == 0 {
			last++
			numbers[label] = last
		}
		labels[v] = numbers[label]
	}
	return labels
}
