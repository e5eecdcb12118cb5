package shard

import (
	"cmp"
	"context"
	"errors"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// engineRequest implements engine.Request.
type engineRequest struct {
	host        *engineHost
	req         *wire.ExecuteRequest
	table       plan.Table
	desc        *catalog.Collection
	sink        func(*value.Batch) error // may be nil
	interrupted func() error             // may be nil

	idempotent bool     // Its outcome is recorded under its idempotency key.
	locks      [][]byte // the locks that its transaction must hold
	cmd        *command // what the next Confirm waits for
	wrote      bool     // cmd has writes of this request
}

func (r *engineRequest) Wire() *wire.ExecuteRequest      { return r.req }
func (r *engineRequest) Collection() *catalog.Collection { return r.desc }
func (r *engineRequest) UseIdempotencyKey()              { r.idempotent = true }
func (r *engineRequest) RequireLocks(prefixes [][]byte)  { r.locks = prefixes }
func (r *engineRequest) AwaitsApply() bool               { return r.cmd != nil && !r.cmd.durable }
func (r *engineRequest) Park()                           { r.host.s.metrics.Parked.Add(1) }
func (r *engineRequest) Unpark()                         { r.host.s.metrics.Parked.Add(-1) }
func (r *engineRequest) Reply() *wire.ExecuteReply       { return r.host.s.newReply() }

// check verifies leadership, the idempotency key, the locks and the minimum schema version. Caller
// holds Shard.mu.
func (r *engineRequest) check(s *Shard) error {
	if err := s.lead.checkRequest(r.req); err != nil {
		return err
	}
	if r.idempotent {
		if err := s.outcomes.rejectDuplicate(r.req.Idempotency); err != nil {
			return err
		}
	}
	for _, prefix := range r.locks { // Without the lock, another transaction may have committed since the engine read.
		if tx := s.txns.byID[r.req.Txn.ID]; tx == nil || s.locks.Holder(&tx.Owner, prefix) == nil {
			return errTxnLost()
		}
	}
	return s.floors.checkPlanVersion(r.table.ID, r.table.Version)
}

func (r *engineRequest) Propose(p engine.Proposal) error {
	if p.Applied == nil && !p.ReadUnapplied && r.locks == nil {
		return nil
	}
	h, s := r.host, r.host.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := h.checkLeader(); err != nil {
		return err
	}
	if err := r.check(s); err != nil {
		return err
	}
	if p.Applied == nil {
		if !p.ReadUnapplied {
			return nil
		}
		if c := s.proposer.whenApplied(h.entry); c != nil {
			r.cmd, c.durable = c, true
		}
		return nil
	}
	ent, err := h.addToProposal(p)
	if err != nil {
		return err
	}
	if r.idempotent && r.req.Idempotency.Given() {
		s.outcomes.remember(ent, r.req.Idempotency, &wire.ExecuteReply{Affected: p.Affected}, cmp.Or(bytesRow(p.Response), p.Rows))
	}
	r.cmd, r.wrote = newCommand(), true
	r.cmd.durable = !p.AwaitApply
	s.proposer.submit(ent, r.cmd)
	return nil
}

// bytesRow returns a batch with one bytea value, or nil if b is nil.
func bytesRow(b []byte) *value.Batch {
	if b == nil {
		return nil
	}
	row := value.NewBatch([]value.Type{value.Of(value.Bytea)}, 1)
	row.AppendRow([]value.Value{value.NewString(value.Bytea, string(b))})
	return row
}

func (r *engineRequest) RecordIdempotencyKey() error {
	s := r.host.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := cmp.Or(r.host.checkLeader(), r.check(s)); err != nil {
		return err
	}
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return err
	}
	s.outcomes.remember(ent, r.req.Idempotency, &wire.ExecuteReply{}, nil)
	r.cmd, r.wrote = newCommand(), true
	s.proposer.submit(ent, r.cmd)
	return nil
}

func (r *engineRequest) Confirm(ctx context.Context, err error) error {
	s, cmd, wrote := r.host.s, r.cmd, r.wrote && r.idempotent
	r.cmd, r.wrote = nil, false
	if err != nil {
		s.proposer.wakeLoop() // Earlier steps may have proposed writes.
		return r.Fail(err)
	}
	if err := s.proposer.waitFor(ctx, cmd, wrote); err != nil || wrote {
		if !wrote && dberr.CodeOf(err).Safety() == dberr.Unknown { // The request is safe to repeat.
			return dberr.New(dberr.NoLeader, "shard %d has lost its leader", s.id)
		}
		return err
	}
	if err := s.group.ConfirmLeadership(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return r.host.checkLeader()
}

func (r *engineRequest) Fail(err error) error {
	s := r.host.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if lost := r.host.checkLeader(); lost != nil {
		return lost
	}
	if errors.Is(err, engine.ErrStopped) {
		return s.lead.errNotLeader()
	}
	return err
}

func (r *engineRequest) Write(ctx context.Context) (*wire.ExecuteReply, error) {
	if r.sink == nil {
		return r.host.s.executeWrite(ctx, r.req, nil)
	}
	return r.host.s.executeWrite(ctx, r.req, r.Send)
}

func (r *engineRequest) WriteWith(ctx context.Context, w engine.Writer) (*wire.ExecuteReply, error) {
	st := &statement{
		s: r.host.s, req: r.req, op: r.req.Op, about: r.req.Op.About(), table: r.table,
		w: w, result: w.Result(), versioned: r.desc.Versioned(),
	}
	reply, err := st.run(ctx)
	return st.respond(ctx, reply, err, r.Send)
}

func (r *engineRequest) UndoWrite() {
	// If this fails, the transaction cannot commit, which is safe.
	_, _ = r.host.s.txns.release(r.req, &plan.Release{Txn: r.req.Txn.ID, From: r.req.Txn.Statement})
}

func (r *engineRequest) Uncommitted(ctx context.Context) ([]*mvcc.Layer, error) {
	s := r.host.s
	o, err := s.reads.ownWrites(r.req)
	if err != nil {
		return nil, err
	}
	return o.layers, s.proposer.waitFor(ctx, o.rests, false)
}

func (r *engineRequest) Send(b *value.Batch) error {
	if r.sink == nil {
		return nil
	}
	return sendUnless(r.interrupted, r.sink, b)
}
