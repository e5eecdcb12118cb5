package shard

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/engines"
	"nodedb.internal/storage-svc/internal/engine/keyspace"
)

// keyspaces hands operations on keyspaces to the store that the leader has for them, and sees what they
// write through the log. Guarded by Shard.mu.
type keyspaces struct {
	s     *Shard
	host  *keyHost // of this run; nil until it is needed
	clock keyClock
	// known are those that may have keys here, by the catalog of a version.
	known   []*catalog.Collection
	version uint64
	ended   time.Time // the last run here that had a store; at first when the replica was opened
}

// beginRun has those cut off for whom the run before may have had messages. Caller holds Shard.mu.
func (ks *keyspaces) beginRun() {
	if ks.s.opts.First == 0 || !slices.ContainsFunc(ks.list(), func(c *catalog.Collection) bool { return c.Spread }) {
		return
	}
	until := ks.ended
	if ks.s.opts.Network != nil { // that run may have been anywhere
		until = time.Now()
	}
	ks.ensure().store.Lost(until)
}

// endRun gives up the store. Caller holds Shard.mu.
func (ks *keyspaces) endRun() {
	if ks.host != nil {
		ks.ended = time.Now()
		ks.host.stop()
		ks.host = nil
	}
}

// tidy begins to tend keyspaces that nobody has asked for. Caller holds Shard.mu.
func (ks *keyspaces) tidy() {
	if len(ks.list()) > 0 {
		ks.ensure()
	}
}

// list returns the keyspaces that may have keys here. Caller holds Shard.mu.
func (ks *keyspaces) list() []*catalog.Collection {
	if snap := ks.s.opts.Catalog.Current(); snap.Version != ks.version {
		ks.known, ks.version = nil, snap.Version
		for _, c := range snap.AllCollections() {
			if c.Engine.Has(catalog.Objects) && c.Life != catalog.Dropping && (c.Spread || ks.s.opts.First == 0) {
				ks.known = append(ks.known, c)
			}
		}
	}
	return ks.known
}

// ensure returns the host of this run. Caller holds Shard.mu, and leads.
func (ks *keyspaces) ensure() *keyHost {
	if s := ks.s; ks.host == nil {
		h := &keyHost{s: s, run: s.lead.run}
		var ctx context.Context
		ctx, h.stop = context.WithCancel(s.ctx)
		h.store = keyspace.NewStore(ctx, s.id, s.opts.First == 0, h, s.opts.KeyMemory)
		ks.host = h
		s.tasks.Go(h.store.Tend)
	}
	return ks.host
}

// keyRequest is a request on its way through a store.
type keyRequest struct {
	*keyHost
	req   *wire.ExecuteRequest
	table plan.Table
	desc  *catalog.Collection
	keyed bool     // its outcome is remembered
	cmd   *command // what its answer waits for
	wrote bool
	locks [][]byte // that its transaction must have
}

// begin refuses a request that this replica cannot evaluate.
func (ks *keyspaces) begin(ctx context.Context, req *wire.ExecuteRequest) (*keyRequest, error) {
	s, a := ks.s, req.Op.About()
	r := &keyRequest{req: req, table: a.Table}
	if req.Op.Kind() != plan.KindFeed {
		t, err := s.table(ctx, a.Table)
		if err != nil {
			return nil, err
		}
		if r.desc = t.Desc(); !r.desc.Engine.Has(catalog.Objects) {
			return nil, engines.Check(&a, r.desc)
		}
	}
	if err := ks.clock.check(ctx, s); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := r.admit(s); err != nil {
		return nil, err
	}
	if a.Class == plan.Writes {
		if err := s.proposer.room(); err != nil {
			return nil, err
		}
	}
	r.keyHost = ks.ensure()
	return r, nil
}

// admit checks lead, key, locks and floor. Caller holds Shard.mu.
func (r *keyRequest) admit(s *Shard) error {
	if err := s.lead.check(r.req); err != nil {
		return err
	}
	if r.keyed {
		if err := s.outcomes.admit(r.req.Idempotency); err != nil {
			return err
		}
	}
	for _, prefix := range r.locks { // else another transaction may have committed since the store looked
		if tx := s.txns.byID[r.req.Txn.ID]; tx == nil || s.locks.Holder(&tx.Owner, prefix) == nil {
			return errNotWhole()
		}
	}
	return s.floors.check(r.table.ID, r.table.Version)
}

