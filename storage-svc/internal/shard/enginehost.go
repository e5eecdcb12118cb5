package shard

import (
	"context"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// engineHost implements engine.Host for one engine during one leader epoch.
type engineHost struct {
	s      *Shard
	state  *engineState
	run    state.LeaderEpoch
	leader engine.Leader
	ops    []byte // the buffered writes; the engine serializes access
	entry  uint64 // the number of the last log entry with such writes; guarded by Shard.mu
}

// checkLeader returns an error once the leader epoch has ended. Caller holds Shard.mu.
func (h *engineHost) checkLeader() error {
	if ld := &h.s.lead; !ld.ready || h.state.host != h {
		return ld.errNotLeader()
	}
	return nil
}

func (h *engineHost) Now() int64   { return h.s.clock.now() }
func (h *engineHost) Space() error { return h.s.checkDiskSpace(plan.Writes) }

func (h *engineHost) Collections() []*catalog.Collection {
	_ = h.s.clock.correctAfterJump(h.s.ctx, h.s) // If this fails, the clock is only late.
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	return h.state.collections()
}

func (h *engineHost) Applied(key []byte) ([]byte, error)    { return h.s.getApplied(key) }
func (h *engineHost) WriteBehind(ctx context.Context) error { return h.s.writeBehind(ctx) }

func (h *engineHost) Iterate(lower, upper []byte) (*pebble.Iterator, error) {
	return h.s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
}

func (h *engineHost) AwaitApplied(ctx context.Context) error {
	s := h.s
	s.mu.Lock()
	err, cmd := h.checkLeader(), s.proposer.whenAllApplied()
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err = s.proposer.waitFor(ctx, cmd, false); dberr.CodeOf(err).Safety() == dberr.Unknown { // The unknown outcome is another request's.
		return engine.ErrStopped
	}
	return err
}

func (h *engineHost) Set(key, val []byte) { h.ops = entry.AppendSet(h.ops, key, val) }
func (h *engineHost) Delete(key []byte)   { h.ops = entry.AppendDelete(h.ops, key) }
func (h *engineHost) DeleteRange(lower, upper []byte) {
	h.ops = entry.AppendDeleteRange(h.ops, lower, upper)
}

func (h *engineHost) Discard() {
	if h.ops = h.ops[:0]; cap(h.ops) > 4*softEntry {
		h.ops = nil
	}
}

// addToProposal moves the buffered writes into a log entry. Caller holds Shard.mu, and leads.
func (h *engineHost) addToProposal(p engine.Proposal) (*proposal, error) {
	if p.Check != nil {
		if err := p.Check(); err != nil {
			return nil, err
		}
	}
	ent, err := h.s.proposer.currentProposal()
	if err != nil {
		return nil, err
	}
	before := len(ent.data)
	ent.data, ent.then, h.entry = append(ent.data, h.ops...), append(ent.then, p.Applied), ent.number
	h.s.proposer.countGrowth(ent, before)
	h.Discard()
	for i := range p.Writes {
		h.s.proposer.addWrite(ent, &p.Writes[i])
	}
	return ent, nil
}

func (h *engineHost) Propose(p engine.Proposal) error {
	if p.Applied == nil {
		return nil
	}
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	if err := h.checkLeader(); err != nil {
		return err
	}
	_, err := h.addToProposal(p)
	h.s.proposer.wakeLoop()
	return err
}

func (h *engineHost) LockState(prefix []byte) (held, pending bool) {
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	_, pending = h.s.proposer.pending.Get(prefix)
	return h.s.locks.Held(prefix), pending
}

func (h *engineHost) LockedPrefixes(collection, index catalog.ID) [][]byte {
	header := string(mvcc.AppendHeader(nil, h.s.id, collection, index))
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	return h.s.locks.KeysUnder(header)
}

// undecidedTxns returns the transactions that have prepared writes to a collection. Caller holds Shard.mu.
func (h *engineHost) undecidedTxns(id catalog.ID) (ps []*prepared) {
	for _, p := range h.s.prepared.byID {
		if p.ending == 0 && p.touchesCollection(id) {
			ps = append(ps, p)
		}
	}
	return ps
}

func (h *engineHost) Undecided(id catalog.ID, abort bool) bool {
	s := h.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if abort && h.checkLeader() == nil {
		for _, tx := range s.txns.byID {
			if _, uses := tx.tables[id]; uses {
				s.txns.abort(tx)
			}
		}
	}
	return len(h.undecidedTxns(id)) > 0
}

func (h *engineHost) AwaitPrepared(ctx context.Context, id catalog.ID) error {
	s := h.s
	s.mu.Lock()
	undecided, err := h.undecidedTxns(id), h.checkLeader()
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err = s.prepared.awaitEnd(ctx, h.run, undecided); dberr.CodeOf(err) == dberr.ObjectInUse {
		return dberr.Wrap(err, dberr.Busy, "a prepared transaction that uses the keyspace is not decided yet")
	}
	return err
}

func (h *engineHost) Send(ctx context.Context, vshard uint16, op func() plan.Op) error {
	return h.s.opts.Peers.Send(ctx, vshard, op)
}
