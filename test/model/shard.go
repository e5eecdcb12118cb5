package model

import (
	"fmt"
	"iter"
	"maps"
	"slices"
)

// The timeouts and limits of a shard leader.
const (
	renewEvery   = 50 * ms
	renewWithin  = 250 * ms
	recoverAfter = 150 * ms
	recordsFor   = 900 * ms // exceeds requestLife, as 15 min exceeds 5 min in the real protocol
	maxInFlight  = 2
)

// shard models shard.Shard: the in-memory state of a replica acting as leader. It is lost in a
// crash.
type shard struct {
	m *Model
	r *replica

	ready   bool
	term    uint64
	epoch   uint64
	run     run
	number  uint64
	maxRead uint64
	issued  uint64
	horizon uint64

	queue     []*entry
	flying    []*entry
	orphans   []*entry // entries that were in flight when their leader epoch ended
	proposing bool
	pending   map[string]pendingWrite

	locks    lockTable
	txns     map[int]*txn
	prepared map[int]*prepared
	// early holds the spill areas of undecided transactions, and committed holds those whose writes
	// are not yet versions. areas is the highest area number in use.
	early     []*area
	committed []*area
	areas     int
	waiting   map[int]*signal // blocked Inquire requests, by transaction
	renewed   map[int]Time
	asked     map[int]Time
	outcomes  map[int]lastOutcome // by idempotency session
}

func newShard(m *Model, r *replica) *shard {
	s := &shard{m: m, r: r, epoch: r.st.epoch}
	s.clear()
	return s
}

func (s *shard) clear() {
	s.queue, s.flying = nil, nil
	s.pending = map[string]pendingWrite{}
	s.locks = lockTable{}
	s.txns, s.prepared = map[int]*txn{}, map[int]*prepared{}
	s.early, s.committed = nil, nil
	s.waiting, s.renewed, s.asked = map[int]*signal{}, map[int]Time{}, map[int]Time{}
	if s.m.broken != OutcomesOfADroppedRun || s.outcomes == nil {
		s.outcomes = map[int]lastOutcome{}
	}
}

// onLeadershipChange handles a leadership change. It mirrors leaderState.onLeadershipChange.
func (s *shard) onLeadershipChange(leads bool, term uint64) {
	if s.ready && (!leads || term != s.term) {
		s.ready = false
		s.endRun(nil)
	}
	s.term = term
	if leads && !s.ready {
		s.beginRunAsync()
	}
}

// beginRunAsync keeps trying to start a new leader epoch in the current term. It mirrors leaderState.beginRunAsync.
func (s *shard) beginRunAsync() {
	term := s.term
	s.m.spawn(s.r.host, 1<<60, func(p *proc) {
		for s.beginRun(p, term) != nil {
			p.sleep(5 * ms)
		}
	})
}

// beginRun starts a leader epoch, fetches a timestamp, loads the leader's state and starts serving. It
// mirrors leaderState.beginRun.
func (s *shard) beginRun(p *proc, term uint64) error {
	if leads, now := s.r.leadership(); !leads || now != term {
		return nil
	}
	p.deadline = s.m.now + 1000*ms
	began, err := s.proposeFirstEntry(p, term)
	if err != nil || began == (run{}) {
		return err
	}
	var ts uint64
	if s.m.broken != LeaderWithoutFetch {
		p.deadline = s.m.now + 200*ms
		if ts, err = s.fetchTimestamp(p); err != nil {
			return err
		}
	}
	if s.ready || s.term != term || s.run != began {
		return nil
	}
	s.issued = max(s.issued, ts)
	s.maxRead = max(s.maxRead, ts)
	s.loadLeaderState()
	s.ready = true
	s.adoptAreas()
	s.m.trace("shard %d: replica %d is ready in term %d, run %d, maxRead %d, prepared %v", s.r.g.id, s.r.i, term, s.run.id, s.maxRead, s.r.st.marksInOrder())
	return nil
}

