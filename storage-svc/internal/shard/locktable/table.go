// Package locktable holds the row locks of a shard's leader and detects deadlocks.
//
// A Table grants PostgreSQL's four row lock modes to Owners, and queues the requests that conflict.
// It reports every queued request to the process's Detector, which aborts the youngest transaction of
// each cycle. A WaitCollector finds the cycles that span processes.
//
// Locks exist only in memory. The shard decides when they are taken and released, and rebuilds those of
// prepared transactions after a change of leader.
package locktable

import (
	"slices"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
)

// Table holds the row locks of one shard. Callers must hold the mutex that was given to New.
type Table[T any] struct {
	mu       sync.Locker
	locks    map[string]*Lock[T]
	detector *Detector
	released func() error
}

// New returns an empty table. The table locks mu itself only to abort a deadlock victim. released
// returns the error for a request whose transaction is released while the request waits.
func New[T any](mu sync.Locker, d *Detector, released func() error) *Table[T] {
	return &Table[T]{mu: mu, locks: map[string]*Lock[T]{}, detector: d, released: released}
}

// Lock is the lock of one row, with its holders and its queue.
type Lock[T any] struct {
	key     string
	holders []Holder[T]
	queue   []*Waiter[T]
}

// Key returns the key of the locked row.
func (l *Lock[T]) Key() string { return l.key }

// Holder returns the hold of o on the lock, or nil.
func (l *Lock[T]) Holder(o *Owner[T]) *Holder[T] {
	for i := range l.holders {
		if h := &l.holders[i]; h.owner == o {
			return h
		}
	}
	return nil
}

// Waiter is a request in a lock's queue.
type Waiter[T any] struct {
	wait    Wait
	table   *Table[T]
	owner   *Owner[T]
	lock    *Lock[T]
	mode    plan.LockMode
	granted chan error
}

// Granted receives one value: nil when the lock is granted, or the reason why it never will be.
func (w *Waiter[T]) Granted() <-chan error { return w.granted }

// Abort fails the request of a deadlock victim, unless it was granted in the meantime.
func (w *Waiter[T]) Abort() {
	t := w.table
	t.mu.Lock()
	defer t.mu.Unlock()
	w.wait.fatal = true
	if t.Leave(w) {
		w.granted <- dberr.New(dberr.DeadlockDetected, "deadlock detected").
			WithDetail("The transaction waited for a row lock in a cycle with others, and is the youngest of them.")
	}
}

// modesConflict reports whether two row-level lock modes conflict, as specified in section 13.3.2 of the
// PostgreSQL manual.
func modesConflict(a, b plan.LockMode) bool {
	if a > b {
		a, b = b, a
	}
	switch b {
	case plan.ForUpdate:
		return true
	case plan.ForNoKeyUpdate:
		return a != plan.ForKeyShare
	}
	return false
}

// Held reports whether any transaction holds or waits for the lock.
func (t *Table[T]) Held(key []byte) bool { return t.locks[string(key)] != nil }

// Holders returns the holders of a lock. The slice is valid until the table next changes.
func (t *Table[T]) Holders(key []byte) []Holder[T] {
	if l := t.locks[string(key)]; l != nil {
		return l.holders
	}
	return nil
}

// Holder returns the hold of o on a lock, or nil.
func (t *Table[T]) Holder(o *Owner[T], key []byte) *Holder[T] {
	if l := t.locks[string(key)]; l != nil {
		return l.Holder(o)
	}
	return nil
}

// KeysUnder returns the locked keys that extend a prefix.
func (t *Table[T]) KeysUnder(prefix string) (keys [][]byte) {
	for key := range t.locks {
		if len(key) > len(prefix) && key[:len(prefix)] == prefix {
			keys = append(keys, []byte(key))
		}
	}
	return keys
}

// Acquire takes the lock unless another holder conflicts. As in PostgreSQL it ignores the queue: a
// reader that can share the lock with its holders passes a waiting writer.
func (t *Table[T]) Acquire(o *Owner[T], key []byte, mode plan.LockMode) bool {
	l := t.locks[string(key)]
	if l == nil {
		l = &Lock[T]{key: string(key)}
		t.locks[l.key] = l
	}
	own, free := l.canGrant(o, mode)
	if !free {
		return false
	}
	if own == nil || mode > own.mode {
		l.grant(o, own, mode)
		t.reportDirectWaiters(l)
	}
	return true
}

