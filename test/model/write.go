package model

import (
	"maps"
	"slices"
)

// stmt is a write statement for one shard: it appends an ID to keys.
type stmt struct {
	epoch    uint64
	id       int // the ID to append, of the transaction or of the evaluation
	keys     []string
	txn      int // 0 for autocommit
	number   int // the statement's sequence number on this shard
	anchor   int
	snapshot uint64
	expect   int // required length of the value at claim, or -1 for any
	claim    string
	key      key
	holds    bool
	bundle   bool // never wait for a lock, and also prepare unless on the primary shard
}

// failsCondition reports whether a value fails the statement's condition.
func (st *stmt) failsCondition(key string, val []int) bool {
	return key == st.claim && st.expect >= 0 && len(val) != st.expect
}

// reply is a shard's response.
type reply struct {
	commit    uint64
	fresh     uint64
	aborted   bool
	pending   bool
	minCommit uint64
	id        int              // the evaluation that was executed
	found     map[string][]int // the values that the statement read
	page      *page            // the response to a read of changes
}

// txn is an open transaction on a shard, with its write buffer. It is lost when the leader epoch
// ends.
type txn struct {
	id, anchor int
	snapshot   uint64
	implicit   bool
	statements int
	overlay    map[string][]int
	order      []string
	renewed    Time
	busy       int
	lost       bool
	dep        uint64
	area       *area
}

func appendID(val []int, id int) []int { return append(slices.Clip(val), id) }

// autocommit executes a statement in one step. If a row is locked, it falls back to an implicit
// transaction. It mirrors statement.autocommit.
func (s *shard) autocommit(p *proc, st *stmt) (*reply, error) {
	if s.m.broken == KeyOutsideLatch && s.hasOutcome(st.key) {
		return nil, errSettled
	}
	for {
		fresh, err := s.fetchTimestamp(p)
		if err != nil {
			return nil, err
		}
		r, cmd, wrote, again, judged, err := s.evaluate(p, st, fresh)
		if again {
			continue
		}
		if err == errBlocked {
			return s.runImplicit(p, st)
		}
		if waitErr := p.waitFor(cmd, wrote); waitErr != nil {
			return nil, waitErr
		}
		if judged && !wrote && s.m.broken != CheckUnconfirmed {
			if confirmErr := s.r.confirmLeadership(p); confirmErr != nil {
				return nil, confirmErr
			}
		}
		return r, err
	}
}

// evaluate makes one attempt to evaluate an autocommit statement and queue its writes. It mirrors
// statement.evaluate.
func (s *shard) evaluate(p *proc, st *stmt, fresh uint64) (r *reply, cmd *signal, wrote, again, judged bool, err error) {
	if err := s.checkLeaderAndEpoch(st.epoch); err != nil {
		return nil, nil, false, false, false, err
	}
	ts, ok := s.assignTimestamp(fresh)
	if !ok {
		return nil, nil, false, true, false, nil
	}
	if s.m.broken == WriteSeesMaxReadFirst {
		p.sleep(s.m.randomBetween(0, 300*us))
		if err := s.checkLeaderAndEpoch(st.epoch); err != nil {
			return nil, nil, false, false, false, err
		}
	}
	if err := s.admitKey(st.key); err != nil {
		return nil, nil, false, false, false, err
	}
	var dep uint64
	r = &reply{commit: ts, fresh: fresh, id: st.id, found: map[string][]int{}}
	writes := map[string][]int{}
	for _, key := range st.keys {
		if s.isLocked(nil, key) {
			return nil, nil, false, false, false, errBlocked
		}
		v, d := s.newestVersion(key)
		dep = max(dep, d)
		r.found[key] = v.val
		if st.failsCondition(key, v.val) {
			// A failed check counts as a read, so later writes must get a higher timestamp.
			if s.m.broken != CheckIsNoRead {
				s.maxRead = max(s.maxRead, fresh)
			}
			r.commit = 0
			return r, s.whenApplied(dep), false, false, true, errCheck
		}
		writes[key] = appendID(v.val, st.id)
	}
	e := s.openEntry()
	for _, key := range st.keys {
		s.addWrite(e, key, ts, writes[key])
	}
	s.stampEntry(e, ts)
	s.recordOutcome(e, st.key, ts, st.id)
	cmd = &signal{}
	s.submit(e, cmd)
	return r, cmd, true, false, true, nil
}

// runImplicit executes a statement in an implicit transaction. It mirrors statement.run.
func (s *shard) runImplicit(p *proc, st *stmt) (*reply, error) {
	if err := s.checkLeaderAndEpoch(st.epoch); err != nil {
		return nil, err
	}
	tx := s.newTxn(st, true)
	tx.id = -st.id
	s.txns[tx.id] = tx
	r, err := s.evaluateIn(p, tx, st)
	if err == nil {
		r2, err2 := s.commit(p, tx, st.epoch, nil, st.key, st.id)
		if err2 != nil {
			s.dropTxn(tx)
			return nil, err2
		}
		r2.found = r.found
		return r2, nil
	}
	s.dropTxn(tx)
	return r, s.verifyError(p, tx, err)
}

