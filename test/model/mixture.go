package model

// mixture holds the workload and fault parameters of one seed, so that simulations differ. The int
// fields that name an event are probabilities per 1000.
type mixture struct {
	slow    int              // an evaluation runs long after its timestamp was fetched
	blind   int              // a deposed leader finds out late
	astray  int              // a request goes to a random replica
	ops     [opKinds]int     // weights
	think   Time             // clients' think time
	gap     Time             // time between faults
	apart   Time             // minimum duration of a shard isolation or an oracle outage
	faults  [faultKinds]int  // weights
	moments [momentKinds]int // a leader change is forced at each kind of moment
	busy    Time
	clients int
	large   int // a transaction spills after a statement
	narrow  int // a transaction block stays on one shard
	lost    int // a message is lost
	untold  int // a participant receives the outcome late
	absent  int // a gateway pauses before it decides
	hasty   int // a statement times out just after it is known not to have executed
	late    int // a request arrives long after its sender has timed out

	replicas int  // replicas per shard: 1 or 3
	flush    int  // entries after which a replica flushes its state and truncates its log
	trailing int  // entries that remain in the log after truncation
	lossy    int  // a message between replicas is lost or delayed
	lease    Time // time without a quorum after which a leader steps down
	deaf     Time // maximum time for which a deposed leader is disconnected
	held     int  // Raft accepts a proposal late
	refused  int  // Raft rejects a proposal and some that follow it
	disk     int  // a log write is slow
	crash    int  // a replica crashes during a forced leader change
}

// chooseMixture chooses the mixture for a seed. Most seeds get a little of everything, and some concentrate
// on the conditions for a rare interleaving.
func (m *Model) chooseMixture(seed uint64) mixture {
	x := mixture{slow: 10 + m.rng.IntN(300), blind: 100 + m.rng.IntN(600), astray: 30 + m.rng.IntN(300), think: m.randomBetween(0, 12*ms)}
	x.gap, x.busy, x.clients = m.randomBetween(8*ms, 150*ms), 1000*ms, 3+m.rng.IntN(7)
	if m.chance(400) { // a short, intense burst
		x.think, x.busy, x.clients = m.randomBetween(0, ms), 300*ms, 6+m.rng.IntN(8)
		x.gap = m.randomBetween(4*ms, 60*ms)
	}
	for i := range x.ops {
		if m.chance(650) {
			x.ops[i] = 1 + m.rng.IntN(8)
		}
	}
	x.ops[m.rng.IntN(opKinds)] += 3
	for i := range x.faults {
		if m.chance(600) {
			x.faults[i] = 1 + m.rng.IntN(6)
		}
	}
	x.faults[electShard] *= 2
	x.replicas, x.lossy, x.late, x.lease, x.deaf = 3, m.rng.IntN(40), 20, m.randomBetween(80*ms, 600*ms), 300*ms
	x.held, x.refused, x.disk, x.lost = 20, 8, 30, 15
	x.hasty = 50
	x.flush, x.trailing = 4+m.rng.IntN(60), m.rng.IntN(30)
	if m.chance(120) {
		x.replicas = 1
	}
	if m.chance(300) {
		for i := range x.moments {
			if m.chance(400) {
				x.moments[i] = 20 + m.rng.IntN(200)
			}
		}
	}
	m.step, m.tick = []uint64{1, 1, 2, 3}[m.rng.IntN(4)], 200*us
	switch seed % 10 {
	case 0: // long delays between fetching a timestamp and using it
		m.step = 1
		x.slow, x.busy, x.clients, x.think, x.gap = 700, 150*ms, 12, m.randomBetween(0, 2*ms), 100*ms
		x.ops = [opKinds]int{append1: 6, conditional: 4, newestRead: 1, wideRead: 1}
		x.faults = [faultKinds]int{electShard: 1}
	case 4: // the same, without any faults
		m.step, m.tick = 1, 50*ms // only fetches advance the timestamps
		x.slow, x.busy, x.clients, x.think, x.gap = 900, 200*ms, 16, m.randomBetween(0, 4*ms), 200*ms
		x.ops = [opKinds]int{append1: 6, wideRead: 2}
		x.faults = [faultKinds]int{}
	case 1: // new leaders that cannot start serving
		x.apart, x.busy, x.clients, x.gap = 350*ms, 1000*ms, 10, 250*ms
		x.ops = [opKinds]int{append1: 1, readCommittedBlock: 8}
		x.faults = [faultKinds]int{oracleOutage: 1}
		x.astray = 500
	case 2: // reads that look up an outcome while their leader is deposed
		x.slow, x.blind, x.busy, x.clients, x.gap = 600, 1000, 400*ms, 10, m.randomBetween(4*ms, 30*ms)
		x.ops = [opKinds]int{append1: 4, append2: 2, conditional: 6, wideAppend: 3, newestRead: 5}
		x.faults = [faultKinds]int{electShard: 1}
	case 8: // large transactions
		x.large, x.narrow, x.clients, x.think = 500, 700, 10, m.randomBetween(0, 4*ms)
		x.ops[readCommittedBlock] += 8
		x.ops[newestRead] += 12
	case 3: // participants that wait a long time for the outcome
		x.apart, x.busy, x.clients, x.gap = 1000*ms, 1600*ms, 4, 400*ms
		x.ops = [opKinds]int{append1: 1, wideAppend: 6}
		x.faults = [faultKinds]int{isolate: 4, crashGateway: 1, pauseGateway: 3}
		x.absent = 100
	}
	if seed/10%2 == 0 {
		m.directLeaderChanges(seed, &x)
	}
	return x
}

