package model

import "slices"

// group is one shard's Raft group (Ongaro and Ousterhout, "In Search of an Understandable Consensus
// Algorithm", 2014). The seed determines the number of replicas.
type group struct {
	m    *Model
	id   int
	reps []*replica
	// applied holds the first entry applied at each index. Its effects are in the history, and no
	// replica may apply a different entry at that index.
	applied []*logEntry
	moved   Time // time of the last forced leader change
}

type logEntry struct {
	at    int // log index, starting at 1
	term  uint64
	entry *entry // nil for Raft's no-op entry
}

type role int

const (
	follower role = iota
	candidate
	leader
)

// Raft timing. Real timeouts are ten times as long, and real message latencies are the same.
const (
	heartbeatEvery = 10 * ms
	lookEvery      = 20 * ms
	resendAfter    = 8 * ms
	nobody         = -1
)

// replica is one member of a Raft group: its disk, its process, its applied state, and its leader
// state.
type replica struct {
	m    *Model
	g    *group
	i    int
	host *host

	// These fields are stored on disk.
	term     uint64
	vote     int // the vote cast in the current term
	base     int // the log starts after this index
	baseTerm uint64
	log      []*logEntry
	synced   int    // entries after this index may be lost in a crash
	disk     *state // the state at the last flush; later entries are replayed from the log

	// These fields are lost in a crash.
	role            role
	leader          int // the known leader, if any
	votes           int // votes received as a candidate
	commit          int
	peers           []peer // leader only
	noop            int    // leader only: index of the no-op entry that starts its term
	contact         Time   // last contact with a leader, or last vote granted
	electionTimeout Time   // election timeout, counted from contact
	storing         bool
	busy            Time // the disk is busy until this time
	member               // the state that package raftgroup adds

	disconnectedUntil Time // disconnected from the other replicas until this time
	st                *state
	shard             *shard
	oracle            *oracleClient
}

// peer is the leader's view of another replica.
type peer struct {
	next, match int
	asked       Time // send nothing more until this time or until a response arrives
	heard       Time
}

func (r *replica) lastIndex() int { return r.base + len(r.log) }

func (r *replica) termAt(at int) uint64 {
	if at == r.base {
		return r.baseTerm
	}
	return r.log[at-r.base-1].term
}

// isQuorum reports whether n replicas are a majority.
func (g *group) isQuorum(n int) bool { return 2*n > len(g.reps) }

// scheduleAt schedules f on the replica's process. f does not run if the process crashes first.
func (r *replica) scheduleAt(t Time, f func()) {
	gen := r.host.gen
	var run func()
	run = func() {
		switch {
		case r.host.gen != gen:
		case r.host.paused > r.m.now:
			r.m.scheduleAt(r.host.paused, run)
		default:
			f()
		}
	}
	r.m.scheduleAt(t, run)
}

// send delivers a message to another replica, or loses it.
func (r *replica) send(to int, f func(x *replica)) {
	m, x := r.m, r.g.reps[to]
	if r.disconnectedUntil > m.now || m.net.cuts[[2]*host{r.host, x.host}] > m.now {
		return
	}
	d := m.randomBetween(50*us, 400*us)
	switch n := m.rng.IntN(1000); {
	case m.calm:
	case n < m.mix.lossy:
		return
	case n < 2*m.mix.lossy:
		d = m.randomBetween(ms, 20*ms)
	}
	m.scheduleAt(m.now+d, func() {
		if x.host.up && x.disconnectedUntil <= m.now {
			x.scheduleAt(m.now, func() { f(x) })
		}
	})
}

// onDisk calls f once everything written so far is durable.
func (r *replica) onDisk(f func()) {
	m := r.m
	d := m.randomBetween(40*us, 250*us)
	if !m.calm && m.chance(m.mix.disk) {
		d = m.randomBetween(ms, 20*ms)
	}
	r.busy = max(r.busy, m.now) + d
	r.scheduleAt(r.busy, f)
}

// tick runs Raft's heartbeat and election timers.
func (r *replica) tick() {
	m := r.m
	d := lookEvery
	switch {
	case r.role == leader:
		d = heartbeatEvery
		n := 0
		for i := range r.peers {
			if i == r.i || m.now-r.peers[i].heard < m.mix.lease {
				n++
			}
		}
		if !r.g.isQuorum(n) {
			r.becomeFollower(r.term, nobody)
			break
		}
		r.replicate(true)
	case m.now-r.contact > r.electionTimeout:
		r.campaign()
	}
	if m.calm {
		d *= 2
	}
	r.scheduleAt(m.now+d, r.tick)
}

