package writebehind

import (
	"sync"
	"sync/atomic"
)

// DefaultBytes is the memory of all maps of a process.
const DefaultBytes = 64 << 20

// Budget is the memory that buffers share. Each may exceed it by one entry.
type Budget struct {
	limit   int64
	filling atomic.Int64 // bytes of the maps that take writes
	used    atomic.Int64 // and of those that are being written

	mu      sync.Mutex // guards buffers; taken before Buffer.mu
	buffers map[*Buffer]struct{}
}

// NewBudget returns a Budget of some bytes.
func NewBudget(bytes int64) *Budget {
	return &Budget{limit: bytes, buffers: map[*Buffer]struct{}{}}
}

// Used returns how many bytes the maps have.
func (g *Budget) Used() int64 { return g.used.Load() }

func (g *Budget) spent() bool { return g.used.Load() >= g.limit }

// tight tells that it is time to write: the other half is for what comes meanwhile.
func (g *Budget) tight() bool { return g.filling.Load() >= g.limit/2 }

func (g *Budget) join(b *Buffer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.buffers[b] = struct{}{}
}

func (g *Budget) leave(b *Buffer) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.buffers, b)
}

// relieve has the largest map written, if it is time. Caller holds no Buffer.mu.
func (g *Budget) relieve() {
	if !g.tight() {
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
		largest.hurry()
	}
}
