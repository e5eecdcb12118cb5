package model

import (
	"maps"
	"slices"
)

// prepared is a prepared transaction. The shard has promised to commit or abort it as its primary
// shard decides.
type prepared struct {
	id, anchor int
	minCommit  uint64
	writes     []intent
	tx         *txn
	applied    bool
	since      Time
	known      bool // this shard knows the outcome
	commit     uint64
	ending     uint64
	asking     bool
}

func (s *shard) preparedInOrder() []*prepared {
	ps := make([]*prepared, 0, len(s.prepared))
	for _, id := range sorted(maps.Keys(s.prepared)) {
		ps = append(ps, s.prepared[id])
	}
	return ps
}

// commit commits a transaction in a single log entry. It mirrors openTxns.commit.
func (s *shard) commit(p *proc, tx *txn, epoch uint64, others []int, k key, id int) (*reply, error) {
	for {
		fresh, err := s.fetchTimestamp(p)
		if err != nil {
			return nil, err
		}
		if len(others) > 0 && s.m.broken == CommitWithoutFetch {
			s.issued, fresh = max(s.issued, fresh), s.issued
		}
		r, cmd, wrote, again, err := s.tryCommit(tx, epoch, others, k, id, fresh)
		if again {
			continue
		}
		if waitErr := p.waitFor(cmd, wrote); waitErr != nil {
			return nil, waitErr
		}
		if err == nil && !wrote {
			err = s.r.confirmLeadership(p)
		}
		return r, err
	}
}

func (s *shard) tryCommit(tx *txn, epoch uint64, others []int, k key, id int, fresh uint64) (r *reply, cmd *signal, wrote, again bool, err error) {
	if err := s.checkLeaderAndEpoch(epoch); err != nil {
		return nil, nil, false, false, err
	}
	if tx.lost || s.txns[tx.id] != tx && s.m.broken != CommitTwice {
		if tx.implicit {
			return nil, nil, false, false, errNotLeader
		}
		// Another Commit request for the same transaction may have been handled first.
		if rec, dep := s.txnRecord(tx.id); rec != nil {
			return &reply{commit: rec.commit, aborted: rec.commit == 0}, s.whenApplied(dep), false, false, nil
		}
		return nil, nil, false, false, errNotWhole
	}
	ts, ok := s.assignTimestamp(fresh)
	if !ok {
		return nil, nil, false, true, nil
	}
	if err := s.admitKey(k); err != nil && (len(others) == 0 || s.m.broken != CommitIgnoresKey) {
		s.dropTxn(tx)
		return nil, nil, false, false, err
	}
	r = &reply{id: id}
	if len(tx.order) == 0 && tx.area == nil && (len(others) == 0 || s.m.broken == LockingAnchorUnrecorded) {
		s.maxRead = max(s.maxRead, fresh)
		s.dropTxn(tx)
		return r, s.whenApplied(tx.dep), false, false, nil
	}
	e := s.openEntry()
	if tx.area != nil {
		s.writeOut(e, tx)
		s.commitArea(e, tx, ts)
	} else {
		for _, key := range tx.order {
			s.addWrite(e, key, ts, tx.overlay[key])
		}
	}
	s.stampEntry(e, ts)
	r.commit = ts
	if len(others) > 0 {
		s.m.trace("shard %d: decides %d: %d", s.r.g.id, id, ts)
		s.m.maybeChangeLeader(s.r.g, onDecide)
	}
	if s.m.broken == RecordWithoutParticipants {
		others = nil
	}
	if !tx.implicit {
		s.setRecord(e, tx.id, ts, others)
	}
	s.recordOutcome(e, k, ts, id)
	s.dropTxn(tx)
	cmd = &signal{}
	s.submit(e, cmd)
	return r, cmd, true, false, nil
}

// commitOp handles a Commit request. It mirrors openTxns.commitOp.
func (s *shard) commitOp(p *proc, epoch uint64, id, statements int, others []int, k key) (*reply, error) {
	if err := s.checkLeaderAndEpoch(epoch); err != nil {
		return nil, err
	}
	if rec, dep := s.txnRecord(id); rec != nil {
		// The record may not be applied yet. Until it is, the outcome is unknown.
		return &reply{commit: rec.commit, aborted: rec.commit == 0}, p.waitFor(s.whenApplied(dep), true)
	}
	tx := s.txns[id]
	if tx == nil || tx.busy > 0 || tx.statements != statements {
		if s.m.broken != CommitUnconfirmed {
			if err := s.r.confirmLeadership(p); err != nil {
				return nil, err
			}
		}
		return nil, errNotWhole
	}
	r, err := s.commit(p, tx, epoch, others, k, id)
	if err != nil && err != errUnknown {
		s.dropTxn(tx)
	}
	return r, err
}

