package model

// Kinds of faults.
const (
	electShard = iota
	crashShard
	pause
	pauseGateway
	partition
	isolate
	crashGateway
	electOracle
	crashOracle
	oracleOutage
	handOver
	jumpClock
	transferShard
	lag
	faultKinds
)

// scheduleFaults schedules random faults until the given time. Each seed has its own mixture, so some
// simulations are nearly fault-free and some have only one kind of fault.
func (m *Model) scheduleFaults(until Time) {
	kinds := [faultKinds]func(){
		electShard: m.electShard, crashShard: m.crashShard, pause: m.pauseHost, pauseGateway: m.pauseGateway,
		partition: m.partitionHosts, isolate: m.isolateShard, crashGateway: m.crashGateway, electOracle: m.electOracle,
		crashOracle: m.crashOracle, oracleOutage: m.oracleOutage, handOver: m.handOver, jumpClock: m.jumpClock,
		transferShard: m.transferShard, lag: m.makeFollowerLag,
	}
	weights, sum := m.mix.faults, 0
	for _, w := range weights {
		sum += w
	}
	if sum == 0 {
		return
	}
	gap := m.mix.gap
	for t := m.randomBetween(0, gap); t < until; t += m.randomBetween(gap/4, 2*gap) {
		m.scheduleAt(t, func() {
			n := m.rng.IntN(sum)
			for i, w := range weights {
				if n -= w; n < 0 {
					kinds[i]()
					return
				}
			}
		})
	}
}

func (m *Model) anyGroup() *group { return m.groups[m.rng.IntN(len(m.groups))] }

func (m *Model) electShard() { m.anyGroup().electEligibleReplica() }

func (m *Model) crashShard() {
	g := m.anyGroup()
	r := g.reps[m.rng.IntN(len(g.reps))]
	d := m.randomBetween(ms, 40*ms)
	if m.chance(250) {
		d = m.randomBetween(ms, 400*ms)
	}
	if r.role == leader {
		m.scheduleAt(m.now+d, g.electEligibleReplica)
	}
	r.crash(m.randomBetween(ms, 300*ms))
}

func (r *replica) restart() {
	if !r.host.up {
		r.m.trace("%s is back", r.host.name)
		r.host.up, r.host.paused = true, 0
		r.start()
	}
}

func (m *Model) pauseHost() {
	hosts := []*host{m.gates[m.rng.IntN(len(m.gates))].host}
	g := m.anyGroup()
	hosts = append(hosts, g.reps[m.rng.IntN(len(g.reps))].host, m.meta.reps[m.rng.IntN(len(m.meta.reps))].host)
	h := hosts[m.rng.IntN(len(hosts))]
	d := m.randomBetween(ms, 80*ms)
	if m.chance(400) {
		d = m.randomBetween(200*ms, 700*ms)
	}
	m.trace("%s pauses for %d ms", h.name, d/ms)
	h.paused = m.now + d
	if r := g.currentLeader(); r != nil && r.host == h && d > 20*ms && m.chance(700) {
		m.scheduleAt(m.now+m.randomBetween(5*ms, d), g.electEligibleReplica)
	}
}

// pauseGateway pauses a gateway for longer than shards wait for its lease renewals.
func (m *Model) pauseGateway() {
	h := m.gates[m.rng.IntN(len(m.gates))].host
	d := m.randomBetween(100*ms, 500*ms)
	m.trace("%s pauses for %d ms", h.name, d/ms)
	h.paused = m.now + d
}

// isolateShard partitions a shard from all other shards, possibly for longer than transaction records
// are retained.
func (m *Model) isolateShard() {
	g := m.anyGroup()
	d := max(m.mix.apart, m.randomBetween(50*ms, 1100*ms))
	m.trace("shard %d is isolated for %d ms", g.id, d/ms)
	for _, r := range g.reps {
		for _, o := range m.groups {
			for _, x := range o.reps {
				if o != g {
					m.cutLink(r.host, x.host, m.now+d)
				}
			}
		}
		if m.chance(500) {
			for _, gate := range m.gates {
				m.cutLink(r.host, gate.host, m.now+d)
			}
		}
	}
}

func (m *Model) partitionHosts() {
	hosts := []*host{m.gates[0].host, m.gates[1].host}
	for _, g := range m.groups {
		for _, r := range g.reps {
			hosts = append(hosts, r.host)
		}
	}
	a, b := hosts[m.rng.IntN(len(hosts))], hosts[m.rng.IntN(len(hosts))]
	d := m.randomBetween(10*ms, 150*ms)
	if m.chance(300) {
		d = m.randomBetween(150*ms, 1000*ms)
	}
	m.trace("no messages between %s and %s for %d ms", a.name, b.name, d/ms)
	m.cutLink(a, b, m.now+d)
}

func (m *Model) crashGateway() {
	g := m.gates[m.rng.IntN(len(m.gates))]
	if !g.host.up {
		return
	}
	m.trace("crash of %s", g.host.name)
	g.host.up = false
	g.host.gen++
	m.scheduleAt(m.now+m.randomBetween(ms, 50*ms), func() { g.restart() })
}

func (g *gateway) restart() {
	if !g.host.up {
		g.host.up, g.host.paused = true, 0
		g.start()
	}
}

func (m *Model) electOracle() { m.meta.elect(m.rng.IntN(len(m.meta.reps))) }

func (m *Model) crashOracle() {
	i := m.rng.IntN(len(m.meta.reps))
	o := m.meta.reps[i]
	o.host.gen++
	o.leads, o.heard = false, 0
	o.term, o.next, o.bound, o.raising = 0, 0, 0, nil
	m.meta.elect((i + m.rng.IntN(2)) % len(m.meta.reps))
}

// oracleOutage makes the timestamp oracle lose its quorum for a while.
func (m *Model) oracleOutage() {
	m.meta.outage = m.now + max(m.mix.apart, m.randomBetween(10*ms, 300*ms))
	if m.chance(600) { // the worst case: a new leader cannot fetch its first timestamp
		for _, g := range m.groups {
			g.electEligibleReplica()
		}
	}
}

// jumpClock changes the clock of an oracle, because correctness must not depend on it.
func (m *Model) jumpClock() {
	m.meta.reps[m.rng.IntN(len(m.meta.reps))].skew = m.randomBetween(-30*ms, 90*ms)
}

// handOver raises the epoch of a shard through its log, as a split does.
func (m *Model) handOver() {
	g := m.anyGroup()
	r := g.currentLeader()
	if r == nil || !r.shard.ready {
		return
	}
	s := r.shard
	e := s.openEntry()
	e.bump = true
	c := &signal{}
	c.waiters = append(c.waiters, func() {
		if c.err == nil {
			m.epochs[g.id] = max(m.epochs[g.id], s.r.st.epoch)
		}
	})
	s.submit(e, c)
}
