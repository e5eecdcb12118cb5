package shard

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/writebehind"
)

// cleaner removes data that can no longer be read: old versions, expired keys, and the key ranges
// of dropped objects. Guarded by Shard.mu.
type cleaner struct {
	s       *Shard
	horizon uint64 // Reads below this timestamp are rejected.
}

// RaiseHorizon allows the removal of versions that only reads below ts would need. The horizon is
// replicated through the log, so that no replica serves reads below it. RaiseHorizon returns the
// horizon in force, which on a follower is the one that it has applied.
func (s *Shard) RaiseHorizon(ctx context.Context, ts uint64) (uint64, error) {
	return s.cleaner.raiseHorizon(ctx, ts)
}

func (cl *cleaner) raiseHorizon(ctx context.Context, ts uint64) (uint64, error) {
	s := cl.s
	cmd, horizon, err := func() (*command, uint64, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.lead.ready {
			h, err := cl.appliedHorizon()
			return nil, h, err
		}
		for _, p := range s.prepared.byID { // It will commit at or above minCommit.
			ts = min(ts, p.minCommit-1)
		}
		for _, a := range s.areas.committed { // Its writes are not row versions yet.
			ts = min(ts, a.commit-1)
		}
		if ts <= cl.horizon {
			return nil, cl.horizon, nil
		}
		ent, err := s.proposer.currentProposal()
		if err != nil {
			return nil, 0, err
		}
		s.proposer.setSystem(ent, mvcc.AppendSystem(nil, s.id, mvcc.SysHorizon), binary.BigEndian.AppendUint64(nil, ts))
		cl.horizon = ts
		cmd := newCommand()
		s.proposer.submit(ent, cmd)
		return cmd, ts, nil
	}()
	if err != nil {
		return 0, err
	}
	return horizon, s.proposer.waitFor(ctx, cmd, false)
}

// appliedHorizon returns the stored horizon, or 0 if there is none.
func (cl *cleaner) appliedHorizon() (uint64, error) {
	b, err := mvcc.GetSystem(cl.s.db, mvcc.AppendSystem(nil, cl.s.id, mvcc.SysHorizon))
	if err != nil || b == nil {
		return 0, err
	}
	if len(b) != 8 {
		return 0, dberr.New(dberr.DataCorrupted, "version horizon has an unknown form")
	}
	return binary.BigEndian.Uint64(b), nil
}

// Collect removes this replica's versions that no read at or above horizon can see. It works in
// small batches and may be stopped at any point, because the removals need not be durable or
// identical on all replicas. Unversioned keys that expired before the horizon are deleted through
// the log instead, because a concurrent write may set them again.
func (s *Shard) Collect(ctx context.Context, horizon uint64) error {
	return s.cleaner.collectGarbage(ctx, horizon)
}

func (cl *cleaner) collectGarbage(ctx context.Context, horizon uint64) error {
	lower, upper := mvcc.ShardSpan(cl.s.id)
	c := collector{s: cl.s, horizon: horizon, next: lower, upper: upper}
	for ctx.Err() == nil {
		done, err := c.collectPortion()
		if err == nil {
			err = cl.deleteExpiredKeys(ctx, c.expired, c.expiredBy())
		}
		if err != nil || done {
			return err
		}
		c.expired = c.expired[:0]
	}
	return ctx.Err()
}

// deleteExpiredKeys deletes those of the keys that are still expired at the given time and are not locked.
func (cl *cleaner) deleteExpiredKeys(ctx context.Context, prefixes [][]byte, by int64) error {
	if len(prefixes) == 0 {
		return nil
	}
	cmd, err := cl.tryExpire(prefixes, by)
	if err != nil {
		return err
	}
	return cl.s.proposer.waitFor(ctx, cmd, false)
}

