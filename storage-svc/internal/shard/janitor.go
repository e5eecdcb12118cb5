package shard

import (
	"context"
	"errors"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/schema/plan"
)

// runJanitor periodically cleans up transactions whose gateway is gone, and intents whose outcome was
// never delivered.
func (s *Shard) runJanitor(ctx context.Context) {
	every := min(500*time.Millisecond, max(5*time.Millisecond, s.cfg.RecoverAfter/4))
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(clock.Until(every)):
		}
		s.expireClaims(every)
		if ds := s.runCleanup(now()); len(ds) > 0 {
			s.records.abortAbandoned(ctx, ds)
		}
	}
}

// expireOutcomes periodically removes old outcomes. It runs separately from the janitor, because it
// contacts other shards, which may not respond.
func (s *Shard) expireOutcomes(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(s.cfg.RecordsFor / 10):
		}
		if err := errors.Join(s.records.removeExpired(ctx), s.outcomes.forgetSessions(ctx, now())); err != nil && ctx.Err() == nil {
			s.log.Debug("cannot remove old outcomes", "shard", s.id, "error", err)
		}
	}
}

// runCleanup drops transactions that were not renewed, inquires about old prepared ones, and returns the
// abort decisions that recovery requires.
func (s *Shard) runCleanup(t time.Time) []*plan.Decide {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recountIndexBytes()
	if !s.lead.ready {
		return nil
	}
	s.txns.dropExpired(t)
	s.areas.retryCleanup()
	s.engines.startIdle()
	s.prepared.inquireAboutStale(t)
	return s.records.findAbandoned(t)
}

// expireClaims advances the lease timers of the lock manager.
func (s *Shard) expireClaims(passed time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lead.ready {
		s.lockManager.expireLeases(passed)
	}
}