// directLeaderChanges adjusts a mixture so that leaders change at the most dangerous moments.
func (m *Model) directLeaderChanges(seed uint64, x *mixture) {
	x.busy, x.clients, x.think, x.gap = 500*ms, 8, m.randomBetween(0, 4*ms), m.randomBetween(10*ms, 60*ms)
	switch seed % 10 {
	case 5: // the next leader has just installed a Raft snapshot
		x.replicas, x.flush, x.trailing, x.deaf, x.blind = 3, 2, 0, 50*ms, 800
		x.late, x.astray, x.hasty, x.gap = 300, 600, 700, m.randomBetween(20*ms, 60*ms)
		x.ops = [opKinds]int{append1: 8, keyedAppend: 2, conditional: 1, newestRead: 1}
		x.faults = [faultKinds]int{lag: 5, transferShard: 1}
		x.moments = [momentKinds]int{onInstall: 900, onDenial: 700}
		switch seed / 20 % 3 {
		case 0: // with committed writes that their leader does not know are committed
			x.late, x.astray, x.lossy, x.deaf, x.think, x.clients = 20, 10, 5, 12*ms, 0, 12
			x.ops = [opKinds]int{append1: 8, newestRead: 1}
			x.faults = [faultKinds]int{}
			x.moments = [momentKinds]int{onStored: 300}
		case 1: // with large transactions
			x.large, x.late, x.astray = 700, 80, 50
			x.ops = [opKinds]int{readCommittedBlock: 8, newestRead: 2, wideAppend: 2}
			x.moments = [momentKinds]int{onInstall: 700, onPrepare: 60, onDecide: 60}
		}
	case 6: // primary shard leaders that do not know that they are deposed
		x.replicas, x.late, x.blind, x.astray, x.untold = 3, 20, 1000, 200, 800
		x.deaf, x.lease, x.busy, x.gap, x.clients, x.think = 600*ms, 1000*ms, 900*ms, 300*ms, 9, ms
		x.ops = [opKinds]int{wideAppend: 2, newestRead: 10}
		x.faults = [faultKinds]int{electShard: 1}
		x.moments = [momentKinds]int{onPrepare: 300}
		if seed/20%2 == 0 { // with single-shard transactions
			x.narrow, x.late, x.lost = 900, 80, 60
			x.ops = [opKinds]int{append1: 1, newestRead: 2, readCommittedBlock: 8, repeatableReadBlock: 1}
			x.moments = [momentKinds]int{onProposal: 100, onStored: 100}
			if m.chance(500) {
				x.faults = [faultKinds]int{crashShard: 1}
				x.crash = 300
			}
		}
	case 7: // proposals that Raft rejects or accepts late
		x.held, x.refused, x.lossy, x.disk, x.clients, x.think = 250, 60, 30, 300, 16, 0
		if m.chance(400) {
			x.replicas, x.moments = 1, [momentKinds]int{onProposal: 100}
		}
		x.ops = [opKinds]int{append1: 6, append2: 3, conditional: 2, keyedAppend: 1}
		x.faults = [faultKinds]int{electShard: 1, transferShard: 1}
		if seed/20%2 == 0 { // with crashes before the log is durable
			x.replicas, x.held, x.refused, x.crash, x.lossy = 3, 20, 8, 700, 60
			x.moments = [momentKinds]int{onAnswer: 400}
			x.faults = [faultKinds]int{electShard: 1, lag: 2}
		}
	case 9: // oracles that do not know that they are deposed
		x.blind, x.astray = 1000, 300
		x.ops = [opKinds]int{append1: 4, wideAppend: 1, wideRead: 4, conditional: 1}
		x.faults = [faultKinds]int{electOracle: 4, electShard: 1}
	}
}
