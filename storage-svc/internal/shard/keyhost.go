package shard

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine/keyspace"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard/entry"
	"nodedb.internal/storage-svc/internal/state"
)

// keyHost is the shard as the keyspace.Store of one run sees it.
type keyHost struct {
	s     *Shard
	run   state.Run
	store *keyspace.Store
	stop  context.CancelFunc
	ops   []byte // of the store's step under way
	entry uint64 // the last one that has such ops; guarded by Shard.mu
}

// leads is an error once the run is over. Caller holds Shard.mu.
func (h *keyHost) leads() error {
	if ld := &h.s.lead; !ld.ready || h.s.keyspaces.host != h {
		return ld.errNotLeader()
	}
	return nil
}

func (h *keyHost) Now() int64   { return h.s.keyspaces.clock.now() }
func (h *keyHost) Space() error { return h.s.space(plan.Writes) }

func (h *keyHost) Keyspaces() []*catalog.Collection {
	_ = h.s.keyspaces.clock.check(h.s.ctx, h.s) // until it is set, keys expire late
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	return h.s.keyspaces.list()
}

func (h *keyHost) Applied(key []byte) ([]byte, error)    { return h.s.applied(key) }
func (h *keyHost) WriteBehind(ctx context.Context) error { return h.s.writeBehind(ctx) }

func (h *keyHost) Iterate(lower, upper []byte) (*pebble.Iterator, error) {
	return h.s.db.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
}

func (h *keyHost) Settle(ctx context.Context) error {
	s := h.s
	s.mu.Lock()
	err, cmd := h.leads(), s.proposer.allSettled()
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err = s.proposer.waitFor(ctx, cmd, false); dberr.CodeOf(err).Safety() == dberr.Unknown { // of others' writes
		return keyspace.ErrEnded
	}
	return err
}

func (h *keyHost) Set(key, val []byte) { h.ops = entry.AppendSet(h.ops, key, val) }
func (h *keyHost) Delete(key []byte)   { h.ops = entry.AppendDelete(h.ops, key) }
func (h *keyHost) DeleteRange(lower, upper []byte) {
	h.ops = entry.AppendDeleteRange(h.ops, lower, upper)
}

func (h *keyHost) Discard() {
	if h.ops = h.ops[:0]; cap(h.ops) > 4*softEntry {
		h.ops = nil
	}
}

// add puts the step's ops into an entry. Caller holds Shard.mu, and leads.
func (h *keyHost) add(p keyspace.Proposal) (*proposal, error) {
	ent, err := h.s.proposer.open()
	if err != nil {
		return nil, err
	}
	before := len(ent.data)
	ent.data, ent.then, h.entry = append(ent.data, h.ops...), append(ent.then, p.Applied), ent.number
	h.s.proposer.grown(ent, before)
	h.Discard()
	return ent, nil
}

func (h *keyHost) Upkeep(p keyspace.Proposal) error {
	if p.Applied == nil {
		return nil
	}
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	if err := h.leads(); err != nil {
		return err
	}
	_, err := h.add(p)
	h.s.proposer.kick()
	return err
}

func (h *keyHost) Lock(prefix []byte) (held, pending bool) {
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	_, pending = h.s.proposer.pending.Get(prefix)
	return h.s.locks.Held(prefix), pending
}

func (h *keyHost) Locks(id catalog.ID) (prefixes [][]byte) {
	heads := string(mvcc.AppendHeader(nil, h.s.id, id, mvcc.Heads))
	h.s.mu.Lock()
	defer h.s.mu.Unlock()
	return h.s.locks.KeysUnder(heads)
}

// undecided returns the transactions that have prepared keys of a keyspace. Caller holds Shard.mu.
func (h *keyHost) undecided(id catalog.ID) (ps []*prepared) {
	for _, p := range h.s.prepared.byID {
		if p.ending == 0 && p.concerns(id) {
			ps = append(ps, p)
		}
	}
	return ps
}

func (h *keyHost) Undecided(id catalog.ID, abort bool) bool {
	s := h.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if abort && h.leads() == nil {
		for _, tx := range s.txns.byID {
			if _, uses := tx.tables[id]; uses {
				s.txns.lose(tx)
			}
		}
	}
	return len(h.undecided(id)) > 0
}

func (h *keyHost) AwaitPrepared(ctx context.Context, id catalog.ID) error {
	s := h.s
	s.mu.Lock()
	undecided, err := h.undecided(id), h.leads()
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if err = s.prepared.awaitEnd(ctx, h.run, undecided); dberr.CodeOf(err) == dberr.ObjectInUse {
		return dberr.Wrap(err, dberr.Busy, "a transaction that has keys of the keyspace is not decided yet")
	}
	return err
}

func (h *keyHost) Forward(ctx context.Context, messages []byte) error {
	return h.s.opts.Peers.Publish(ctx, messages)
}

func (h *keyHost) Missed(ctx context.Context, until time.Time) error {
	return h.s.opts.Peers.Missed(ctx, until)
}
