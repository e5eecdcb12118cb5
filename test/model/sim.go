package model

import (
	"fmt"
	"iter"
	"math/rand/v2"
)

// Time is virtual time in microseconds. The model runs ten times as fast as the protocol, so a real
// timeout of 1 s is 100 ms here.
type Time = int64

const (
	us Time = 1
	ms Time = 1000 * us
)

// event is a scheduled action. Events with the same time run in the order in which they were
// scheduled.
type event struct {
	at  Time
	seq uint64
	run func()
}

// sim is the discrete-event simulator: a heap of events and one source of randomness.
type sim struct {
	now    Time
	seq    uint64
	events []event
	rng    *rand.Rand
	procs  map[*proc]struct{}
	steps  int
	// keep enables the trace, which most simulations do not need.
	keep     bool
	lines    []string
	violated error
}

func newSim(seed uint64) *sim {
	return &sim{rng: rand.New(rand.NewPCG(seed, 0x6d6f64656c)), procs: map[*proc]struct{}{}}
}

// scheduleAt schedules an event.
func (m *sim) scheduleAt(t Time, run func()) {
	m.seq++
	m.events = append(m.events, event{max(t, m.now), m.seq, run})
	h := m.events
	for i := len(h) - 1; i > 0; {
		up := (i - 1) / 2
		if !h[i].before(&h[up]) {
			break
		}
		h[i], h[up] = h[up], h[i]
		i = up
	}
}

func (e *event) before(o *event) bool { return e.at < o.at || e.at == o.at && e.seq < o.seq }

// runNextEvent runs the earliest event. It returns false if no event is due by until, or if an invariant
// has been violated.
func (m *sim) runNextEvent(until Time) bool {
	h := m.events
	if m.violated != nil || len(h) == 0 || h[0].at > until {
		return false
	}
	first := h[0]
	n := len(h) - 1
	h[0], h[n] = h[n], event{}
	h = h[:n]
	m.events = h
	for i := 0; ; {
		least := i
		for c := 2*i + 1; c <= 2*i+2 && c < n; c++ {
			if h[c].before(&h[least]) {
				least = c
			}
		}
		if least == i {
			break
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
	m.now = first.at
	m.steps++
	first.run()
	return true
}

// stop ends all threads, so that the simulation leaks nothing.
func (m *sim) stop() {
	for p := range m.procs {
		p.stop()
	}
	m.procs, m.events = nil, nil
}

// chance returns true with a probability of n per 1000.
func (m *sim) chance(n int) bool { return m.rng.IntN(1000) < n }

// randomBetween returns a time in [a, b].
func (m *sim) randomBetween(a, b Time) Time { return a + m.rng.Int64N(b-a+1) }

func (m *sim) trace(format string, args ...any) {
	if m.keep {
		m.lines = append(m.lines, fmt.Sprintf("%9.3f ms  ", float64(m.now)/1000)+fmt.Sprintf(format, args...))
	}
}

// recordViolation records the first invariant violation.
func (m *sim) recordViolation(format string, args ...any) {
	if m.violated == nil {
		m.violated = fmt.Errorf(format, args...)
		m.trace("VIOLATION: %v", m.violated)
	}
}

// host is a process that can crash and pause. A crash kills all of its threads.
type host struct {
	name   string
	up     bool
	gen    int
	paused Time // nothing runs until this time
	hints  map[int]hint
}

// proc is a thread of a host, implemented as a coroutine. Only one thread runs at a time, until its
// next wait.
type proc struct {
	m        *sim
	host     *host
	gen      int
	deadline Time // the deadline of the request that it serves
	resume   func() (struct{}, bool)
	stop     func()
	yield    func(struct{}) bool
	token    uint64 // identifies the current wait, so that stale wake-ups are ignored
	over     bool
}

type killed struct{}

// spawn starts a thread.
func (m *sim) spawn(h *host, deadline Time, f func(p *proc)) {
	if !h.up {
		return
	}
	p := &proc{m: m, host: h, gen: h.gen, deadline: deadline}
	p.resume, p.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil {
				if _, ok := r.(killed); !ok {
					panic(r)
				}
			}
		}()
		p.yield = yield
		f(p)
	})
	m.procs[p] = struct{}{}
	m.scheduleAt(m.now, func() { p.step(0) })
}

func (p *proc) step(token uint64) {
	switch {
	case p.over || p.token != token:
		return
	case p.host.gen != p.gen:
		p.over = true
		delete(p.m.procs, p)
		p.stop()
		return
	case p.host.paused > p.m.now:
		p.m.scheduleAt(p.host.paused, func() { p.step(token) })
		return
	}
	p.token++
	if _, more := p.resume(); !more {
		p.over = true
		delete(p.m.procs, p)
	}
}

// block yields until the thread is woken.
func (p *proc) block() {
	if !p.yield(struct{}{}) {
		panic(killed{})
	}
}

func (p *proc) sleep(d Time) {
	token := p.token
	p.m.scheduleAt(p.m.now+d, func() { p.step(token) })
	p.block()
}

// signal is fired once, with a value or an error.
type signal struct {
	fired   bool
	val     any
	err     error
	waiters []func()
}

func (s *signal) fire(val any, err error) {
	if s.fired {
		return
	}
	s.fired, s.val, s.err = true, val, err
	for _, w := range s.waiters {
		w()
	}
	s.waiters = nil
}

// await waits for a signal until the thread's deadline.
func (p *proc) await(s *signal) (any, error) { return p.awaitUntil(s, p.deadline) }

func (p *proc) awaitUntil(s *signal, deadline Time) (any, error) {
	if !s.fired {
		token := p.token
		wake := func() { p.step(token) }
		s.waiters = append(s.waiters, func() { p.m.scheduleAt(p.m.now, wake) })
		p.m.scheduleAt(deadline, wake)
		p.block()
	}
	if !s.fired {
		return nil, errDeadline
	}
	return s.val, s.err
}
