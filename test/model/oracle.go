package model

// membership models the metadata group: its leader and the persisted upper bound on timestamps.
type membership struct {
	m      *Model
	reps   []*oracle
	term   uint64
	leader int
	bound  uint64
	outage Time // no oracle responds until this time
}

// oracle models one member's oracle.Oracle. It issues timestamps while it believes that it is the
// leader.
type oracle struct {
	g     *membership
	host  *host
	skew  Time // clock skew
	leads bool
	heard uint64 // the term that it believes is current

	term, next, bound uint64
	raising           *signal
}

const boundWindow = 60 * ms

// clockTimestamp returns the member's clock as a timestamp, like tso.FromTime.
func (o *oracle) clockTimestamp() uint64 { return o.g.m.inTime(o.g.m.now + o.skew) }

// inTime converts a duration to the amount by which the clock advances timestamps.
func (m *Model) inTime(d Time) uint64 { return uint64(max(0, d)/m.tick) * m.step }

func (g *membership) elect(i int) {
	old := g.reps[g.leader]
	g.term++
	g.leader = i
	term, now := g.term, g.reps[i]
	g.m.trace("oracle %d leads term %d", i, term)
	if old != now {
		d := g.m.randomBetween(0, 20*ms)
		if g.m.chance(g.m.mix.blind) {
			d = g.m.randomBetween(0, 400*ms)
		}
		gen := old.host.gen
		g.m.scheduleAt(g.m.now+d, func() {
			if old.host.gen == gen && old.heard < term {
				old.leads, old.heard = false, term
			}
		})
	}
	gen := now.host.gen
	g.m.scheduleAt(g.m.now+g.m.randomBetween(0, 5*ms), func() {
		if now.host.gen == gen && now.heard < term {
			now.leads, now.heard = true, term
		}
	})
}

// fetch confirms leadership and then allocates n timestamps. It mirrors Oracle.Fetch.
func (o *oracle) fetch(p *proc, n uint64) (uint64, error) {
	m := o.g.m
	for {
		if !o.leads || m.now < o.g.outage {
			return 0, errNotLeader
		}
		term := o.heard
		if m.broken != FetchUnconfirmed {
			p.sleep(m.randomBetween(0, 150*us))
			led := o.g.reps[o.g.leader] == o && o.g.term == term && o.host.up
			p.sleep(m.randomBetween(0, 150*us))
			if !led || !o.leads || o.heard != term {
				return 0, errNotLeader
			}
		}
		first, again, err := o.allocate(p, term, n*m.step)
		if err != nil || !again {
			return first, err
		}
	}
}

// allocate allocates a range of timestamps below the persisted bound, raising the bound if necessary.
func (o *oracle) allocate(p *proc, term, size uint64) (first uint64, again bool, err error) {
	m := o.g.m
	for {
		if term < o.term {
			return 0, true, nil
		}
		if term > o.term {
			o.term, o.next, o.bound = term, o.g.bound, o.g.bound
			if m.broken == OracleStartsAtClock {
				o.next = 0
			}
		}
		first = max(o.next, o.clockTimestamp())
		if first+size <= o.bound || m.broken == OracleAboveBound {
			o.next = first + size
			return first, false, nil
		}
		if o.raising == nil {
			o.raiseBound(first + size)
		}
		if _, err := p.awaitUntil(o.raising, m.now+100*ms); err != nil {
			return 0, false, err
		}
	}
}

// raiseBound persists a higher bound through the metadata group's log.
func (o *oracle) raiseBound(from uint64) {
	g, m := o.g, o.g.m
	done := &signal{}
	o.raising = done
	term, bound, gen := o.term, max(from, o.clockTimestamp())+m.inTime(boundWindow), o.host.gen
	m.scheduleAt(m.now+m.randomBetween(100*us, 800*us), func() {
		err := errNotLeader
		if g.reps[g.leader] == o && g.term == term && o.host.gen == gen {
			g.bound = max(g.bound, bound)
			err = nil
			if o.term == term {
				o.bound = max(o.bound, bound)
			}
		}
		if o.raising == done {
			o.raising = nil
		}
		done.fire(nil, err)
	})
}

// oracleClient models a process's tso.Client. It has one fetch in flight at a time, which serves
// all callers that arrived before the fetch was sent.
type oracleClient struct {
	m       *Model
	host    *host
	waiting []*signal
	busy    bool
	stale   uint64 // for FetchBeforeRequest
}

// fetch returns a fresh timestamp. It mirrors tso.Client.Fetch.
func (c *oracleClient) fetch(p *proc) (uint64, error) {
	if c.m.broken == FetchBeforeRequest && c.stale != 0 && c.m.chance(300) {
		return c.stale, nil
	}
	s := &signal{}
	c.waiting = append(c.waiting, s)
	if !c.busy {
		c.busy = true
		c.m.spawn(c.host, 1<<60, c.run)
	}
	v, err := p.await(s)
	if err != nil {
		return 0, err
	}
	return v.(uint64), nil
}

func (c *oracleClient) run(p *proc) {
	for len(c.waiting) > 0 {
		round := c.waiting
		c.waiting = nil
		first, err := c.requestTimestamps(p, uint64(len(round)))
		for i, s := range round {
			s.fire(first+uint64(i)*c.m.step, err)
		}
		if err == nil {
			c.stale = first
		}
	}
	c.busy = false
}

// requestTimestamps requests n timestamps from the presumed oracle leader, with retries.
func (c *oracleClient) requestTimestamps(p *proc, n uint64) (uint64, error) {
	g := c.m.meta
	var err error
	for range 20 {
		i := g.leader
		if !c.m.calm && c.m.chance(c.m.mix.astray) {
			i = c.m.rng.IntN(len(g.reps))
		}
		o := g.reps[i]
		var v any
		v, err = c.m.call(p, o.host, false, func(q *proc) (any, error) { return o.fetch(q, n) })
		if err == nil {
			c.m.issued = max(c.m.issued, v.(uint64)+(n-1)*c.m.step)
			return v.(uint64), nil
		}
		p.sleep(c.m.randomBetween(ms, 5*ms))
	}
	return 0, err
}
