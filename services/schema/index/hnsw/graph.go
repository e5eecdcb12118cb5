package hnsw

import (
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/value"
)

const (
	// exactRows is the number of rows from which on nodes are quantized and linked. A smaller index
	// compares the query with every vector.
	exactRows = 1000
	// maxLayers bounds the number of layers. Only an index with m = 2 gets near it.
	maxLayers = 24
	// linkChunkNodes is the number of nodes whose links on layer 0 are allocated together.
	linkChunkNodes = 1024
	// noNode is the entry of a graph without linked nodes.
	noNode = math.MaxUint32
)

// state is the stage in the life of a node, as the package comment describes it.
type state uint8

const (
	free state = iota
	pending
	linked
	dead
)

// graph implements kind.Shadow. A node is identified by its row number.
type graph struct {
	config

	// mu guards the fields below it, but not the contents of the lists of links.
	mu  sync.RWMutex
	enc *encoding
	// bottom has the links of layer 0, in chunks. It covers every node once linking is set.
	bottom [][]uint32
	// upper has the links of the other layers, one list after the other, for the nodes on them.
	upper   map[uint32][]uint32
	states  []state
	pending []uint32 // the pending nodes, oldest first
	entry   uint32   // a node of the top layer

	// Only the goroutine that changes the graph uses these fields.
	linking  bool     // the graph has had exactRows nodes
	free     []uint32 // the free nodes
	removed  []uint32 // linked nodes that the next sweep will treat as dead
	sweep    sweep
	random   *rand.Rand
	floats   []float32
	builders []*builder

	memory, backlog atomic.Int64
}

func newGraph(c config) *graph {
	// The layers of nodes only need to be independent of their vectors, so the seed is fixed.
	return &graph{config: c, enc: newEncoding(&c, nil), upper: map[uint32][]uint32{}, entry: noNode, random: rand.New(rand.NewPCG(1, 2))}
}

// Add stores a row as a pending node.
func (g *graph) Add(parts []value.Value) kind.RowNumber {
	g.mu.Lock()
	node := uint32(len(g.states))
	if n := len(g.free); n > 0 {
		node, g.free = g.free[n-1], g.free[:n-1]
	} else {
		g.states = append(g.states, free)
		g.enc.records.Grow()
		g.growLinks()
	}
	g.floats = g.enc.encode(g.enc.records.Record(node), parts[0], g.floats)
	g.states[node], g.pending = pending, append(g.pending, node)
	g.mu.Unlock()
	if !g.linking && len(g.pending) >= exactRows {
		g.startLinking()
	}
	g.updateCounters()
	return kind.RowNumber(node)
}

// startLinking quantizes the records and allocates the links. No node is free at this point.
func (g *graph) startLinking() {
	enc := g.enc
	if g.quantize {
		enc = enc.quantized(&g.config, len(g.states))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.enc, g.linking = enc, true
	g.growLinks()
}

func (g *graph) growLinks() {
	for g.linking && len(g.bottom)*linkChunkNodes < len(g.states) {
		g.bottom = append(g.bottom, make([]uint32, linkChunkNodes*(1+g.maxLinks(0))))
	}
}

// Maintain links some pending nodes, and repairs the links of some others.
func (g *graph) Maintain() (more bool) {
	if g.linking {
		g.linkBatch()
		g.continueSweep()
		g.updateCounters()
	}
	return g.backlog.Load() > 0
}

func (g *graph) updateCounters() {
	leaving := len(g.removed) + len(g.sweep.dead)
	g.memory.Store(int64(len(g.states)-len(g.free)-leaving) * g.nodeBytes(g.enc.records.RecordSize()))
	if g.linking {
		g.backlog.Store(int64(len(g.pending) + leaving))
	}
}

// Memory returns the bytes of the nodes that have not been removed.
func (g *graph) Memory() int64 { return g.memory.Load() }

// Backlog returns the number of nodes that wait to be linked or freed.
func (g *graph) Backlog() int { return int(g.backlog.Load()) }

// linkList is the storage for the links of a node on one layer: their number, and then the links.
type linkList []uint32

// links returns the list of a node on one of its layers.
func (g *graph) links(node uint32, layer int) linkList {
	if layer > 0 {
		return g.upper[node][(layer-1)*(1+g.m) : layer*(1+g.m)]
	}
	size := 1 + 2*g.m
	start := int(node%linkChunkNodes) * size
	return g.bottom[node/linkChunkNodes][start : start+size]
}

// topLayer returns the highest layer that a node is on.
func (g *graph) topLayer(node uint32) int { return len(g.upper[node]) / (1 + g.m) }

// nodes returns the links. Only the goroutines that change the graph can read them this way.
func (l linkList) nodes() []uint32 { return l[1 : 1+l[0]] }

func (l linkList) isFull() bool { return int(l[0]) == len(l)-1 }

func (l linkList) has(node uint32) bool { return slices.Contains(l.nodes(), node) }

func (l linkList) add(node uint32) {
	atomic.StoreUint32(&l[1+l[0]], node)
	atomic.StoreUint32(&l[0], l[0]+1)
}

func (l linkList) replace(i int, node uint32) { atomic.StoreUint32(&l[1+i], node) }

func (l linkList) set(nodes []uint32) {
	for i, node := range nodes {
		if l[1+i] != node {
			l.replace(i, node)
		}
	}
	atomic.StoreUint32(&l[0], uint32(len(nodes)))
}