// proposeFirstEntry proposes the first entry of a new leader epoch and waits until it is applied. It mirrors
// leaderState.proposeFirstEntry.
func (s *shard) proposeFirstEntry(p *proc, term uint64) (run, error) {
	if s.ready || s.term != term {
		return run{}, nil
	}
	if s.run.term == term {
		s.run.id++
	} else {
		s.run = run{term, 1}
	}
	s.number = 1
	began := s.run
	f := s.r.propose(&entry{run: began, number: 1, epoch: s.epoch})
	switch s.m.broken {
	case ServesUnproven:
		return began, nil
	case RunNotSettled: // wait only until Raft has rejected or accepted the entry
		if _, err := p.awaitUntil(f, s.m.now+ms); err == errDeadline {
			return began, nil
		}
	}
	applied, err := p.await(f)
	if err == nil && applied != true {
		err = errNotLeader
	}
	return began, err
}

// loadLeaderState rebuilds a new leader's state from the replicated state, except for the spill areas.
func (s *shard) loadLeaderState() {
	s.horizon = s.r.st.horizon
	for _, id := range s.r.st.marksInOrder() {
		if s.m.broken == MarksNotLoaded {
			break
		}
		mk := s.r.st.marks[id]
		pr := &prepared{id: id, anchor: mk.anchor, minCommit: mk.minCommit, writes: mk.writes, since: s.m.now, applied: true,
			tx: &txn{id: id, overlay: map[string][]int{}}}
		if s.m.broken != WriterPassesIntent {
			for _, w := range pr.writes {
				s.locks.acquire(pr.tx, w.key)
			}
		}
		s.prepared[id] = pr
	}
	for _, lane := range sorted(maps.Keys(s.r.st.outcomes)) {
		if s.m.broken == OutcomesNotLoaded {
			break
		}
		if o := *s.r.st.outcomes[lane]; s.outcomes[lane].seq < o.seq || s.m.broken != OutcomesOfADroppedRun {
			s.outcomes[lane] = lastOutcome{o, 0, s.m.now}
		}
	}
}

// fetchTimestamp gets a timestamp like Shard.fetch, and then simulates the delay until the shard's mutex is
// acquired.
func (s *shard) fetchTimestamp(p *proc) (uint64, error) {
	ts, err := s.r.oracle.fetch(p)
	if err == nil && !s.m.calm {
		d := s.m.randomBetween(0, 200*us)
		if s.m.chance(s.m.mix.slow) {
			d = s.m.randomBetween(0, 12*ms)
			if s.m.chance(150) {
				d = s.m.randomBetween(0, 80*ms)
			}
		}
		p.sleep(d)
	}
	return ts, err
}

// checkLeaderAndEpoch verifies that the replica is a ready leader and that the shard has the given epoch. It
// mirrors leaderState.check.
func (s *shard) checkLeaderAndEpoch(epoch uint64) error {
	if !s.ready {
		return errNotLeader
	}
	if epoch != 0 && epoch != s.epoch {
		return errMoved
	}
	return nil
}

// assignTimestamp chooses a write timestamp above maxRead. It returns false if the caller must fetch again.
// It mirrors timestamps.assign.
func (s *shard) assignTimestamp(fresh uint64) (uint64, bool) {
	s.issued = max(s.issued, fresh)
	if s.m.broken == AssignBelowMaxRead {
		return fresh, true
	}
	ts := max(fresh, s.maxRead+1)
	return ts, ts < s.issued+s.m.step || s.m.broken == AssignAboveIssued
}

// openEntry returns the entry that is being filled. Entries are kept small so that a leader epoch has
// many. It mirrors proposer.open.
func (s *shard) openEntry() *entry {
	if n := len(s.queue); n > 0 && len(s.queue[n-1].cmds) < 3 {
		return s.queue[n-1]
	}
	s.number++
	e := &entry{run: s.run, number: s.number}
	s.queue = append(s.queue, e)
	return e
}

