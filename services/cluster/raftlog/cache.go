package raftlog

// cacheOverhead is the memory in bytes that a cached entry uses in addition to its data.
const cacheOverhead = 160

// cache limits the memory used by the most recent entries of all groups. Only the committer
// accesses it.
type cache struct {
	items []cached
	head  int
	bytes int64
}

type cached struct {
	group *Group
	index uint64
	seq   uint64
	bytes int64
}

func (c *cache) add(g *Group, index, seq uint64, size int) {
	n := int64(size) + cacheOverhead
	c.items = append(c.items, cached{g, index, seq, n})
	c.bytes += n
}

// evict drops the oldest entries until at most limit bytes remain.
func (c *cache) evict(limit int64) {
	for c.bytes > limit && c.head < len(c.items) {
		it := &c.items[c.head]
		it.group.mu.Lock()
		if r := it.group.content.index.get(it.index); r != nil && r.seq == it.seq {
			r.log = nil
		}
		it.group.mu.Unlock()
		c.bytes -= it.bytes
		*it = cached{}
		c.head++
	}
	if c.head > 1024 && c.head > len(c.items)/2 {
		c.items = append(c.items[:0], c.items[c.head:]...)
		c.head = 0
	}
}