// propose is the keyspace.Propose of the request.
func (r *keyRequest) propose(p keyspace.Proposal) error {
	if p.Applied == nil && !p.Rests && r.locks == nil {
		return nil
	}
	s := r.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := r.leads(); err != nil {
		return err
	}
	if err := r.admit(s); err != nil {
		return err
	}
	if p.Applied == nil {
		if !p.Rests {
			return nil
		}
		if c := s.proposer.settled(r.entry); c != nil {
			r.cmd, c.durable = c, true
		}
		return nil
	}
	ent, err := r.add(p)
	if err != nil {
		return err
	}
	if r.keyed && r.req.Idempotency.Given() {
		s.outcomes.remember(ent, r.req.Idempotency, &wire.ExecuteReply{}, bytesRow(p.Answer))
	}
	r.cmd, r.wrote = newCommand(), true
	r.cmd.durable = !p.Publishes
	s.proposer.submit(ent, r.cmd)
	return nil
}

// bytesRow makes a batch of one bytea; nil of nil.
func bytesRow(b []byte) *value.Batch {
	if b == nil {
		return nil
	}
	row := value.NewBatch([]value.Type{value.Of(value.Bytea)}, 1)
	row.AppendRow([]value.Value{value.NewString(value.Bytea, string(b))})
	return row
}

// stands waits until what the store has answered holds, unless that has failed with err.
func (r *keyRequest) stands(ctx context.Context, err error) error {
	s, cmd, wrote := r.s, r.cmd, r.wrote && r.keyed
	r.cmd, r.wrote = nil, false
	if err != nil {
		s.proposer.kick() // for the steps before
		return r.failed(err)
	}
	if err := s.proposer.waitFor(ctx, cmd, wrote); err != nil || wrote {
		if !wrote && dberr.CodeOf(err).Safety() == dberr.Unknown { // nothing that matters was done
			return dberr.New(dberr.NoLeader, "shard %d has lost its leader", s.id)
		}
		return err
	}
	if err := s.group.Leads(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return r.leads()
}

// failed returns the error of a step, which has changed nothing.
func (r *keyRequest) failed(err error) error {
	r.s.mu.Lock()
	defer r.s.mu.Unlock()
	if lost := r.leads(); lost != nil {
		return lost
	}
	if errors.Is(err, keyspace.ErrEnded) {
		return r.s.lead.errNotLeader()
	}
	return err
}

// execute carries out an operation on a keyspace, or about feeds.
func (ks *keyspaces) execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	r, err := ks.begin(ctx, req)
	if err != nil {
		return nil, err
	}
	switch op := req.Op.(type) {
	case *plan.KeyspaceRun:
		r.keyed = op.Writes
		answer, err := r.store.Run(ctx, r.desc, op, r.propose)
		publishes := r.cmd != nil && !r.cmd.durable
		if err = r.stands(ctx, err); publishes && err == nil {
			r.store.Deliver(ctx)
		}
		return r.answer(answer, err)
	case *plan.KeyspaceAwait:
		return r.await(ctx, op)
	case *plan.Feed:
		ks.s.metrics.Parked.Add(1)
		defer ks.s.metrics.Parked.Add(-1)
		if op.Verb == plan.FeedPublish {
			if err := r.mayPublish(ctx); err != nil {
				return nil, err
			}
		}
		messages, err := r.store.Feed(ctx, op)
		if err == nil && (len(messages) > 0 || op.Verb == plan.FeedPublish) {
			return r.answer(messages, nil)
		}
		return r.answer(nil, r.stands(ctx, err))
	case *plan.KeyspaceGet:
		return r.get(ctx, op, sink)
	case *plan.KeyspaceScan:
		return r.scan(ctx, op, sink)
	}
	if req.Txn.ID == (plan.TxnID{}) {
		return nil, dberr.New(dberr.ProtocolViolation, "keys are lent to transactions only")
	}
	if op, ok := req.Op.(*plan.KeyspaceLend); ok {
		return r.lend(ctx, op, sink)
	}
	var keys plan.Keys
	for _, row := range req.Op.(*plan.KeyspaceStore).Rows {
		keys = append(keys, plan.Key{Key: row.Key})
	}
	r.locks = keyspace.Heads(ks.s.id, r.desc, keys)
	if err := r.store.Storing(ctx, r.desc, keys, r.propose); err != nil {
		return nil, r.failed(err)
	}
	return ks.s.write(ctx, req, sink)
}

// mayPublish returns once the lead is confirmed, since a leader that is deposed has not all feeds; and once
// the request's key is remembered, so that nobody carries its unit out again.
func (r *keyRequest) mayPublish(ctx context.Context) error {
	if r.keyed = r.req.Idempotency.Given(); r.keyed {
		if err := r.remember(); err != nil {
			return err
		}
	}
	return r.stands(ctx, nil)
}

