package model

// moments are steps at which a change of the leader is most likely to go wrong.
const (
	onProposal  = iota // an entry is in the leader's log, and nowhere else
	onStored           // a follower has an entry, and its leader does not know it
	onPrepare          // a participant has prepared
	onDecide           // the anchor decides
	onDenial           // somebody is told that a statement will not be carried out
	onStatement        // a transaction has an overlay and locks
	onInstall          // a replica has got its state from another
	onAnswer           // a client is told of a commit
	momentKinds
)

// moment takes the lead of a group away, in some seeds, now or soon.
func (m *Model) moment(g *group, kind int) {
	if m.calm || !m.chance(m.mix.moments[kind]) || m.now < g.moved+15*ms {
		return
	}
	g.moved = m.now
	if m.chance(m.mix.crash) {
		g.reps[m.rng.IntN(len(g.reps))].crash(m.between(100*us, 5*ms))
	}
	m.at(m.now+m.between(0, 3*ms), g.elect)
}

// storedAt has a follower lead, in some seeds, that has just got an entry.
func (m *Model) storedAt(r *replica) {
	if m.calm || !m.chance(m.mix.moments[onStored]) || m.now < r.g.moved+15*ms {
		return
	}
	r.g.moved = m.now
	r.g.stand(r)
}

// denies cuts a follower off, in some seeds, that will need a state with a denial.
func (m *Model) denies(g *group) {
	r := g.reps[m.rng.IntN(len(g.reps))]
	if m.calm || r.role == leader || r.deaf > m.now || !m.chance(m.mix.moments[onDenial]) {
		return
	}
	r.deaf = m.now + m.between(5*ms, 15*ms)
}

// installedAt has a replica lead that has just got its state from another.
func (m *Model) installedAt(r *replica) {
	if m.calm || !m.chance(m.mix.moments[onInstall]) {
		return
	}
	r.g.moved = m.now
	r.at(m.now+m.between(100*us, 5*ms), func() {
		if l := r.g.lead(); l != nil && l != r && m.chance(500) {
			l.transfer(r.i)
		} else if l != r {
			r.g.stand(r)
		}
	})
}

// lead returns who leads a group in the latest term, as far as raft knows.
func (g *group) lead() *replica {
	var l *replica
	for _, r := range g.reps {
		if r.role == leader && r.host.up && (l == nil || r.term > l.term) {
			l = r
		}
	}
	return l
}

// elect has some replica stand for election that can win.
func (g *group) elect() {
	m := g.m
	if m.calm {
		return
	}
	var can []*replica
	for _, r := range g.reps {
		if r.host.up && r.host.paused <= m.now && r.deaf <= m.now {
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
	for _, x := range can { // of two the one whose log is longer, so that there is a leader
		if x != r && r.role != leader && len(can) == 2 && x.role != leader && (x.termAt(x.last()) > r.termAt(r.last()) || x.last() > r.last()) {
			r = x
		}
	}
	g.stand(r)
}

// stand has a replica stand for election. The present leader may be cut off, so that
// it believes in itself for a while.
func (g *group) stand(r *replica) {
	m := g.m
	hear := 0
	for _, x := range g.reps {
		if x.host.up && x.deaf <= m.now {
			hear++
		}
	}
	if l := g.lead(); l != nil && l != r && l.deaf <= m.now && g.quorum(hear-1) && m.chance(m.mix.blind) {
		l.deaf = m.now + m.between(5*ms, m.mix.deaf)
		m.trace("shard %d: replica %d hears nothing for %d ms", g.id, l.i, (l.deaf-m.now)/ms)
	}
	m.trace("shard %d: replica %d stands for term %d", g.id, r.i, r.term+1)
	r.campaign()
	if x := g.reps[m.rng.IntN(len(g.reps))]; x != r && x.host.up && x.role == follower && m.chance(150) {
		x.campaign() // at the same time
	}
}

// transferShard has a leader hand over.
func (m *Model) transferShard() {
	g := m.anyGroup()
	if l := g.lead(); l != nil && l.host.paused <= m.now {
		l.transfer(m.rng.IntN(len(g.reps)))
	}
}

// lag cuts a replica off that does not lead, long enough to need a state afterwards.
func (m *Model) lag() {
	g := m.anyGroup()
	if r := g.reps[m.rng.IntN(len(g.reps))]; r.role != leader && len(g.reps) > 1 {
		r.deaf = m.now + m.between(5*ms, 60*ms)
		m.trace("shard %d: replica %d lags behind", g.id, r.i)
	}
}
