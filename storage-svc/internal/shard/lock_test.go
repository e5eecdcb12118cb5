package shard

import (
	"errors"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
)

func newLocks() *lockTable {
	return &lockTable{m: map[string]*rowLock{}, detector: NewDetector()}
}

// A transaction of a run that has ended gives back its locks: not those that the
// next run gave to others.
func TestReleaseAfterTheRunLeavesTheNextRunsLocks(t *testing.T) {
	locks := newLocks()
	before, after := &txn{id: plan.TxnID{1}}, &txn{id: plan.TxnID{2}}
	key := []byte("row")
	locks.acquire(before, key, plan.ForUpdate)
	locks.fail(errNotWhole())
	if !locks.acquire(after, key, plan.ForUpdate) {
		t.Fatal("the lock of the ended run is still there")
	}
	locks.release(before)
	if !locks.holds(after, string(key)) {
		t.Fatal("the next run's lock is gone")
	}
}

// A transaction that is released while a statement of it waits for a lock does
// not get the lock afterwards: nobody would give it back.
func TestReleaseEndsTheWait(t *testing.T) {
	locks := newLocks()
	holder, waiting := &txn{id: plan.TxnID{1}}, &txn{id: plan.TxnID{2}}
	key := []byte("row")
	locks.acquire(holder, key, plan.ForUpdate)
	w := locks.enqueue(waiting, &blocked{string(key), plan.ForUpdate})
	locks.release(waiting)
	locks.release(holder)
	if locks.held(key) {
		t.Fatal("a released transaction has the lock")
	}
	if err := <-w.granted; err == nil {
		t.Fatal("the wait ended as if the lock were there")
	}
}

// A wait that ended with its run has ended once: who wants to leave the queue, or
// is refused his lock, finds nothing to do.
func TestAWaitEndsOnce(t *testing.T) {
	locks := newLocks()
	holder, waiting := &txn{id: plan.TxnID{1}}, &txn{id: plan.TxnID{2}}
	locks.acquire(holder, []byte("row"), plan.ForUpdate)
	w := locks.enqueue(waiting, &blocked{"row", plan.ForUpdate})
	locks.fail(errNotWhole())
	if locks.leave(w) {
		t.Fatal("the waiter was still in the queue of the ended run")
	}
	<-w.granted
}

// newShardLocks returns the locks of a shard, and what begins transactions there.
func newShardLocks() (*lockTable, func(born int64) *txn) {
	s := &Shard{locks: *newLocks()}
	return &s.locks, func(born int64) *txn {
		return &txn{shard: s, id: plan.TxnID{byte(born)}, born: born}
	}
}

// answer returns what a waiter was told; ok is false if it still waits.
func (w *waiter) answer() (err error, ok bool) {
	select {
	case err := <-w.granted:
		return err, true
	default:
		return nil, false
	}
}

// A queue is served in order: those who do not disturb each other together, who
// holds the lock already before them.
func TestLockQueue(t *testing.T) {
	locks, begin := newShardLocks()
	key := []byte("row")
	a, b, c, d := begin(1), begin(2), begin(3), begin(4)
	locks.acquire(a, key, plan.ForUpdate)
	wb := locks.enqueue(b, &blocked{"row", plan.ForShare})
	wc := locks.enqueue(c, &blocked{"row", plan.ForShare})
	wd := locks.enqueue(d, &blocked{"row", plan.ForUpdate})
	locks.release(a)
	for i, w := range []*waiter{wb, wc} {
		if err, ok := w.answer(); err != nil || !ok {
			t.Fatalf("reader %d: %v, %v", i, err, ok)
		}
	}
	if _, ok := wd.answer(); ok {
		t.Fatal("the writer did not wait for the readers")
	}
	if locks.acquire(b, key, plan.ForUpdate) {
		t.Fatal("a lock was made stronger beside another holder")
	}
	up := locks.enqueue(b, &blocked{"row", plan.ForUpdate})
	locks.release(c)
	if err, ok := up.answer(); err != nil || !ok {
		t.Fatal("the holder was not served before the queue")
	}
	locks.release(b)
	if err, ok := wd.answer(); err != nil || !ok {
		t.Fatalf("the writer: %v, %v", err, ok)
	}
	locks.release(d)
	if len(locks.m) != 0 || len(locks.detector.waits) != 0 {
		t.Errorf("%d locks and %d waits are left", len(locks.m), len(locks.detector.waits))
	}
}

