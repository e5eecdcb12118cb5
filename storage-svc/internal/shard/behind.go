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

// applied returns a copy of the value that applied entries have left at a key of a keyspace; nil if there
// is none. It waits for no write, and may be called under Shard.mu.
func (s *Shard) applied(key []byte) ([]byte, error) { return s.behind.Get(key) }

// writeBehind returns once iterators over the store see all that was applied when it was called. Of later
// entries they may see some keys and not others. It is not called under Shard.mu.
func (s *Shard) writeBehind(ctx context.Context) error { return s.behind.Write(ctx) }

// postpone gives the buffer what an op does to a keyspace, and tells whether that is all that it does. first
// is where its entry begins in the log. While the shard is being split nothing is postponed, as the new
// shards get what the batches have.
func (f *fsm) postpone(first uint64, kind byte, key, val []byte) (all bool, err error) {
	buffer := f.s.behind
	postpones := f.s.cfg.WriteBehind && f.split == nil
	switch kind {
	case entry.OpSet, entry.OpDelete:
		all = postpones && writebehind.Takes(key)
		postpones = all
	case entry.OpDeleteRange:
		if key, val, all, err = writebehind.Clip(key, val); err != nil {
			return false, err
		}
		// A wider span is removed from the store at once, where keys of the maps would come back.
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

// catchUp gives the store what a crash has kept from it of the entries up to a position, and tells whether
// there was such a crash. It reads the log itself: they were committed, while raft would deliver them only
// once there is a quorum, which may need a copy of this state first.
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
			return false, dberr.New(dberr.DataCorrupted, "the log of shard %d lacks entry %d, whose keys its state lacks too", s.id, i)
		case err != nil:
			return false, err
		}
		if err := r.entry(&e); err != nil {
			return false, fmt.Errorf("repeat entry %d of shard %d: %w", i, s.id, err)
		}
		if r.batch.Len() >= writebehind.Portion || i == to.Index {
			if err := s.db.Apply(r.batch, pebble.NoSync); err != nil {
				return false, err
			}
			r.batch.Reset()
		}
	}
	if from.First <= to.Index && (r.at.Run != to.Run || r.at.Number != to.Number) {
		return false, dberr.New(dberr.DataCorrupted, "the log of shard %d leads to %+v, its state stands at %+v", s.id, r.at, to)
	}
	return true, s.db.ClearBehind(s.id)
}

// replay repeats what entries did to keyspaces, and nothing else: the rest is in the store, and later
// entries have built on it. None of them splits the shard, for that writes first.
type replay struct {
	at    state.Applied // whose run and number judge the next entry
	parts parts
	batch *pebble.Batch
}

// entry judges an entry as fsm.apply did.
func (r *replay) entry(e *raft.Log) error {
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
			err = r.op(kind, key, val)
		}
		if err != nil {
			return err
		}
		ops = rest
	}
	r.at.Run, r.at.Number = h.Run, h.Number
	return nil
}

func (r *replay) op(kind byte, key, val []byte) error {
	switch {
	case kind == entry.OpSet && writebehind.Takes(key):
		return r.batch.Set(key, val, nil)
	case kind == entry.OpDelete && writebehind.Takes(key):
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
