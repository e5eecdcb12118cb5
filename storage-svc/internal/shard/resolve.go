package shard

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/state"
)

// applyOutcome adds the resolution of p to ent. It turns the intents into row versions at the commit
// timestamp, or discards them if commit is 0. Caller holds Shard.mu.
func (pt *preparedTxns) applyOutcome(ent *proposal, p *prepared, commit uint64) {
	s := pt.s
	if p.ending != 0 {
		return
	}
	s.changes.recordOutcome(p)
	p.outcome, p.commit = wire.Aborted, 0
	if commit != 0 {
		p.outcome, p.commit = wire.Committed, commit
		// Record the timestamp before the locks are released, so that the next writer gets a higher
		// one.
		s.proposer.recordTimestamp(ent, commit)
		for _, w := range p.writes {
			if w.val != nil {
				s.proposer.addKeyWrite(ent, w.prefix, w.val, commit, w.versioned)
			}
		}
		s.areas.commitArea(ent, p.tx, commit)
	} else {
		s.areas.abortArea(ent, p.tx)
	}
	for _, vs := range p.vshards {
		s.proposer.setQuiet(ent, markKey(s.id, vs, p.id), nil)
	}
	pt.releaseResolved(p, ent)
}

// applyOutcomeLazily is like applyOutcome, but no request waits for the entry. Where possible, readers use
// the intents instead of waiting for it. Caller holds Shard.mu.
func (pt *preparedTxns) applyOutcomeLazily(ent *proposal, p *prepared, commit uint64) {
	p.readableFromIntents = p.tx.area == nil && !slices.ContainsFunc(p.writes, func(w intent) bool { return w.val != nil && !w.versioned })
	awaited := ent.minTS
	if pt.applyOutcome(ent, p, commit); p.readableFromIntents {
		ent.minTS = awaited
	}
	pt.s.proposer.proposeSoon(ent)
}

// resolve applies outcomes that other shards have decided.
func (pt *preparedTxns) resolve(ctx context.Context, req *wire.ExecuteRequest, op *plan.Resolve) (*wire.ExecuteReply, error) {
	cmd, err := pt.tryResolve(req, op)
	if err != nil {
		return nil, err
	}
	if err := pt.s.proposer.waitFor(ctx, cmd, true); err != nil {
		return nil, err
	}
	return pt.s.newReply(), nil
}

func (pt *preparedTxns) tryResolve(req *wire.ExecuteRequest, op *plan.Resolve) (*command, error) {
	s := pt.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, err
	}
	var cmd *command
	for _, o := range op.Outcomes {
		if tx := s.txns.byID[o.Txn]; tx != nil && o.Commit == 0 {
			s.txns.abort(tx)
		}
		p := pt.byID[o.Txn]
		if p == nil || p.ending != 0 && op.Lazy {
			continue
		}
		if p.ending != 0 {
			if c := s.proposer.whenApplied(p.ending); c != nil {
				cmd = c
			}
			continue
		}
		ent, err := s.proposer.currentProposal()
		if err != nil {
			s.proposer.wakeLoop() // No request will propose the outcomes queued so far.
			return nil, err
		}
		if op.Lazy {
			pt.applyOutcomeLazily(ent, p, o.Commit)
			continue
		}
		pt.applyOutcome(ent, p, o.Commit)
		cmd = newCommand()
		s.proposer.submit(ent, cmd)
	}
	return cmd, nil
}

// fetchOutcomes fetches the outcomes of transactions in parallel, and returns the latest commit timestamp
// among them. If wait is true, it returns only when all are decided.
func (pt *preparedTxns) fetchOutcomes(ctx context.Context, ps []*prepared, wait bool) (latest uint64, err error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, p := range ps {
		wg.Go(func() {
			commit, e := pt.fetchOutcome(ctx, p, wait)
			mu.Lock()
			defer mu.Unlock()
			latest = max(latest, commit)
			err = errors.Join(err, e)
		})
	}
	wg.Wait()
	return latest, err
}

