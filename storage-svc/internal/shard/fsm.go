package shard

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// fsm is the Raft state machine of a shard. One goroutine of the Raft group calls all its methods
// except Persisted.
type fsm struct {
	s       *Shard
	applied state.Applied // the position of the stored state
	split   *splitting    // nil unless the shard is being split
	parts   parts
	// caughtUp is true if catchUp has just replayed keys from the log and Raft has not yet called
	// Persisted.
	caughtUp atomic.Bool
	// done collects the outcome of each entry of a batch, for proposer.complete.
	done []completion
	key  []byte
	resp []any
}

// parts collects the parts of a large entry until the last one arrives. Until then, the applied
// position stays before the first part, so that a restart reads them all again.
type parts struct {
	run    state.LeaderEpoch
	number uint64
	first  uint64 // the index of part 0
	next   uint32
	ops    []byte
}

// add appends a part. whole is true if it was the last one. A part that is out of order discards
// the entry, which is then never applied.
func (p *parts) add(h entry.Header, ops []byte, index uint64) (ok, whole bool) {
	if h.Part == 0 {
		*p = parts{run: h.Run, number: h.Number, first: index}
	}
	if p.run != h.Run || p.number != h.Number || p.next != h.Part {
		*p = parts{}
		return false, false
	}
	p.next++
	p.ops = append(p.ops, ops...)
	return true, h.Last
}

func (p *parts) hasPending() bool { return p.next > 0 }

// wasApplied is the state machine's response for an entry that it has applied.
const wasApplied = applied(true)

type applied bool

// completion records whether an entry was applied or dropped.
type completion struct {
	run    state.LeaderEpoch
	number uint64
	ok     bool
}

// ApplyBatch writes the keys of the entries and the new applied position in one batch.
func (f *fsm) ApplyBatch(entries []*raft.Log) []any {
	if cap(f.resp) < len(entries) {
		f.resp = make([]any, len(entries))
	}
	clear(f.resp[:len(entries)])
	if !f.s.db.Use() { // Raft did not stop in time. The next start applies the entries.
		return f.resp[:len(entries)]
	}
	defer f.s.db.Done()
	f.done = f.done[:0]
	b := f.s.db.NewBatch()
	defer b.Close()
	before := f.applied
	for i, e := range entries {
		if e.Index <= f.applied.Index {
			continue
		}
		if e.Type == raft.LogCommand {
			ok, err := f.apply(b, e)
			if err != nil {
				f.s.fatal(fmt.Errorf("apply entry %d of shard %d: %w", e.Index, f.s.id, err))
				return f.resp[:len(entries)]
			}
			if ok {
				f.resp[i] = wasApplied
			}
		}
		if !f.parts.hasPending() {
			f.applied.Index, f.applied.Term = e.Index, e.Term
		}
	}
	if f.applied.Index == before.Index {
		f.s.proposer.complete(f.done, f.applied)
		return f.resp[:len(entries)]
	}
	if err := f.writeBatch(b); err != nil {
		f.s.fatal(fmt.Errorf("apply entries to shard %d: %w", f.s.id, err))
		return f.resp[:len(entries)]
	}
	f.s.proposer.complete(f.done, f.applied)
	return f.resp[:len(entries)]
}

// writeBatch adds the applied position to b and writes it to the store.
func (f *fsm) writeBatch(b *pebble.Batch) error {
	if f.split != nil {
		if err := f.split.mirrorWrites(b); err != nil {
			return err
		}
	}
	f.key = mvcc.AppendBare(f.key[:0], mvcc.AppendSystem(nil, f.s.id, mvcc.SysApplied))
	if err := b.Set(f.key, f.applied.Append(nil), nil); err != nil {
		return err
	}
	f.s.statistics.cache.countChanges(b)
	if err := f.s.feed.Write(f.s.db.DB, b); err != nil {
		return err
	}
	f.s.behind.Settle()
	return nil
}

// moveSpilled converts a part of a spill area into row versions. It is always the first operation of its
// entry.
func (f *fsm) moveSpilled(b *pebble.Batch, lower, val []byte) error {
	a, upper, err := entry.DecodeMove(f.s.id, lower, val)
	if err != nil {
		return err
	}
	if err := f.flush(b); err != nil {
		return err
	}
	return a.Move(f.s.db, b, lower, upper)
}

// flush writes b, which holds the writes of earlier entries, so that they can be read from the
// store.
func (f *fsm) flush(b *pebble.Batch) error {
	if b.Empty() && !f.s.behind.Open() {
		return nil
	}
	if err := f.writeBatch(b); err != nil {
		return err
	}
	b.Reset()
	return nil
}

