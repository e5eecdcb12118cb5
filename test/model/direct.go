package model

// A moment is a protocol step at which a leader change is most likely to expose a bug.
const (
	onProposal  = iota // an entry is only in the leader's log
	onStored           // a follower has an entry but has not acknowledged it yet
	onPrepare          // a participant has prepared
	onDecide           // the primary shard decides
	onDenial           // a shard reports that a statement will never execute
	onStatement        // a transaction has buffered writes and locks
	onInstall          // a replica has installed a Raft snapshot
	onAnswer           // a client receives a commit acknowledgement
	momentKinds
)

// maybeChangeLeader forces a leader change in g, now or soon, with the seed's probability for this kind of
// moment.
func (m *Model) maybeChangeLeader(g *group, kind int) {
	if m.calm || !m.chance(m.mix.moments[kind]) || m.now < g.moved+15*ms {
		return
	}
	g.moved = m.now
	if m.chance(m.mix.crash) {
		g.reps[m.rng.IntN(len(g.reps))].crash(m.randomBetween(100*us, 5*ms))
	}
	m.scheduleAt(m.now+m.randomBetween(0, 3*ms), g.electEligibleReplica)
}

// storedAt, for some seeds, starts an election on a follower that has just stored an entry.
func (m *Model) storedAt(r *replica) {
	if m.calm || !m.chance(m.mix.moments[onStored]) || m.now < r.g.moved+15*ms {
		return
	}
	r.g.moved = m.now
	r.g.startElection(r)
}

// maybeDisconnectFollower, for some seeds, disconnects a follower so that it later needs a Raft snapshot that
// contains the rejection of a statement.
func (m *Model) maybeDisconnectFollower(g *group) {
	r := g.reps[m.rng.IntN(len(g.reps))]
	if m.calm || r.role == leader || r.disconnectedUntil > m.now || !m.chance(m.mix.moments[onDenial]) {
		return
	}
	r.disconnectedUntil = m.now + m.randomBetween(5*ms, 15*ms)
}

// installedAt, for some seeds, moves leadership to a replica that has just installed a Raft
// snapshot.
func (m *Model) installedAt(r *replica) {
	if m.calm || !m.chance(m.mix.moments[onInstall]) {
		return
	}
	r.g.moved = m.now
	r.scheduleAt(m.now+m.randomBetween(100*us, 5*ms), func() {
		if l := r.g.currentLeader(); l != nil && l != r && m.chance(500) {
			l.transferLeadership(r.i)
		} else if l != r {
			r.g.startElection(r)
		}
	})
}

// currentLeader returns the running Raft leader with the highest term, or nil.
func (g *group) currentLeader() *replica {
	var l *replica
	for _, r := range g.reps {
		if r.role == leader && r.host.up && (l == nil || r.term > l.term) {
			l = r
		}
	}
	return l
}

// electEligibleReplica starts an election on a replica that is able to win it.
func (g *group) electEligibleReplica() {
	m := g.m
	if m.calm {
		return
	}
	var can []*replica
	for _, r := range g.reps {
		if r.host.up && r.host.paused <= m.now && r.disconnectedUntil <= m.now {
			can = append(can, r)
		}
	}
	if len(can) == 0 {
		return
	}
	r := can[m.rng.IntN(len(can))]
	if r.role == leader && m.chance(700) {
		r = can[m.rng.IntN(len(can))]
	}
	for _, x := range can { // with only two, prefer the longer log so that the election succeeds
		if x != r && r.role != leader && len(can) == 2 && x.role != leader && (x.termAt(x.lastIndex()) > r.termAt(r.lastIndex()) || x.lastIndex() > r.lastIndex()) {
			r = x
		}
	}
	g.startElection(r)
}

// startElection starts an election on r. It may also disconnect the current leader, which then keeps acting
// as leader for a while.
func (g *group) startElection(r *replica) {
	m := g.m
	hear := 0
	for _, x := range g.reps {
		if x.host.up && x.disconnectedUntil <= m.now {
			hear++
		}
	}
	if l := g.currentLeader(); l != nil && l != r && l.disconnectedUntil <= m.now && g.isQuorum(hear-1) && m.chance(m.mix.blind) {
		l.disconnectedUntil = m.now + m.randomBetween(5*ms, m.mix.deaf)
		m.trace("shard %d: replica %d is disconnected for %d ms", g.id, l.i, (l.disconnectedUntil-m.now)/ms)
	}
	m.trace("shard %d: replica %d starts an election for term %d", g.id, r.i, r.term+1)
	r.campaign()
	if x := g.reps[m.rng.IntN(len(g.reps))]; x != r && x.host.up && x.role == follower && m.chance(150) {
		x.campaign() // a competing candidate
	}
}

// transferShard makes the leader of a random shard transfer its leadership.
func (m *Model) transferShard() {
	g := m.anyGroup()
	if l := g.currentLeader(); l != nil && l.host.paused <= m.now {
		l.transferLeadership(m.rng.IntN(len(g.reps)))
	}
}

// makeFollowerLag disconnects a follower for long enough that it needs a Raft snapshot afterwards.
func (m *Model) makeFollowerLag() {
	g := m.anyGroup()
	if r := g.reps[m.rng.IntN(len(g.reps))]; r.role != leader && len(g.reps) > 1 {
		r.disconnectedUntil = m.now + m.randomBetween(5*ms, 60*ms)
		m.trace("shard %d: replica %d lags behind", g.id, r.i)
	}
}