// addWrite adds a write to e and makes it a pending write. It mirrors proposer.set and
// proposer.setSystem.
func (s *shard) addWrite(e *entry, key string, ts uint64, val any) {
	w := write{key, ts, val}
	e.writes = append(e.writes, w)
	e.keys = append(e.keys, key)
	s.pending[key] = pendingWrite{w, e.number}
}

// stampEntry records that e writes at ts. It mirrors proposer.stamp.
func (s *shard) stampEntry(e *entry, ts uint64) {
	if e.minTS == 0 || ts < e.minTS {
		e.minTS = ts
	}
	s.maxRead = max(s.maxRead, ts)
}

// submit makes c fire when e is applied or fails. It mirrors proposer.submit.
func (s *shard) submit(e *entry, c *signal) {
	if s.m.broken == AnswerBeforeApply {
		c.fire(nil, nil)
	}
	e.cmds = append(e.cmds, c)
	s.startProposing()
}

// startProposing starts proposing the queued entries. It mirrors proposer.propose.
func (s *shard) startProposing() {
	if s.proposing {
		return
	}
	s.proposing = true
	s.m.spawn(s.r.host, 1<<60, func(p *proc) {
		p.sleep(s.m.randomBetween(0, 60*us))
		s.proposing = false
		for len(s.queue) > 0 && len(s.flying) < maxInFlight {
			e := s.queue[0]
			s.queue = s.queue[1:]
			s.flying = append(s.flying, e)
			e.epoch = s.epoch
			s.propose(e)
		}
	})
}

// propose hands one entry to Raft and watches its result.
func (s *shard) propose(e *entry) {
	f := s.r.propose(e)
	s.m.spawn(s.r.host, 1<<60, func(p *proc) {
		applied, err := p.await(f)
		if err != nil && s.run == e.run && !e.orphan {
			s.endRun(err)
			if s.ready {
				s.ready = false
				s.beginRunAsync()
			}
		}
		if e.orphan {
			s.answerOrphan(e, applied == true, err)
		}
	})
}

// whenApplied returns a signal that fires when the numbered entry is applied, or nil if it already is.
// It mirrors proposer.whenApplied.
func (s *shard) whenApplied(number uint64) *signal {
	if number == 0 || s.m.broken == AnswerBeforeApply {
		return nil
	}
	for _, es := range [2][]*entry{s.flying, s.queue} {
		for _, e := range es {
			if e.number > number {
				return nil
			}
			if e.number == number {
				c := &signal{}
				s.submit(e, c)
				return c
			}
		}
	}
	return nil
}

// waitFor waits for c. For a write, a timeout means that the outcome is unknown. It mirrors
// proposer.waitFor.
func (p *proc) waitFor(c *signal, wrote bool) error {
	if c == nil {
		return nil
	}
	_, err := p.await(c)
	if err == errDeadline && wrote {
		return errUnknown
	}
	return err
}

// endRun ends the leader epoch. err is the error of the proposal that failed, if any. It mirrors
// leaderState.endRun.
func (s *shard) endRun(err error) {
	s.m.trace("shard %d: replica %d ends run %v: %v", s.r.g.id, s.r.i, s.run, err)
	for _, e := range s.flying {
		e.orphan = true
		s.orphans = append(s.orphans, e)
		if s.m.broken == FailedRunIsSafe && err == errNotLeader {
			e.fail(err)
		}
	}
	for _, e := range s.queue {
		e.fail(errNotLeader)
	}
	kept := s.pending
	for _, id := range sorted(maps.Keys(s.waiting)) {
		s.waiting[id].fire(nil, errNotLeader)
	}
	locks, txns := s.locks, s.txns
	if s.m.broken != LocksOutliveRun {
		for _, tx := range s.txns {
			tx.lost = true
		}
		s.locks.failWaiters()
	}
	s.clear()
	switch s.m.broken {
	case PendingKept:
		for k, w := range kept {
			w.number = 0
			s.pending[k] = w
		}
	case LocksOutliveRun:
		s.locks, s.txns = locks, txns
	}
}

