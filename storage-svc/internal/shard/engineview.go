package shard

import (
	"cmp"
	"context"
	"errors"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

func (r *engineRequest) Env(ctx context.Context) *expr.Ctx {
	return r.host.s.newExprContext(ctx, r.req)
}

func (r *engineRequest) Budget() *exec.Budget {
	return r.host.s.opts.Memory.Budget(r.host.s.cfg.WorkMem)
}

func (r *engineRequest) ResolveCommitted(ctx context.Context) error {
	s := r.host.s
	if s.prepared.intentCount.Load() == 0 {
		return nil
	}
	s.mu.Lock()
	undecided := r.host.undecidedTxns(r.table.ID)
	s.mu.Unlock()
	_, err := s.prepared.fetchOutcomes(ctx, undecided, false)
	return err
}

// awaitResolved waits until the outcomes that were proposed for the collection's prepared transactions are applied.
func (r *engineRequest) awaitResolved(ctx context.Context) error {
	s := r.host.s
	if s.prepared.intentCount.Load() == 0 {
		return nil
	}
	s.mu.Lock()
	var last uint64
	for _, p := range s.prepared.byID {
		if p.ending > last && p.touchesCollection(r.table.ID) {
			last = p.ending
		}
	}
	cmd := s.proposer.whenApplied(last)
	s.mu.Unlock()
	return s.proposer.waitFor(ctx, cmd, false)
}

// earlierStatements returns what the request's transaction wrote before this statement to
// collections that keep no versions, or nil. Such writes never leave the newest layer.
func (r *engineRequest) earlierStatements() ([]*mvcc.Layer, error) {
	req := r.req
	if req.Op.About().Class != plan.Reads && req.Txn.Statement > 0 { // A write carries its own number.
		before := *req
		before.Txn.Statement--
		req = &before
	}
	own, err := r.host.s.reads.ownWrites(req)
	return own.layers[:min(1, len(own.layers))], err
}

func (r *engineRequest) View(ctx context.Context) (*mvcc.View, error) {
	s := r.host.s
	layers, err := r.earlierStatements()
	if err != nil {
		return nil, err
	}
	if err := s.group.Confirm(ctx); err != nil {
		return nil, err
	}
	if err := r.ResolveCommitted(ctx); err != nil {
		return nil, err
	}
	if err := r.awaitResolved(ctx); err != nil {
		return nil, err
	}
	if err := s.proposer.waitFor(ctx, s.proposer.unappliedBarrier(), false); err != nil {
		return nil, err
	}
	view := mvcc.NewView(s.db, mvcc.Newest, layers...)
	if err := view.Pin(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	err = cmp.Or(r.check(s), r.host.checkLeader())
	s.mu.Unlock()
	if err != nil {
		return nil, errors.Join(err, view.Close())
	}
	return view, nil
}