// resetElectionTimer resets the election timer after contact with a leader or candidate.
func (r *replica) resetElectionTimer() {
	r.contact, r.electionTimeout = r.m.now, r.m.randomBetween(60*ms, 140*ms)
}

// campaign starts an election.
func (r *replica) campaign() {
	r.becomeFollower(r.term+1, nobody)
	r.role, r.vote, r.votes = candidate, r.i, 1
	r.resetElectionTimer()
	term, last := r.term, r.lastIndex()
	lastTerm := r.termAt(last)
	r.onDisk(func() {
		if r.term != term || r.role != candidate {
			return
		}
		if r.g.isQuorum(r.votes) {
			r.becomeLeader()
		}
		for i := range r.g.reps {
			if i != r.i {
				r.send(i, func(x *replica) { x.handleVoteRequest(r.i, term, last, lastTerm) })
			}
		}
	})
}

// handleVoteRequest handles a RequestVote message.
func (r *replica) handleVoteRequest(from int, term uint64, last int, lastTerm uint64) {
	if term > r.term {
		r.becomeFollower(term, nobody)
	}
	mine := r.lastIndex()
	stale := lastTerm < r.termAt(mine) || lastTerm == r.termAt(mine) && last < mine
	grant := term == r.term && (r.vote == nobody || r.vote == from || r.m.broken == VotesTwice) && (!stale || r.m.broken == OldLogElected)
	if grant {
		r.vote = from
		r.resetElectionTimer()
	}
	mineTerm := r.term
	r.onDisk(func() {
		r.send(from, func(x *replica) { x.handleVote(term, mineTerm, grant) })
	})
}

func (r *replica) handleVote(sent, term uint64, granted bool) {
	switch {
	case term > r.term:
		r.becomeFollower(term, nobody)
	case granted && r.role == candidate && r.term == sent:
		if r.votes++; r.g.isQuorum(r.votes) {
			r.becomeLeader()
		}
	}
}

// becomeLeader makes the replica the leader and appends a no-op entry.
func (r *replica) becomeLeader() {
	r.role, r.leader = leader, r.i
	r.m.trace("shard %d: replica %d leads term %d, log %d, commit %d", r.g.id, r.i, r.term, r.lastIndex(), r.commit)
	r.m.history.stats.Elections++
	r.peers = make([]peer, len(r.g.reps))
	for i := range r.peers {
		r.peers[i] = peer{next: r.lastIndex() + 1, heard: r.m.now}
	}
	r.noop = r.append(nil).at
	r.onElectionWon()
}

// becomeFollower makes the replica a follower, and clears its vote if the term is new.
func (r *replica) becomeFollower(term uint64, whom int) {
	if term > r.term {
		r.term, r.vote = term, nobody
	}
	was := r.role
	r.role, r.leader = follower, whom
	if was == leader {
		r.onLeadershipLost()
	}
}

// append appends an entry to the leader's log.
func (r *replica) append(e *entry) *logEntry {
	le := &logEntry{at: r.lastIndex() + 1, term: r.term, entry: e}
	r.log = append(r.log, le)
	r.persistLog()
	return le
}

// persistLog makes the leader's log durable, and only then replicates it.
func (r *replica) persistLog() {
	if r.storing {
		return
	}
	r.storing = true
	n := r.lastIndex()
	term := r.termAt(n)
	r.onDisk(func() {
		r.storing = false
		r.markDurable(n, term)
		if r.role != leader {
			return
		}
		r.advanceCommit()
		r.replicate(false)
		if r.lastIndex() > r.synced {
			r.persistLog()
		}
	})
}

// markDurable records that the log is durable up to index n, unless that entry has since been replaced.
func (r *replica) markDurable(n int, term uint64) {
	if n > r.synced && n <= r.lastIndex() && r.termAt(n) == term {
		r.synced = n
	}
	if r.st.index < r.commit {
		r.scheduleAt(r.m.now, r.catchUp)
	}
}

// replicate sends each follower its missing entries. If beat is set, up-to-date followers get a
// heartbeat.
func (r *replica) replicate(beat bool) {
	for i := range r.peers {
		if i != r.i {
			r.sendEntries(i, beat)
		}
	}
}

func (r *replica) sendEntries(i int, beat bool) {
	x, m := &r.peers[i], r.m
	if x.asked > m.now || !beat && x.next > r.synced {
		return
	}
	if x.next <= r.base {
		r.sendSnapshot(i)
		return
	}
	x.asked = m.now + resendAfter
	term, prev, commit := r.term, x.next-1, r.commit
	prevTerm := r.termAt(prev)
	var es []*logEntry
	if prev < r.synced {
		es = slices.Clone(r.log[prev-r.base : min(r.synced, prev+8)-r.base])
	}
	r.send(i, func(x *replica) { x.handleAppend(r.i, term, prev, prevTerm, es, commit) })
}