// canGrant reports whether no other holder conflicts with mode, and if so returns the hold of o, if any.
func (l *Lock[T]) canGrant(o *Owner[T], mode plan.LockMode) (own *Holder[T], free bool) {
	for i := range l.holders {
		if h := &l.holders[i]; h.owner == o {
			own = h
		} else if modesConflict(h.mode, mode) {
			return nil, false
		}
	}
	return own, true
}

// grant gives o the lock, or strengthens its existing hold own.
func (l *Lock[T]) grant(o *Owner[T], own *Holder[T], mode plan.LockMode) {
	if own != nil {
		own.strengthen(mode)
		return
	}
	if n := len(o.locks); n > 0 && !o.unordered {
		last := o.locks[n-1].Holder(o)
		o.unordered = last == nil || last.by > o.Current
	}
	l.holders = append(l.holders, Holder[T]{owner: o, mode: mode, by: o.Current})
	o.locks = append(o.locks, l)
	if mode == plan.ForKeyShare {
		o.KeyShares++
	}
}

// Enqueue makes o wait for a lock that Acquire has just refused. A holder that wants a stronger mode
// goes to the front. If the wait closes a cycle, the youngest transaction is aborted, which may be o.
func (t *Table[T]) Enqueue(o *Owner[T], key string, mode plan.LockMode) *Waiter[T] {
	l := t.locks[key]
	w := &Waiter[T]{table: t, owner: o, lock: l, mode: mode, granted: make(chan error, 1)}
	w.wait = Wait{Identity: o.Identity, Request: w}
	o.waits = w
	if l.Holder(o) != nil {
		l.queue = slices.Insert(l.queue, 0, w)
		t.reportWaiters(l)
		return w
	}
	l.queue = append(l.queue, w)
	t.watchOne(l, len(l.queue)-1)
	return w
}

// reportWaiters reports all waiters of a lock to the detector.
func (t *Table[T]) reportWaiters(l *Lock[T]) {
	for i := range l.queue {
		t.watchOne(l, i)
	}
}

// reportDirectWaiters reports the waiters that wait directly for the holders, after the holders have changed.
func (t *Table[T]) reportDirectWaiters(l *Lock[T]) {
	for i := range l.queue {
		if l.waitsForHolders(i) {
			t.watchOne(l, i)
		}
	}
}

// waitsForHolders reports whether waiter i needs edges to the holders, and not only to its predecessor.
// It does if it is the first, is compatible with its predecessor, or holds locks that may close a cycle.
func (l *Lock[T]) waitsForHolders(i int) bool {
	w := l.queue[i]
	return i == 0 || !modesConflict(w.mode, l.queue[i-1].mode) || len(w.owner.locks) > 0
}

// watchOne reports that waiter i waits for the conflicting holders and for its predecessor.
func (t *Table[T]) watchOne(l *Lock[T], i int) {
	w := l.queue[i]
	var on []Target
	if l.waitsForHolders(i) {
		for _, h := range l.holders {
			if h.owner != w.owner && modesConflict(h.mode, w.mode) {
				on = append(on, Target{h.owner.ID, true})
			}
		}
	}
	if i > 0 {
		on = append(on, Target{l.queue[i-1].owner.ID, false})
	}
	t.detector.Watch(&w.wait, on)
}

// Leave removes a waiter from its queue. It returns false if the request was already granted or failed.
func (t *Table[T]) Leave(w *Waiter[T]) bool {
	i := slices.Index(w.lock.queue, w)
	if i < 0 {
		return false
	}
	w.lock.queue = slices.Delete(w.lock.queue, i, i+1)
	t.detector.Done(&w.wait)
	t.grantQueue(w.lock)
	t.reportWaiters(w.lock) // The waiters after w have a new predecessor.
	return true
}