// prepare handles a Prepare request. It mirrors preparedTxns.prepare.
func (s *shard) prepare(p *proc, epoch uint64, id, anchor, statements int) (*reply, error) {
	for {
		fresh, err := s.fetchTimestamp(p)
		if err != nil {
			return nil, err
		}
		r, cmd, again, err := s.tryPrepare(p, epoch, id, anchor, statements, fresh)
		if again {
			continue
		}
		if waitErr := p.waitFor(cmd, true); waitErr != nil {
			return nil, waitErr
		}
		return r, err
	}
}

func (s *shard) tryPrepare(p *proc, epoch uint64, id, anchor, statements int, fresh uint64) (r *reply, cmd *signal, again bool, err error) {
	if err := s.checkLeaderAndEpoch(epoch); err != nil {
		return nil, nil, false, err
	}
	if pr := s.prepared[id]; pr != nil {
		if !pr.applied {
			cmd = s.whenApplied(s.number)
		}
		return &reply{minCommit: pr.minCommit}, cmd, false, nil
	}
	tx := s.txns[id]
	if tx == nil || tx.lost || tx.statements != statements {
		return nil, nil, false, errNotWhole
	}
	minCommit, ok := s.assignTimestamp(fresh)
	if !ok {
		return nil, nil, true, nil
	}
	switch s.m.broken {
	case MinCommitBelowMaxRead:
		minCommit = fresh
	case PrepareSeesMaxReadFirst:
		p.sleep(s.m.randomBetween(0, 3*ms))
		if err := s.checkLeaderAndEpoch(epoch); err != nil || tx.lost || s.txns[id] != tx {
			return nil, nil, false, errNotWhole
		}
	}
	e := s.openEntry()
	pr := &prepared{id: id, anchor: anchor, minCommit: minCommit, tx: tx, since: s.m.now}
	if tx.area != nil {
		s.writeOut(e, tx)
		e.addAreaWrite(tx.area.number, areaStage{id: id, stage: areaPrepared})
	} else {
		for _, key := range tx.order {
			pr.writes = append(pr.writes, intent{key, tx.overlay[key]})
		}
	}
	for _, key := range sortedLockKeys(s.locks) {
		if _, wrote := s.ownWrite(tx, key); !wrote && s.locks[key].holder == tx {
			pr.writes = append(pr.writes, intent{key: key})
		}
	}
	s.addWrite(e, markKey(id), 0, &mark{anchor, minCommit, pr.writes, s.m.history.servedAt[s.r.g.id]})
	delete(s.txns, id)
	s.prepared[id] = pr
	if s.m.broken == WriterPassesIntent {
		s.early = slices.DeleteFunc(s.early, func(a *area) bool { return a.tx == tx })
		s.locks.release(tx)
	}
	e.then = append(e.then, func() { pr.applied = true })
	s.m.trace("shard %d: prepares %d, minCommit %d", s.r.g.id, id, minCommit)
	s.m.maybeChangeLeader(s.m.groups[s.m.rng.IntN(shardCount)], onPrepare)
	cmd = &signal{}
	s.submit(e, cmd)
	return &reply{minCommit: minCommit}, cmd, false, nil
}

// setRecord adds a transaction record to an entry. It mirrors records.set.
func (s *shard) setRecord(e *entry, id int, commit uint64, participants []int) {
	at := max(commit, s.maxRead, s.issued)
	s.addWrite(e, recordKey(id), 0, &record{commit: commit, at: at, participants: participants})
	e.then = append(e.then, func() {
		if w := s.waiting[id]; w != nil {
			delete(s.waiting, id)
			w.fire(nil, nil)
		}
		delete(s.renewed, id)
		delete(s.asked, id)
	})
}

// decideAbort records an abort, unless the transaction already has an outcome: the first outcome wins.
// It fetches a timestamp so that the record's age is correct. It mirrors records.decide.
func (s *shard) decideAbort(p *proc, epoch uint64, id int) (*reply, error) {
	fresh, err := s.fetchTimestamp(p)
	if err != nil {
		return nil, err
	}
	s.issued = max(s.issued, fresh)
	if err := s.checkLeaderAndEpoch(epoch); err != nil {
		return nil, err
	}
	if rec, dep := s.txnRecord(id); rec != nil && s.m.broken != LastOutcomeWins {
		return &reply{commit: rec.commit, aborted: rec.commit == 0, id: id}, p.waitFor(s.whenApplied(dep), true)
	}
	r := &reply{aborted: true, id: id}
	e := s.openEntry()
	if s.m.broken != AbortNotRecorded {
		s.setRecord(e, id, 0, nil)
	}
	s.m.trace("shard %d: aborts %d", s.r.g.id, id)
	s.m.maybeChangeLeader(s.r.g, onDecide)
	if tx := s.txns[id]; tx != nil {
		tx.lost = true
		s.dropTxn(tx)
	}
	cmd := &signal{}
	s.submit(e, cmd)
	if err := p.waitFor(cmd, true); err != nil {
		return nil, err
	}
	return r, nil
}

