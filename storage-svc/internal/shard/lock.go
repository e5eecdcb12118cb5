package shard

import (
	"errors"
	"slices"

	"nodedb.internal/services/schema/plan"
)

// lockTable holds the row locks of a shard. All of it is guarded by Shard.mu.
type lockTable struct {
	m        map[string]*rowLock
	detector *Detector
}

// rowLock is one row's: who has it, and who waits, in order.
type rowLock struct {
	key     string
	holders []holder
	queue   []*waiter
}

type holder struct {
	tx   *txn
	mode plan.LockMode
	by   uint32 // the statement that took it
	// weaker are the modes that it had before, each with the statement that made it
	// stronger.
	weaker []strength
}

// strength is a mode and the statement that it came or went with.
type strength struct {
	mode plan.LockMode
	by   uint32
}

// strengthen gives the holder a mode that is not weaker than his.
func (h *holder) strengthen(mode plan.LockMode) {
	if mode > h.mode && h.last() != h.tx.current {
		h.weaker = append(h.weaker, strength{h.mode, h.tx.current})
	}
	h.mode = max(h.mode, mode)
}

// had notes a mode that the holder had before all others, and the statement that it came
// with.
func (h *holder) had(mode plan.LockMode, by uint32) {
	h.weaker = slices.Insert(h.weaker, 0, strength{mode, h.by})
	h.by = by
}

// at returns the mode that the holder had after a statement.
func (h *holder) at(statement uint32) plan.LockMode {
	for _, w := range h.weaker {
		if w.by > statement {
			return w.mode
		}
	}
	return h.mode
}

// last returns the statement that the holder has his mode from.
func (h *holder) last() uint32 {
	if n := len(h.weaker); n > 0 {
		return h.weaker[n-1].by
	}
	return h.by
}

// weaken takes back what the statements behind the ones that count did to the lock,
// and reports whether the holder still has it. Statements are counted from 1.
func (h *holder) weaken(statements uint32) bool {
	for n := len(h.weaker); n > 0 && h.weaker[n-1].by > statements; n-- {
		h.mode, h.weaker = h.weaker[n-1].mode, h.weaker[:n-1]
	}
	return h.by > 0 && h.by <= statements
}

// waiter is a request in a lock's queue. granted gets one value: nil when the
// lock is there, or why it never will be.
type waiter struct {
	tx      *txn
	lock    *rowLock
	mode    plan.LockMode
	granted chan error
	over    bool   // the transaction ends with this wait
	claim   *claim // in place of lock and granted, where it waits at the keeper
}

