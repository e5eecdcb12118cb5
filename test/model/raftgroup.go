package model

import "slices"

// member is the state that package raftgroup keeps in addition to Raft's. It is lost in a crash.
type member struct {
	view    view // the leadership last reported to subscribers
	told    Time // time of the last report
	fifo    Time // time of the last proposal, which keeps proposals in order
	waiting []proposal
	giving  Time // proposals are rejected until this time, during a leadership transfer
	unasked []*signal
	asking  bool
	sure    Time // when a quorum last confirmed leadership, for ReadsByLease
	changed []*signal
	fresh   int // entries since the last flush
}

// lease is Raft's leader lease.
const lease = 150 * ms

type view struct {
	leads bool
	term  uint64
}

type proposal struct {
	le     *logEntry
	future *signal
}

// leadership mirrors Group.Leadership.
func (r *replica) leadership() (leads bool, term uint64) {
	if r.view.leads && r.role == leader && r.term == r.view.term {
		return true, r.term
	}
	return false, r.term
}

// onElectionWon is called after an election win. Normally it does nothing, because leadership is published
// only once an entry of the new term is applied.
func (r *replica) onElectionWon() {
	if r.m.broken == ServesUnproven {
		r.publishLeadership(true, r.term)
	}
}

// onLeadershipLost handles the loss of leadership. Proposals that are already in the log have an unknown
// outcome.
func (r *replica) onLeadershipLost() {
	for _, w := range r.waiting {
		w.future.fire(nil, errUnknown)
	}
	r.waiting, r.giving, r.noop = nil, 0, 0
	r.publishLeadership(false, r.term)
}

// publishLeadership notifies subscribers of a leadership change, in order and after a delay. It mirrors
// watcher.publish.
func (r *replica) publishLeadership(leads bool, term uint64) {
	m := r.m
	d := m.randomBetween(0, 300*us)
	if !m.calm && m.chance(m.mix.blind/4) {
		d = m.randomBetween(0, 20*ms)
	}
	r.told = max(r.told, m.now+d)
	r.scheduleAt(r.told, func() {
		if leads && (r.role != leader || r.term != term) {
			return // the loss of leadership will be published next
		}
		r.view = view{leads, term}
		r.shard.onLeadershipChange(leads, term)
	})
}

// propose mirrors Group.Propose. Raft accepts proposals in order and stamps each with its current
// term. Once a proposal is in the log, the only definite result that Raft reports is that it was
// applied.
func (r *replica) propose(e *entry) *signal {
	m, f := r.m, &signal{}
	if leads, _ := r.leadership(); !leads {
		f.fire(nil, errNotLeader)
		return f
	}
	d := m.randomBetween(20*us, 150*us)
	if !m.calm && m.chance(m.mix.held) {
		d = m.randomBetween(ms, 60*ms)
	}
	r.fifo = max(r.fifo, m.now+d)
	r.scheduleAt(r.fifo, func() {
		if !m.calm && m.chance(m.mix.refused) {
			r.transferLeadership(nobody)
		}
		if r.role != leader || r.giving > m.now {
			f.fire(nil, errNotLeader)
			return
		}
		r.waiting = append(r.waiting, proposal{r.append(e), f})
		m.maybeChangeLeader(r.g, onProposal)
	})
	return f
}

// catchUp applies the committed entries.
func (r *replica) catchUp() {
	n := min(r.commit, r.synced)
	if n <= r.st.index {
		return
	}
	var done []completion
	applied := map[*logEntry]bool{}
	for r.st.index < n {
		le := r.log[r.st.index-r.base]
		first := r.g.isFirstApply(le)
		if le.entry != nil {
			c := r.st.apply(r.m, r.g, le, first)
			done = append(done, c)
			applied[le] = c.ok
		}
		r.st.index, r.st.term = le.at, le.term
		r.fresh++
	}
	r.shard.completeCommands(done)
	r.waiting = slices.DeleteFunc(r.waiting, func(w proposal) bool {
		if w.le.at <= n {
			w.future.fire(applied[w.le], nil)
		}
		return w.le.at <= n
	})
	if r.noop != 0 && r.noop <= n {
		r.noop = 0
		r.publishLeadership(true, r.term)
	}
	for _, c := range r.changed {
		c.fire(nil, nil)
	}
	r.changed = nil
	if r.fresh >= r.m.mix.flush {
		r.flush()
	}
}

// isFirstApply reports whether le is the first entry that any replica applies at its index.
func (g *group) isFirstApply(le *logEntry) bool {
	if le.at > len(g.applied) {
		g.applied = append(g.applied, le)
		return true
	}
	if first := g.applied[le.at-1]; first != le {
		g.m.recordViolation("shard %d: entry %d was applied as of term %d, and as of term %d", g.id, le.at, first.term, le.term)
	}
	return false
}

// flush makes the state durable and truncates the log. It mirrors Group.Snapshot.
func (r *replica) flush() {
	r.fresh = 0
	r.disk = r.st.clone()
	if n := r.disk.index - r.m.mix.trailing; n > r.base {
		term := r.termAt(n)
		r.log = slices.Clone(r.log[n-r.base:])
		r.base, r.baseTerm = n, term
	}
}

