package raftlog

import (
	"bytes"
	"encoding/binary"
	"math"
	"sync"

	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
)

var (
	_ raft.LogStore    = (*Group)(nil)
	_ raft.StableStore = (*Group)(nil)
)

// Group is the log of one Raft group. It implements raft.LogStore and
// raft.StableStore, and tolerates gaps in the indexes.
type Group struct {
	log *Log
	id  uint64

	mu      sync.RWMutex
	content content // guarded by mu; changed only by the committer
	writing int     // number of stable store writes in flight; guarded by mu

	mark uint64 // owned by the committer; the last batch that counted the group
}

// ID returns the group's id.
func (g *Group) ID() uint64 { return g.id }

// Log returns the log that the group belongs to.
func (g *Group) Log() *Log { return g.log }

// Bytes returns the total size of the group's entries in the log. Unlike the write counters, it
// survives restarts.
func (g *Group) Bytes() int64 {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.content.index.bytes
}

// Tail returns how many of the group's newest entries fit into the given number of bytes.
func (g *Group) Tail(bytes int64) uint64 {
	g.mu.RLock()
	defer g.mu.RUnlock()
	var n uint64
	for k := len(g.content.index.runs) - 1; k >= 0; k-- {
		refs := g.content.index.runs[k].refs
		for i := len(refs) - 1; i >= 0; i-- {
			if bytes -= int64(refs[i].size); bytes < 0 {
				return n
			}
			n++
		}
	}
	return n
}

// FirstIndex implements raft.LogStore. It returns 0 for an empty log.
func (g *Group) FirstIndex() (uint64, error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.content.index.first(), nil
}

// LastIndex implements raft.LogStore. It returns 0 for an empty log.
func (g *Group) LastIndex() (uint64, error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.content.index.last(), nil
}

// IsMonotonic returns false to tell raft that the log tolerates gaps in its indexes.
func (g *Group) IsMonotonic() bool { return false }

// GetLog implements raft.LogStore. It verifies the checksum of an entry that it reads from disk.
// Corruption puts the whole log into the failed state.
func (g *Group) GetLog(i uint64, out *raft.Log) error {
	g.mu.RLock()
	found := g.content.index.get(i)
	if found == nil {
		g.mu.RUnlock()
		return raft.ErrLogNotFound
	}
	if found.log != nil {
		*out = *found.log
		g.mu.RUnlock()
		return nil
	}
	at := *found
	// A segment is not recycled while it has readers. New readers can reach it only through live
	// entries, while holding mu.
	at.seg.readers.Add(1)
	g.mu.RUnlock()
	err := g.read(i, &at, out)
	if at.seg.readers.Add(-1) == 0 && at.seg.live.Load() == 0 {
		notify(g.log.kick)
	}
	return err
}

func (g *Group) read(i uint64, at *ref, out *raft.Log) error {
	g.log.files.RLock()
	defer g.log.files.RUnlock()
	if g.log.filesGone {
		return ErrClosed
	}
	r, err := at.seg.read(int64(at.pos), int(at.size))
	if err == nil && (r.group != g.id || r.index != i || r.term != at.term) {
		err = &CorruptionError{File: at.seg.path, Offset: int64(at.pos), Reason: "another record was read"}
	}
	if err != nil {
		if e, ok := err.(*CorruptionError); ok {
			e.Group, e.Index = g.id, i
			g.log.fail(e)
		}
		return err
	}
	r.fill(out)
	return nil
}

// StoreLog implements raft.LogStore.
func (g *Group) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It returns when the entries are durable. The caller must not
// modify their byte slices afterwards. If the call is rejected, none of the entries is in the log.
// A crash during the call may leave a prefix of them.
func (g *Group) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	limit := g.log.unit - batchHeader
	slab := make([]raft.Log, len(logs))
	var ops []*op
	o := g.log.newOp(opEntries, g)
	from := 0
	for i, l := range logs {
		slab[i] = *l
		size := entrySize(l, entryHeader)
		if len(l.Data)+len(l.Extensions) > g.log.MaxEntry() {
			return dberr.New(dberr.ProgramLimitExceeded, "an entry of %d bytes exceeds the log's limit of %d", len(l.Data), g.log.MaxEntry())
		}
		if len(o.buf)+size > min(limit, batchTarget) && i > from {
			o.entries = slab[from:i:i]
			ops = append(ops, o)
			o, from = g.log.newOp(opEntries, g), i
		}
		// Entries that a group needs to elect a leader and truncate its log must succeed even when
		// there is no space for commands.
		o.small = o.small && l.Type != raft.LogCommand
		o.buf = appendEntry(o.buf, g.id, l)
		o.records++
	}
	o.entries = slab[from:]
	if ops == nil {
		return g.log.do(o)
	}
	call := g.log.newOp(opEntries, g)
	call.parts, call.first, call.last = append(ops, o), logs[0].Index, logs[len(logs)-1].Index
	return g.log.do(call)
}

// DeleteRange implements raft.LogStore.
func (g *Group) DeleteRange(first, last uint64) error {
	g.mu.RLock()
	none := !g.content.index.overlaps(first, last)
	g.mu.RUnlock()
	if none || last < first {
		return nil
	}
	return g.log.do(g.deletion(first, last))
}

func (g *Group) deletion(first, last uint64) *op {
	o := g.log.newOp(opDelete, g)
	o.first, o.last = first, last
	o.buf = appendDelete(o.buf, g.id, first, last)
	o.records = 1
	return o
}

// Drop durably removes the group's entries and its keys in the stable store.
func (g *Group) Drop() error {
	g.mu.RLock()
	none := g.content.empty() && g.writing == 0
	g.mu.RUnlock()
	if none {
		return nil
	}
	o := g.log.newOp(opDrop, g)
	o.first, o.last = 0, math.MaxUint64
	o.buf = appendDrop(o.buf, g.id)
	o.records = 1
	return g.log.do(o)
}

// Set implements raft.StableStore. It writes nothing if the value is unchanged.
func (g *Group) Set(key []byte, val []byte) error {
	g.mu.Lock()
	old, ok := g.content.stable[string(key)]
	if ok && g.writing == 0 && bytes.Equal(old, val) {
		g.mu.Unlock()
		return nil
	}
	g.writing++
	g.mu.Unlock()
	o := g.log.newOp(opStable, g)
	o.key, o.val = string(key), bytes.Clone(val)
	o.buf = appendStable(o.buf, g.id, o.key, o.val)
	o.records = 1
	var err error
	if len(o.buf) > g.log.unit-block {
		err = dberr.New(dberr.ProgramLimitExceeded, "a stable value of %d bytes exceeds the log's limit", len(val))
	} else {
		err = g.log.do(o)
	}
	g.mu.Lock()
	g.writing--
	g.mu.Unlock()
	return err
}

// Get implements raft.StableStore. It returns nil for a missing key.
func (g *Group) Get(key []byte) ([]byte, error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return bytes.Clone(g.content.stable[string(key)]), nil
}

// SetUint64 implements raft.StableStore.
func (g *Group) SetUint64(key []byte, val uint64) error {
	return g.Set(key, binary.BigEndian.AppendUint64(nil, val))
}

// GetUint64 implements raft.StableStore. It returns 0 for a missing key.
func (g *Group) GetUint64(key []byte) (uint64, error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	b := g.content.stable[string(key)]
	switch len(b) {
	case 0:
		return 0, nil
	case 8:
		return binary.BigEndian.Uint64(b), nil
	}
	return 0, dberr.New(dberr.Internal, "the stable key %q of group %d is not a number", key, g.id)
}
