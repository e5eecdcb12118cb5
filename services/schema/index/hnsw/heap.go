package hnsw

import "math"

// neighbor is a node and its distance from a query, packed so that neighbors compare as integers:
// by distance, and then by node.
type neighbor uint64

func newNeighbor(node uint32, distance float32) neighbor {
	bits := math.Float32bits(distance)
	return neighbor(bits^(uint32(int32(bits)>>31)|1<<31))<<32 | neighbor(node)
}

func (n neighbor) node() uint32 { return uint32(n) }

func (n neighbor) distance() float32 {
	bits := uint32(n >> 32)
	return math.Float32frombits(bits ^ (uint32(int32(^bits)>>31) | 1<<31))
}

// minHeap is a binary heap with its least element first. To get the greatest first, store the
// complements.
type minHeap []neighbor

func (h *minHeap) push(n neighbor) {
	s := append(*h, n)
	i := len(s) - 1
	for ; i > 0 && s[(i-1)/2] > n; i = (i - 1) / 2 {
		s[i] = s[(i-1)/2]
	}
	s[i], *h = n, s
}

func (h *minHeap) pop() neighbor {
	s := *h
	first, last := s[0], s[len(s)-1]
	if *h = s[:len(s)-1]; len(s) > 1 {
		h.replaceFirst(last)
	}
	return first
}

func (h minHeap) replaceFirst(n neighbor) {
	i := 0
	for child := 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) {
			step := 0
			if h[child+1] < h[child] {
				step = 1
			}
			child += step
		}
		if h[child] >= n {
			break
		}
		h[i], i = h[child], child
	}
	h[i] = n
}