// apply adds an entry's writes to b. ok is false if the entry is dropped. The parts of a large
// entry are buffered until the last one arrives.
func (f *fsm) apply(b *pebble.Batch, e *raft.Log) (ok bool, err error) {
	if f.s.behind.NeedsFlush() {
		if err := f.flush(b); err != nil {
			return false, err
		}
	}
	h, ops, err := entry.DecodeHeader(e.Data)
	if err != nil {
		return false, err
	}
	if f.applied.Epoch == 0 {
		// The shard is new. Its first entry sets the placement epoch, so that all replicas agree on
		// it.
		f.applied.Epoch = h.Epoch
	}
	if !h.Follows(f.applied, e.Term) {
		f.done = append(f.done, completion{h.Run, h.Number, false})
		return false, nil
	}
	first := e.Index
	if h.Split {
		ok, whole := f.parts.add(h, ops, e.Index)
		if !ok {
			f.done = append(f.done, completion{h.Run, h.Number, false})
		}
		if !whole {
			return ok, nil
		}
		first, ops = f.parts.first, f.parts.ops
	}
	f.parts = parts{}
	for len(ops) > 0 {
		kind, key, val, rest, err := entry.NextOp(ops)
		if err != nil {
			return false, err
		}
		if err := f.applyOp(b, h, first, kind, key, val); err != nil {
			return false, err
		}
		ops = rest
	}
	f.applied.Run, f.applied.Number = h.Run, h.Number
	f.applied.MaxTS = max(f.applied.MaxTS, h.MaxTS)
	f.done = append(f.done, completion{h.Run, h.Number, true})
	return true, nil
}

// applyOp adds one operation to b or to the write-behind buffer. first is the log index at which its
// entry begins.
func (f *fsm) applyOp(b *pebble.Batch, h entry.Header, first uint64, kind byte, key, val []byte) error {
	if kind == entry.OpOutcome {
		kind = entry.OpSet
		f.key = mvcc.AppendBare(f.key[:0], outcomeKey(f.s.id, [16]byte(key)))
		key = f.key
	}
	if !mvcc.OfShard(key, f.s.id) {
		return dberr.New(dberr.DataCorrupted, "entry writes the key %x of another shard", key)
	}
	if all, err := f.bufferKeyspaceOp(first, kind, key, val); all || err != nil {
		return err
	}
	if mvcc.CollectionOf(key) == 0 && (kind == entry.OpSet || kind == entry.OpDelete) {
		f.s.reads.trackSystemWrite(mvcc.System(mvcc.IndexOf(key)), mvcc.UserKey(key[:len(key)-1]), val, kind == entry.OpSet)
	}
	switch kind {
	case entry.OpSet:
		return b.Set(key, val, nil)
	case entry.OpDelete:
		return b.Delete(key, nil)
	case entry.OpDeleteRange:
		return b.DeleteRange(key, val, nil)
	case entry.OpMove:
		return f.moveSpilled(b, key, val)
	case entry.OpSplit:
		return f.beginSplit(b, val)
	case entry.OpCopy:
		return f.copyOut(b, key, val)
	case entry.OpCut:
		return f.finishSplit(b, h.MaxTS)
	}
	return nil
}

// Committed implements raftgroup.Committer. It responds to writes that only need to be durable.
// This is limited to the first entry in flight, which is certain to be applied because all its
// predecessors are.
func (f *fsm) Committed(entries []*raft.Log) {
	if f.s.proposer.committedFirst(entries) {
		runtime.Gosched() // Let the goroutines that were just woken run first.
	}
}

// Persisted flushes the write-behind buffer and the store, and returns the position up to which the
// state is durable.
func (f *fsm) Persisted(ctx context.Context) (index, term uint64, err error) {
	if f.caughtUp.Swap(false) {
		// At startup Raft does not truncate the log based on the result, and a flush would block if
		// the disk is full.
		return f.applied.Index, f.applied.Term, nil
	}
	if !f.s.db.Use() {
		return 0, 0, dberr.New(dberr.Draining, "the state of shard %d is closed", f.s.id)
	}
	defer f.s.db.Done()
	if err := f.s.writeBehind(ctx); err != nil {
		return 0, 0, err
	}
	d, err := f.s.db.Durable(f.s.id)
	if err != nil {
		return 0, 0, err
	}
	if d.Index < f.s.proposer.appliedIndex.Load() {
		if err := f.s.db.Flush(); err != nil {
			return 0, 0, fmt.Errorf("flush state: %w", err)
		}
		if d, err = f.s.db.Durable(f.s.id); err != nil {
			return 0, 0, err
		}
	}
	return d.Index, d.Term, nil
}