// conflict is PostgreSQL's table of row-level locks (section 13.3.2).
func conflict(a, b plan.LockMode) bool {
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

// blocked is returned by eval.Lock where somebody else has the lock.
type blocked struct {
	key  string
	mode plan.LockMode
}

// Error says what is waited for.
func (*blocked) Error() string { return "the row is locked" }

func isBlocked(err error) bool {
	var b *blocked
	return errors.As(err, &b)
}

// held reports whether anybody has or wants the lock.
func (t *lockTable) held(key []byte) bool { return t.m[string(key)] != nil }

// holds reports whether tx has the lock, in whatever mode.
func (t *lockTable) holds(tx *txn, key string) bool {
	l := t.m[key]
	return l != nil && slices.ContainsFunc(l.holders, func(h holder) bool { return h.tx == tx })
}

// acquire takes the lock if nobody has to be waited for. As in PostgreSQL that is who
// has it, and not who wants it: a reader that shares it with its holders passes a
// writer in the queue.
func (t *lockTable) acquire(tx *txn, key []byte, mode plan.LockMode) bool {
	l := t.m[string(key)]
	if l == nil {
		l = &rowLock{key: string(key)}
		t.m[l.key] = l
	}
	own := -1
	for i := range l.holders {
		if l.holders[i].tx == tx {
			own = i
		} else if conflict(l.holders[i].mode, mode) {
			return false
		}
	}
	if own >= 0 && mode <= l.holders[own].mode {
		return true
	}
	if own >= 0 {
		l.holders[own].strengthen(mode)
	} else {
		l.grant(tx, mode)
	}
	t.rewatch(l)
	return true
}

func (l *rowLock) grant(tx *txn, mode plan.LockMode) {
	l.holders = append(l.holders, holder{tx: tx, mode: mode, by: tx.current})
	tx.locks = append(tx.locks, l)
	if mode == plan.ForKeyShare {
		tx.keyShares++
	}
}

// enqueue makes tx wait for a lock. A deadlock makes the youngest of those in it
// give way, which may be tx.
func (t *lockTable) enqueue(tx *txn, b *blocked) *waiter {
	l := t.m[b.key]
	w := &waiter{tx: tx, lock: l, mode: b.mode, granted: make(chan error, 1)}
	upgrade := slices.ContainsFunc(l.holders, func(h holder) bool { return h.tx == tx })
	tx.waits = w
	if upgrade {
		l.queue = slices.Insert(l.queue, 0, w)
		t.watch(l)
		return w
	}
	l.queue = append(l.queue, w)
	t.watchOne(l, len(l.queue)-1)
	return w
}

// watch tells the detector who waits for whom: everybody for whom he stands
// behind, and for the holders that he cannot share the lock with.
func (t *lockTable) watch(l *rowLock) {
	for i := range l.queue {
		t.watchOne(l, i)
	}
}

// rewatch is watch after the holders have changed, for those who wait for them.
func (t *lockTable) rewatch(l *rowLock) {
	for i := range l.queue {
		if l.wantsHolders(i) {
			t.watchOne(l, i)
		}
	}
}

// wantsHolders tells whether the waiter i waits for the holders themselves: he is
// the first, goes along with his predecessor, or may close a cycle by what he
// holds.
func (l *rowLock) wantsHolders(i int) bool {
	w := l.queue[i]
	return i == 0 || !conflict(w.mode, l.queue[i-1].mode) || len(w.tx.locks) > 0
}

func (t *lockTable) watchOne(l *rowLock, i int) {
	w := l.queue[i]
	var on []target
	if l.wantsHolders(i) {
		for _, h := range l.holders {
			if h.tx != w.tx && conflict(h.mode, w.mode) {
				on = append(on, target{h.tx.id, true})
			}
		}
	}
	if i > 0 {
		on = append(on, target{l.queue[i-1].tx.id, false})
	}
	t.detector.wait(w, on)
}

// modes returns how strong each lock of tx is.
func (tx *txn) modes() map[string]plan.LockMode {
	m := make(map[string]plan.LockMode, len(tx.locks))
	for _, l := range tx.locks {
		for _, h := range l.holders {
			if h.tx == tx {
				m[l.key] = h.mode
			}
		}
	}
	return m
}

// leave takes a waiter out of its queue; false if the lock was granted, or
// refused, meanwhile.
func (t *lockTable) leave(w *waiter) bool {
	i := slices.Index(w.lock.queue, w)
	if i < 0 {
		return false
	}
	w.lock.queue = slices.Delete(w.lock.queue, i, i+1)
	t.detector.done(w)
	t.handOn(w.lock)
	t.watch(w.lock) // who stood behind w waits for others now
	return true
}

// unlock gives back what tx has of a lock by statements that do not count: the one
// under way, and those that were taken back.
func (t *lockTable) unlock(tx *txn, key []byte) {
	l := t.m[string(key)]
	if l == nil {
		return
	}
	i := slices.IndexFunc(l.holders, func(h holder) bool { return h.tx == tx })
	if i >= 0 && !l.holders[i].weaken(tx.statements) {
		l.holders = slices.Delete(l.holders, i, i+1)
		tx.forget(l)
	}
	t.handOn(l)
}

// release gives back all locks of tx. It does not get the one that it waits for:
// nobody would give that back.
func (t *lockTable) release(tx *txn) {
	if w := tx.waits; w != nil {
		w.over = true
		if t.leave(w) {
			w.granted <- errNotWhole()
		}
	}
	for _, l := range tx.locks {
		l.holders = slices.DeleteFunc(l.holders, func(h holder) bool { return h.tx == tx })
		t.handOn(l)
	}
	tx.locks = nil
}

// handOn grants the lock to the front of its queue.
func (t *lockTable) handOn(l *rowLock) {
	for len(l.queue) > 0 {
		w := l.queue[0]
		free := true
		own := -1
		for i, h := range l.holders {
			if h.tx == w.tx {
				own = i
			} else if conflict(h.mode, w.mode) {
				free = false
			}
		}
		if !free {
			break
		}
		l.queue = l.queue[1:]
		if own >= 0 {
			l.holders[own].strengthen(w.mode)
		} else {
			l.grant(w.tx, w.mode)
		}
		t.detector.done(w)
		w.granted <- nil
	}
	if len(l.holders) == 0 && len(l.queue) == 0 {
		if t.m[l.key] == l { // a lock of an ended run may have a successor
			delete(t.m, l.key)
		}
		return
	}
	t.rewatch(l)
}

// fail ends every wait with err and forgets all locks, at the end of a term.
// Nobody is left in the old ones: who gives them back later must not hand them
// on, nor take away those of the next term.
func (t *lockTable) fail(err error) {
	for _, l := range t.m {
		for _, w := range l.queue {
			w.over = true
			t.detector.done(w)
			w.granted <- err
		}
		for _, h := range l.holders {
			h.tx.locks = nil
		}
		l.queue, l.holders = nil, nil
	}
	t.m = map[string]*rowLock{}
}

// restore puts in the lock that tx has by having written out the row, and returns it if the
// table had none of that row.
func (t *lockTable) restore(tx *txn, key []byte, mode plan.LockMode, by uint32) (made *rowLock) {
	l := t.m[string(key)]
	if l == nil {
		l = &rowLock{key: string(key)}
		t.m[l.key], made = l, l
	}
	switch h := l.holder(tx); {
	case h == nil:
		l.holders = append(l.holders, holder{tx: tx, mode: mode, by: by})
		tx.locks = append(tx.locks, l)
	case h.mode < mode:
		*h = holder{tx: tx, mode: mode, by: min(h.by, by)}
	default:
		return nil
	}
	t.rewatch(l)
	return made
}

// unwanted takes out a restored lock if nobody else has come to it.
func (t *lockTable) unwanted(l *rowLock) {
	if len(l.queue) > 0 || len(l.holders) != 1 || t.m[l.key] != l {
		return
	}
	l.holders[0].tx.forget(l)
	delete(t.m, l.key)
}

// forget takes a lock off the list of tx. It is one of the last, mostly.
func (tx *txn) forget(l *rowLock) {
	for i := len(tx.locks) - 1; i >= 0; i-- {
		if tx.locks[i] == l {
			tx.locks = slices.Delete(tx.locks, i, i+1)
			return
		}
	}
}

// holder returns what tx has of a lock on a key, nil if it has none.
func (t *lockTable) holder(tx *txn, key []byte) *holder {
	if l := t.m[string(key)]; l != nil {
		return l.holder(tx)
	}
	return nil
}

func (l *rowLock) holder(tx *txn) *holder {
	for i := range l.holders {
		if h := &l.holders[i]; h.tx == tx {
			return h
		}
	}
	return nil
}
