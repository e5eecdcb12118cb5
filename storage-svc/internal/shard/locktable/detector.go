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
	// waits has, for each waiting transaction, its waits: one a shard at most.
	waits map[plan.TxnID][]*edge
	// sessions has the transaction that a session waits in, by SessionTarget.
	sessions map[plan.TxnID]plan.TxnID
	// victims has the waits that are being refused, by transaction. A victim is in
	// no cycle any more: its transaction ends, whatever else it waits for.
	victims map[plan.TxnID]*Wait
	numbers uint64        // given to waits so far
	begun   chan struct{} // gets a token when a wait begins
	// refusing are the refusals under way. They begin under mu.
	refusing sync.WaitGroup
}

// edge is one wait.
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
		return // no new cycle: with many waiters most of them are as they were
	}
	e.on = on
	d.search(id)
}

// SessionTarget returns an ID that stands for whichever transaction a session waits in.
func SessionTarget(session uint64) (id plan.TxnID) {
	binary.BigEndian.PutUint64(id[8:], session)
	return id
}

// add notes a new wait. Caller holds d.mu.
func (d *Detector) add(e *edge) {
	tx := e.waiter
	if d.waits[tx.ID] = append(d.waits[tx.ID], e); tx.Session != 0 {
		d.sessions[SessionTarget(tx.Session)] = tx.ID
	}
}

// search finds victims until id is in no cycle. Caller holds d.mu.
func (d *Detector) search(id plan.TxnID) {
	for d.victims[id] == nil {
		e := d.cycle(id)
		if e == nil {
			return
		}
		d.refuse(e)
	}
}

// refuse makes a wait's transaction a victim. Caller holds d.mu.
func (d *Detector) refuse(e *edge) {
	d.victims[e.waiter.ID] = e.waiter
	d.refusing.Go(e.waiter.Request.Abort) // its shard's mutex may not be ours
}

// Close waits for the refusals under way. The shards are closed: nobody waits for a
// lock any more.
func (d *Detector) Close() { d.refusing.Wait() }

// Done forgets a wait. A victim may get the lock before it is refused: then its
// transaction goes on, and what that still waits for counts again.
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
		d.search(id)
	}
}

// cycle looks for a cycle through start and returns a wait of its youngest
// member; nil without a cycle. Who only stands in a queue, and holds nothing that
// others in the cycle want, is passed over: without him the cycle would be there
// as well. Caller holds d.mu.
func (d *Detector) cycle(start plan.TxnID) *edge {
	type step struct {
		e     *edge
		wants bool // somebody in the cycle waits for a lock that e's waiter holds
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
		if youngest == nil || a.Born > youngest.waiter.Born ||
			a.Born == youngest.waiter.Born && string(a.ID[:]) > string(youngest.waiter.ID[:]) {
			youngest = s.e
		}
	}
	return youngest
}
