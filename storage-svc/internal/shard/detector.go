package shard

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
)

// Detector finds deadlocks among the transactions that wait in the shards of one
// process. It is safe for concurrent use, under any Shard.mu.
type Detector struct {
	mu sync.Mutex
	// waits has, for each waiting transaction, its waits: one a shard at most.
	waits map[plan.TxnID][]*edge
	// sessions has the transaction that a session waits in, by anyOf.
	sessions map[plan.TxnID]plan.TxnID
	// victims has the waits that are being refused, by transaction. A victim is in
	// no cycle any more: its transaction ends, whatever else it waits for.
	victims map[plan.TxnID]*waiter
	numbers uint64        // given to waits so far
	begun   chan struct{} // gets a token when a wait begins
	// refusing are the refusals under way. They begin under mu.
	refusing sync.WaitGroup
}

// edge is one wait.
type edge struct {
	waiter *waiter
	on     []target
	number uint64
	since  time.Time
}

// target is whom a wait is for: one who holds the lock, or only stands before it
// in the queue.
type target struct {
	id    plan.TxnID
	holds bool
}

// NewDetector returns a Detector without waits.
func NewDetector() *Detector {
	return &Detector{
		waits: map[plan.TxnID][]*edge{}, victims: map[plan.TxnID]*waiter{}, begun: make(chan struct{}, 1),
		sessions: map[plan.TxnID]plan.TxnID{},
	}
}

// wait notes whom w waits for now, in place of what was noted before. Of every
// cycle that this closes the youngest transaction is refused its lock.
func (d *Detector) wait(w *waiter, on []target) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := w.tx.id
	var e *edge
	for _, have := range d.waits[id] {
		if have.waiter == w {
			e = have
		}
	}
	switch {
	case e == nil:
		d.numbers++
		e = &edge{waiter: w, number: d.numbers, since: now()}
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

// anyOf stands for whichever transaction a session waits in.
func anyOf(session uint64) (id plan.TxnID) {
	binary.BigEndian.PutUint64(id[8:], session)
	return id
}

// add notes a new wait. Caller holds d.mu.
func (d *Detector) add(e *edge) {
	tx := e.waiter.tx
	if d.waits[tx.id] = append(d.waits[tx.id], e); tx.session != 0 {
		d.sessions[anyOf(tx.session)] = tx.id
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
	d.victims[e.waiter.tx.id] = e.waiter
	d.refusing.Go(func() { e.waiter.tx.shard.refuse(e.waiter) }) // its shard's mutex may not be ours
}

// Close waits for the refusals under way. The shards are closed: nobody waits for a
// lock any more.
func (d *Detector) Close() { d.refusing.Wait() }

// done forgets a wait. A victim may get the lock before it is refused: then its
// transaction goes on, and what that still waits for counts again.
func (d *Detector) done(w *waiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := w.tx.id
	edges := slices.DeleteFunc(d.waits[id], func(e *edge) bool { return e.waiter == w })
	spared := d.victims[id] == w && !w.over
	if spared || len(edges) == 0 {
		delete(d.victims, id)
	}
	if len(edges) == 0 {
		delete(d.waits, id)
		if s := anyOf(w.tx.session); d.sessions[s] == id {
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
				if in, ok := d.sessions[next.id]; ok {
					next.id = in
				}
				if next.id == start {
					path[0].wants = path[0].wants || next.holds
					return true
				}
				if !seen[next.id] && d.victims[next.id] == nil {
					seen[next.id] = true
					if visit(next.id, next.holds) {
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
		a := s.e.waiter.tx
		if youngest == nil || a.born > youngest.waiter.tx.born ||
			a.born == youngest.waiter.tx.born && string(a.id[:]) > string(youngest.waiter.tx.id[:]) {
			youngest = s.e
		}
	}
	return youngest
}

func errDeadlock() error {
	return dberr.New(dberr.DeadlockDetected, "deadlock detected").
		WithDetail("The transaction waited for a row lock in a cycle with others, and is the youngest of them.")
}
