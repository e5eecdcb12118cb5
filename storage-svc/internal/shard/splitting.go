package shard

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// splitting applies the steps of a split on one replica. See splitter for the protocol.
type splitting struct {
	progress
	shard uint32
	db    *state.Store
	key   []byte
}

// loadSplit returns the stored state of a split, or nil if the shard is not being split. It creates
// the new shards if they are missing. After the cut, it does so only if received is true, which
// means that a snapshot was just installed.
func loadSplit(ctx context.Context, db *state.Store, shard uint32, received bool) (*splitting, error) {
	p, err := progressOf(db, shard)
	if err != nil || p == nil || p.cut && !received {
		return nil, err
	}
	if p.Lower == shard || p.Upper == shard {
		return nil, nil // This is the progress of the parent shard's split.
	}
	x := &splitting{progress: *p, shard: shard, db: db}
	if there, err := x.childrenExist(); err != nil {
		return nil, err
	} else if !there {
		if err := x.createChildren(ctx); err != nil {
			return nil, fmt.Errorf("split the received state of shard %d: %w", shard, err)
		}
	}
	if p.cut {
		return nil, nil
	}
	return x, nil
}

// childrenExist reports whether this replica has the new shards. After the cut, it is enough that one of
// them has an applied position.
func (x *splitting) childrenExist() (bool, error) {
	if !x.cut {
		own, err := progressOf(x.db, x.Lower)
		return own != nil, err
	}
	lower, err := x.db.Applied(x.Lower)
	if err != nil {
		return false, err
	}
	upper, err := x.db.Applied(x.Upper)
	return lower != state.Applied{} || upper != state.Applied{}, err
}

// createChildren copies all of the shard's data to the new shards and flushes it. The keys that show that the
// new shards exist are written last.
func (x *splitting) createChildren(ctx context.Context) error {
	b := x.db.NewBatch()
	defer b.Close()
	if err := x.dropChildren(b); err != nil {
		return err
	}
	next, end := mvcc.ShardSpan(x.shard)
	for last := false; !last; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		var upper []byte
		var err error
		if upper, last, err = mvcc.Portion(x.db, next, end, copyPortion); err != nil {
			return err
		}
		if err := errors.Join(x.copyRange(b, next, upper), x.db.Apply(b, pebble.NoSync)); err != nil {
			return err
		}
		b.Reset()
		next = upper
	}
	a, err := x.db.Applied(x.shard)
	if err != nil {
		return err
	}
	if x.cut {
		err = x.setInitialPosition(b, a.Epoch, a.MaxTS)
	} else {
		err = x.storeProgress(b, x.appendEncoded(nil), x.Lower, x.Upper)
	}
	return errors.Join(err, x.db.Apply(b, pebble.NoSync), x.db.Flush())
}

// storeProgress stores the progress of the split in the given shards.
func (x *splitting) storeProgress(b *pebble.Batch, val []byte, shards ...uint32) error {
	for _, id := range shards {
		if err := b.Set(mvcc.AppendBare(nil, splitKey(id)), val, nil); err != nil {
			return err
		}
	}
	return nil
}

// setInitialPosition gives the new shards their initial applied position.
func (x *splitting) setInitialPosition(b *pebble.Batch, epoch, maxTS uint64) error {
	first := state.Founding(epoch, maxTS).Append(nil)
	for _, id := range [...]uint32{x.Lower, x.Upper} {
		if err := b.Delete(mvcc.AppendBare(nil, splitKey(id)), nil); err != nil {
			return err
		}
		if err := b.Set(mvcc.AppendBare(nil, mvcc.AppendSystem(nil, id, mvcc.SysApplied)), first, nil); err != nil {
			return err
		}
	}
	return nil
}

// beginSplit creates the new shards, which are empty at first.
func (f *fsm) beginSplit(b *pebble.Batch, val []byte) error {
	p, err := decodeProgress(val)
	if err != nil {
		return err
	}
	if err := f.flush(b); err != nil {
		return err
	}
	if err := f.s.writeBehind(context.Background()); err != nil { // The copy reads from the store.
		return err
	}
	if err := f.split.dropChildren(b); err != nil { // Discard the shards of an abandoned split.
		return err
	}
	f.split = &splitting{progress: *p, shard: f.s.id, db: f.s.db}
	if err := f.split.dropChildren(b); err != nil {
		return err
	}
	return f.split.storeProgress(b, val, f.s.id, p.Lower, p.Upper)
}