// fetchOutcome asks the primary shard for the outcome of p, and applies it here if it is decided.
func (pt *preparedTxns) fetchOutcome(ctx context.Context, p *prepared, wait bool) (commit uint64, err error) {
	s := pt.s
	s.mu.Lock()
	o, commit := p.outcome, p.commit
	s.mu.Unlock()
	if o == wire.NoOutcome {
		if o, commit, err = s.opts.Peers.Inquire(ctx, p.anchor, p.id, wait); err != nil {
			return 0, hideRedirect(err, "cannot get the outcome of a transaction")
		}
		if o != wire.Committed && o != wire.Aborted {
			return 0, nil
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if pt.byID[p.id] != p || p.ending != 0 || !s.lead.ready {
		return commit, nil
	}
	ent, err := s.proposer.currentProposal()
	if err != nil {
		return 0, err
	}
	pt.applyOutcomeLazily(ent, p, commit)
	return commit, nil
}

// inquireAboutHolders starts an inquiry for each prepared transaction that holds a lock, because its gateway may
// be gone.
func (pt *preparedTxns) inquireAboutHolders(key string) {
	s := pt.s
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.locks.Holders([]byte(key)) {
		if p := pt.byID[h.Owner().ID]; p != nil {
			pt.inquireAsync(p)
		}
	}
}

// inquireAsync waits for the outcome of p in the background. Caller holds Shard.mu.
func (pt *preparedTxns) inquireAsync(p *prepared) {
	s := pt.s
	if p.asking || p.ending != 0 {
		return
	}
	p.asking = true
	s.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, 30*time.Second)
		defer cancel()
		_, err := pt.fetchOutcome(ctx, p, true)
		if err != nil && s.ctx.Err() == nil {
			s.log.Debug("cannot get the outcome of a prepared transaction", "shard", s.id, "anchor", p.anchor, "error", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		p.asking = false // After an error, the janitor retries.
	})
}

// undecidedHolders returns the undecided prepared transactions that hold a lock and are not in asked.
// Caller holds Shard.mu.
func (pt *preparedTxns) undecidedHolders(key string, asked map[*prepared]bool) (ps []*prepared) {
	for _, h := range pt.s.locks.Holders([]byte(key)) {
		if p := pt.byID[h.Owner().ID]; p != nil && p.ending == 0 && !asked[p] {
			ps = append(ps, p)
		}
	}
	return ps
}

// awaitEnd waits until transactions that were prepared in a leader epoch are decided and their
// outcomes are applied. Their primary shards abort the ones that were abandoned.
func (pt *preparedTxns) awaitEnd(ctx context.Context, run state.LeaderEpoch, ps []*prepared) error {
	s := pt.s
	for len(ps) > 0 {
		_, asked := pt.fetchOutcomes(ctx, ps, true)
		s.mu.Lock()
		if !s.lead.ready || s.lead.run != run {
			defer s.mu.Unlock()
			return s.lead.errNotLeader()
		}
		ended := uint64(0)
		ps = slices.DeleteFunc(ps, func(p *prepared) bool {
			ended = max(ended, p.ending)
			return p.ending != 0
		})
		cmd := s.proposer.whenApplied(ended)
		s.mu.Unlock()
		if err := s.proposer.waitFor(ctx, cmd, false); err != nil && ctx.Err() == nil {
			return err
		}
		if err := errors.Join(asked, ctx.Err()); err != nil {
			return dberr.Wrap(err, dberr.ObjectInUse, "transactions that were prepared before the schema change have not ended yet")
		}
	}
	return nil
}

// inquireAboutStale starts inquiries for transactions that have been prepared for more than a second. Caller
// holds Shard.mu.
func (pt *preparedTxns) inquireAboutStale(t time.Time) {
	for _, p := range pt.byID {
		if t.Sub(p.since) > time.Second {
			pt.inquireAsync(p)
		}
	}
}
