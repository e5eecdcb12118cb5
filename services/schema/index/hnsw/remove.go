package hnsw

import (
	"math"
	"slices"

	"nodedb.internal/services/schema/index/kind"
)

const (
	// sweepWork bounds one step of a sweep. Checking the links of a node costs 1, and replacing them
	// costs repairWork for every 256 bytes of a record.
	sweepWork  = 32768
	repairWork = 128
	// relinkRatio is the ratio of removed to remaining nodes above which too few links are left to
	// repair, so that the remaining nodes are linked again.
	relinkRatio = 4
)

// sweep is a pass over all nodes that replaces their links to dead nodes. Links have no reverse
// index, so one pass serves all nodes that were removed before it began. No new link leads to a dead
// node, so these nodes are unreachable when the pass ends.
type sweep struct {
	dead []uint32 // empty if no sweep is running
	next int      // the next node to check
}

// Remove frees the pending nodes among rows, and leaves the others to Maintain.
func (g *graph) Remove(rows []kind.RowNumber) {
	var unlinked []uint32
	for _, row := range rows {
		if g.states[row] == pending {
			unlinked = append(unlinked, uint32(row))
		} else {
			g.removed = append(g.removed, uint32(row))
		}
	}
	if unlinked != nil {
		g.mu.Lock()
		g.freeNodes(unlinked)
		g.pending = slices.DeleteFunc(g.pending, func(node uint32) bool { return g.states[node] == free })
		g.mu.Unlock()
	}
	g.updateCounters()
}

// freeNodes frees nodes to which no link leads. The caller holds the write lock.
func (g *graph) freeNodes(nodes []uint32) {
	for _, node := range nodes {
		g.clearLinks(node)
		g.states[node] = free
	}
	g.free = append(g.free, nodes...)
}

func (g *graph) clearLinks(node uint32) {
	if g.linking {
		g.links(node, 0)[0] = 0
		delete(g.upper, node)
	}
}

// continueSweep starts a sweep if one is needed, and does one step of it.
func (g *graph) continueSweep() {
	if len(g.sweep.dead) == 0 && !g.startSweep() {
		return
	}
	b, repair := g.builder(0), repairWork*(1+g.enc.records.RecordSize()/256)
	for work := 0; work < sweepWork && g.sweep.next < len(g.states); work++ {
		node := uint32(g.sweep.next)
		if g.sweep.next++; g.states[node] != linked {
			continue
		}
		for layer := range g.topLayer(node) + 1 {
			if slices.ContainsFunc(g.links(node, layer).nodes(), g.isDead) {
				b.repairLinks(node, layer)
				work += repair
			}
		}
	}
	if g.sweep.next == len(g.states) {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.freeNodes(g.sweep.dead)
		g.sweep = sweep{}
	}
}

func (g *graph) isDead(node uint32) bool { return g.states[node] == dead }

// startSweep marks the removed nodes as dead. It returns false if there is nothing to sweep.
func (g *graph) startSweep() bool {
	if len(g.removed) == 0 {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	removed := g.removed
	g.removed = nil
	if remaining := len(g.states) - len(g.free) - len(g.pending) - len(removed); len(removed) > relinkRatio*remaining {
		g.freeNodes(removed)
		g.unlinkAll()
		return false
	}
	for _, node := range removed {
		g.states[node] = dead
	}
	if g.sweep.dead = removed; g.isDead(g.entry) {
		g.chooseEntry()
	}
	return true
}

// unlinkAll makes all linked nodes pending again. The caller holds the write lock.
func (g *graph) unlinkAll() {
	for node, s := range g.states {
		if s == linked {
			g.clearLinks(uint32(node))
			g.states[node], g.pending = pending, append(g.pending, uint32(node))
		}
	}
	g.entry = noNode
}

// chooseEntry makes the first linked node of the highest layer the entry.
func (g *graph) chooseEntry() {
	g.entry = uint32(slices.Index(g.states, linked))
	for node := range g.upper {
		if rise := g.topLayer(node) - g.topLayer(g.entry); g.states[node] == linked && (rise > 0 || rise == 0 && node < g.entry) {
			g.entry = node
		}
	}
}

// repairLinks replaces the links of a node that lead to dead nodes, and adds links back where there
// is room.
func (b *builder) repairLinks(node uint32, layer int) {
	g, list := b.g, b.g.links(node, layer)
	b.chosen = b.chosen[:0]
	for _, n := range list.nodes() {
		if g.isDead(n) && g.haveSameRecord(n, node) {
			n = g.followDeadTwins(n, layer)
		}
		if n != noNode && n != node && !g.isDead(n) {
			b.chosen = append(b.chosen, n)
		}
	}
	kept := len(b.chosen)
	b.findReplacements(node, layer, 2*kept <= len(list.nodes()))
	b.addDiverse(node, len(list)-1)
	b.addNearest(layer)
	list.set(b.chosen)
	for _, n := range b.chosen[kept:] {
		if theirs := g.links(n, layer); !theirs.isFull() && !theirs.has(node) && !g.haveSameRecord(n, node) {
			theirs.add(node)
		}
	}
}

// findReplacements sets b.candidates to the neighbors of a node's dead neighbors, without the chosen
// nodes. If thorough is set, it takes the nearest nodes that a walk from the node finds instead.
func (b *builder) findReplacements(node uint32, layer int, thorough bool) {
	g := b.g
	b.nodes = b.nodes[:0]
	if thorough {
		b.query = g.enc.records.Record(node)
		b.reset(g.maxLinks(layer))
		b.startAt(node)
		b.explore(layer, math.MaxInt)
		for _, n := range b.best {
			b.nodes = append(b.nodes, (^n).node())
		}
	} else {
		for _, n := range g.links(node, layer).nodes() {
			if g.isDead(n) {
				b.nodes = append(b.nodes, g.links(n, layer).nodes()...)
			}
		}
	}
	b.nodes = slices.DeleteFunc(b.nodes, func(n uint32) bool { return n == node || g.isDead(n) || slices.Contains(b.chosen, n) })
	b.rankCandidates(node, b.nodes)
	b.candidates = slices.Compact(b.candidates)
}

// followDeadTwins returns the first node that is not dead in a ring of nodes with the same record,
// starting at node. It returns noNode if the ring is broken.
func (g *graph) followDeadTwins(node uint32, layer int) uint32 {
	for steps := 0; g.isDead(node); steps++ {
		list := g.links(node, layer)
		at := g.findTwin(node, list.nodes())
		if at < 0 || steps > len(g.sweep.dead) {
			return noNode
		}
		node = list.nodes()[at]
	}
	return node
}
