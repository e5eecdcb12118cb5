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

// view returns what a read at the request's timestamp sees: leadership is
// confirmed, what is in flight at or below the timestamp is applied, and
// transactions that may have committed at or below it are asked for.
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
	if rd.follows(req, ts) {
		return rd.followed(ctx, req, table)
	}
	own, err := rd.own(req)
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
	if err := s.proposer.waitFor(ctx, s.proposer.unapplied(), false); err != nil {
		return nil, err
	}
	for {
		view, asked, wait, err := rd.pin(req, table, ts, own, &sc)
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
			if _, err := s.prepared.ask(ctx, asked, true); err != nil {
				return nil, err
			}
		default:
			// The view was fixed before anybody was asked: who is undecided now was
			// not committed then. Who is committed makes this a read at a timestamp:
			// what he followed may have come after the view.
			latest, err := s.prepared.ask(ctx, asked, false)
			if err != nil || latest == 0 {
				return view, errors.Join(err, closeIf(err, view))
			}
			if err := view.Close(); err != nil {
				return nil, err
			}
			s.mu.Lock()
			ts = max(latest, s.stamps.maxRead)
			s.mu.Unlock()
			// The timestamp may be younger than the confirmation above.
			if err := s.group.Confirm(ctx); err != nil {
				return nil, err
			}
		}
	}
}

// closeIf closes the view that an error makes useless.
func closeIf(err error, view *mvcc.View) error {
	if err == nil {
		return nil
	}
	return view.Close()
}

// own is what a read sees of its transaction's writes.
type own struct {
	layers []*mvcc.Layer // the latest first
	areas  []mvcc.Area   // at most one
	rests  *command      // done when what they were made of is applied; nil: it is
}

// own returns what the request's transaction has written up to the request's
// statement, as it is now: layers are not changed once they are sealed, and the
// area is read as the view is pinned.
func (rd *reads) own(req *wire.ExecuteRequest) (o own, err error) {
	s := rd.s
	if req.Txn.ID == (plan.TxnID{}) {
		return o, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lead.check(req); err != nil {
		return o, err
	}
	tx := s.txns.byID[req.Txn.ID]
	switch {
	case tx == nil && req.Txn.Statement == 0:
		return o, nil
	case tx == nil || tx.Statements < req.Txn.Statement:
		return o, errNotWhole()
	}
	tx.renewed, o.rests = now(), s.proposer.settled(tx.dep)
	if req.Txn.Statement < tx.Statements {
		o.layers = append(o.layers, tx.overlayAt(req.Txn.Statement))
		if n := len(tx.sealed); n > 0 { // what these replaced is in the area alone
			o.rests = s.proposer.settled(max(tx.dep, tx.sealed[n-1].entry))
		}
	} else {
		o.layers = append(o.layers, tx.overlay)
		for i := len(tx.sealed) - 1; i >= 0; i-- {
			o.layers = append(o.layers, tx.sealed[i].layer)
		}
	}
	// There may be no area yet, and one by the time that the view is pinned: then
	// all that it sees of it is in the layers.
	if a := tx.area; a != nil {
		o.areas = append(o.areas, a.read(s.id, mvcc.Sequence(a.rollbacks, req.Txn.Statement)))
	}
	return o, nil
}

// pin fixes a view at ts, 0 for the newest. At a timestamp it may return instead
// a command to wait for first, or the transactions to ask for; at the newest the
// transactions come beside the view.
func (rd *reads) pin(req *wire.ExecuteRequest, table plan.Table, ts uint64, own own, sc *scope) (*mvcc.View, []*prepared, *command, error) {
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
			err := s.lead.check(req)
			if err == nil {
				err = s.floors.check(table.ID, table.Version)
			}
			// A leader that took over meanwhile has prepared transactions since then.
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
	if err := s.lead.check(req); err != nil {
		return nil, nil, nil, err
	}
	if err := s.floors.check(table.ID, table.Version); err != nil {
		return nil, nil, nil, err
	}
	if ts != 0 {
		if ts < s.cleaner.horizon {
			return nil, nil, nil, dberr.New(dberr.SnapshotTooOld, "versions of that time have been removed")
		}
		// First the mark that makes later writes come after, then what is in flight.
		s.stamps.use(ts)
		if c := s.proposer.inFlightBelow(ts, sc.coll); c != nil {
			return nil, nil, c, nil
		}
	}
	seen, err := rd.captured(ts, sc)
	if err != nil {
		return nil, nil, nil, err
	}
	ending, asked := seen.ending, seen.ask
	if ending != 0 {
		if c := s.proposer.settled(ending); c != nil {
			return nil, nil, c, nil
		}
	}
	if sc.doubts != nil {
		sc.note(asked)
		asked = nil
	}
	if ts != 0 && len(asked) > 0 {
		return nil, asked, nil, nil
	}
	view := mvcc.NewView(s.db, at, append(slices.Clip(own.layers), seen.layer)...).Over(own.areas...).Over(seen.areas...)
	return view, asked, nil, view.Pin()
}

// captured is what a read finds of transactions that are prepared, or committed and
// not all versions yet.
type captured struct {
	layer  *mvcc.Layer // writes of committed ones
	areas  []mvcc.Area // the same of large ones
	ask    []*prepared // whose outcome has to be known first
	ending uint64      // the entry to wait for that ends some
}

// captured returns what a read finds at ts, 0 for the newest. Caller holds Shard.mu.
func (rd *reads) captured(ts uint64, sc *scope) (c captured, err error) {
	s := rd.s
	for _, a := range s.areas.committed {
		if ts != 0 && ts < a.commit || len(a.colls) > 0 && !a.colls[sc.coll] {
			continue
		}
		c.ending = max(c.ending, a.entry)
		c.areas = append(c.areas, a.read(s.id, mvcc.Everything))
	}
	if len(s.prepared.byID) == 0 || len(s.areas.early) == 0 && !s.prepared.intents.Touches(sc.coll) {
		return c, nil
	}
	for _, p := range s.prepared.byID {
		if ts != 0 && ts < p.minCommit {
			continue
		}
		if p.told && ts != 0 && !sc.query && p.concerns(sc.coll) {
			c.ending = max(c.ending, p.ending)
			continue
		}
		if a := p.tx.area; a != nil {
			hit, err := s.areas.concerns(a, sc)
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
			if p.ending != 0 && (!p.told || ts == 0) {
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

// checkIssued refuses a read at a timestamp that nobody can have been given.
func (rd *reads) checkIssued(ctx context.Context, ts uint64) error {
	s := rd.s
	s.mu.Lock()
	known := s.stamps.issued
	s.mu.Unlock()
	if ts < known+4096 {
		return nil
	}
	fresh, err := s.fetch(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.stamps.learn(fresh)
	s.mu.Unlock()
	if ts > fresh {
		return dberr.New(dberr.InvalidParameterValue, "cannot read at a time in the future").
			WithDetail("The timestamp %d was not issued yet; the newest is %d.", ts, fresh)
	}
	return nil
}