// handleAppend handles an AppendEntries message.
func (r *replica) handleAppend(from int, term uint64, prev int, prevTerm uint64, es []*logEntry, commit int) {
	if !r.acceptLeader(from, term) {
		return
	}
	reply := func(ok bool, n int) {
		r.send(from, func(x *replica) { x.handleAppendReply(r.i, term, term, ok, n) })
	}
	if prev > r.lastIndex() || prev >= r.base && r.termAt(prev) != prevTerm {
		reply(false, min(r.lastIndex(), prev-1))
		return
	}
	n := prev + len(es)
	for _, le := range es {
		if le.at <= r.base || le.at <= r.lastIndex() && r.termAt(le.at) == le.term {
			continue
		}
		if le.at <= r.lastIndex() {
			r.truncateLog(le.at - 1)
		}
		r.log = append(r.log, le)
	}
	done := func() {
		if r.term != term {
			return
		}
		if n > r.base {
			r.markDurable(n, r.termAt(n))
		}
		r.commitTo(min(commit, n))
		reply(true, n)
		if len(es) > 0 {
			r.m.storedAt(r)
		}
	}
	switch {
	case r.m.broken == AckBeforeSync && n > r.synced:
		reply(true, n)
		r.onDisk(done)
	case n <= r.synced:
		done()
	default:
		r.onDisk(done)
	}
}

// acceptLeader accepts the sender as leader if its term is current or newer, and rejects the message
// otherwise.
func (r *replica) acceptLeader(from int, term uint64) bool {
	if term < r.term {
		mine := r.term
		r.send(from, func(x *replica) { x.handleAppendReply(r.i, term, mine, false, 0) })
		return false
	}
	r.becomeFollower(term, from)
	r.resetElectionTimer()
	return true
}

// truncateLog truncates the log after index n, removing entries that conflict with the leader's.
func (r *replica) truncateLog(n int) {
	if n < r.commit {
		r.m.recordViolation("shard %d: replica %d loses entry %d, of %d that are committed", r.g.id, r.i, n+1, r.commit)
		return
	}
	r.log = slices.Clone(r.log[:n-r.base])
	r.synced = min(r.synced, n)
}

// handleAppendReply handles a follower's response. If ok is set, the follower has all entries up to n.
// Otherwise it asks for the entries after n.
func (r *replica) handleAppendReply(i int, sent, term uint64, ok bool, n int) {
	switch {
	case term > r.term:
		r.becomeFollower(term, nobody)
		return
	case r.role != leader || r.term != sent:
		return
	}
	x := &r.peers[i]
	x.asked, x.heard = 0, r.m.now
	if !ok {
		x.next = max(min(x.next-1, n+1), x.match+1)
		r.sendEntries(i, true)
		return
	}
	x.match = max(x.match, n)
	x.next = x.match + 1
	r.advanceCommit()
	r.sendEntries(i, false)
}

// advanceCommit commits the entries that are durable on a quorum, once they include an entry from the
// leader's own term.
func (r *replica) advanceCommit() {
	has := make([]int, 0, len(r.peers))
	for i := range r.peers {
		if i == r.i {
			has = append(has, r.synced)
		} else {
			has = append(has, r.peers[i].match)
		}
	}
	slices.Sort(has)
	n := has[(len(has)-1)/2]
	if r.m.broken == AckBeforeQuorum {
		n = r.synced
	}
	if n > r.commit && r.termAt(n) == r.term {
		r.commitTo(n)
	}
}

func (r *replica) commitTo(n int) {
	if n <= r.commit {
		return
	}
	r.commit = n
	m := r.m
	d := m.randomBetween(20*us, 100*us)
	if !m.calm && m.chance(30) {
		d = m.randomBetween(ms, 20*ms)
	}
	r.scheduleAt(m.now+d, r.catchUp)
}

// crash stops the process for d. Some or all of its unsynced log is lost.
func (r *replica) crash(d Time) {
	if !r.host.up {
		return
	}
	r.m.trace("crash of %s", r.host.name)
	r.m.scheduleAt(r.m.now+d, r.restart)
	r.host.up = false
	r.host.gen++
	keep := r.synced + r.m.rng.IntN(r.lastIndex()-r.synced+1)
	r.log = slices.Clone(r.log[:keep-r.base])
	r.synced = keep
	r.role, r.leader, r.votes, r.peers, r.noop, r.storing, r.busy = follower, nobody, 0, nil, 0, false, 0
	r.st = r.disk.clone()
	r.commit = r.st.index
	r.member = member{}
}
