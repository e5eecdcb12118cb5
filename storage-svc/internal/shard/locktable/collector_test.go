package locktable

import (
	"testing"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

func TestBoardFindsDeadlocksOverProcesses(t *testing.T) {
	old, young, other := plan.TxnID{1}, plan.TxnID{2}, plan.TxnID{3}
	wait := func(number uint64, txn plan.TxnID, born int64, on plan.TxnID) wire.LockWait {
		return wire.LockWait{Number: number, Txn: txn, StartTime: born, On: []wire.LockTarget{{Txn: on, Holds: true}}}
	}
	start := time.Now()
	b := NewWaitCollector()
	if v := b.Report(&wire.LockWaits{Node: "n1", Waits: []wire.LockWait{wait(1, old, 10, young)}}, start); v != nil {
		t.Errorf("one wait: got victims %v", v)
	}
	// The youngest transaction is the victim, regardless of which report completes the cycle.
	if v := b.Report(&wire.LockWaits{Node: "n2", Waits: []wire.LockWait{wait(7, young, 20, old), wait(8, other, 30, old)}}, start); len(v) != 1 || v[0] != 7 {
		t.Errorf("a cycle: got victims %v, want 7", v)
	}
	if v := b.Report(&wire.LockWaits{Node: "n1", Waits: []wire.LockWait{wait(1, old, 10, young)}}, start); v != nil {
		t.Errorf("the older one: got victims %v", v)
	}
	// A report expires unless it is repeated.
	if v := b.Report(&wire.LockWaits{Node: "n2", Waits: []wire.LockWait{wait(7, young, 20, old)}}, start.Add(2*time.Second)); v != nil {
		t.Errorf("with an old report: got victims %v", v)
	}
	// A wait that has ended does not count either.
	b.Report(&wire.LockWaits{Node: "n1", Waits: []wire.LockWait{wait(1, old, 10, young)}}, start.Add(2*time.Second))
	b.Report(&wire.LockWaits{Node: "n1"}, start.Add(2*time.Second))
	if v := b.Report(&wire.LockWaits{Node: "n2", Waits: []wire.LockWait{wait(7, young, 20, old)}}, start.Add(2*time.Second)); v != nil {
		t.Errorf("after a wait has ended: got victims %v", v)
	}
}