func (cl *cleaner) tryExpire(prefixes [][]byte, by int64) (cmd *command, err error) {
	s := cl.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lead.ready {
		return nil, nil
	}
	e := eval{s: s}
	defer func() { err = errors.Join(err, e.close()) }()
	var ent *proposal
	for _, p := range prefixes {
		if s.locks.Held(p) {
			continue
		}
		v, err := e.newestVersion(p)
		if err != nil {
			return nil, err
		}
		if v.Live(by) || !v.Exists() {
			continue
		}
		if ent == nil {
			if ent, err = s.proposer.currentProposal(); err != nil {
				return nil, err
			}
		}
		s.proposer.addKeyWrite(ent, p, mvcc.AppendTombstone(nil, v.VShard()), unversionedT, false)
	}
	if ent == nil {
		return nil, nil
	}
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	return cmd, nil
}

// collector iterates over a shard's versions in portions.
type collector struct {
	s           *Shard
	horizon     uint64
	next, upper []byte
	expired     [][]byte // expired unversioned keys found in the last portion

	collection catalog.ID // of the last key
	stateful   bool       // the engine of that collection is stateful
}

// expiredBy returns the horizon as a time, in microseconds since 2000.
func (c *collector) expiredBy() int64 { return int64(c.horizon / tso.Step) }

const (
	portionKeys    = 20_000 // keys examined per batch
	portionDeletes = 2_000
)

// skipStateful moves an iterator past change logs and the collections of stateful engines. Their keys
// have no versions, and are removed by trims or by the engines.
func (c *collector) skipStateful(it *pebble.Iterator, ok bool) bool {
	for ok && (mvcc.IsChange(it.Key()) || c.isStateful(it.Key())) {
		_, upper := mvcc.CollectionSpan(c.s.id, mvcc.CollectionOf(it.Key()))
		ok = it.SeekGE(mvcc.AppendBare(nil, upper))
	}
	return ok
}

func (c *collector) isStateful(key []byte) bool {
	if id := mvcc.CollectionOf(key); id != c.collection {
		d := c.s.opts.Catalog.Current().Collection(id)
		c.collection, c.stateful = id, d != nil && engines.Stateful(d) != nil
	}
	return c.stateful || writebehind.IsKeyspaceKey(key) // The catalog may not have a keyspace any more.
}

func (c *collector) collectPortion() (done bool, err error) {
	it, err := c.s.db.NewIter(&pebble.IterOptions{LowerBound: c.next, UpperBound: c.upper})
	if err != nil {
		return false, err
	}
	defer it.Close()
	b := c.s.db.NewBatch()
	defer b.Close()
	var prefix []byte
	kept := false // The newest version at or below the horizon was seen.
	deleted := 0
	ok := c.skipStateful(it, it.First())
	for n := 0; ok; ok = c.skipStateful(it, it.Next()) {
		k := it.Key()
		p, ts, versioned := mvcc.Parse(k)
		if !versioned || mvcc.CollectionOf(p) == 0 {
			continue
		}
		if !bytes.Equal(p, prefix) {
			if n >= portionKeys || deleted >= portionDeletes {
				break
			}
			prefix, kept = append(prefix[:0], p...), false
		}
		n++
		if ts == unversionedT {
			val, err := it.ValueAndErr()
			if err != nil {
				return false, err
			}
			if !(mvcc.Version{Value: val}).Live(c.expiredBy()) {
				c.expired = append(c.expired, bytes.Clone(p))
				deleted++
			}
			continue
		}
		if ts > c.horizon {
			continue
		}
		remove := kept
		if !kept {
			kept = true
			val, err := it.ValueAndErr()
			if err != nil {
				return false, err
			}
			// A tombstone is unnecessary once all older versions are gone. This portion removes them
			// all, because the versions of a prefix are never divided between portions.
			remove = !mvcc.Version{Value: val}.Exists()
		}
		if remove {
			deleted++
			if err := b.Delete(k, nil); err != nil {
				return false, err
			}
		}
	}
	if ok {
		c.next = append([]byte(nil), it.Key()...)
	}
	if err := it.Error(); err != nil {
		return false, err
	}
	c.s.metrics.collected.Add(float64(deleted))
	if !b.Empty() {
		err = c.s.db.Apply(b, pebble.NoSync)
	}
	return !ok, err
}
