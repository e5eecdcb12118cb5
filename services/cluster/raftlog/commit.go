package raftlog

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
)

// maxWindow is the longest time that a batch waits for groups that wrote recently.
const maxWindow = 200 * time.Microsecond

// maxYields ends the wait if the clock does not advance, as in tests that use virtual time. A yield
// takes at least 100 ns.
const maxYields = 4096

// committer holds the state of the goroutine that is currently committing. That is either the
// commit goroutine or, if no other commit is running, the caller itself. Only the committer writes
// batches and changes the contents of groups.
type committer struct {
	expected atomic.Uint64 // a bit for each group that has called Expect

	turn chan struct{} // a lock: its holder is the committer and owns the fields below

	active   *segment
	pos      int64  // offset of the next batch
	next     uint64 // sequence number of the next record
	cleared  int64  // end of the torn write cleared in active, or 0
	buf      []byte
	batch    uint64 // number of the batch that is being gathered
	recent   int    // number of groups in the last batch written
	window   time.Duration
	watchdog *time.Timer
	cache    cache
}

func (l *Log) commitLoop() {
	defer close(l.committed)
	for l.awaitOps() {
		l.commit.turn <- struct{}{}
		l.commitBatch()
		<-l.commit.turn
	}
	l.commit.turn <- struct{}{} // never released, so no commit can follow
	if l.Err() != nil {
		l.abort()
	}
}

// commitNow commits in the caller's goroutine if no other commit is running. This saves a lone
// writer two goroutine switches, which cost as much as a third of a sync.
func (l *Log) commitNow() {
	select {
	case l.commit.turn <- struct{}{}:
	default:
		notify(l.wake)
		return
	}
	l.commitBatch()
	<-l.commit.turn
	if l.queued() > 0 {
		notify(l.wake)
	}
}

// commitBatch writes the next batch, if anything is queued.
func (l *Log) commitBatch() {
	if l.Err() != nil || l.queued() == 0 {
		return
	}
	l.linger()
	if batch := l.takeBatch(); batch[0].parts != nil {
		l.writeParts(batch[0])
	} else {
		l.write(batch)
	}
}

func (l *Log) queued() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.queue)
}

// awaitOps waits until ops are queued. It returns false when the log is closing or has failed.
func (l *Log) awaitOps() bool {
	for {
		l.mu.Lock()
		n, closing := len(l.queue), l.closing
		l.mu.Unlock()
		switch {
		case l.Err() != nil:
			return false
		case n > 0:
			return true
		case closing:
			return false
		}
		select {
		case <-l.wake:
		case <-l.failed:
		}
	}
}

// abort fails the queued ops that have a callback. Waiting callers notice the failure through
// l.failed.
func (l *Log) abort() {
	l.mu.Lock()
	rest := l.queue
	l.queue, l.closing = nil, true
	l.mu.Unlock()
	for _, o := range rest {
		if o.after != nil {
			o.after(l.failure)
		}
	}
}

// takeBatch removes the ops of the next batch from the queue and returns them in order.
func (l *Log) takeBatch() (batch []*op) {
	l.mu.Lock()
	defer l.mu.Unlock()
	size := batchHeader
	n := 0
	for n < len(l.queue) {
		size += len(l.queue[n].buf)
		alone := l.queue[n].parts != nil || n > 0 && l.queue[n-1].parts != nil
		if n > 0 && (alone || size > min(batchTarget, l.commit.active.unit)) {
			break
		}
		n++
	}
	batch = append(batch, l.queue[:n]...)
	rest := copy(l.queue, l.queue[n:])
	clear(l.queue[rest:])
	l.queue = l.queue[:rest]
	return batch
}

// countQueuedGroups counts the groups in the queue.
func (l *Log) countQueuedGroups() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commit.batch++
	n := 0
	for _, o := range l.queue {
		if o.group != nil && o.group.mark != l.commit.batch {
			o.group.mark = l.commit.batch
			n++
		}
	}
	return n
}

