package writebehind

import (
	"sync"
	"sync/atomic"
)

// DefaultBytes is the default memory budget for all tables of a process.
const DefaultBytes = 64 << 20

// Budget is the memory limit that buffers share. Each buffer may exceed it by one entry.
type Budget struct {
	limit   int64
	filling atomic.Int64 // bytes in the tables that accept writes
	used    atomic.Int64 // the same, plus the tables that are being flushed

	mu      sync.Mutex // guards buffers; taken before Buffer.mu
	buffers map[*Buffer]struct{}
}

// NewBudget returns a Budget of the given number of bytes.
func NewBudget(bytes int64) *Budget {
	return &Budget{limit: bytes, buffers: map[*Buffer]struct{}{}}
}

// Used returns the number of bytes in all tables.
func (g *Budget) Used() int64 { return g.used.Load() }

func (g *Budget) isExhausted() bool { return g.used.Load() >= g.limit }

// needsFlush reports whether a flush should start. The other half of the budget takes the writes that
// arrive during the flush.
func (g *Budget) needsFlush() bool { return g.filling.Load() >= g.limit/2 }

func (g *Budget) addBuffer(b *Buffer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.buffers[b] = struct{}{}
}

func (g *Budget) removeBuffer(b *Buffer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.buffers, b)
}

// flushLargest starts a flush of the largest table if one is needed. The caller must not hold any
// Buffer.mu.
func (g *Budget) flushLargest() {
	if !g.needsFlush() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	var largest *Buffer
	var most int64
	for b := range g.buffers {
		if n := b.size.Load(); n > most {
			largest, most = b, n
		}
	}
	if largest != nil {
		largest.requestFlush()
	}
}