func (e *entry) fail(err error) {
	for _, c := range e.cmds {
		c.fire(nil, err)
	}
	e.cmds = nil
}

// completeCommands finishes the commands of applied entries. It mirrors proposer.complete.
func (s *shard) completeCommands(done []completion) {
	s.epoch = s.r.st.epoch
	for _, d := range done {
		s.settleOrphans(d)
		if d.run != s.run || len(s.flying) == 0 || s.flying[0].number != d.number {
			continue
		}
		if !d.ok {
			s.endRun(errNotLeader)
			if s.ready {
				s.ready = false
				s.beginRunAsync()
			}
			return
		}
		e := s.flying[0]
		s.flying = s.flying[1:]
		for _, k := range e.keys {
			if s.pending[k].number == e.number {
				delete(s.pending, k)
			}
		}
		for _, f := range e.then {
			f()
		}
		e.fail(nil)
	}
	if len(s.queue) > 0 {
		s.startProposing()
	}
}

// newestVersion returns the newest version of key, from the pending writes or else from the store. dep is
// the entry that must be applied before a response may rely on it. It mirrors eval.newest.
func (s *shard) newestVersion(key string) (v version, dep uint64) {
	if w, ok := s.pending[key]; ok {
		return version{w.ts, w.val.([]int)}, w.number
	}
	v = s.r.st.get(key, 1<<63)
	if s.m.broken == EvaluatedBelowArea {
		return v, 0
	}
	for _, a := range s.committed {
		dep = max(dep, a.entry)
	}
	return s.overAreas(v, key, 1<<63), dep
}

// systemValue is like newest, for one of the shard's internal keys. It mirrors eval.system.
func (s *shard) systemValue(key string) (val any, dep uint64) {
	if w, ok := s.pending[key]; ok {
		return w.val, w.number
	}
	return s.r.st.systemValue(key), 0
}

func (s *shard) txnRecord(id int) (*record, uint64) {
	v, dep := s.systemValue(recordKey(id))
	r, _ := v.(*record)
	return r, dep
}

func recordKey(id int) string  { return fmt.Sprintf("r%d", id) }
func markKey(id int) string    { return fmt.Sprintf("m%d", id) }
func areaKeyOf(n int) string   { return fmt.Sprintf("a%d", n) }
func outcomeKey(id int) string { return fmt.Sprintf("o%d", id) }

func sorted(seq iter.Seq[int]) []int { return slices.Sorted(seq) }

// lockTable holds the row locks. All locks are exclusive and are granted in FIFO order.
type lockTable map[string]*lock

type lock struct {
	holder *txn
	queue  []*waiter
}

type waiter struct {
	tx      *txn
	granted *signal
}

func (t lockTable) acquire(tx *txn, key string) bool {
	l := t[key]
	if l == nil {
		t[key] = &lock{holder: tx}
		return true
	}
	return l.holder == tx
}

func (t lockTable) release(tx *txn) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		if l := t[key]; l.holder == tx {
			t.handOn(key, l)
		}
	}
}

func (t lockTable) handOn(key string, l *lock) {
	if len(l.queue) == 0 {
		delete(t, key)
		return
	}
	w := l.queue[0]
	l.queue = l.queue[1:]
	l.holder = w.tx
	w.granted.fire(nil, nil)
}

func (t lockTable) failWaiters() {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		for _, w := range t[key].queue {
			w.granted.fire(nil, errNotLeader)
		}
	}
}

// awaitLock waits for a lock that another transaction holds.
func (s *shard) awaitLock(p *proc, tx *txn, key string) error {
	l := s.locks[key]
	w := &waiter{tx, &signal{}}
	l.queue = append(l.queue, w)
	_, err := p.awaitUntil(w.granted, min(p.deadline, s.m.now+s.m.randomBetween(5*ms, 100*ms)))
	if err == errDeadline {
		if i := slices.Index(l.queue, w); i >= 0 {
			l.queue = slices.Delete(l.queue, i, i+1)
		}
		return errLockWait
	}
	return err
}
