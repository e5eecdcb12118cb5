package shard

import (
	"context"
	"errors"
	"time"

	"nodedb.internal/services/clock"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/tso"
	"nodedb.internal/services/wire"
)

// janitor looks after what others forgot: transactions whose gateway is gone, and
// intents whose outcome nobody told.
func (s *Shard) janitor(ctx context.Context) {
	every := min(500*time.Millisecond, max(5*time.Millisecond, s.cfg.RecoverAfter/4))
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(clock.Until(every)):
		}
		s.expireClaims(every)
		if ds := s.tidy(now()); len(ds) > 0 {
			s.abandon(ctx, ds)
		}
	}
}

// expireOutcomes removes outcomes that are old. It is not the janitor's work, since it asks
// other shards, which may not answer.
func (s *Shard) expireOutcomes(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(s.cfg.RecordsFor / 10):
		}
		if err := errors.Join(s.forget(ctx), s.forgetSessions(ctx, now())); err != nil && ctx.Err() == nil {
			s.log.Debug("cannot forget old outcomes", "shard", s.id, "error", err)
		}
	}
}

// abandon aborts transactions. It takes a limited time, since an oracle that does
// not answer must not keep the janitor from others: what is left comes again.
func (s *Shard) abandon(ctx context.Context, ds []*plan.Decide) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, d := range ds {
		if _, err := s.decide(ctx, s.internal(), d); err != nil {
			s.log.Debug("cannot abort an abandoned transaction", "shard", s.id, "error", err)
		}
	}
}

// internal is a request of the shard's own.
func (s *Shard) internal() *wire.ExecuteRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &wire.ExecuteRequest{Shard: s.id, Epoch: s.epoch}
}

// tidy drops transactions that nobody renewed, goes after prepared ones, and
// returns the decisions that recovery asks for.
func (s *Shard) tidy(t time.Time) []*plan.Decide {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ready {
		return nil
	}
	for _, tx := range s.txns {
		if tx.busy == 0 && !tx.implicit && t.Sub(tx.renewed) > s.cfg.RenewWithin {
			tx.lost = true
			s.drop(tx)
		}
	}
	s.sweep()
	for _, a := range s.committed {
		s.move(a)
	}
	for _, p := range s.prepared {
		if t.Sub(p.since) > time.Second {
			s.pursue(p)
		}
	}
	var aborts []*plan.Decide
	for id, q := range s.records.asked {
		last := q.since
		if r, ok := s.records.renewed[id]; ok && r.After(last) {
			last = r
		}
		if t.Sub(last) > s.cfg.RecoverAfter {
			s.metrics.recovered.Inc()
			aborts = append(aborts, &plan.Decide{Txn: id, Anchor: q.anchor})
		}
	}
	for id, r := range s.records.renewed {
		if t.Sub(r) > 2*s.cfg.RenewWithin {
			delete(s.records.renewed, id)
		}
	}
	return aborts
}

// forget removes records that are older than RecordsFor. A committed
// transaction's record goes only after its participants have been told.
func (s *Shard) forget(ctx context.Context) error {
	s.mu.Lock()
	ready := s.ready
	s.mu.Unlock()
	if !ready {
		return nil
	}
	wait, cancel := context.WithTimeout(ctx, time.Second)
	fresh, err := s.fetch(wait)
	cancel()
	if err != nil {
		return err
	}
	age := uint64(s.cfg.RecordsFor.Microseconds()) * tso.Step
	if fresh <= age {
		return nil
	}
	limit := fresh - age
	records, err := s.oldRecords(limit)
	if err != nil {
		return err
	}
	var old [][]byte
	silent := map[uint16]bool{} // vshards whose shards do not answer
	for _, r := range records {
		if s.tell(ctx, r.tell, silent) {
			old = append(old, r.key)
		}
	}
	const portion = 1000
	for len(old) > 0 {
		n := min(portion, len(old))
		if err := s.removeSystem(ctx, old[:n]); err != nil {
			return err
		}
		old = old[n:]
	}
	return nil
}

// tell tells participants an outcome. It reports whether all have heard it.
func (s *Shard) tell(ctx context.Context, os []plan.Outcome, silent map[uint16]bool) bool {
	for _, o := range os {
		if silent[o.Marks[0]] {
			return false
		}
		ask, cancel := context.WithTimeout(ctx, time.Second)
		err := s.opts.Peers.Resolve(ask, o)
		cancel()
		if err != nil {
			silent[o.Marks[0]] = true
			return false
		}
	}
	return true
}

// removeSystem deletes keys of the shard's own.
func (s *Shard) removeSystem(ctx context.Context, keys [][]byte) error {
	cmd := newCommand()
	err := func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !s.ready {
			return s.errNotLeader()
		}
		ent, err := s.open()
		if err != nil {
			return err
		}
		for _, k := range keys {
			s.setSystem(ent, k, nil)
		}
		s.submit(ent, cmd)
		return nil
	}()
	if err != nil {
		return err
	}
	if err := s.waitFor(ctx, cmd, true); err != nil {
		return dberr.Wrap(err, dberr.CodeOf(err), "remove old outcomes")
	}
	return nil
}
