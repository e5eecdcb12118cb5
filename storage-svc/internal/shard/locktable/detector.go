package locktable

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/schema/plan"
)

// Detector finds deadlocks among the transactions that wait in the shards of one
// process. It is safe for concurrent use, under the mutex of any Table.
type Detector struct {
	mu sync.Mutex
	// waits holds the waits of each waiting transaction, at most one per shard.
	waits map[plan.TxnID][]*edge
	// sessions maps a SessionTarget to the transaction in which that session is waiting.
	sessions map[plan.TxnID]plan.TxnID
	// victims holds the waits that are being aborted, by transaction. A victim is no longer part of
	// any cycle, because its transaction ends regardless of its other waits.
	victims map[plan.TxnID]*Wait
	numbers uint64        // the last number assigned to a wait
	begun   chan struct{} // receives a value when a wait begins
	// refusing counts the running calls of Abort. They are started under mu.
	refusing sync.WaitGroup
}

// edge is one wait in the wait-for graph.
type edge struct {
	waiter *Wait
	on     []Target
	number uint64
	since  time.Time
}

// Wait is a transaction's wait for a row lock, or for any other lock that takes part in deadlock detection.
type Wait struct {
	Identity
	// Request is aborted if the transaction is chosen as a victim.
	Request interface {
		// Abort is called in a goroutine of its own, and may find that the wait has already ended.
		Abort()
	}
	fatal bool // The transaction ends with this wait.
}

// Target is a transaction that another one waits for. It either holds the lock, or is only earlier in
// the queue.
type Target struct {
	ID    plan.TxnID
	Holds bool
}

// NewDetector returns a Detector without waits.
func NewDetector() *Detector {
	return &Detector{
		waits: map[plan.TxnID][]*edge{}, victims: map[plan.TxnID]*Wait{}, begun: make(chan struct{}, 1),
		sessions: map[plan.TxnID]plan.TxnID{},
	}
}

// Watch records the transactions that w now waits for, replacing the earlier ones. It aborts the
// youngest transaction of every cycle that this closes.
func (d *Detector) Watch(w *Wait, on []Target) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := w.ID
	var e *edge
	for _, have := range d.waits[id] {
		if have.waiter == w {
			e = have
		}
	}
	switch {
	case e == nil:
		d.numbers++
		e = &edge{waiter: w, number: d.numbers, since: clock.Now()}
		select {
		case d.begun <- struct{}{}:
		default:
		}
		d.add(e)
	case slices.Equal(e.on, on):
		return // There is no new cycle. This is the common case in a long queue.
	}
	e.on = on
	d.breakCycles(id)
}

// SessionTarget returns an ID that stands for whichever transaction a session waits in.
func SessionTarget(session uint64) (id plan.TxnID) {
	binary.BigEndian.PutUint64(id[8:], session)
	return id
}

// add records a new wait. Caller holds d.mu.
func (d *Detector) add(e *edge) {
	tx := e.waiter
	if d.waits[tx.ID] = append(d.waits[tx.ID], e); tx.Session != 0 {
		d.sessions[SessionTarget(tx.Session)] = tx.ID
	}
}

// breakCycles aborts victims until id is not part of any cycle. Caller holds d.mu.
func (d *Detector) breakCycles(id plan.TxnID) {
	for d.victims[id] == nil {
		e := d.findCycleVictim(id)
		if e == nil {
			return
		}
		d.abortVictim(e)
	}
}

// abortVictim marks the waiting transaction of e as a deadlock victim. Caller holds d.mu.
func (d *Detector) abortVictim(e *edge) {
	d.victims[e.waiter.ID] = e.waiter
	d.refusing.Go(e.waiter.Request.Abort) // Abort locks a shard's mutex, which may not be the caller's.
}

// Close waits for the running aborts. The shards must already be closed, so that no request is
// waiting for a lock.
func (d *Detector) Close() { d.refusing.Wait() }

// Done removes a wait. A victim may be granted its lock before it is aborted. Its transaction then
// continues, and its other waits count again.
func (d *Detector) Done(w *Wait) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := w.ID
	edges := slices.DeleteFunc(d.waits[id], func(e *edge) bool { return e.waiter == w })
	spared := d.victims[id] == w && !w.fatal
	if spared || len(edges) == 0 {
		delete(d.victims, id)
	}
	if len(edges) == 0 {
		delete(d.waits, id)
		if s := SessionTarget(w.Session); d.sessions[s] == id {
			delete(d.sessions, s)
		}
		return
	}
	d.waits[id] = edges
	if spared {
		d.breakCycles(id)
	}
}

// findCycleVictim looks for a cycle through start and returns a wait of its youngest member, or nil if there
// is no cycle. It skips members that only wait in a queue and hold no lock that the others want,
// because aborting them would not break the cycle. Caller holds d.mu.
func (d *Detector) findCycleVictim(start plan.TxnID) *edge {
	type step struct {
		e     *edge
		wants bool // A member of the cycle waits for a lock that e's waiter holds.
	}
	seen := map[plan.TxnID]bool{}
	var path []step
	var visit func(id plan.TxnID, wants bool) bool
	visit = func(id plan.TxnID, wants bool) bool {
		for _, e := range d.waits[id] {
			path = append(path, step{e, wants})
			for _, next := range e.on {
				if in, ok := d.sessions[next.ID]; ok {
					next.ID = in
				}
				if next.ID == start {
					path[0].wants = path[0].wants || next.Holds
					return true
				}
				if !seen[next.ID] && d.victims[next.ID] == nil {
					seen[next.ID] = true
					if visit(next.ID, next.Holds) {
						return true
					}
				}
			}
			path = path[:len(path)-1]
		}
		return false
	}
	if !visit(start, false) {
		return nil
	}
	var youngest *edge
	for _, s := range path {
		if !s.wants {
			continue
		}
		a := s.e.waiter
		if youngest == nil || a.StartTime > youngest.waiter.StartTime ||
			a.StartTime == youngest.waiter.StartTime && string(a.ID[:]) > string(youngest.waiter.ID[:]) {
			youngest = s.e
		}
	}
	return youngest
}