// dropChildren removes all data of the new shards.
func (x *splitting) dropChildren(b *pebble.Batch) error {
	if x == nil {
		return nil
	}
	for _, id := range [...]uint32{x.Lower, x.Upper} {
		lower, upper := mvcc.ShardSpan(id)
		if err := b.DeleteRange(lower, upper, nil); err != nil {
			return err
		}
	}
	return nil
}

// mirrorWrites repeats, within b, each of b's writes to the old shard in the new shards.
func (x *splitting) mirrorWrites(b *pebble.Batch) error {
	more := x.db.NewBatch()
	defer more.Close()
	for r := b.Reader(); ; {
		kind, key, val, ok, err := r.Next()
		if err != nil {
			return err
		}
		if !ok {
			return b.Apply(more, nil)
		}
		if !mvcc.OfShard(key, x.shard) {
			continue
		}
		switch kind {
		case pebble.InternalKeyKindSet:
			err = x.copyKey(more, key, val)
		case pebble.InternalKeyKindDelete:
			err = x.eachChild(key, nil, func(id uint32) error { return more.Delete(x.keyInShard(key, id), nil) })
		case pebble.InternalKeyKindRangeDelete:
			err = x.eachChild(key, nil, func(id uint32) error {
				return more.DeleteRange(x.keyInShard(key, id), mvcc.AppendMoved(nil, val, id), nil)
			})
		default:
			err = dberr.New(dberr.Internal, "a batch has an operation of kind %v", kind)
		}
		if err != nil {
			return err
		}
	}
}

func (x *splitting) keyInShard(key []byte, shard uint32) []byte {
	x.key = mvcc.AppendMoved(x.key[:0], key, shard)
	return x.key
}

// copyKey writes a key of the old shard to the new shards that it belongs to.
func (x *splitting) copyKey(b *pebble.Batch, key, val []byte) error {
	return x.eachChild(key, val, func(id uint32) error { return b.Set(x.keyInShard(key, id), val, nil) })
}

// eachChild calls f for each new shard that a key belongs to. The key's vshard normally decides. A key
// that has no vshard, is shared or is being deleted belongs to both. Keys of undecided transactions
// are not copied, because there are none at the cut. Neither are keys that describe this replica.
func (x *splitting) eachChild(key, val []byte, f func(shard uint32) error) error {
	vshard, both := uint16(0), val == nil
	if mvcc.CollectionOf(key) != 0 {
		if val != nil {
			if err := mvcc.CheckValue(val); err != nil {
				return err
			}
			vshard, both = mvcc.Version{Value: val}.VShard(), mvcc.Shared(val)
		}
	} else {
		switch mvcc.System(mvcc.IndexOf(key)) {
		case mvcc.SysMinVersion, mvcc.SysOutcome, mvcc.SysHorizon, mvcc.SysStamp:
			both = true
		case mvcc.SysLock: // These belong to vshard 0.
		case mvcc.SysRecord:
			vshard, both = binary.BigEndian.Uint16(mvcc.UserKey(key)), false
		default:
			return nil
		}
	}
	if both || vshard < x.At {
		if err := f(x.Lower); err != nil {
			return err
		}
	}
	if both || vshard >= x.At {
		return f(x.Upper)
	}
	return nil
}

// copyOut copies one key range to the new shards. It is the only operation of its entry.
func (f *fsm) copyOut(b *pebble.Batch, lower, upper []byte) error {
	if f.split == nil {
		return dberr.New(dberr.DataCorrupted, "the log copies a part of a shard that is not being split")
	}
	if err := f.flush(b); err != nil {
		return err
	}
	if err := f.split.copyRange(b, lower, upper); err != nil {
		return err
	}
	f.split.next = slices.Clone(upper)
	return f.split.storeProgress(b, f.split.appendEncoded(nil), f.s.id)
}

func (x *splitting) copyRange(b *pebble.Batch, lower, upper []byte) error {
	it, err := x.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		return err
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		val, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if err := x.copyKey(b, it.Key(), val); err != nil {
			return err
		}
	}
	return it.Error()
}

// finishSplit ends the split and lets the new shards begin. maxTS comes from the entry's header.
func (f *fsm) finishSplit(b *pebble.Batch, maxTS uint64) error {
	x := f.split
	if x == nil {
		return dberr.New(dberr.DataCorrupted, "the log ends a split that was not begun")
	}
	if err := f.flush(b); err != nil {
		return err
	}
	f.split = nil
	f.applied.Epoch++
	if err := x.setInitialPosition(b, f.applied.Epoch, max(f.applied.MaxTS, maxTS)); err != nil {
		return err
	}
	x.cut, x.next = true, nil
	return x.storeProgress(b, x.appendEncoded(nil), f.s.id)
}
