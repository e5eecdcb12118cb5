package shard

import (
	"context"
	"runtime"
	"testing"
	"time"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// While the commit of a large transaction is evaluated but not applied, a read sees all of it or
// none of it. At that point some writes are in the spill area and others only in the entry.
func TestNobodySeesAHalfCommittedArea(t *testing.T) {
	s, _ := only(t)
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	s.mu.Lock()
	s.cfg.WriteOutAt = 1
	s.mu.Unlock()
	txn := wire.Txn{ID: plan.TxnID{1}, StartTime: 1}
	insert := func(id int64) {
		t.Helper()
		op := insertion(id)
		txn.Statement++
		txn.Primary = op.Rows[0].VShard
		if _, err := s.Execute(ctx, &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch, Txn: txn, Op: op}, nil); err != nil {
			t.Fatal(err)
		}
	}
	insert(1)
	s.mu.Lock()
	s.cfg.WriteOutAt = 1 << 20
	c := s.proposer.whenApplied(s.proposer.number)
	s.mu.Unlock()
	if err := s.proposer.waitFor(ctx, c, false); err != nil {
		t.Fatal(err)
	}
	insert(2)
	s.proposer.proposing.Lock() // Block all proposals.
	committed := make(chan error, 1)
	go func() {
		_, err := s.Execute(ctx, &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch,
			Op: &plan.Commit{Txn: txn.ID, Primary: txn.Primary, Statements: 2}}, nil)
		committed <- err
	}()
	rows := make(chan int, 1)
	waits := func() int { // counts the commands of the commit's entry
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.areas.committed) == 0 || len(s.proposer.queue) == 0 {
			return 0
		}
		return len(s.proposer.queue[len(s.proposer.queue)-1].cmds)
	}
	await := func(n int) {
		for waits() < n && len(rows) == 0 && ctx.Err() == nil {
			runtime.Gosched()
		}
	}
	await(1)
	go func() {
		n := 0
		read := &plan.Scan{Source: plan.Source{Table: plan.Table{ID: 20000, Version: 1}, Columns: []uint32{1}, Types: []value.Type{value.Of(value.Int8)}}}
		_, err := s.Execute(ctx, &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch, Op: read}, func(b *value.Batch) error {
			n += b.N
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		rows <- n
	}()
	await(2) // The read waits for the entry too.
	s.proposer.proposing.Unlock()
	s.proposer.wakeLoop()
	if err := <-committed; err != nil {
		t.Fatal(err)
	}
	if n := <-rows; n != 2 && n != 0 {
		t.Fatalf("%d of 2 rows were seen", n)
	}
}

// A large transaction that ends after its leader was deposed must not remove its area, because
// another leader may have reused the area's number.
func TestAreaOfARunThatIsOver(t *testing.T) {
	s, _ := only(t)
	s.mu.Lock()
	s.cfg.WriteOutAt = 1
	s.mu.Unlock()
	op := insertion(1)
	txn := wire.Txn{ID: plan.TxnID{1}, StartTime: 1, Statement: 1, Primary: op.Rows[0].VShard}
	if _, err := s.Execute(t.Context(), &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch, Txn: txn, Op: op}, nil); err != nil {
		t.Fatal(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	tx := s.txns.byID[txn.ID]
	if tx.area == nil {
		t.Fatal("nothing was spilled")
	}
	s.lead.ready = false
	s.lead.endRun()
	s.txns.drop(tx)
	if len(s.areas.garbage) > 0 {
		t.Errorf("areas %v are to be removed", s.areas.garbage)
	}
}
