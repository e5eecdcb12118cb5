package shard

import (
	"context"
	"encoding/binary"
	"slices"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// splitVersion is the format version of a split's progress, which is stored at mvcc.SysSplit so
// that another leader can continue:
//
//	version(1) cut(1) at(2) lower(4) upper(4) next...
//
// next is the first key that has not been copied yet. The new shards also have this system key
// until the cut.
const splitVersion = 1

// progress is the stored state of a split.
type progress struct {
	catalog.Split
	cut  bool
	next []byte
}

func (p *progress) appendEncoded(dst []byte) []byte {
	dst = append(dst, splitVersion, 0)
	if p.cut {
		dst[len(dst)-1] = 1
	}
	dst = binary.BigEndian.AppendUint16(dst, p.At)
	dst = binary.BigEndian.AppendUint32(dst, p.Lower)
	dst = binary.BigEndian.AppendUint32(dst, p.Upper)
	return append(dst, p.next...)
}

func decodeProgress(b []byte) (*progress, error) {
	if len(b) < 12 || b[0] != splitVersion || b[1] > 1 {
		return nil, dberr.New(dberr.DataCorrupted, "the progress of a split has an unknown form")
	}
	return &progress{
		Split: catalog.Split{
			At: binary.BigEndian.Uint16(b[2:]), Lower: binary.BigEndian.Uint32(b[4:]), Upper: binary.BigEndian.Uint32(b[8:]),
		},
		cut: b[1] == 1, next: slices.Clone(b[12:]),
	}, nil
}

func splitKey(shard uint32) []byte { return mvcc.AppendSystem(nil, shard, mvcc.SysSplit) }

// progressOf returns the progress of a shard's split, or nil if none was started.
func progressOf(db *state.Store, shard uint32) (*progress, error) {
	b, err := mvcc.GetSystem(db, splitKey(shard))
	if err != nil || b == nil {
		return nil, err
	}
	return decodeProgress(b)
}

// copyPortion is the approximate number of bytes that one entry copies.
const copyPortion = 512 << 10

// Split splits the shard as sp describes. If ctx ends first, a later call continues the split on
// whichever replica is then the leader. Split returns nil once the new shards have taken over, at
// which point the shard's epoch has increased.
func (s *Shard) Split(ctx context.Context, sp catalog.Split) error { return s.splitter.split(ctx, sp) }

// splitter is the leader's side of a split. It proposes the entries, and splitting applies them on
// every replica.
//
// A split replaces a shard with two new ones that divide its vshards. Every step is an entry in the
// old shard's log, so all replicas do the same thing at the same log position, and each copies from
// its own store:
//
//  1. entry.OpSplit creates the new shards, empty. From then on, every write to the old shard is
//     also applied to the new shards that it belongs to, in the same Pebble batch.
//
//  2. Each entry.OpCopy copies one range of the existing keys. The old shard keeps serving reads
//     and writes.
//
//  3. The leader drains the shard (cutOver). Open transactions get TransferGrace to finish and are
//     then aborted. The leader waits until prepared transactions are resolved and committed spill
//     areas are converted, because neither is copied.
//
//  4. entry.OpCut, the cut, gives the new shards their first log position (state.Founding) and
//     increments the placement epoch. The old shard then rejects every request that was routed by
//     the old shard map.
//
//  5. Once the catalog lists the new shards, package host starts their Raft groups, and later
//     removes the old shard.
//
// A split maintains these invariants:
//
//   - For the range copied so far, the new shards together hold the same data as the old one.
//     Copies and writes are ordered by one log, so a copy never overwrites a newer write.
//   - The progress is only in the replicated state, so a new leader can continue from any step.
//   - The leader stops serving when it queues the cut, so no write follows the cut in the log.
//   - Every replica that has applied the cut has both new shards. A replica that installs a Raft
//     snapshot during or after the split derives them from the snapshot (loadSplit).
type splitter struct {
	s    *Shard
	busy sync.Mutex // held by the running split; locked before Shard.mu
}

func (x *splitter) split(ctx context.Context, sp catalog.Split) error {
	s := x.s
	if !x.busy.TryLock() {
		return dberr.New(dberr.ObjectInUse, "shard %d is being split", s.id)
	}
	defer x.busy.Unlock()
	first := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, s.id, mvcc.SysMinVersion))
	_, end := mvcc.ShardSpan(s.id)
	begin := func(dst []byte) []byte {
		begun := progress{Split: sp, next: first}
		return appendSplit(dst, entry.OpSplit, splitKey(s.id), begun.appendEncoded(nil))
	}
	for {
		run := s.lead.currentRun()
		p, err := progressOf(s.db, s.id)
		if err != nil {
			return err
		}
		op := begin
		switch {
		case p != nil && p.cut:
			return nil
		case p == nil || p.Split != sp:
		case string(p.next) != string(end):
			upper, _, err := mvcc.Portion(s.db, p.next, end, copyPortion)
			if err != nil {
				return err
			}
			op = func(dst []byte) []byte { return appendSplit(dst, entry.OpCopy, p.next, upper) }
		default:
			return x.cutOver(ctx)
		}
		if s.opts.Space != nil {
			if err := s.opts.Space(); err != nil {
				return err
			}
		}
		if err := s.proposer.proposeSeparately(ctx, run, op); err != nil {
			return err
		}
	}
}

