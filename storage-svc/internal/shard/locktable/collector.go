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

// This file detects deadlocks that span processes. Each process finds cycles within its own shards
// immediately. It also repeatedly reports the waits that have lasted for reportAfter to one
// designated process. The WaitCollector of that process searches all reports for cycles and
// responds with the victims. See docs/internals/decisions/006.
const (
	// reportAfter is how long a wait must last before it is reported to the WaitCollector.
	reportAfter = 50 * time.Millisecond
	// WaitsAgain is the interval between two reports of lock waits.
	WaitsAgain = 100 * time.Millisecond
	// reportTTL is how long a report stays valid if it is not repeated.
	reportTTL = time.Second
)

// Begun returns a channel that receives a value when a wait begins.
func (d *Detector) Begun() <-chan struct{} { return d.begun }

// Waits returns the waits of this process that have lasted long enough to be reported, and whether
// there are any others.
func (d *Detector) Waits(t time.Time) (waits []wire.LockWait, others bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, edges := range d.waits {
		if d.victims[id] != nil {
			continue
		}
		for _, e := range edges {
			if t.Sub(e.since) < reportAfter || len(waits) == wire.MaxWaits {
				others = true
				continue
			}
			w := wire.LockWait{Number: e.number, Txn: id, StartTime: e.waiter.StartTime, Session: e.waiter.Session}
			for _, on := range e.on[:min(len(e.on), wire.MaxWaitTargets)] {
				w.On = append(w.On, wire.LockTarget{Txn: on.ID, Holds: on.Holds})
			}
			waits = append(waits, w)
		}
	}
	return waits, others
}

// Refuse aborts the waits of this process that the WaitCollector has chosen as victims, unless they
// have already ended.
func (d *Detector) Refuse(victims wire.LockVictims) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id, edges := range d.waits {
		for _, e := range edges {
			if d.victims[id] == nil && slices.Contains(victims, e.number) {
				d.abortVictim(e)
			}
		}
	}
}

// WaitCollector collects the waits that processes report. It is safe for concurrent use.
type WaitCollector struct {
	mu      sync.Mutex
	reports map[string]waitReport // guarded by mu, by node
}

type waitReport struct {
	at    time.Time
	waits []wire.LockWait
}

// NewWaitCollector returns an empty WaitCollector.
func NewWaitCollector() *WaitCollector { return &WaitCollector{reports: map[string]waitReport{}} }

// Report replaces the waits of a process and returns those of them that must be aborted. The choice
// of victims does not depend on which process reports. Other processes learn of their victims when
// they next report.
func (b *WaitCollector) Report(m *wire.LockWaits, t time.Time) wire.LockVictims {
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
		if t.Sub(r.at) > reportTTL {
			delete(b.reports, node)
			continue
		}
		for _, w := range r.waits {
			e := &edge{waiter: &Wait{Identity: Identity{ID: w.Txn, StartTime: w.StartTime, Session: w.Session}}, number: w.Number}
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
			e := d.findCycleVictim(id)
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
