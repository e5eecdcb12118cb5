package locktable

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/plan"
)

// stateOf describes the state of a wait.
func stateOf(w *waiter) string {
	switch err, ok := answer(w); {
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
	if got := stateOf(w); got != state {
		t.Errorf("the wait of %d: %s, want %s", w.owner.StartTime, got, state)
	}
}

// Two transactions share a lock and both want to upgrade it. Regardless of which asked first, the
// younger one is aborted and the older one then gets the lock.
func TestOneVictimOfTwoWhoWantMore(t *testing.T) {
	for _, born := range [][2]int64{{1, 2}, {2, 1}} {
		t.Run(fmt.Sprintf("born %d and %d", born[0], born[1]), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				locks := newTable(NewDetector())
				a, b := begin(born[0]), begin(born[1])
				locks.Acquire(a, []byte("row"), plan.ForShare)
				locks.Acquire(b, []byte("row"), plan.ForShare)
				locks.mu.Lock()
				older := locks.Enqueue(a, "row", plan.ForNoKeyUpdate)
				younger := locks.Enqueue(b, "row", plan.ForNoKeyUpdate)
				locks.mu.Unlock()
				if born[0] > born[1] {
					older, younger = younger, older
				}
				synctest.Wait()
				want(t, younger, "deadlock")
				locks.Release(younger.owner)
				want(t, older, "granted")
				if d := locks.detector; len(d.waits)+len(d.victims) > 0 {
					t.Errorf("%d waits and %d victims are left", len(d.waits), len(d.victims))
				}
			})
		})
	}
}

// If one wait closes two cycles at once, the detector chooses a victim for each cycle.
func TestAVictimForEachCycle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := newTable(NewDetector())
		there := newTable(locks.detector)
		a, b, c := begin(1), begin(2), begin(3)
		locks.Acquire(b, []byte("row"), plan.ForShare)
		locks.Acquire(c, []byte("row"), plan.ForShare)
		aThere := visit(a)
		there.Acquire(aThere, []byte("b's"), plan.ForUpdate)
		there.Acquire(aThere, []byte("c's"), plan.ForUpdate)
		wb := there.Enqueue(visit(b), "b's", plan.ForUpdate)
		wc := there.Enqueue(visit(c), "c's", plan.ForUpdate)
		wa := locks.Enqueue(a, "row", plan.ForUpdate)
		synctest.Wait()
		want(t, wa, "waits")
		want(t, wb, "deadlock")
		want(t, wc, "deadlock")
	})
}

// A victim that is granted its lock before it is aborted continues, and its waits on other shards
// count again.
func TestASparedVictimCountsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := newTable(NewDetector())
		there := newTable(locks.detector)
		a, b, c := begin(1), begin(3), begin(2)
		bThere, cThere := visit(b), visit(c)
		// b and a wait for each other.
		locks.Acquire(a, []byte("row"), plan.ForUpdate)
		there.Acquire(bThere, []byte("other"), plan.ForUpdate)
		wa := there.Enqueue(visit(a), "other", plan.ForUpdate)
		// b and c also wait for each other.
		there.Acquire(cThere, []byte("third"), plan.ForUpdate)
		locks.mu.Lock()
		wb := locks.Enqueue(b, "row", plan.ForUpdate)
		locks.Acquire(b, []byte("fourth"), plan.ForUpdate)
		wb2 := there.Enqueue(bThere, "third", plan.ForUpdate)
		wc := locks.Enqueue(c, "fourth", plan.ForUpdate)
		locks.Unlock(a, []byte("row")) // a rolls back to a savepoint.
		locks.mu.Unlock()
		synctest.Wait()
		want(t, wb, "granted")
		want(t, wb2, "deadlock")
		want(t, wa, "waits")
		want(t, wc, "waits")
	})
}

// A request waits only for holders whose mode conflicts with it. A weaker holder of the same lock
// does not close a cycle.
func TestNoDeadlockWithOneWhoIsNotInTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := newTable(NewDetector())
		weak, strong, w := begin(1), begin(2), begin(3)
		locks.Acquire(weak, []byte("row"), plan.ForKeyShare)
		locks.Acquire(strong, []byte("row"), plan.ForShare)
		locks.Acquire(w, []byte("other"), plan.ForUpdate)
		ww := locks.Enqueue(w, "row", plan.ForNoKeyUpdate)
		wweak := locks.Enqueue(weak, "other", plan.ForUpdate)
		synctest.Wait()
		want(t, ww, "waits")
		want(t, wweak, "waits")
		locks.Release(strong)
		want(t, ww, "granted")
	})
}

// A holder that upgrades its lock without waiting starts to block requests that were not waiting
// for it before.
func TestDeadlockWithAHolderThatGrewStronger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locks := newTable(NewDetector())
		weak, strong, w := begin(3), begin(2), begin(1)
		locks.Acquire(weak, []byte("row"), plan.ForKeyShare)
		locks.Acquire(strong, []byte("row"), plan.ForShare)
		locks.Acquire(w, []byte("other"), plan.ForUpdate)
		ww := locks.Enqueue(w, "row", plan.ForNoKeyUpdate)
		there := newTable(locks.detector) // weak waits in one shard and continues in another.
		there.Acquire(visit(w), []byte("third"), plan.ForUpdate)
		wweak := there.Enqueue(visit(weak), "third", plan.ForUpdate)
		if !locks.Acquire(weak, []byte("row"), plan.ForShare) {
			t.Fatal("two cannot share the row")
		}
		synctest.Wait()
		want(t, ww, "waits")
		want(t, wweak, "deadlock")
	})
}