// verifyError verifies a statement's error before it is returned. A check that failed on pending writes,
// or on a deposed leader, may not really have failed.
func (s *shard) verifyError(p *proc, tx *txn, err error) error {
	if err != errCheck {
		return err
	}
	if s.m.broken != CheckOverPending {
		if waitErr := p.waitFor(s.whenApplied(tx.dep), false); waitErr != nil {
			return waitErr
		}
	}
	if s.m.broken != CheckUnconfirmed {
		if confirmErr := s.r.confirmLeadership(p); confirmErr != nil {
			return confirmErr
		}
	}
	return err
}

func (s *shard) newTxn(st *stmt, implicit bool) *txn {
	return &txn{id: st.txn, anchor: st.anchor, snapshot: st.snapshot, implicit: implicit, overlay: map[string][]int{},
		renewed: s.m.now}
}

// runStatement executes a statement in the request's transaction. It mirrors statement.run.
func (s *shard) runStatement(p *proc, st *stmt) (*reply, error) {
	if err := s.checkLeaderAndEpoch(st.epoch); err != nil {
		return nil, err
	}
	tx, err := s.beginTxn(st)
	if err != nil {
		return nil, err
	}
	tx.busy++
	r, err := s.evaluateIn(p, tx, st)
	tx.busy--
	if err != nil {
		// A Release may have arrived while the statement was waiting for a lock, and the lock may
		// have been granted afterwards.
		if s.txns[tx.id] != tx && s.prepared[tx.id] == nil && s.m.broken != LateLockKept {
			s.locks.release(tx)
		}
		return r, s.verifyError(p, tx, err)
	}
	tx.statements = st.number
	s.m.maybeChangeLeader(s.r.g, onStatement)
	if large := s.m.mix.large; large > 0 && s.txns[tx.id] == tx && s.ready && len(tx.overlay) > 0 && s.m.chance(large) {
		s.writeOut(s.openEntry(), tx)
		s.startProposing()
	}
	if st.bundle && st.anchor != s.r.g.id {
		return s.prepare(p, st.epoch, st.txn, st.anchor, st.number)
	}
	if st.expect < 0 && !st.holds && !st.bundle { // a blind write; see statement.canRespondEarly
		return r, nil
	}
	return r, p.waitFor(s.whenApplied(tx.dep), false)
}

// beginTxn finds or creates the statement's transaction. It mirrors openTxns.begin.
func (s *shard) beginTxn(st *stmt) (*txn, error) {
	if tx := s.txns[st.txn]; tx != nil {
		if st.number != tx.statements+1 {
			return nil, errNotWhole
		}
		if tx.busy > 0 {
			return nil, errInternal
		}
		tx.renewed = s.m.now
		return tx, nil
	}
	if s.prepared[st.txn] != nil {
		return nil, errConflict
	}
	if st.number > 1 && s.m.broken != OverlayNotWhole {
		return nil, errNotWhole
	}
	if st.anchor == s.r.g.id {
		if r, _ := s.txnRecord(st.txn); r != nil {
			return nil, errAborted
		}
	}
	tx := s.newTxn(st, false)
	s.txns[tx.id] = tx
	return tx, nil
}

// evaluateIn locks each key, waiting if necessary, and then evaluates the statement on the key's
// newest value. It mirrors statement.evalNamedRows.
func (s *shard) evaluateIn(p *proc, tx *txn, st *stmt) (*reply, error) {
	r := &reply{found: map[string][]int{}}
	was := maps.Clone(tx.overlay)
	fail := func(err error) (*reply, error) {
		tx.overlay = was
		return r, err
	}
	for _, key := range st.keys {
		for {
			if tx.lost || !s.ready {
				if tx.implicit {
					return fail(errNotLeader)
				}
				return fail(errNotWhole)
			}
			if s.isLocked(tx, key); s.locks.acquire(tx, key) {
				break
			}
			if st.bundle && s.m.broken != BundleWaits {
				return fail(errBlocked)
			}
			s.m.checkLockWait(tx.id)
			for _, pr := range s.preparedInOrder() { // look up the outcome of a prepared lock holder
				if s.locks[key].holder == pr.tx {
					s.inquireAsync(pr)
				}
			}
			if err := s.awaitLock(p, tx, key); err != nil {
				return fail(err)
			}
		}
		val, own := s.ownWrite(tx, key)
		if !own {
			v, dep := s.newestVersion(key)
			tx.dep = max(tx.dep, dep)
			if tx.snapshot != 0 && v.ts > tx.snapshot && s.m.broken != SnapshotIgnored {
				return fail(errConflict)
			}
			val = v.val
		}
		r.found[key] = val
		if st.failsCondition(key, val) {
			return fail(errCheck)
		}
		if st.holds {
			continue
		}
		if !slices.Contains(val, st.id) {
			val = appendID(val, st.id)
		}
		if !own {
			tx.order = append(tx.order, key)
		}
		tx.overlay[key] = val
	}
	return r, nil
}

// dropTxn removes a transaction, its spill area and its locks. It mirrors openTxns.drop.
func (s *shard) dropTxn(tx *txn) {
	if s.txns[tx.id] == tx {
		delete(s.txns, tx.id)
	}
	s.removeArea(nil, tx)
	s.locks.release(tx)
}

// releaseTxn handles a Release request. It mirrors openTxns.release.
func (s *shard) releaseTxn(id int) {
	if tx := s.txns[id]; tx != nil {
		tx.lost = true
		s.dropTxn(tx)
	}
}