// A rollback to a savepoint leaves a lock as strong as it was there.
func TestLockIsWeakerAgain(t *testing.T) {
	locks, begin := newShardLocks()
	key := []byte("row")
	a, b := begin(1), begin(2)
	for i, mode := range []plan.LockMode{plan.ForKeyShare, plan.ForShare, plan.ForNoKeyUpdate} {
		a.current = uint32(i) + 1
		if !locks.acquire(a, key, mode) {
			t.Fatalf("statement %d does not get its lock", a.current)
		}
		a.statements = a.current
	}
	w := locks.enqueue(b, &blocked{"row", plan.ForNoKeyUpdate})
	a.statements = 2
	locks.unlock(a, key)
	if _, ok := w.answer(); ok || locks.holder(a, key).mode != plan.ForShare {
		t.Fatal("what the second statement did is gone")
	}
	a.statements = 1
	locks.unlock(a, key)
	if err, ok := w.answer(); err != nil || !ok {
		t.Fatal("the second statement's lock is still there")
	}
	locks.release(b)
	a.statements = 0
	locks.unlock(a, key)
	if len(locks.m) != 0 || len(a.locks) != 0 {
		t.Errorf("%d locks are left", len(locks.m))
	}
}

// Who can share the lock with its holders does not wait for a writer that cannot.
func TestReaderPassesTheQueue(t *testing.T) {
	locks, begin := newShardLocks()
	key := []byte("row")
	a, b, c := begin(1), begin(2), begin(3)
	locks.acquire(a, key, plan.ForShare)
	w := locks.enqueue(b, &blocked{"row", plan.ForUpdate})
	if !locks.acquire(c, key, plan.ForShare) {
		t.Fatal("a reader waits for the writer")
	}
	locks.release(a)
	if _, ok := w.answer(); ok {
		t.Fatal("the writer did not wait for the reader")
	}
	locks.release(c)
	if err, ok := w.answer(); err != nil || !ok {
		t.Fatalf("the writer: %v, %v", err, ok)
	}
}

// Who stood behind one that gave up waits for the holder now, and a deadlock with
// him, over another shard, is found.
func TestDeadlockBehindOneThatLeft(t *testing.T) {
	locks, begin := newShardLocks()
	elsewhere := &Shard{locks: lockTable{m: map[string]*rowLock{}, detector: locks.detector}}
	a, b, c := begin(1), begin(2), begin(3)
	there := &txn{shard: elsewhere, id: c.id, born: c.born} // c at the other shard
	locks.acquire(a, []byte("row"), plan.ForUpdate)
	elsewhere.locks.acquire(there, []byte("other"), plan.ForUpdate)
	wb := locks.enqueue(b, &blocked{"row", plan.ForUpdate})
	wc := locks.enqueue(c, &blocked{"row", plan.ForUpdate})
	alsoA := &txn{shard: elsewhere, id: a.id, born: a.born}
	wa := elsewhere.locks.enqueue(alsoA, &blocked{"other", plan.ForUpdate})
	c.shard.mu.Lock()
	locks.leave(wb)
	c.shard.mu.Unlock()
	select {
	case err := <-wc.granted:
		if !errors.Is(err, dberr.DeadlockDetected) {
			t.Fatalf("the younger got %v", err)
		}
	case err := <-wa.granted:
		t.Fatalf("the older got %v", err)
	case <-time.After(10 * time.Second):
		t.Fatal("the deadlock was not found")
	}
}

func BenchmarkHotQueue(b *testing.B) {
	locks, begin := newShardLocks()
	key := []byte("row")
	holder := begin(1)
	locks.acquire(holder, key, plan.ForUpdate)
	var queue []*waiter
	for i := range 1000 {
		tx := begin(1)
		tx.id = plan.TxnID{2, byte(i), byte(i >> 8)}
		queue = append(queue, locks.enqueue(tx, &blocked{"row", plan.ForUpdate}))
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		locks.release(holder)
		w := queue[0]
		<-w.granted
		queue = append(queue[1:], locks.enqueue(holder, &blocked{"row", plan.ForUpdate}))
		holder = w.tx
	}
}
