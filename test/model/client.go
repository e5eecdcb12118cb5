package model

import "fmt"

// op is one client operation and what the client knows about its result.
type op struct {
	kind       string
	start, end Time
	floor      uint64 // the highest timestamp returned to any client before it began
	id         int    // the ID that it appends
	request    int    // groups the evaluations of one statement
	key        key    // the client's idempotency key, if any
	keys       []string
	reads      []seen
	ts         uint64 // the read or commit timestamp
	snapshot   uint64
	state      opState
}

type opState int

const (
	unknown opState = iota
	done
	aborted
	checked // the condition failed, so the operation counts as a read
)

// seen is the result of a read.
type seen struct {
	start  Time
	floor  uint64
	ts     uint64 // 0 for a read of the newest state
	own    int
	loose  bool // the keys were evaluated one at a time
	values map[string][]int
}

func (m *Model) someKeys(n int) []string {
	perm := m.rng.Perm(m.keys)
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf("k%d", perm[i])
	}
	return keys
}

func (m *Model) keysOfShard() []string {
	s := m.rng.IntN(shardCount)
	var keys []string
	for i := range m.keys {
		if i%shardCount == s {
			keys = append(keys, fmt.Sprintf("k%d", i))
		}
	}
	return keys
}

func (m *Model) allKeys() []string {
	keys := make([]string, m.keys)
	for i := range keys {
		keys[i] = fmt.Sprintf("k%d", i)
	}
	return keys
}

// runClient runs one client's operations until the given time.
func (m *Model) runClient(p *proc, until Time) {
	h := &m.history
	lengths := map[string]int{} // the last observed length of each value
	for m.now < until {
		p.sleep(m.randomBetween(0, m.mix.think) + 100*us)
		h.requests++
		o := &op{start: m.now, floor: h.floor, request: h.requests}
		gate := m.gates[m.rng.IntN(len(m.gates))]
		f := m.chooseOperation(o, lengths)
		if o.key.lane != 0 {
			m.retryWithKey(p, o, f)
		} else {
			deadline := m.now + m.randomTimeout()
			answer := &signal{}
			m.spawn(gate.host, deadline, func(q *proc) {
				q.sleep(m.randomBetween(50*us, 200*us))
				f(q, gate, o)
				q.sleep(m.randomBetween(50*us, 200*us))
				answer.fire(nil, nil)
			})
			_, err := p.awaitUntil(answer, deadline+50*ms)
			if err != nil {
				o = &op{kind: o.kind, start: o.start, id: o.id, keys: o.keys} // ignore a response that arrives later
			}
		}
		o.end = m.now
		if o.state == done && o.ts != 0 && len(o.keys) > 0 {
			m.maybeChangeLeader(m.groups[m.shardOf(o.keys[0])], onAnswer)
		}
		delete(m.reading, o)
		h.recordResult(m, o)
		for _, r := range o.reads {
			for k, v := range r.values {
				lengths[k] = len(v)
			}
		}
	}
}

// retryWithKey retries a statement with an idempotency key until it gets a response. Each attempt may use
// any gateway, and may overlap with the previous attempt.
func (m *Model) retryWithKey(p *proc, o *op, f func(q *proc, g *gateway, o *op)) {
	for {
		gate := m.gates[m.rng.IntN(len(m.gates))]
		answer := &signal{}
		try := *o
		o.key = o.key.nextAttempt()
		deadline := m.now + m.randomBetween(60*ms, 300*ms)
		m.spawn(gate.host, deadline, func(q *proc) {
			f(q, gate, &try)
			answer.fire(nil, nil)
		})
		_, err := p.awaitUntil(answer, m.now+m.randomBetween(3*ms, 200*ms))
		if err == nil && try.state == done || err == nil && try.state == checked {
			*o = try
			return
		}
		if m.now > o.start+400*ms {
			return
		}
		p.sleep(m.randomBetween(0, 10*ms))
	}
}

// randomTimeout returns a random timeout for a client's statement.
func (m *Model) randomTimeout() Time {
	if m.chance(250) {
		return m.randomBetween(300*ms, 1000*ms)
	}
	return m.randomBetween(60*ms, 300*ms)
}

// Kinds of operations.
const (
	append1 = iota
	append2
	conditional
	wideAppend
	keyedAppend
	newestRead
	wideRead
	asOfRead
	readCommittedBlock
	repeatableReadBlock
	opKinds
)

// pickKind returns a random kind of operation, using the seed's weights.
func (m *Model) pickKind() int {
	sum := 0
	for _, w := range m.mix.ops {
		sum += w
	}
	n := m.rng.IntN(sum)
	for i, w := range m.mix.ops {
		if n -= w; n < 0 {
			return i
		}
	}
	return 0
}

// chooseOperation fills in a random operation and returns the function that executes it.
func (m *Model) chooseOperation(o *op, lengths map[string]int) func(q *proc, g *gateway, o *op) {
	switch m.pickKind() {
	case append1:
		o.kind, o.keys = "append", m.someKeys(1)
		return m.autocommitOp(-1)
	case append2:
		o.kind, o.keys = "append of one shard", m.keysOfShard()
		return m.autocommitOp(-1)
	case conditional:
		o.kind, o.keys = "conditional append", m.someKeys(1)
		expect := lengths[o.keys[0]]
		if m.chance(300) {
			expect = 0
		}
		return m.autocommitOp(expect)
	case wideAppend:
		o.kind, o.keys = "wide append", m.someKeys(2+m.rng.IntN(2))
		if m.chance(200) { // add a condition that may fail, like a unique-key entry
			return m.autocommitOp(lengths[o.keys[len(o.keys)-1]])
		}
		return m.autocommitOp(-1)
	case keyedAppend:
		o.kind, o.keys = "keyed append", m.someKeys(1+m.rng.IntN(2))
		o.key = m.newLane().nextStatement()
		return m.autocommitOp(-1)
	case newestRead:
		o.kind, o.keys = "newest read", m.keysOfShard()
		if m.chance(400) {
			o.keys = m.someKeys(1)
		}
		return m.readNewest
	case wideRead:
		o.kind, o.keys = "wide read", m.allKeys()
		return m.readAtFreshTimestamp
	case asOfRead:
		o.kind, o.keys = "read of the past or the future", m.allKeys()
		return m.asOf
	case readCommittedBlock:
		o.kind = "read committed"
		return m.transactionBlockOp(readCommitted)
	default:
		o.kind = "repeatable read"
		return m.transactionBlockOp(repeatableRead)
	}
}