// Unlock undoes what the statements after o.Statements did to a lock: the running statement, and those
// that were rolled back.
func (t *Table[T]) Unlock(o *Owner[T], key []byte) {
	l := t.locks[string(key)]
	if l == nil {
		return
	}
	if h := l.Holder(o); h != nil && !h.rollbackTo(o.Statements) {
		l.removeHolder(o)
		o.removeLock(l)
	}
	t.grantQueue(l)
}

func (l *Lock[T]) removeHolder(o *Owner[T]) {
	l.holders = slices.DeleteFunc(l.holders, func(h Holder[T]) bool { return h.owner == o })
}

// Release releases all locks of o. It also fails a waiting request of o, because nothing would release
// that lock later.
func (t *Table[T]) Release(o *Owner[T]) {
	if w := o.waits; w != nil {
		w.wait.fatal = true
		if t.Leave(w) {
			w.granted <- t.released()
		}
	}
	for _, l := range o.locks {
		l.removeHolder(o)
		t.grantQueue(l)
	}
	o.locks = nil
}

// grantQueue grants the lock to the waiters at the front of its queue, and deletes an unused lock.
func (t *Table[T]) grantQueue(l *Lock[T]) {
	for len(l.queue) > 0 {
		w := l.queue[0]
		own, free := l.canGrant(w.owner, w.mode)
		if !free {
			break
		}
		l.queue = l.queue[1:]
		l.grant(w.owner, own, w.mode)
		t.detector.Done(&w.wait)
		w.granted <- nil
	}
	if len(l.holders) == 0 && len(l.queue) == 0 {
		if t.locks[l.key] == l { // After Reset the key may belong to a newer lock.
			delete(t.locks, l.key)
		}
		return
	}
	t.reportDirectWaiters(l)
}

// Reset fails every waiting request with err and forgets all locks, at the end of a leader epoch. It
// empties the old locks, so that a later Release by one of their holders has no effect.
func (t *Table[T]) Reset(err error) {
	for _, l := range t.locks {
		for _, w := range l.queue {
			w.wait.fatal = true
			t.detector.Done(&w.wait)
			w.granted <- err
		}
		for _, h := range l.holders {
			h.owner.locks = nil
		}
		l.queue, l.holders = nil, nil
	}
	t.locks = map[string]*Lock[T]{}
}

// Shed removes from memory the locks of o that no other transaction holds or waits for, and for which
// stored returns true. The caller has recorded those locks elsewhere, and puts them back with Restore.
func (t *Table[T]) Shed(o *Owner[T], stored func(key string, h *Holder[T]) bool) {
	o.locks = slices.DeleteFunc(o.locks, func(l *Lock[T]) bool {
		if !t.isUncontended(l) || !stored(l.key, &l.holders[0]) {
			return false
		}
		delete(t.locks, l.key)
		return true
	})
}

// Restore puts back a lock that a statement of o took and that Shed removed. It returns the lock if the
// table had none for that key.
func (t *Table[T]) Restore(o *Owner[T], key []byte, mode plan.LockMode, statement uint32) (created *Lock[T]) {
	l := t.locks[string(key)]
	if l == nil {
		l = &Lock[T]{key: string(key)}
		t.locks[l.key], created = l, l
	}
	o.unordered = true
	switch h := l.Holder(o); {
	case h == nil:
		l.holders = append(l.holders, Holder[T]{owner: o, mode: mode, by: statement})
		o.locks = append(o.locks, l)
	case h.mode < mode:
		*h = Holder[T]{owner: o, mode: mode, by: min(h.by, statement)}
	default:
		return nil
	}
	t.reportDirectWaiters(l)
	return created
}

// ShedRestored removes a lock that Restore created, unless another transaction now holds or wants it.
func (t *Table[T]) ShedRestored(l *Lock[T]) {
	if t.isUncontended(l) {
		l.holders[0].owner.removeLock(l)
		delete(t.locks, l.key)
	}
}

// isUncontended reports whether a lock is in the table, with one holder and no waiters.
func (t *Table[T]) isUncontended(l *Lock[T]) bool {
	return len(l.queue) == 0 && len(l.holders) == 1 && t.locks[l.key] == l
}