// applyOutcome applies the outcome of a prepared transaction and releases its locks. It mirrors
// preparedTxns.applyOutcome.
func (s *shard) applyOutcome(e *entry, pr *prepared, commit uint64) {
	if pr.ending != 0 {
		return
	}
	pr.known, pr.commit = true, commit
	if commit != 0 {
		if commit < pr.minCommit {
			s.m.recordViolation("transaction %d commits at %d, and was promised to commit from %d on", pr.id, commit, pr.minCommit)
		}
		if s.m.broken != LearnedNotRead {
			s.stampEntry(e, commit)
		} else if e.minTS == 0 || commit < e.minTS {
			e.minTS = commit
		}
		for _, w := range pr.writes {
			if w.val != nil {
				s.addWrite(e, w.key, commit, w.val)
			}
		}
		s.commitArea(e, pr.tx, commit)
	} else {
		s.removeArea(e, pr.tx)
	}
	s.addWrite(e, markKey(pr.id), 0, nil)
	s.locks.release(pr.tx)
	pr.ending = e.number
	e.then = append(e.then, func() {
		if s.prepared[pr.id] == pr {
			delete(s.prepared, pr.id)
		}
	})
}

// resolve handles a Resolve request with one outcome. It mirrors preparedTxns.resolve.
func (s *shard) resolve(p *proc, epoch uint64, id int, commit uint64) error {
	if err := s.checkLeaderAndEpoch(epoch); err != nil {
		return err
	}
	if tx := s.txns[id]; tx != nil && commit == 0 {
		tx.lost = true
		s.dropTxn(tx)
	}
	pr := s.prepared[id]
	if pr == nil {
		return nil
	}
	if pr.ending != 0 {
		return p.waitFor(s.whenApplied(pr.ending), true)
	}
	e := s.openEntry()
	s.applyOutcome(e, pr, commit)
	cmd := &signal{}
	s.submit(e, cmd)
	return p.waitFor(cmd, true)
}

// inquireOutcome returns a transaction's outcome, optionally waiting until it is decided. It mirrors
// records.inquire.
func (s *shard) inquireOutcome(p *proc, epoch uint64, id int, wait bool) (*reply, error) {
	for {
		if err := s.checkLeaderAndEpoch(epoch); err != nil {
			return nil, err
		}
		if rec, dep := s.txnRecord(id); rec != nil {
			if err := p.waitFor(s.whenApplied(dep), false); err != nil {
				return nil, err
			}
			return &reply{commit: rec.commit, aborted: rec.commit == 0}, s.r.confirmLeadership(p)
		}
		if s.m.broken == PresumedAbort {
			return &reply{aborted: true}, s.r.confirmLeadership(p)
		}
		if _, ok := s.asked[id]; !ok {
			s.asked[id] = s.m.now
		}
		if !wait && s.m.broken == InquireUnconfirmed {
			return &reply{pending: true}, nil
		}
		if !wait {
			return &reply{pending: true}, s.r.confirmLeadership(p)
		}
		w := s.waiting[id]
		if w == nil {
			w = &signal{}
			s.waiting[id] = w
		}
		if _, err := p.await(w); err != nil {
			return nil, err
		}
	}
}

// fetchOutcome asks the primary shard for the outcome of pr and applies it. It mirrors preparedTxns.fetchOutcome.
func (s *shard) fetchOutcome(p *proc, pr *prepared, wait bool) (commit uint64, err error) {
	known, commit := pr.known, pr.commit
	if !known {
		if !s.m.calm && s.m.chance(s.m.mix.slow/2) {
			p.sleep(s.m.randomBetween(0, 40*ms))
		}
		r, err := s.m.askAnchor(p, pr.anchor, func(q *proc, a *shard, epoch uint64) (*reply, error) {
			return a.inquireOutcome(q, epoch, pr.id, wait)
		})
		if err != nil {
			return 0, err
		}
		if r.pending {
			return 0, nil
		}
		commit = r.commit
	}
	if s.prepared[pr.id] != pr || pr.ending != 0 || !s.ready {
		return commit, nil
	}
	e := s.openEntry()
	s.applyOutcome(e, pr, commit)
	s.startProposing()
	return commit, nil
}

// inquireAsync looks up the outcome of pr in the background. It mirrors preparedTxns.inquireAsync.
func (s *shard) inquireAsync(pr *prepared) {
	if pr.asking || pr.ending != 0 || s.m.broken == NeverRecovered {
		return
	}
	pr.asking = true
	s.m.spawn(s.r.host, s.m.now+2000*ms, func(p *proc) {
		_, _ = s.fetchOutcome(p, pr, true) // the janitor retries after an error
		pr.asking = false
	})
}
