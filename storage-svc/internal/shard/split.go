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

// A shard is split into two new ones, which share its vshards, by its own log, so
// that every replica does the same at the same place of it:
//
//   - From opSplit on, what is written to the shard is written to the new ones too.
//   - opCopy by opCopy they get what was there before.
//   - opCut gives them their first position (state.Founding), from which on they have
//     logs of their own, and raises the shard's epoch: no request that was sent by
//     the old map is carried out any more.
//
// How far that has come is stored at SysSplit, so that another leader goes on:
//
//	version(1) cut(1) at(2) lower(4) upper(4) next...
//
// with the key from which on is copied next. A new shard has the same key until the
// cut. A replica that is sent the shard's state meanwhile, or after the cut, makes the new
// shards of that: so whoever has applied the cut has them.
const splitVersion = 1

// progress is how far a split has come.
type progress struct {
	catalog.Split
	cut  bool
	next []byte
}

func (p *progress) append(dst []byte) []byte {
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

// progressOf returns how far the split of a shard has come, nil if none was begun.
func progressOf(db *state.Store, shard uint32) (*progress, error) {
	b, err := mvcc.GetSystem(db, splitKey(shard))
	if err != nil || b == nil {
		return nil, err
	}
	return decodeProgress(b)
}

// copyPortion is about how much is copied with one entry.
const copyPortion = 512 << 10

// Split splits the shard as sp says. Where ctx ends before, another call goes on from
// there, at whatever replica leads then. It returns nil once the new shards have
// taken over, which the shard's epoch shows too.
func (s *Shard) Split(ctx context.Context, sp catalog.Split) error { return s.splitter.split(ctx, sp) }

// splitter is the leader's side of a split: it proposes the entries, which splitting carries out at
// every replica. How far it has come is in the state alone.
type splitter struct {
	s    *Shard
	busy sync.Mutex // held by the split under way; taken before Shard.mu
}

func (x *splitter) split(ctx context.Context, sp catalog.Split) error {
	s := x.s
	if !x.busy.TryLock() {
		return dberr.New(dberr.ObjectInUse, "shard %d is being split", s.id)
	}
	defer x.busy.Unlock()
	first := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, s.id, mvcc.SysFloor))
	_, end := mvcc.ShardSpan(s.id)
	begin := func(dst []byte) []byte {
		begun := progress{Split: sp, next: first}
		return appendSplit(dst, entry.OpSplit, splitKey(s.id), begun.append(nil))
	}
	for {
		run := s.lead.running()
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
		if err := s.proposer.proposeApart(ctx, run, op); err != nil {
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

// cutOver ends the shard. Transactions that are open have Patience to end, while
// younger ones wait for the new shards; what is undecided then is awaited. Autocommit
// goes on until the cut, and after it at the new shards.
func (x *splitter) cutOver(ctx context.Context) error {
	s := x.s
	defer s.drain.end()
	if err := s.drain.empty(ctx, Patience); err != nil {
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
		if _, err := s.prepared.ask(ctx, undecided, true); err != nil {
			return err
		}
		if err := s.areas.await(ctx); err != nil {
			return err
		}
	}
}

// tryCut proposes the cut, unless there are transactions that have to be decided or
// moved before.
func (x *splitter) tryCut() (cmd *command, undecided []*prepared, err error) {
	s := x.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.lead.ready {
		return nil, nil, s.lead.errNotLeader()
	}
	for _, tx := range s.txns.byID {
		if !tx.implicit { // its time is over
			s.txns.lose(tx)
		}
	}
	for _, p := range s.prepared.byID {
		undecided = append(undecided, p)
	}
	if len(undecided)+len(s.areas.committed) > 0 {
		return nil, undecided, nil
	}
	for _, tx := range s.txns.byID { // nothing of it is proposed: it begins anew at a new shard
		s.txns.lose(tx)
	}
	ent := s.proposer.apart(func(dst []byte) []byte { return appendSplit(dst, entry.OpCut, splitKey(s.id), nil) })
	ent.then = append(ent.then, func() {
		s.lead.ended = true
		s.lead.endRun()
		s.lead.changed()
	})
	cmd = newCommand()
	s.proposer.submit(ent, cmd)
	s.lead.ready = false // nothing may come behind it
	return cmd, nil, nil
}

// awaitCut waits for the cut. Where it was not made, the shard goes on.
func (x *splitter) awaitCut(ctx context.Context, cmd *command) error {
	s := x.s
	s.proposer.send()
	done := make(chan error, 1)
	s.tasks.Go(func() {
		err := <-cmd.done
		if err != nil {
			s.mu.Lock()
			if !s.lead.ready {
				s.lead.relead()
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
