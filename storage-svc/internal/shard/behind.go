package shard

import (
	"context"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
	"nodedb.internal/storage-svc/internal/writebehind"
)

// getApplied returns a copy of the applied value of a keyspace key, or nil if there is none. It does
// not wait for writes, and may be called under Shard.mu.
func (s *Shard) getApplied(key []byte) ([]byte, error) { return s.behind.Get(key) }

// writeBehind flushes the write-behind buffer. Afterwards, iterators over the store see everything
// that was applied before the call, and possibly some keys of later entries. It must not be called
// under Shard.mu.
func (s *Shard) writeBehind(ctx context.Context) error { return s.behind.Write(ctx) }

// bufferKeyspaceOp adds an operation's effect on a keyspace to the write-behind buffer, and reports whether
// the operation has no other effect. first is the log index at which its entry begins. Nothing is
// buffered during a split, because the new shards receive their writes from the Pebble batches.
func (f *fsm) bufferKeyspaceOp(first uint64, kind byte, key, val []byte) (all bool, err error) {
	buffer := f.s.behind
	postpones := f.s.cfg.WriteBehind && f.split == nil
	switch kind {
	case entry.OpSet, entry.OpDelete:
		all = postpones && writebehind.IsKeyspaceKey(key)
		postpones = all
	case entry.OpDeleteRange:
		if key, val, all, err = writebehind.Clip(key, val); err != nil {
			return false, err
		}
		// A range that extends beyond the keyspace is deleted from the store at once. It must be
		// deleted from the buffer too, or a later flush would restore the buffered keys.
		postpones = postpones && key != nil && (all || buffer.Has(mvcc.CollectionOf(key)))
	default:
		postpones = false
	}
	if !postpones {
		return false, nil
	}
	if !buffer.Open() {
		if err := buffer.Begin(state.Behind{First: first, Before: f.applied}); err != nil {
			return false, err
		}
	}
	if kind == entry.OpDeleteRange {
		buffer.DeleteRange(key, val)
	} else {
		buffer.Set(key, val)
	}
	return all, nil
}

// catchUp replays the keyspace writes up to a position that a crash lost from the write-behind
// buffer, and reports whether there was such a crash. It reads the log directly. The entries are
// committed, but Raft would deliver them only once there is a quorum, and forming one may require a
// snapshot of this state.
func (s *Shard) catchUp(to state.Applied) (caught bool, err error) {
	from, err := s.db.Behind(s.id)
	if err != nil || from == nil {
		return false, err
	}
	r := replay{at: from.Before, batch: s.db.NewBatch()}
	defer r.batch.Close()
	for i := from.First; i <= to.Index; i++ {
		var e raft.Log
		switch err := s.opts.Log.GetLog(i, &e); {
		case err == raft.ErrLogNotFound:
			return false, dberr.New(dberr.DataCorrupted, "shard %d has lost the keys of entry %d: they are in neither its log nor its store", s.id, i)
		case err != nil:
			return false, err
		}
		if err := r.replayEntry(&e); err != nil {
			return false, fmt.Errorf("replay entry %d of shard %d: %w", i, s.id, err)
		}
		if r.batch.Len() >= writebehind.Portion || i == to.Index {
			if err := s.db.Apply(r.batch, pebble.NoSync); err != nil {
				return false, err
			}
			r.batch.Reset()
		}
	}
	if from.First <= to.Index && (r.at.Run != to.Run || r.at.Number != to.Number) {
		return false, dberr.New(dberr.DataCorrupted, "replaying the log of shard %d ends at %+v, but its stored position is %+v", s.id, r.at, to)
	}
	return true, s.db.ClearBehind(s.id)
}

// replay reapplies only the keyspace writes of log entries. Their other writes are in the store
// already, and later entries may have changed them. No replayed entry begins a split, because a
// split flushes the buffer first.
type replay struct {
	at    state.Applied // Its run and number decide whether the next entry is valid.
	parts parts
	batch *pebble.Batch
}

// replayEntry replays one entry, or drops it by the same rules as fsm.apply.
func (r *replay) replayEntry(e *raft.Log) error {
	if e.Type != raft.LogCommand {
		return nil
	}
	h, ops, err := entry.DecodeHeader(e.Data)
	if err != nil || !h.Follows(r.at, e.Term) {
		return err
	}
	if h.Split {
		if _, whole := r.parts.add(h, ops, e.Index); !whole {
			return nil
		}
		ops = r.parts.ops
	}
	r.parts = parts{}
	for len(ops) > 0 {
		kind, key, val, rest, err := entry.NextOp(ops)
		if err == nil {
			err = r.replayOp(kind, key, val)
		}
		if err != nil {
			return err
		}
		ops = rest
	}
	r.at.Run, r.at.Number = h.Run, h.Number
	return nil
}

func (r *replay) replayOp(kind byte, key, val []byte) error {
	switch {
	case kind == entry.OpSet && writebehind.IsKeyspaceKey(key):
		return r.batch.Set(key, val, nil)
	case kind == entry.OpDelete && writebehind.IsKeyspaceKey(key):
		return r.batch.Delete(key, nil)
	case kind == entry.OpDeleteRange:
		lower, upper, _, err := writebehind.Clip(key, val)
		if err != nil || lower == nil {
			return err
		}
		return r.batch.DeleteRange(lower, upper, nil)
	}
	return nil
}
