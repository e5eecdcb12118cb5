package raftlog

import "github.com/hashicorp/raft"

const (
	copyBytes   = 256 << 10 // maximum bytes copied in one batch
	copyEntries = 4096
)

// rewrite copies live entries of the oldest segment forward, one batch at a time, while most of the
// log is garbage.
func (l *Log) rewrite() error {
	if c := l.keep.copying; c != nil {
		select {
		case <-c:
			l.keep.copying = nil
		default:
			return nil
		}
	}
	oldest := l.segmentToRewrite()
	if oldest == nil {
		return nil
	}
	o := l.newOp(opCopy, nil)
	for _, g := range l.list() {
		g.collect(oldest, o)
	}
	if len(o.copies) == 0 {
		return nil
	}
	for i := range o.copies {
		if err := o.copies[i].encode(o); err != nil {
			return err
		}
	}
	done := make(chan struct{})
	o.after = func(err error) {
		close(done)
		if err == nil {
			notify(l.kick)
		}
	}
	l.keep.copying = done
	if err := l.enqueue(o); err != nil && err != ErrClosed {
		return err
	}
	notify(l.wake)
	return nil
}

// segmentToRewrite returns the oldest segment if its entries should be copied forward. That is the case when
// the garbage in the full segments exceeds their live bytes by the size of two segments.
func (l *Log) segmentToRewrite() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.segs) < 3 || l.noSpace != nil {
		return nil
	}
	var size, live int64
	for _, s := range l.segs[:len(l.segs)-1] {
		size += s.size
		live += s.live.Load()
	}
	if size < 2*live+2*l.segs[len(l.segs)-1].size {
		return nil
	}
	return l.segs[0]
}

// collect adds the group's live entries in seg to o, until o holds a full batch.
func (g *Group) collect(seg *segment, o *op) {
	size := 0
	for i := range o.copies {
		size += o.copies[i].size
	}
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, r := range g.content.index.runs {
		for i := range r.refs {
			if r.refs[i].seg != seg {
				continue
			}
			if len(o.copies) >= copyEntries || size >= copyBytes {
				return
			}
			size += int(r.refs[i].size)
			o.copies = append(o.copies, copied{group: g, index: r.first + uint64(i), ref: r.refs[i]})
			seg.readers.Add(1)
		}
	}
}

// encode appends the copy's record to o and releases the reader reference that collect took.
func (c *copied) encode(o *op) error {
	defer c.ref.seg.readers.Add(-1)
	var entry raft.Log
	if c.ref.log != nil {
		entry = *c.ref.log
	} else if err := c.group.read(c.index, &c.ref, &entry); err != nil {
		return err
	}
	before := len(o.buf)
	o.buf = appendCopy(o.buf, c.group.id, &entry, c.ref.seq)
	c.size = len(o.buf) - before
	o.records++
	return nil
}

// filter drops copies whose source entry has since been deleted, replaced or moved. Only the
// committer can decide that without a race.
func (o *op) filter() {
	kept, buf, pos := o.copies[:0], o.buf[:0], 0
	for _, c := range o.copies {
		r := c.group.content.index.get(c.index)
		if r != nil && r.seq == c.ref.seq && r.seg == c.ref.seg {
			kept = append(kept, c)
			buf = append(buf, o.buf[pos:pos+c.size]...)
		}
		pos += c.size
	}
	o.copies, o.buf, o.records = kept, buf, len(kept)
}

// applyCopies points the index at the copies, which begin at pos.
func (l *Log) applyCopies(o *op, pos int64) {
	for _, c := range o.copies {
		c.group.mu.Lock()
		r := *c.group.content.index.get(c.index)
		r.seg, r.pos, r.size = l.commit.active, uint32(pos), uint32(c.size)
		c.group.content.index.put(c.index, r)
		c.group.mu.Unlock()
		pos += int64(c.size)
		l.counter.rewritten.Add(uint64(c.size))
	}
}
