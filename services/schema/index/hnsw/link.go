package hnsw

import (
	"bytes"
	"math"
	"runtime"
	"slices"
	"sync/atomic"

	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/schema/index/kind"
)

const (
	// batchWork is the number of nodes that each builder links in one step, times the bytes of a
	// record and the candidates per node. With the default options, a step takes a few milliseconds.
	batchWork = 64 * 256 * 64
	// maxBatch bounds the nodes of a step, because each is compared with all before it.
	maxBatch    = 256
	maxBuilders = 8
)

// builder chooses links for nodes. It belongs to one goroutine, which reuses its buffers.
type builder struct {
	walker
	candidates []neighbor
	chosen     []uint32
	nodes      []uint32
}

func (g *graph) builder(i int) *builder {
	for len(g.builders) <= i {
		isLinked := func(node kind.RowNumber) bool { return g.states[node] == linked }
		g.builders = append(g.builders, &builder{walker: walker{g: g, accept: isLinked}})
	}
	return g.builders[i]
}

// inParallel calls f on the given number of goroutines, each with its own builder and number.
func (g *graph) inParallel(builders int, f func(b *builder, i int)) {
	var wg panics.WaitGroup
	defer wg.Wait()
	for i := 1; i < builders; i++ {
		b := g.builder(i)
		wg.Go(func() { f(b, i) })
	}
	f(g.builder(0), 0)
}

// linkBatch links the oldest pending nodes, in three phases:
//
//  1. Builders choose the links of the new nodes in parallel. Nothing leads to these nodes yet, so
//     each also considers the nodes before it in the batch.
//  2. Each node that was chosen gets a link back. The builders divide the work by that node, so no
//     two of them change the same list.
//  3. The batch stops being pending.
func (g *graph) linkBatch() {
	if len(g.pending) == 0 {
		return
	}
	each := min(max(batchWork/(g.enc.records.RecordSize()*g.efConstruction), 4), 64)
	builders := min(runtime.GOMAXPROCS(0), maxBuilders, (len(g.pending)+each-1)/each)
	batch := g.pending[:min(len(g.pending), builders*each, maxBatch)]
	g.assignLayers(batch)

	var next atomic.Int64
	g.inParallel(builders, func(b *builder, _ int) {
		for i := int(next.Add(1)) - 1; i < len(batch); i = int(next.Add(1)) - 1 {
			b.chooseLinks(batch[i], batch[:i])
		}
	})
	var back []link
	for _, node := range batch {
		for layer := range g.topLayer(node) + 1 {
			back = g.appendBackLinks(back, node, layer)
		}
	}
	g.inParallel(builders, func(b *builder, i int) {
		for _, l := range back {
			if int(l.from)%builders == i {
				b.addLink(l)
			}
		}
	})

	g.mu.Lock()
	defer g.mu.Unlock()
	for _, node := range batch {
		if g.states[node] = linked; g.entry == noNode || g.topLayer(node) > g.topLayer(g.entry) {
			g.entry = node
		}
	}
	if g.pending = g.pending[len(batch):]; len(g.pending) == 0 {
		g.pending = nil
	}
}

// assignLayers puts each node on a random number of layers.
func (g *graph) assignLayers(nodes []uint32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, node := range nodes {
		top := 0
		for top < maxLayers-1 && g.random.IntN(g.m) == 0 {
			top++
		}
		if top > 0 {
			g.upper[node] = make([]uint32, top*(1+g.m))
		}
	}
}

// chooseLinks sets the links of a new node on all its layers. earlier lists other new nodes.
func (b *builder) chooseLinks(node uint32, earlier []uint32) {
	g, record := b.g, b.g.enc.records.Record(node)
	top, graphTop, start := g.topLayer(node), -1, uint32(noNode)
	if b.query = record; g.entry != noNode {
		graphTop, start = g.topLayer(g.entry), b.descend(top)
	}
	for layer := top; layer >= 0; layer-- {
		b.query = record
		if b.reset(g.efConstruction); layer <= graphTop {
			b.startAt(start)
			if b.explore(layer, math.MaxInt); len(b.best) > 0 {
				start = (^slices.Max(b.best)).node()
			}
		}
		peers := earlier
		if layer > 0 {
			b.nodes = slices.DeleteFunc(append(b.nodes[:0], earlier...), func(n uint32) bool { return g.topLayer(n) < layer })
			peers = b.nodes
		}
		for i, d := range b.compare(peers) {
			if d < b.bound {
				b.keep(newNeighbor(peers[i], d))
			}
		}
		b.candidates = b.appendResults(b.candidates[:0])
		b.chooseDiverse(node, g.maxLinks(layer))
		b.addNearest(layer)
		g.links(node, layer).set(b.chosen)
	}
}