// confirmLeadership returns nil if this replica was the leader at some moment after the call, and has applied
// everything that was committed at the time of the call. It mirrors Group.Confirm.
func (r *replica) confirmLeadership(p *proc) error {
	leads, term := r.leadership()
	if !leads {
		return errNotLeader
	}
	commit := r.commit
	if len(r.g.reps) > 1 && (r.m.broken != ReadsByLease || r.m.now-r.sure > lease) {
		c := &signal{}
		r.unasked = append(r.unasked, c)
		if !r.asking {
			r.startConfirmRound()
		}
		confirmed, err := p.await(c)
		if err == errDeadline {
			return errDeadline
		}
		if again, now := r.leadership(); err != nil || confirmed != term || !again || now != term {
			return errNotLeader
		}
	}
	for r.st.index < commit {
		c := &signal{}
		r.changed = append(r.changed, c)
		if _, err := p.await(c); err != nil {
			return err
		}
	}
	return nil
}

// startConfirmRound runs one leadership confirmation round, as raftnet does: the other replicas report their
// terms. The round serves all callers that arrived before it began.
func (r *replica) startConfirmRound() {
	r.asking = true
	r.scheduleAt(r.m.now+r.m.randomBetween(0, 100*us), func() {
		round, term, n, over := r.unasked, r.term, 1, false
		r.unasked = nil
		end := func(err error) {
			if over {
				return
			}
			over, r.asking = true, false
			for _, c := range round {
				c.fire(term, err)
			}
			if len(r.unasked) > 0 {
				r.startConfirmRound()
			}
		}
		for i := range r.g.reps {
			if i == r.i {
				continue
			}
			r.send(i, func(x *replica) {
				t := x.term
				x.send(r.i, func(*replica) {
					if t == term {
						n++
					}
					switch {
					case t > term:
						end(errNotLeader)
					case r.g.isQuorum(n):
						r.sure = r.m.now
						end(nil)
					}
				})
			})
		}
		r.scheduleAt(r.m.now+30*ms, func() { end(errNotLeader) })
	})
}

// transferLeadership starts a leadership transfer. Proposals are rejected until another replica takes over or
// the transfer times out. It mirrors Group.Transfer.
func (r *replica) transferLeadership(to int) {
	m := r.m
	if r.role != leader {
		return
	}
	r.giving = m.now + m.randomBetween(200*us, 5*ms)
	if to == nobody || to == r.i {
		return
	}
	m.trace("shard %d: replica %d transfers leadership to %d", r.g.id, r.i, to)
	term := r.term
	r.scheduleAt(m.now+m.randomBetween(100*us, ms), func() {
		if r.role == leader && r.term == term && r.peers[to].match == r.lastIndex() {
			r.send(to, func(x *replica) {
				if x.term == term {
					x.campaign()
				}
			})
		}
	})
}

// sendSnapshot sends a Raft snapshot of the current state to a follower that needs entries which are
// no longer in the log.
func (r *replica) sendSnapshot(i int) {
	m, term := r.m, r.term
	r.peers[i].asked = m.now + 40*ms
	st := r.st.clone()
	switch m.broken {
	case InstalledWithoutMarks:
		clear(st.marks)
	case InstalledWithoutRecords:
		clear(st.records)
	case InstalledWithoutAreas:
		clear(st.areas)
	case InstalledWithoutOutcomes, InstalledWithoutDenials:
		for lane, o := range st.outcomes {
			if o.aborted == (m.broken == InstalledWithoutDenials) {
				delete(st.outcomes, lane)
			}
		}
	case InstalledWithoutRun:
		st.run, st.number = run{}, 0
	}
	r.scheduleAt(m.now+m.randomBetween(ms, 10*ms), func() {
		if r.role == leader && r.term == term {
			r.send(i, func(x *replica) { x.installSnapshot(r.i, term, st) })
		}
	})
}

// installSnapshot installs a Raft snapshot, as fsm.Restore does, and restarts the log after it.
func (r *replica) installSnapshot(from int, term uint64, st *state) {
	if !r.acceptLeader(from, term) {
		return
	}
	index := st.index // st may advance before the response is delivered
	r.onDisk(func() {
		if r.term != term {
			return
		}
		if st.index > r.st.index {
			r.m.trace("shard %d: replica %d installs a Raft snapshot at index %d", r.g.id, r.i, st.index)
			r.m.history.stats.Installs++
			if st.index <= r.lastIndex() && r.termAt(st.index) == st.term {
				r.log = slices.Clone(r.log[st.index-r.base:])
			} else {
				r.log, r.synced = nil, st.index
			}
			r.base, r.baseTerm = st.index, st.term
			r.synced, r.commit = max(r.synced, st.index), max(r.commit, st.index)
			r.st, r.disk, r.fresh = st, st.clone(), 0
			r.shard.resetAfterSnapshot()
			r.m.installedAt(r)
		}
		r.send(from, func(x *replica) { x.handleAppendReply(r.i, term, term, true, index) })
	})
}
