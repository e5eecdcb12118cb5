package locktable

import (
	"errors"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
)

// The tests attach no data to a transaction.
type (
	lockTable = Table[struct{}]
	txn       = Owner[struct{}]
	waiter    = Waiter[struct{}]
)

func errLost() error { return errors.New("the transaction is lost") }

func newTable(d *Detector) *lockTable { return New[struct{}](new(sync.Mutex), d, errLost) }

// begin returns a transaction with the given start time.
func begin(born int64) *txn {
	return &txn{Identity: Identity{ID: plan.TxnID{byte(born)}, StartTime: born}}
}

// visit returns the same transaction at another shard.
func visit(tx *txn) *txn { return &txn{Identity: tx.Identity} }

// When a transaction of an earlier leader epoch releases its locks, locks granted in the current
// epoch are not affected.
func TestReleaseAfterTheRunLeavesTheNextRunsLocks(t *testing.T) {
	locks := newTable(NewDetector())
	before, after := begin(1), begin(2)
	key := []byte("row")
	locks.Acquire(before, key, plan.ForUpdate)
	locks.Reset(errLost())
	if !locks.Acquire(after, key, plan.ForUpdate) {
		t.Fatal("a lock of the previous leader epoch still exists")
	}
	locks.Release(before)
	if locks.Holder(after, key) == nil {
		t.Fatal("a lock of the next leader epoch is gone")
	}
}

// A transaction that is released while it waits for a lock must not get the lock later, because
// nothing would release it.
func TestReleaseEndsTheWait(t *testing.T) {
	locks := newTable(NewDetector())
	holder, waiting := begin(1), begin(2)
	key := []byte("row")
	locks.Acquire(holder, key, plan.ForUpdate)
	w := locks.Enqueue(waiting, string(key), plan.ForUpdate)
	locks.Release(waiting)
	locks.Release(holder)
	if locks.Held(key) {
		t.Fatal("a released transaction has the lock")
	}
	if err := <-w.granted; err == nil {
		t.Fatal("the wait ended as if the lock were there")
	}
}

// A wait that ended with its leader epoch does not end a second time when the waiter leaves the
// queue or is aborted.
func TestAWaitEndsOnce(t *testing.T) {
	locks := newTable(NewDetector())
	holder, waiting := begin(1), begin(2)
	locks.Acquire(holder, []byte("row"), plan.ForUpdate)
	w := locks.Enqueue(waiting, "row", plan.ForUpdate)
	locks.Reset(errLost())
	if locks.Leave(w) {
		t.Fatal("the waiter was still in the queue of the previous leader epoch")
	}
	<-w.granted
}

// answer returns the result of a wait. ok is false if it is still waiting.
func answer(w *waiter) (err error, ok bool) {
	select {
	case err := <-w.granted:
		return err, true
	default:
		return nil, false
	}
}

// A queue is served in order. Compatible requests are granted together, and an upgrade by a holder
// goes first.
func TestLockQueue(t *testing.T) {
	locks := newTable(NewDetector())
	key := []byte("row")
	a, b, c, d := begin(1), begin(2), begin(3), begin(4)
	locks.Acquire(a, key, plan.ForUpdate)
	wb := locks.Enqueue(b, "row", plan.ForShare)
	wc := locks.Enqueue(c, "row", plan.ForShare)
	wd := locks.Enqueue(d, "row", plan.ForUpdate)
	locks.Release(a)
	for i, w := range []*waiter{wb, wc} {
		if err, ok := answer(w); err != nil || !ok {
			t.Fatalf("reader %d: %v, %v", i, err, ok)
		}
	}
	if _, ok := answer(wd); ok {
		t.Fatal("the writer did not wait for the readers")
	}
	if locks.Acquire(b, key, plan.ForUpdate) {
		t.Fatal("a lock was upgraded despite another holder")
	}
	up := locks.Enqueue(b, "row", plan.ForUpdate)
	locks.Release(c)
	if err, ok := answer(up); err != nil || !ok {
		t.Fatal("the holder was not served before the queue")
	}
	locks.Release(b)
	if err, ok := answer(wd); err != nil || !ok {
		t.Fatalf("the writer: %v, %v", err, ok)
	}
	locks.Release(d)
	if len(locks.locks) != 0 || len(locks.detector.waits) != 0 {
		t.Errorf("%d locks and %d waits are left", len(locks.locks), len(locks.detector.waits))
	}
}

