package shard

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
)

// state names how a wait stands.
func (w *waiter) state() string {
	switch err, ok := w.answer(); {
	case !ok:
		return "waits"
	case err == nil:
		return "granted"
	case errors.Is(err, dberr.DeadlockDetected):
		return "deadlock"
	default:
		return err.Error()
	}
}

func want(t *testing.T, w *waiter, state string) {
	t.Helper()
	if got := w.state(); got != state {
		t.Errorf("the wait of %d: %s, want %s", w.tx.born, got, state)
	}
}

// beside returns a second shard under the detector of the first, and what brings
// a transaction there.
func beside(locks *lockTable) (*lockTable, func(*txn) *txn) {
	s := &Shard{locks: lockTable{m: map[string]*rowLock{}, detector: locks.detector}}
	return &s.locks, func(tx *txn) *txn { return &txn{shard: s, id: tx.id, born: tx.born} }
}

// Two share a row and want to write it. One gives way, and the other gets the row
// once the first is gone, whoever asked first.
func TestOneVictimOfTwoWhoWantMore(t *testing.T) {
	for _, born := range [][2]int64{{1, 2}, {2, 1}} {
		t.Run(fmt.Sprintf("born %d and %d", born[0], born[1]), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				locks, begin := newShardLocks()
				a, b := begin(born[0]), begin(born[1])
				locks.acquire(a, []byte("row"), plan.ForShare)
				locks.acquire(b, []byte("row"), plan.ForShare)
				a.shard.mu.Lock()
				older := locks.enqueue(a, &blocked{"row", plan.ForNoKeyUpdate})
				younger := locks.enqueue(b, &blocked{"row", plan.ForNoKeyUpdate})
				a.shard.mu.Unlock()
				if born[0] > born[1] {
					older, younger = younger, older
				}
				synctest.Wait()
				want(t, younger, "deadlock")
				locks.release(younger.tx)
				want(t, older, "granted")
				if d := locks.detector; len(d.waits)+len(d.victims) > 0 {
					t.Errorf("%d waits and %d victims are left", len(d.waits), len(d.victims))
				}
			})
		})
	}
}

// One wait closes two cycles at once. Each has its victim.
func TestAVictimForEachCycle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, begin := newShardLocks()
		there, visit := beside(locks)
		a, b, c := begin(1), begin(2), begin(3)
		locks.acquire(b, []byte("row"), plan.ForShare)
		locks.acquire(c, []byte("row"), plan.ForShare)
		aThere := visit(a)
		there.acquire(aThere, []byte("b's"), plan.ForUpdate)
		there.acquire(aThere, []byte("c's"), plan.ForUpdate)
		wb := there.enqueue(visit(b), &blocked{"b's", plan.ForUpdate})
		wc := there.enqueue(visit(c), &blocked{"c's", plan.ForUpdate})
		wa := locks.enqueue(a, &blocked{"row", plan.ForUpdate})
		synctest.Wait()
		want(t, wa, "waits")
		want(t, wb, "deadlock")
		want(t, wc, "deadlock")
	})
}

// A victim whose lock was granted before it could be refused goes on. What its
// transaction waits for elsewhere counts again.
func TestASparedVictimCountsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, begin := newShardLocks()
		there, visit := beside(locks)
		a, b, c := begin(1), begin(3), begin(2)
		bThere, cThere := visit(b), visit(c)
		// b and a wait for each other.
		locks.acquire(a, []byte("row"), plan.ForUpdate)
		there.acquire(bThere, []byte("other"), plan.ForUpdate)
		wa := there.enqueue(visit(a), &blocked{"other", plan.ForUpdate})
		// So do b and c.
		there.acquire(cThere, []byte("third"), plan.ForUpdate)
		a.shard.mu.Lock()
		wb := locks.enqueue(b, &blocked{"row", plan.ForUpdate})
		locks.acquire(b, []byte("fourth"), plan.ForUpdate)
		wb2 := there.enqueue(bThere, &blocked{"third", plan.ForUpdate})
		wc := locks.enqueue(c, &blocked{"fourth", plan.ForUpdate})
		locks.unlock(a, []byte("row")) // a goes back to a savepoint
		a.shard.mu.Unlock()
		synctest.Wait()
		want(t, wb, "granted")
		want(t, wb2, "deadlock")
		want(t, wa, "waits")
		want(t, wc, "waits")
	})
}

// A request waits for those who hold the lock in a way that excludes it. A row
// that is also locked more weakly closes no cycle.
func TestNoDeadlockWithOneWhoIsNotInTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, begin := newShardLocks()
		weak, strong, w := begin(1), begin(2), begin(3)
		locks.acquire(weak, []byte("row"), plan.ForKeyShare)
		locks.acquire(strong, []byte("row"), plan.ForShare)
		locks.acquire(w, []byte("other"), plan.ForUpdate)
		ww := locks.enqueue(w, &blocked{"row", plan.ForNoKeyUpdate})
		wweak := locks.enqueue(weak, &blocked{"other", plan.ForUpdate})
		synctest.Wait()
		want(t, ww, "waits")
		want(t, wweak, "waits")
		locks.release(strong)
		want(t, ww, "granted")
	})
}

// A holder that makes its lock stronger without waiting gets in the way of those
// who were not waiting for it.
func TestDeadlockWithAHolderThatGrewStronger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks, begin := newShardLocks()
		weak, strong, w := begin(3), begin(2), begin(1)
		locks.acquire(weak, []byte("row"), plan.ForKeyShare)
		locks.acquire(strong, []byte("row"), plan.ForShare)
		locks.acquire(w, []byte("other"), plan.ForUpdate)
		ww := locks.enqueue(w, &blocked{"row", plan.ForNoKeyUpdate})
		there, visit := beside(locks) // weak waits in one shard, and goes on in another
		there.acquire(visit(w), []byte("third"), plan.ForUpdate)
		wweak := there.enqueue(visit(weak), &blocked{"third", plan.ForUpdate})
		if !locks.acquire(weak, []byte("row"), plan.ForShare) {
			t.Fatal("two cannot share the row")
		}
		synctest.Wait()
		want(t, ww, "waits")
		want(t, wweak, "deadlock")
	})
}