// Expect announces that the group is about to write, and that other groups may be about to write
// for the same reason.
func (g *Group) Expect() { g.Log().commit.expected.Or(1 << (g.id % 64)) }

// awaitExpectedGroups briefly waits for the groups that have called Expect, and gives other groups a chance to
// call it.
func (l *Log) awaitExpectedGroups() {
	c, began := &l.commit, time.Now()
	for range maxYields {
		runtime.Gosched()
		if l.countQueuedGroups() >= bits.OnesCount64(c.expected.Load()) || time.Since(began) > maxWindow/2 {
			break
		}
	}
	c.expected.Store(0)
}

// linger briefly waits for the groups that recently wrote together, so that one sync serves them
// all. The window grows while waiting brings in more groups, and shrinks to zero while it does not.
// A single active group never waits.
//
// It yields instead of sleeping for two reasons. A writer that can arrive in time is already
// runnable. An idle Go process also rounds short sleeps up to a millisecond, which is longer than a
// sync.
func (l *Log) linger() {
	c := &l.commit
	if c.expected.Load() != 0 {
		l.awaitExpectedGroups()
	}
	have := l.countQueuedGroups()
	if c.recent < 2 || have >= c.recent {
		c.recent = have
		return
	}
	if c.window == 0 {
		c.window = maxWindow / 16 // probe whether waiting helps again
	}
	first := have
	began := time.Now()
	for yields := 0; have < c.recent && yields < maxYields && time.Since(began) < c.window && l.Err() == nil; yields++ {
		runtime.Gosched()
		have = l.countQueuedGroups()
	}
	if have > first {
		c.window = min(2*c.window, maxWindow)
	} else {
		c.window /= 2
	}
	// Gradually stop waiting for groups that have become idle.
	c.recent = max(have, c.recent-1)
}

// write writes ops as one batch and completes them.
func (l *Log) write(batch []*op) {
	c := &l.commit
	batch, need := l.orderBatch(batch)
	if !l.fits(need, batch) {
		if err := l.rotate(need); err != nil {
			if l.Err() != nil || !dberr.NoSpace(err) {
				l.fail(err)
				return
			}
			batch = l.rejectForSpace(batch, err)
			if len(batch) == 0 {
				return
			}
		}
	}
	c.buf = append(c.buf[:0], make([]byte, batchHeader)...)
	records := 0
	for _, o := range batch {
		c.buf = append(c.buf, o.buf...)
		records += o.records
	}
	if records == 0 {
		l.complete(batch, nil)
		return
	}
	pos, seq := c.pos, c.next
	if err := l.writeBatch(records, c.recent); err != nil {
		l.fail(err)
		return
	}
	pos += batchHeader
	for _, o := range batch {
		l.apply(o, pos, seq)
		pos += int64(len(o.buf))
		seq += uint64(o.records)
	}
	c.cache.evict(l.opts.CacheBytes)
	l.complete(batch, nil)
}

// orderBatch drops copies of entries that are no longer live and moves the remaining copies to the
// front, because they were validated against the state left by the previous batch. It also returns
// the size of the batch.
func (l *Log) orderBatch(batch []*op) ([]*op, int) {
	ordered := make([]*op, 0, len(batch))
	need := batchHeader
	for _, o := range batch {
		if o.kind == opCopy {
			o.filter()
			ordered = append(ordered, o)
		}
		need += len(o.buf)
	}
	if len(ordered) == 0 {
		return batch, need
	}
	for _, o := range batch {
		if o.kind != opCopy {
			ordered = append(ordered, o)
		}
	}
	return ordered, need
}

func (l *Log) complete(batch []*op, err error) {
	for _, o := range batch {
		o.complete(err)
	}
}

