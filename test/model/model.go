package model

import "fmt"

// Model is one simulation.
type Model struct {
	*sim
	broken Rule
	// step is the distance between two oracle timestamps (tso.Step). It is small, so that shards run
	// out of the values in between.
	step uint64
	// tick is the time it takes a clock to advance by one step.
	tick     Time
	net      wire
	meta     *membership
	groups   []*group
	epochs   []uint64 // each shard's epoch in the shard map
	gates    []*gateway
	client   *host
	keys     int
	calm     bool // faults have ended, so all work must finish
	lastID   int
	lastLane int
	issued   uint64 // the highest timestamp issued so far
	// reading holds the timestamps of reads in progress, whose versions must be retained.
	reading map[*op]uint64
	history history
	left    int // clients that are not done
	mix     mixture
	reader  *changeReader // nil unless changes are captured
}

// Result is the result of a simulation.
type Result struct {
	Err   error
	Trace []string
	Stats Stats
}

// Stats counts what happened in a simulation.
type Stats struct {
	Events, Ops, Commits, Aborts, Unknown, Recovered, Reads, Versions, Elections, Installs, Changes int
}

const (
	shardCount   = 2
	keysPerShard = 2
)

// Run simulates one seed with the given rule broken. Pass None to simulate the correct protocol.
func Run(seed uint64, broken Rule, trace bool) Result {
	return simulate(seed, broken, trace, broken >= FrontierUnconfirmed)
}

// RunWithReader is like Run, but all keys are captured and a consumer reads the change log. The consumer
// raises maxRead so often that it would hide some bugs of the other rules.
func RunWithReader(seed uint64, broken Rule, trace bool) Result {
	return simulate(seed, broken, trace, true)
}

func simulate(seed uint64, broken Rule, trace, captured bool) Result {
	m := &Model{sim: newSim(seed), broken: broken, client: &host{name: "client", up: true}, reading: map[*op]uint64{}}
	m.keep = trace
	m.net.cuts = map[[2]*host]Time{}
	m.history.init()
	m.mix = m.chooseMixture(seed)
	if captured {
		m.reader = &changeReader{m: m, oracle: &oracleClient{m: m, host: m.client}}
		m.spawn(m.client, 1<<60, m.reader.run)
	}
	m.build()
	defer m.stop()
	busy, settled := m.mix.busy, m.mix.busy+2500*ms
	m.scheduleFaults(busy)
	clients := m.mix.clients
	m.left = clients
	for range clients {
		m.spawn(m.client, 1<<60, func(p *proc) {
			m.runClient(p, busy)
			m.left--
		})
	}
	for m.runNextEvent(busy) {
	}
	m.healFaults()
	for m.runNextEvent(settled) {
	}
	for late := settled + 300*ms; !m.replicasCaughtUp() && m.runNextEvent(late); {
	}
	if m.violated == nil {
		m.checkFinalState()
	}
	if m.violated == nil {
		m.history.check(m)
	}
	if m.violated == nil && captured {
		m.reader.check()
	}
	r := Result{Err: m.violated, Trace: m.lines, Stats: m.history.stats}
	r.Stats.Events, r.Stats.Recovered = m.steps, m.history.recovered
	return r
}

func (m *Model) build() {
	m.meta = &membership{m: m, bound: m.step}
	for i := range 2 {
		o := &oracle{g: m.meta, host: &host{name: fmt.Sprintf("oracle %d", i), up: true}, skew: m.randomBetween(0, 60*ms)}
		m.meta.reps = append(m.meta.reps, o)
	}
	m.meta.elect(0)
	m.keys = shardCount * keysPerShard
	for id := range shardCount {
		g := &group{m: m, id: id}
		m.groups = append(m.groups, g)
		m.epochs = append(m.epochs, 1)
		for i := range m.mix.replicas {
			r := &replica{m: m, g: g, i: i, vote: nobody, st: newState(), disk: newState(), host: &host{name: fmt.Sprintf("shard %d replica %d", id, i), up: true}}
			g.reps = append(g.reps, r)
			r.start()
		}
		g.reps[m.rng.IntN(len(g.reps))].campaign()
	}
	for i := range 2 {
		g := &gateway{m: m, host: &host{name: fmt.Sprintf("gateway %d", i), up: true}}
		m.gates = append(m.gates, g)
		g.start()
	}
}

// start starts a replica's process from its applied state.
func (r *replica) start() {
	r.oracle = &oracleClient{m: r.m, host: r.host}
	r.shard = newShard(r.m, r)
	r.m.spawn(r.host, 1<<60, r.shard.runJanitor)
	r.leader = nobody
	r.resetElectionTimer()
	r.tick()
}

func (g *gateway) start() {
	g.oracle = &oracleClient{m: g.m, host: g.host}
	g.open = map[int]*gtxn{}
	g.m.spawn(g.host, 1<<60, g.renewLeases)
}

// shardOf returns the shard of a key. Keys alternate between the shards.
func (m *Model) shardOf(key string) int { return idOf(key) % shardCount }

// activeReadTimestamps returns the timestamps of reads in progress.
func (m *Model) activeReadTimestamps() []uint64 {
	var held []uint64
	for _, ts := range m.reading {
		held = append(held, ts)
	}
	return held
}

// healFaults ends all faults.
func (m *Model) healFaults() {
	m.calm, m.meta.outage = true, 0
	m.net.cuts = map[[2]*host]Time{}
	for _, o := range m.meta.reps {
		o.host.paused = 0
	}
	m.meta.elect(m.meta.leader)
	for _, g := range m.gates {
		g.host.paused = 0
		g.restart()
	}
	for _, g := range m.groups {
		for _, r := range g.reps {
			r.fifo = max(r.fifo, r.host.paused+us) // no proposal may overtake one that the pause delayed
			r.host.paused, r.disconnectedUntil = 0, 0
			r.restart()
			m.epochs[g.id] = max(m.epochs[g.id], r.st.epoch)
		}
	}
}

// replicasCaughtUp reports whether all replicas have applied their leader's whole log.
func (m *Model) replicasCaughtUp() bool {
	for _, g := range m.groups {
		l := g.currentLeader()
		for _, r := range g.reps {
			if l == nil || r.st.index != l.lastIndex() {
				return false
			}
		}
	}
	return true
}

// checkFinalState checks that no transaction is left undecided and that the replicas agree.
func (m *Model) checkFinalState() {
	if m.left > 0 {
		m.recordViolation("%d clients still wait", m.left)
	}
	if !m.replicasCaughtUp() {
		m.recordViolation("the replicas of a shard do not agree in the end")
		return
	}
	for _, g := range m.groups {
		s := g.currentLeader().shard
		switch {
		case !s.ready:
			m.recordViolation("shard %d has no ready leader", g.id)
		case len(s.prepared) > 0:
			m.recordViolation("shard %d still has %d undecided transactions", g.id, len(s.prepared))
		case len(s.r.st.areas) > 0:
			m.recordViolation("shard %d still has %d areas", g.id, len(s.r.st.areas))
		case len(s.locks) > 0:
			m.recordViolation("shard %d still has %d locks", g.id, len(s.locks))
		}
		for _, r := range g.reps {
			// An injected bug must be visible to clients, so a mere difference between replicas does
			// not count as detecting it.
			if m.broken == None && !r.st.equal(s.r.st) {
				m.recordViolation("replicas %d and %d of shard %d differ", r.i, s.r.i, g.id)
			}
		}
	}
}