// addNearest adds the nearest of the remaining candidates to b.chosen, on layer 0 and until that
// has 3/4 of m nodes. Diversity alone leaves some nodes with so few links that walks miss them.
func (b *builder) addNearest(layer int) {
	for _, c := range b.candidates {
		if layer > 0 || len(b.chosen) >= 3*b.g.m/4 {
			break
		}
		if b.g.findTwin(c.node(), b.chosen) < 0 {
			b.chosen = append(b.chosen, c.node())
		}
	}
}

// chooseDiverse returns up to limit of b.candidates, which are sorted by their distance from node.
func (b *builder) chooseDiverse(node uint32, limit int) []uint32 {
	b.chosen = b.chosen[:0]
	b.addDiverse(node, limit)
	return b.chosen
}

// addDiverse adds candidates to b.chosen until that has limit nodes.
//
// It skips a candidate that is nearer to a chosen one than to the node, because a walk can reach it
// from there. The links then point in different directions, and also connect clusters. A candidate
// with the same record as a chosen one is skipped too, or duplicates would fill the list. If there is
// a duplicate of the node itself, it comes first.
func (b *builder) addDiverse(node uint32, limit int) {
	g := b.g
	for i, c := range b.candidates {
		if len(b.chosen) == limit {
			break
		}
		b.query = g.enc.records.Record(c.node())
		switch {
		case g.haveSameRecord(c.node(), node):
			if g.findTwin(node, b.chosen) < 0 {
				b.chosen = slices.Insert(b.chosen, 0, c.node())
			}
		case i > 0 && c>>32 == b.candidates[i-1]>>32 && g.haveSameRecord(c.node(), b.candidates[i-1].node()):
		case !b.isNearerToChosen(c.distance()):
			b.chosen = append(b.chosen, c.node())
		}
	}
}

// isNearerToChosen reports whether the query is nearer than distance to a chosen node.
func (b *builder) isNearerToChosen(distance float32) bool {
	const step = 4 // The first chosen nodes usually decide.
	for start := 0; start < len(b.chosen); start += step {
		for _, d := range b.compare(b.chosen[start:min(start+step, len(b.chosen))]) {
			if d < distance {
				return true
			}
		}
	}
	return false
}

func (g *graph) haveSameRecord(a, b uint32) bool {
	return bytes.Equal(g.enc.records.Record(a), g.enc.records.Record(b))
}

// findTwin returns the position of the first of others that has the same record as node, or -1.
func (g *graph) findTwin(node uint32, others []uint32) int {
	return slices.IndexFunc(others, func(n uint32) bool { return g.haveSameRecord(n, node) })
}

// link is a link that is about to be added.
type link struct {
	from, to uint32
	layer    int
}

// appendBackLinks appends the links that should lead back to a new node.
//
// Nodes with the same record form a ring, so that a walk that reaches one of them finds them all,
// although each spends only one link on the others. A new node is inserted into that ring at once.
func (g *graph) appendBackLinks(dst []link, node uint32, layer int) []link {
	own := g.links(node, layer)
	for i, n := range own.nodes() {
		if i > 0 || !g.haveSameRecord(n, node) {
			dst = append(dst, link{n, node, layer})
			continue
		}
		theirs := g.links(n, layer)
		at := g.findTwin(n, theirs.nodes())
		if at < 0 {
			g.builder(0).addLink(link{n, node, layer})
			continue
		}
		// A sweep that has passed the new node would not see a link to a dead one.
		if next := g.followDeadTwins(theirs.nodes()[at], layer); next != noNode && next != node {
			own.replace(0, next)
		}
		theirs.replace(at, node)
	}
	return dst
}

// addLink adds a link. If the list is full, it chooses among the old links and the new one.
func (b *builder) addLink(l link) {
	list := b.g.links(l.from, l.layer)
	switch {
	case list.has(l.to):
	case !list.isFull():
		list.add(l.to)
	default:
		b.nodes = append(append(b.nodes[:0], list.nodes()...), l.to)
		b.rankCandidates(l.from, b.nodes)
		list.set(b.chooseDiverse(l.from, len(list)-1))
	}
}

// rankCandidates sets b.candidates to nodes, sorted by their distance from another node.
func (b *builder) rankCandidates(from uint32, nodes []uint32) {
	b.query, b.candidates = b.g.enc.records.Record(from), b.candidates[:0]
	for i, d := range b.compare(nodes) {
		b.candidates = append(b.candidates, newNeighbor(nodes[i], d))
	}
	slices.Sort(b.candidates)
}