// A rollback to a savepoint restores the mode that the lock had at the savepoint.
func TestLockIsWeakerAgain(t *testing.T) {
	locks := newTable(NewDetector())
	key := []byte("row")
	a, b := begin(1), begin(2)
	for i, mode := range []plan.LockMode{plan.ForKeyShare, plan.ForShare, plan.ForNoKeyUpdate} {
		a.Current = uint32(i) + 1
		if !locks.Acquire(a, key, mode) {
			t.Fatalf("statement %d does not get its lock", a.Current)
		}
		a.Statements = a.Current
	}
	w := locks.Enqueue(b, "row", plan.ForNoKeyUpdate)
	a.Statements = 2
	locks.Unlock(a, key)
	if _, ok := answer(w); ok || locks.Holder(a, key).mode != plan.ForShare {
		t.Fatal("what the second statement did is gone")
	}
	a.Statements = 1
	locks.Unlock(a, key)
	if err, ok := answer(w); err != nil || !ok {
		t.Fatal("the second statement's lock is still there")
	}
	locks.Release(b)
	a.Statements = 0
	locks.Unlock(a, key)
	if len(locks.locks) != 0 || len(a.locks) != 0 {
		t.Errorf("%d locks are left", len(locks.locks))
	}
}

// A request that is compatible with the holders does not wait behind a queued writer.
func TestReaderPassesTheQueue(t *testing.T) {
	locks := newTable(NewDetector())
	key := []byte("row")
	a, b, c := begin(1), begin(2), begin(3)
	locks.Acquire(a, key, plan.ForShare)
	w := locks.Enqueue(b, "row", plan.ForUpdate)
	if !locks.Acquire(c, key, plan.ForShare) {
		t.Fatal("a reader waits for the writer")
	}
	locks.Release(a)
	if _, ok := answer(w); ok {
		t.Fatal("the writer did not wait for the reader")
	}
	locks.Release(c)
	if err, ok := answer(w); err != nil || !ok {
		t.Fatalf("the writer: %v, %v", err, ok)
	}
}

// When a waiter leaves the queue, the next one waits for the holder, and a deadlock with that
// holder through another shard is detected.
func TestDeadlockBehindOneThatLeft(t *testing.T) {
	locks := newTable(NewDetector())
	elsewhere := newTable(locks.detector)
	a, b, c := begin(1), begin(2), begin(3)
	there := visit(c) // c at the other shard
	locks.Acquire(a, []byte("row"), plan.ForUpdate)
	elsewhere.Acquire(there, []byte("other"), plan.ForUpdate)
	wb := locks.Enqueue(b, "row", plan.ForUpdate)
	wc := locks.Enqueue(c, "row", plan.ForUpdate)
	alsoA := visit(a)
	wa := elsewhere.Enqueue(alsoA, "other", plan.ForUpdate)
	locks.mu.Lock()
	locks.Leave(wb)
	locks.mu.Unlock()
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

// The row lock modes conflict as in PostgreSQL's table.
func TestLockConflicts(t *testing.T) {
	modes := []plan.LockMode{plan.ForKeyShare, plan.ForShare, plan.ForNoKeyUpdate, plan.ForUpdate}
	want := [][]bool{
		{false, false, false, true},
		{false, false, true, true},
		{false, true, true, true},
		{true, true, true, true},
	}
	for i, a := range modes {
		for j, b := range modes {
			if got := modesConflict(a, b); got != want[i][j] {
				t.Errorf("conflict(%d, %d) = %v, want %v", a, b, got, want[i][j])
			}
		}
	}
}

func BenchmarkHotQueue(b *testing.B) {
	locks := newTable(NewDetector())
	key := []byte("row")
	holder := begin(1)
	locks.Acquire(holder, key, plan.ForUpdate)
	var queue []*waiter
	for i := range 1000 {
		tx := begin(1)
		tx.ID = plan.TxnID{2, byte(i), byte(i >> 8)}
		queue = append(queue, locks.Enqueue(tx, "row", plan.ForUpdate))
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		locks.Release(holder)
		w := queue[0]
		<-w.granted
		queue = append(queue[1:], locks.Enqueue(holder, "row", plan.ForUpdate))
		holder = w.owner
	}
}
