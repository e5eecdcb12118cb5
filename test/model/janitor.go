package model

import (
	"maps"
	"slices"
)

// runJanitor runs the shard's periodic cleanup, like Shard.janitor. It also raises the GC horizon and
// removes old versions, like Shard.RaiseHorizon and Shard.Collect.
func (s *shard) runJanitor(p *proc) {
	lastForget, lastHorizon := s.m.now, s.m.now
	for {
		p.sleep(s.m.randomBetween(40*ms, 60*ms))
		s.runCleanup()
		if s.m.now-lastForget > recordsFor/10 {
			lastForget = s.m.now
			s.m.spawn(s.r.host, s.m.now+500*ms, s.removeExpired)
		}
		if s.m.now-lastHorizon > 200*ms {
			lastHorizon = s.m.now
			s.raiseHorizon()
		}
		s.r.st.collectGarbage(s.r.st.horizon)
	}
}

// runCleanup drops expired transactions, resumes the moving of spill areas, and recovers abandoned
// prepared transactions. It mirrors Shard.runCleanup.
func (s *shard) runCleanup() {
	if !s.ready {
		return
	}
	for _, id := range sorted(maps.Keys(s.txns)) {
		tx := s.txns[id]
		if tx.busy == 0 && !tx.implicit && s.m.now-tx.renewed > renewWithin {
			tx.lost = true
			s.dropTxn(tx)
		}
	}
	for _, a := range s.committed {
		s.moveArea(a)
	}
	for _, pr := range s.preparedInOrder() {
		if s.m.now-pr.since > renewEvery {
			s.inquireAsync(pr)
		}
	}
	for _, id := range sorted(maps.Keys(s.asked)) {
		last := s.asked[id]
		if s.m.broken != RenewalIgnored {
			last = max(last, s.renewed[id])
		}
		if s.m.now-last <= recoverAfter || s.m.broken == NeverRecovered {
			continue
		}
		if heard := s.m.history.renewed[renewal{s.r, s.r.host.gen, id}]; s.m.now-heard < recoverAfter && heard != 0 {
			s.m.recordViolation("shard %d aborts transaction %d, which was renewed %d ms ago", s.r.g.id, id, (s.m.now-heard)/ms)
		}
		s.m.history.recovered++
		s.m.spawn(s.r.host, s.m.now+500*ms, func(p *proc) {
			_, _ = s.decideAbort(p, 0, id) // the next tick retries after an error
		})
	}
}

// renewLeases extends the leases of transactions. It mirrors openTxns.renew.
func (s *shard) renewLeases(epoch uint64, ids []int) error {
	if err := s.checkLeaderAndEpoch(epoch); err != nil {
		return err
	}
	for _, id := range ids {
		if tx := s.txns[id]; tx != nil {
			tx.renewed = s.m.now
		}
		s.renewed[id] = s.m.now
		s.m.history.renewed[renewal{s.r, s.r.host.gen, id}] = s.m.now
	}
	return nil
}

// removeExpired deletes old transaction records and idle idempotency sessions. A record is deleted only
// after its participants have received the outcome. It mirrors records.removeExpired.
func (s *shard) removeExpired(p *proc) {
	if !s.ready {
		return
	}
	fresh, err := s.fetchTimestamp(p)
	age := s.m.minTimestampAdvance(recordsFor)
	if err != nil || fresh <= age {
		return
	}
	limit := fresh - age
	var old []string
	records := maps.Clone(s.r.st.records)
	for _, id := range sorted(maps.Keys(records)) {
		rec := records[id]
		if rec.at >= limit {
			continue
		}
		for _, part := range rec.participants {
			if s.m.broken == ForgetsUntold {
				continue
			}
			_, err := s.m.askAnchor(p, part, func(q *proc, a *shard, epoch uint64) (*reply, error) {
				return &reply{}, a.resolve(q, epoch, id, rec.commit)
			})
			if err != nil {
				return
			}
		}
		old = append(old, recordKey(id))
	}
	for _, lane := range sorted(maps.Keys(s.outcomes)) {
		if s.m.now-s.outcomes[lane].used > recordsFor {
			old = append(old, outcomeKey(lane))
			delete(s.outcomes, lane)
		}
	}
	if len(old) == 0 || !s.ready {
		return
	}
	e := s.openEntry()
	for _, key := range old {
		s.addWrite(e, key, 0, nil)
	}
	s.submit(e, &signal{})
}

// keepVersions is how long old versions are retained.
const keepVersions = 150 * ms

// raiseHorizon advances the GC horizon. The horizon stays below the minCommit of every prepared
// transaction, because its versions will be written at or above minCommit. It mirrors
// Shard.RaiseHorizon.
func (s *shard) raiseHorizon() {
	if !s.ready {
		return
	}
	age := s.m.minTimestampAdvance(keepVersions)
	if s.m.issued <= age {
		return
	}
	ts := s.m.issued - age
	for _, held := range s.m.activeReadTimestamps() {
		ts = min(ts, held)
	}
	if s.m.broken != HorizonPassesMark {
		for _, pr := range s.preparedInOrder() {
			ts = min(ts, pr.minCommit-1)
		}
	}
	if s.m.broken != HorizonPassesArea {
		for _, a := range s.committed {
			ts = min(ts, a.commit-1)
		}
	}
	if ts <= s.horizon {
		return
	}
	e := s.openEntry()
	e.horizon = ts
	s.horizon = ts
	s.submit(e, &signal{})
}

func sortedLockKeys(t lockTable) []string { return slices.Sorted(maps.Keys(t)) }

// minTimestampAdvance returns the minimum amount by which timestamps advance in d.
func (m *Model) minTimestampAdvance(d Time) uint64 { return uint64(d/(200*us)) * m.step }