// fits reports whether a write of need bytes may go to the active segment. The segment's reserve is
// kept for ops that free space. This holds even while a spare segment exists, because the spare may
// turn out to be too small for the next write.
func (l *Log) fits(need int, batch []*op) bool {
	c := &l.commit
	if need > c.active.unit {
		return false
	}
	left := c.active.size - c.pos - int64(need)
	if left < 0 {
		return false
	}
	if left >= c.active.kept() {
		return true
	}
	for _, o := range batch {
		if !o.small {
			return false
		}
	}
	return true
}

// maxKept is the largest reserve of a segment, in bytes (see kept).
const maxKept = 64 << 10

// kept returns the number of bytes reserved at the end of a segment for deletes, votes and no-ops,
// which must succeed when the disk is full.
func (s *segment) kept() int64 { return min(maxKept, (s.size-dataStart(s.size))/8) }

// rejectForSpace fails the ops for which there is no space, and returns the others.
func (l *Log) rejectForSpace(batch []*op, cause error) []*op {
	var rest []*op
	need := batchHeader
	for _, o := range batch {
		if o.small &&
			l.commit.pos+int64(need+len(o.buf)) <= l.commit.active.size && need+len(o.buf) <= l.commit.active.unit {
			need += len(o.buf)
			rest = append(rest, o)
			continue
		}
		o.complete(dberr.Wrap(cause, dberr.DiskFull, "no disk space for the raft log in %s", l.dir))
	}
	return rest
}

// writeBatch writes and syncs c.buf, which starts with space for the batch header.
func (l *Log) writeBatch(records, groups int) error {
	c := &l.commit
	seg := c.active
	length := len(c.buf)
	sealBatch(c.buf, records, seg.salt, c.next)
	end := c.pos + int64(length)
	if c.pos%block == 0 || end > blockEnd(c.pos) {
		// The batch starts a new block, so zero the rest of its last block.
		c.buf = append(c.buf, zeros[:blockEnd(end)-end]...)
	}
	began := time.Now()
	c.watchdog.Reset(l.opts.SyncTimeout)
	_, err := seg.file.WriteAt(c.buf, c.pos)
	if err == nil {
		err = seg.file.SyncData()
	}
	c.watchdog.Stop()
	if err != nil {
		return fmt.Errorf("write %s at %d: %w", seg.path, c.pos, err)
	}
	if err := l.Err(); err != nil {
		return err
	}
	took := time.Since(began)
	l.counter.syncs.Add(1)
	l.counter.bytes.Add(uint64(len(c.buf)))
	l.counter.records.Add(uint64(records))
	l.counter.syncTime.Add(uint64(took))
	c.pos, c.next = end, c.next+uint64(records)
	if l.opts.OnSync != nil {
		l.opts.OnSync(Sync{Bytes: len(c.buf), Records: records, Groups: groups, Took: took})
	}
	return nil
}

// apply makes a durable op visible to readers. The op's records begin at offset pos and sequence
// number seq.
func (l *Log) apply(o *op, pos int64, seq uint64) {
	c := &l.commit
	if o.kind == opCopy {
		l.applyCopies(o, pos)
		return
	}
	g := o.group
	g.mu.Lock()
	defer g.mu.Unlock()
	switch o.kind {
	case opEntries:
		for i := range o.entries {
			e := &o.entries[i]
			size := entrySize(e, entryHeader)
			g.content.index.put(e.Index, ref{seq: seq, term: e.Term, seg: c.active, pos: uint32(pos), size: uint32(size), log: e})
			c.cache.add(g, e.Index, seq, size)
			pos, seq = pos+int64(size), seq+1
		}
	case opDelete:
		g.content.index.remove(o.first, o.last)
		notify(l.kick)
	case opDrop:
		g.content.index.remove(o.first, o.last)
		clear(g.content.stable)
		notify(l.kick)
	case opStable:
		g.content.stable[o.key] = o.val
	}
}