// outcomeOf records the outcome that a response reports.
func (o *op) outcomeOf(rep *reply, err error) {
	switch err {
	case nil:
		o.state, o.ts = done, rep.commit
		if rep.id != 0 {
			o.id = rep.id
		}
	case errUnknown, errDeadline:
		o.state = unknown
	case errCheck:
		o.state = checked
	default:
		o.state = aborted
	}
}

func (m *Model) autocommitOp(expect int) func(q *proc, g *gateway, o *op) {
	return func(q *proc, g *gateway, o *op) {
		rep, t, err := g.autocommit(q, o.keys, expect, o.request, o.key)
		o.id = t.id
		o.outcomeOf(rep, err)
		if o.state == checked && rep != nil {
			o.reads = append(o.reads, seen{o.start, o.floor, 0, 0, true, rep.found})
		}
		if err == nil && rep.found != nil {
			o.reads = append(o.reads, seen{o.start, 0, 0, 0, true, rep.found})
		}
		m.trace("%s %v by %d: %v at %d", o.kind, o.keys, o.id, err, o.ts)
	}
}

func (m *Model) readNewest(q *proc, g *gateway, o *op) {
	view, err := g.begin(readCommitted).read(q, o.keys, 0)
	if err == nil {
		o.state = done
		o.reads = append(o.reads, seen{o.start, 0, 0, 0, false, view})
	}
	m.trace("%s of %v: %v %v", o.kind, o.keys, view, err)
}

func (m *Model) readAtFreshTimestamp(q *proc, g *gateway, o *op) {
	ts, err := g.oracle.fetch(q)
	if err != nil {
		return
	}
	m.reading[o] = ts
	view, err := g.begin(readCommitted).read(q, o.keys, ts)
	if err == nil {
		o.state, o.ts = done, ts
		o.reads = append(o.reads, seen{o.start, o.floor, ts, 0, false, view})
	}
	m.trace("%s at %d: %v %v", o.kind, ts, view, err)
}

func (m *Model) asOf(q *proc, g *gateway, o *op) {
	ts := max(m.issued, 1)
	if m.chance(500) {
		ts += uint64(m.rng.IntN(400))
	} else {
		ts -= min(ts-1, uint64(m.rng.IntN(2000)))
	}
	view, err := g.begin(readCommitted).read(q, o.keys, ts)
	if err == nil {
		o.state = done
		o.reads = append(o.reads, seen{o.start, 0, ts, 0, false, view})
	}
	m.trace("%s at %d: %v %v", o.kind, ts, view, err)
}

// transactionBlockOp returns an operation that runs a transaction block of a few statements.
func (m *Model) transactionBlockOp(l level) func(q *proc, g *gateway, o *op) {
	return func(q *proc, g *gateway, o *op) {
		t := g.begin(l)
		o.id = t.id
		if l == repeatableRead {
			ts, err := g.oracle.fetch(q)
			if err != nil {
				o.state = aborted
				return
			}
			t.snapshot, o.snapshot = ts, ts
			m.reading[o] = ts
		}
		var home []string // set if the transaction stays on one shard
		if x := m.mix.narrow; x > 0 && m.chance(x) {
			home = m.keysOfShard()
		}
		fail := func(err error) {
			o.state = aborted
			t.rollback()
			m.trace("%s %v by %d: %v", o.kind, o.keys, o.id, err)
		}
		for range 1 + m.rng.IntN(4) {
			if m.chance(400) {
				start, keys := m.now, m.keysOfShard()
				if l == repeatableRead {
					keys = m.allKeys()
				}
				view, err := t.read(q, keys, t.snapshot)
				if err != nil {
					fail(err)
					return
				}
				floor := uint64(0)
				if l == repeatableRead {
					start, floor = o.start, o.floor
				}
				o.reads = append(o.reads, seen{start, floor, t.snapshot, t.id, false, view})
				continue
			}
			keys := m.someKeys(1 + m.rng.IntN(2))
			if home != nil {
				i := m.rng.IntN(len(home))
				keys = home[i : i+1]
			}
			holds := m.chance(150)
			if !holds {
				for _, k := range keys {
					if !contains(o.keys, k) {
						o.keys = append(o.keys, k)
					}
				}
			}
			if _, err := t.write(q, keys, stmt{expect: -1, holds: holds}, m.chance(500)); err != nil {
				fail(err)
				return
			}
			q.sleep(m.randomBetween(0, 3*ms))
			if m.chance(60) {
				q.sleep(m.randomBetween(ms, 60*ms))
			}
		}
		if m.chance(120) {
			fail(nil)
			return
		}
		rep, err := t.commit(q, key{})
		o.outcomeOf(rep, err)
		if err == nil {
			o.id = t.id
		}
		m.trace("%s %v by %d: %v at %d", o.kind, o.keys, o.id, err, o.ts)
	}
}
