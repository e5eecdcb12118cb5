package shard

import (
	"context"
	"errors"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// view returns the view for a read at the request's timestamp. It confirms leadership, waits for
// pending writes at or below the timestamp, and fetches the outcomes of prepared transactions that
// may have committed at or below it.
func (rd *reads) view(ctx context.Context, req *wire.ExecuteRequest, table plan.Table, sc scope) (*mvcc.View, error) {
	s := rd.s
	ts := req.ReadTS
	if ts == 0 {
		ts = req.Txn.Snapshot
	}
	if ts != 0 {
		if err := rd.checkIssued(ctx, ts); err != nil {
			return nil, err
		}
	}
	if rd.canReadAsFollower(req, ts) {
		return rd.followerView(ctx, req, table)
	}
	own, err := rd.ownWrites(req)
	if err != nil {
		return nil, err
	}
	if err := s.proposer.waitFor(ctx, own.rests, false); err != nil {
		return nil, err
	}
	if !sc.confirmed {
		if err := s.group.Confirm(ctx); err != nil {
			return nil, err
		}
	}
	if err := s.proposer.waitFor(ctx, s.proposer.unappliedBarrier(), false); err != nil {
		return nil, err
	}
	for {
		view, asked, wait, err := rd.pinView(req, table, ts, own, &sc)
		switch {
		case err != nil:
			return nil, err
		case wait != nil:
			if err := s.proposer.waitFor(ctx, wait, false); err != nil {
				return nil, err
			}
		case len(asked) == 0:
			return view, nil
		case ts != 0:
			if _, err := s.prepared.fetchOutcomes(ctx, asked, true); err != nil {
				return nil, err
			}
		default:
			// The view was pinned before the inquiries, so a transaction that is still undecided had
			// not committed at that point. If one has committed, it may depend on writes that are
			// newer than the view, so the read is repeated at a timestamp.
			latest, err := s.prepared.fetchOutcomes(ctx, asked, false)
			if err != nil || latest == 0 {
				return view, errors.Join(err, closeIf(err, view))
			}
			if err := view.Close(); err != nil {
				return nil, err
			}
			s.mu.Lock()
			ts = max(latest, s.stamps.maxRead)
			s.mu.Unlock()
			// The timestamp may be newer than the leadership confirmation above.
			if err := s.group.Confirm(ctx); err != nil {
				return nil, err
			}
		}
	}
}

// closeIf closes the view if err is not nil.
func closeIf(err error, view *mvcc.View) error {
	if err == nil {
		return nil
	}
	return view.Close()
}

// own holds the writes of a read's own transaction that the read sees.
type own struct {
	layers []*mvcc.Layer    // newest first
	areas  []mvcc.SpillArea // at most one
	rests  *command         // completes when the entries that they depend on are applied; may be nil
}

// ownWrites returns the writes of the request's transaction up to the request's statement. The result
// stays consistent because sealed layers never change, and the area is read as of when the view is
// pinned.
func (rd *reads) ownWrites(req *wire.ExecuteRequest) (o own, err error) {
	s := rd.s
	if req.Txn.ID == (plan.TxnID{}) {
		return o, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return o, err
	}
	tx := s.txns.byID[req.Txn.ID]
	switch {
	case tx == nil && req.Txn.Statement == 0:
		return o, nil
	case tx == nil || tx.Statements < req.Txn.Statement:
		return o, errTxnLost()
	}
	tx.renewed, o.rests = now(), s.proposer.whenApplied(tx.dep)
	if req.Txn.Statement < tx.Statements || req.Txn.Frozen {
		o.layers = append(o.layers, tx.bufferAt(req.Txn.Statement))
		if n := len(tx.sealed); n > 0 { // The values that these portions replaced are only in the area.
			o.rests = s.proposer.whenApplied(max(tx.dep, tx.sealed[n-1].entry))
		}
	} else {
		o.layers = append(o.layers, tx.buffer)
		for i := len(tx.sealed) - 1; i >= 0; i-- {
			o.layers = append(o.layers, tx.sealed[i].layer)
		}
	}
	// An area may be created between now and when the view is pinned. In that case the layers
	// contain everything that the view needs from it.
	if a := tx.area; a != nil {
		o.areas = append(o.areas, a.visibleUpTo(s.id, mvcc.Sequence(a.rollbacks, req.Txn.Statement)))
	}
	return o, nil
}

// pinView pins a view at ts, or at the newest state if ts is 0. Instead of a view, it may return a
// command that the caller must wait for. It also returns the transactions whose outcomes the caller
// must fetch: instead of the view for a read at a timestamp, and together with the view for a read
// of the newest state.
func (rd *reads) pinView(req *wire.ExecuteRequest, table plan.Table, ts uint64, own own, sc *scope) (*mvcc.View, []*prepared, *command, error) {
	s := rd.s
	at := ts
	if ts == 0 {
		at = mvcc.Newest
	}
	if ts == 0 && s.prepared.intentCount.Load() == 0 {
		n := s.prepared.prepares.Load()
		view := mvcc.NewView(s.db, at, own.layers...).Over(own.areas...)
		if err := view.Pin(); err != nil {
			return nil, nil, nil, err
		}
		same := func() bool { return s.prepared.prepares.Load() == n && s.prepared.intentCount.Load() == 0 }
		if same() {
			s.mu.Lock()
			err := s.lead.checkRequest(req)
			if err == nil {
				err = s.floors.checkPlanVersion(table.ID, table.Version)
			}
			// If this replica became the leader in the meantime, it may have loaded prepared
			// transactions.
			still := same()
			s.mu.Unlock()
			if err != nil {
				return nil, nil, nil, errors.Join(err, view.Close())
			}
			if still {
				return view, nil, nil, nil
			}
		}
		if err := view.Close(); err != nil {
			return nil, nil, nil, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.checkRequest(req); err != nil {
		return nil, nil, nil, err
	}
	if err := s.floors.checkPlanVersion(table.ID, table.Version); err != nil {
		return nil, nil, nil, err
	}
	if ts != 0 {
		if ts < s.cleaner.horizon {
			return nil, nil, nil, dberr.New(dberr.SnapshotTooOld, "the row versions for that time have been removed")
		}
		// First force later writes above ts, then wait for the writes that are already pending.
		s.stamps.recordRead(ts)
		if c := s.proposer.inFlightBelow(ts, sc.coll); c != nil {
			return nil, nil, c, nil
		}
	}
	seen, err := rd.captureTxns(ts, sc)
	if err != nil {
		return nil, nil, nil, err
	}
	ending, asked := seen.ending, seen.ask
	if ending != 0 {
		if c := s.proposer.whenApplied(ending); c != nil {
			return nil, nil, c, nil
		}
	}
	if sc.doubts != nil {
		sc.recordUndecided(asked)
		asked = nil
	}
	if ts != 0 && len(asked) > 0 {
		return nil, asked, nil, nil
	}
	view := mvcc.NewView(s.db, at, append(slices.Clip(own.layers), seen.layer)...).Over(own.areas...).Over(seen.areas...)
	return view, asked, nil, view.Pin()
}

// captured describes the transactions that affect a read and are prepared, or committed but not
// fully converted into versions.
type captured struct {
	layer  *mvcc.Layer      // writes of committed transactions
	areas  []mvcc.SpillArea // spill areas of committed transactions
	ask    []*prepared      // transactions whose outcome must be fetched first
	ending uint64           // an entry to wait for, which resolves some of them
}

// captureTxns finds the transactions that affect a read at ts, or of the newest state if ts is 0.
// Caller holds Shard.mu.
func (rd *reads) captureTxns(ts uint64, sc *scope) (c captured, err error) {
	s := rd.s
	for _, a := range s.areas.committed {
		if ts != 0 && ts < a.commit || len(a.colls) > 0 && !a.colls[sc.coll] {
			continue
		}
		c.ending = max(c.ending, a.entry)
		c.areas = append(c.areas, a.visibleUpTo(s.id, mvcc.Everything))
	}
	if len(s.prepared.byID) == 0 || len(s.areas.undecided) == 0 && !s.prepared.intents.Touches(sc.coll) {
		return c, nil
	}
	for _, p := range s.prepared.byID {
		if ts != 0 && ts < p.minCommit {
			continue
		}
		if p.readableFromIntents && ts != 0 && !sc.query && p.touchesCollection(sc.coll) {
			c.ending = max(c.ending, p.ending)
			continue
		}
		if a := p.tx.area; a != nil {
			hit, err := s.areas.overlapsScope(a, sc)
			if err != nil {
				return c, err
			}
			if hit {
				c.ask = append(c.ask, p)
				continue
			}
		}
		for i := range p.writes {
			w := &p.writes[i]
			if w.val == nil || !sc.covers(w.prefix) {
				continue
			}
			if p.ending != 0 && (!p.readableFromIntents || ts == 0) {
				c.ending = max(c.ending, p.ending)
				break
			}
			if ts == 0 || p.outcome == wire.NoOutcome {
				c.ask = append(c.ask, p)
				break
			}
			if p.outcome == wire.Committed && p.commit <= ts {
				if c.layer == nil {
					c.layer = &mvcc.Layer{}
				}
				v := mvcc.Version{TS: p.commit, Value: w.val}
				if !w.versioned {
					v.TS = unversionedT
				}
				if other, _ := c.layer.Get(w.prefix); other.TS <= v.TS {
					c.layer.Put(w.prefix, v)
				}
			}
		}
	}
	return c, nil
}

// checkIssued rejects a read at a timestamp that the oracle has not issued yet.
func (rd *reads) checkIssued(ctx context.Context, ts uint64) error {
	s := rd.s
	s.mu.Lock()
	known := s.stamps.issued
	s.mu.Unlock()
	if ts < known+4096 {
		return nil
	}
	fresh, err := s.fetchTimestamp(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.stamps.recordIssued(fresh)
	s.mu.Unlock()
	if ts > fresh {
		return dberr.New(dberr.InvalidParameterValue, "cannot read at a time in the future").
			WithDetail("The timestamp %d was not issued yet; the newest is %d.", ts, fresh)
	}
	return nil
}