// rotate switches to the next segment, which must have space for need bytes after its checkpoint.
// If a spare segment is ready, this needs no disk space. A disk-full error leaves the log
// unchanged, unless it has put the log into the failed state.
func (l *Log) rotate(need int) error {
	c := &l.commit
	ck, _ := appendCheckpoint(nil, l.contents())
	next, err := l.takeSpare(l.spaceNeeded(ck, need))
	if err != nil {
		return err
	}
	l.mu.Lock() // the segment manager reads the size of the spare
	next.header = header{
		id: l.lastID() + 1, salt: rand.Uint64(), first: c.next, size: next.size,
		unit: int(min(int64(l.unit), next.size-dataStart(next.size))), tableCRC: checksum(next.table),
	}
	if need > l.unit {
		next.unit = int(min(int64(need), next.size-dataStart(next.size)))
	}
	if c.active != nil {
		next.prevEnd = c.pos
		next.prevZero = max(c.pos, c.cleared)
	}
	l.mu.Unlock()
	c.watchdog.Reset(l.opts.SyncTimeout)
	err = l.activate(next)
	c.watchdog.Stop()
	if err != nil {
		l.fail(err) // it is now unknown whether the segment exists
		return err
	}
	c.active, c.pos, c.cleared = next, dataStart(next.size), 0
	if err := l.writeCheckpoint(); err != nil {
		l.fail(err)
		return err
	}
	// The checkpoint is durable, so older segments may be removed from now on.
	l.mu.Lock()
	l.segs = append(l.segs, next)
	l.spare = nil
	l.mu.Unlock()
	notify(l.kick)
	return nil
}

// spaceNeeded returns the size of the data area that a segment needs to hold the checkpoint ck
// followed by need more bytes.
func (l *Log) spaceNeeded(ck []byte, need int) int64 {
	return int64(len(ck)+need) + int64(len(ck)/l.unit+3)*block
}

func (l *Log) lastID() uint64 {
	if l.commit.active == nil {
		return 0
	}
	return l.commit.active.id
}

// activate turns a prepared file into the segment that its header describes. The state file that
// names the segment must already be staged.
func (l *Log) activate(s *segment) error {
	// Use a new buffer, because vfs.File.WriteAt may modify its argument.
	b := append(s.header.encode(), s.table...)
	if _, err := s.file.WriteAt(b, 0); err != nil {
		return err
	}
	if err := s.file.Sync(); err != nil {
		return err
	}
	path := l.fs.PathJoin(l.dir, segmentName(s.id))
	if err := l.fs.Rename(s.path, path); err != nil {
		return err
	}
	s.path = path
	if err := syncDir(l.fs, l.dir); err != nil {
		return err
	}
	return commitState(l.fs, l.dir)
}

// contents returns the contents of all groups. Only the committer may read them without locking.
func (l *Log) contents() map[uint64]*content {
	m := make(map[uint64]*content)
	for _, g := range l.list() {
		m[g.id] = &g.content
	}
	return m
}

// writeCheckpoint writes a checkpoint to the active segment.
func (l *Log) writeCheckpoint() error {
	c := &l.commit
	ck, _ := appendCheckpoint(nil, l.contents())
	for len(ck) > 0 {
		c.buf = append(c.buf[:0], make([]byte, batchHeader)...)
		records := 0
		for len(ck) > 0 {
			_, size, ok := frame(ck)
			if !ok {
				return errors.New("raftlog: a checkpoint is malformed")
			}
			if records > 0 && len(c.buf)+size > c.active.unit {
				break
			}
			c.buf = append(c.buf, ck[:size]...)
			ck = ck[size:]
			records++
		}
		if c.pos+int64(len(c.buf)) > c.active.size {
			return fmt.Errorf("a checkpoint of the raft log does not fit into %s", c.active.path)
		}
		if err := l.writeBatch(records, 0); err != nil {
			return err
		}
	}
	return nil
}
