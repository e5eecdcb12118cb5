package locktable

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// Deadlocks over several processes. A process finds cycles among the waits in its
// own shards at once. What has waited for waitTells it also tells, again and again,
// to one process, whose Board looks for cycles in what all have told, and answers
// with those that must give way. See docs/internals/decisions/006.
const (
	// waitTells is how long a wait lasts before other processes are told of it.
	waitTells = 50 * time.Millisecond
	// WaitsAgain is the pause between two reports.
	WaitsAgain = 100 * time.Millisecond
	// boardKeeps is how long a report holds that is not repeated.
	boardKeeps = time.Second
)

// Begun gets a token when a wait has begun.
func (d *Detector) Begun() <-chan struct{} { return d.begun }

// Waits returns the waits of this process that have lasted long enough to be told,
// and whether there are any others.
func (d *Detector) Waits(t time.Time) (waits []wire.LockWait, others bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, edges := range d.waits {
		if d.victims[id] != nil {
			continue
		}
		for _, e := range edges {
			if t.Sub(e.since) < waitTells || len(waits) == wire.MaxWaits {
				others = true
				continue
			}
			w := wire.LockWait{Number: e.number, Txn: id, Born: e.waiter.Born, Session: e.waiter.Session}
			for _, on := range e.on[:min(len(e.on), wire.MaxWaitTargets)] {
				w.On = append(w.On, wire.LockTarget{Txn: on.ID, Holds: on.Holds})
			}
			waits = append(waits, w)
		}
	}
	return waits, others
}

// Refuse ends waits of this process that are part of a deadlock, as far as they
// still last.
func (d *Detector) Refuse(victims wire.LockVictims) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, edges := range d.waits {
		for _, e := range edges {
			if d.victims[id] == nil && slices.Contains(victims, e.number) {
				d.refuse(e)
			}
		}
	}
}

// Board has what processes tell of their waits. It is safe for concurrent use.
type Board struct {
	mu      sync.Mutex
	reports map[string]waitReport // guarded by mu, by node
}

type waitReport struct {
	at    time.Time
	waits []wire.LockWait
}

// NewBoard returns a Board that knows of nothing.
func NewBoard() *Board { return &Board{reports: map[string]waitReport{}} }

// Report takes the waits of a process, in place of those that it told before, and
// returns those that must give way. Whoever asks, the victims are the same: those
// of other processes are told when they ask.
func (b *Board) Report(m *wire.LockWaits, t time.Time) wire.LockVictims {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(m.Waits) == 0 {
		delete(b.reports, m.Node)
		return nil
	}
	b.reports[m.Node] = waitReport{t, m.Waits}
	d := NewDetector()
	own := map[*Wait]bool{}
	for node, r := range b.reports {
		if t.Sub(r.at) > boardKeeps {
			delete(b.reports, node)
			continue
		}
		for _, w := range r.waits {
			e := &edge{waiter: &Wait{Identity: Identity{ID: w.Txn, Born: w.Born, Session: w.Session}}, number: w.Number}
			for _, on := range w.On {
				e.on = append(e.on, Target{on.Txn, on.Holds})
			}
			own[e.waiter] = node == m.Node
			d.add(e)
		}
	}
	var ids []plan.TxnID
	for id, edges := range d.waits {
		ids = append(ids, id)
		slices.SortFunc(edges, func(a, b *edge) int { return cmp.Compare(a.number, b.number) })
	}
	slices.SortFunc(ids, func(a, b plan.TxnID) int { return bytes.Compare(a[:], b[:]) })
	var victims wire.LockVictims
	for _, id := range ids {
		for d.victims[id] == nil {
			e := d.cycle(id)
			if e == nil {
				break
			}
			d.victims[e.waiter.ID] = e.waiter
			if own[e.waiter] {
				victims = append(victims, e.number)
			}
		}
	}
	return victims
}