// remember proposes the request's outcome alone.
func (r *keyRequest) remember() error {
	s := r.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := cmp.Or(r.leads(), r.admit(s)); err != nil {
		return err
	}
	ent, err := s.proposer.open()
	if err != nil {
		return err
	}
	s.outcomes.remember(ent, r.req.Idempotency, &wire.ExecuteReply{}, nil)
	r.cmd, r.wrote = newCommand(), true
	s.proposer.submit(ent, r.cmd)
	return nil
}

// answer returns bytes, unless there is an error.
func (r *keyRequest) answer(data []byte, err error) (*wire.ExecuteReply, error) {
	if err != nil {
		return nil, err
	}
	reply := r.s.reply()
	reply.Data = data
	return reply, nil
}

func (r *keyRequest) await(ctx context.Context, op *plan.KeyspaceAwait) (*wire.ExecuteReply, error) {
	r.s.metrics.Parked.Add(1)
	defer r.s.metrics.Parked.Add(-1)
	ready, err := r.store.Await(ctx, r.desc, op)
	if err != nil {
		return nil, r.failed(err)
	}
	reply := r.s.reply()
	if ready {
		reply.Affected = 1
	}
	return reply, nil
}

// rows hands out what the store has read, once it stands.
func (r *keyRequest) rows(ctx context.Context, batches []*value.Batch, err error, sink func(*value.Batch) error) error {
	err = r.stands(ctx, err)
	for _, b := range batches {
		if err == nil && sink != nil {
			err = sink(b)
		}
	}
	return err
}

// own returns what the request's transaction has written.
func (r *keyRequest) own(ctx context.Context) (keyspace.Own, error) {
	o, err := r.s.reads.own(r.req)
	if err != nil {
		return nil, err
	}
	return o.layers, r.s.proposer.waitFor(ctx, o.rests, false)
}

func (r *keyRequest) get(ctx context.Context, op *plan.KeyspaceGet, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	own, err := r.own(ctx)
	if err != nil {
		return nil, err
	}
	err = r.store.Get(ctx, r.desc, op.Keys, own, r.propose, func(batches []*value.Batch) error {
		return cmp.Or(r.rows(ctx, batches, nil, sink), ctx.Err())
	})
	if err != nil {
		err = r.stands(ctx, err)
	}
	return r.answer(nil, err)
}

func (r *keyRequest) scan(ctx context.Context, op *plan.KeyspaceScan, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	own, err := r.own(ctx)
	if err != nil {
		return nil, err
	}
	sc, err := r.store.Scan(ctx, r.desc, op, own)
	for err == nil && !sc.Done() {
		batches, failed := sc.Next(ctx, r.propose)
		if err = r.rows(ctx, batches, failed, sink); err == nil {
			err = ctx.Err()
		}
	}
	return r.answer(nil, err)
}

// lend is a statement that locks keys, and then reads them. Where that fails it is taken back.
func (r *keyRequest) lend(ctx context.Context, op *plan.KeyspaceLend, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	if r.req.Prepare != nil {
		return nil, dberr.New(dberr.ProtocolViolation, "keys are lent by a request of its own")
	}
	reply, err := r.s.write(ctx, r.req, nil)
	if err != nil {
		return nil, err
	}
	own, err := r.own(ctx)
	if r.locks = keyspace.Heads(r.s.id, r.desc, op.Keys); err == nil {
		err = r.lendRows(ctx, op, own, sink)
	}
	if err != nil {
		_, _ = r.s.txns.release(r.req, &plan.Release{Txn: r.req.Txn.ID, From: r.req.Txn.Statement}) // else COMMIT fails
		return nil, err
	}
	return reply, nil
}

func (r *keyRequest) lendRows(ctx context.Context, op *plan.KeyspaceLend, own keyspace.Own, sink func(*value.Batch) error) error {
	begun := false
	err := r.store.Lend(ctx, r.desc, op, own, r.propose, func(batches []*value.Batch) error {
		begun = begun || len(batches) > 0
		return r.rows(ctx, batches, nil, sink)
	})
	if err == nil {
		return nil
	}
	err = r.stands(ctx, err)
	if code := dberr.CodeOf(err); begun && (code == dberr.Busy || code == dberr.Overloaded) { // who asks again gets rows twice
		return dberr.Wrap(err, dberr.SerializationFailure, "shard %d has lent only some of the keys", r.s.id)
	}
	return err
}