func appendSplit(dst []byte, kind byte, key, val []byte) []byte {
	at := len(dst)
	dst = entry.AppendSet(dst, key, val)
	dst[at] = kind
	return dst
}

// cutOver drains the shard and proposes the cut. Open transactions get TransferGrace to finish, while
// newer ones wait for the new shards. cutOver then waits for the undecided transactions. Autocommit
// statements run here until the cut, and on the new shards after it.
func (x *splitter) cutOver(ctx context.Context) error {
	s := x.s
	defer s.drain.end()
	if err := s.drain.awaitEmpty(ctx, TransferGrace); err != nil {
		return err
	}
	for {
		cmd, undecided, err := x.tryCut()
		if err != nil {
			return err
		}
		if cmd != nil {
			return x.awaitCut(ctx, cmd)
		}
		if _, err := s.prepared.fetchOutcomes(ctx, undecided, true); err != nil {
			return err
		}
		if err := s.areas.await(ctx); err != nil {
			return err
		}
	}
}

// tryCut proposes the cut, unless prepared transactions must be resolved or spill areas converted
// first.
func (x *splitter) tryCut() (cmd *command, undecided []*prepared, err error) {
	s := x.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lead.ready {
		return nil, nil, s.lead.errNotLeader()
	}
	for _, tx := range s.txns.byID {
		if !tx.implicit { // Its time to finish has expired.
			s.txns.abort(tx)
		}
	}
	for _, p := range s.prepared.byID {
		undecided = append(undecided, p)
	}
	if len(undecided)+len(s.areas.committed) > 0 {
		return nil, undecided, nil
	}
	for _, tx := range s.txns.byID { // These have proposed nothing, and are retried at a new shard.
		s.txns.abort(tx)
	}
	ent := s.proposer.openSeparate(func(dst []byte) []byte { return appendSplit(dst, entry.OpCut, splitKey(s.id), nil) })
	ent.then = append(ent.then, func() {
		s.lead.ended = true
		s.lead.endRun()
		s.lead.notifyChange()
	})
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	s.lead.ready = false // No write may follow the cut.
	return cmd, nil, nil
}

// awaitCut waits until the cut is applied. If it fails, the shard resumes serving.
func (x *splitter) awaitCut(ctx context.Context, cmd *command) error {
	s := x.s
	s.proposer.proposeQueued()
	done := make(chan error, 1)
	s.tasks.Go(func() {
		err := <-cmd.done
		if err != nil {
			s.mu.Lock()
			if !s.lead.ready {
				s.lead.beginRunAsync()
			}
			s.mu.Unlock()
		}
		done <- err
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return dberr.Wrap(context.Cause(ctx), dberr.StatementCompletionUnknown, "the split of shard %d is being replicated", s.id)
	}
}
