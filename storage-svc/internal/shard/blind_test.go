package shard

import (
	"context"
	"runtime"
	"testing"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// waits reports whether an operation waits for the log. The caller must be blocking proposals.
func (s *Shard) waits(t *testing.T, txn wire.Txn, op plan.Op) bool {
	t.Helper()
	waiting := func() (n int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, e := range s.proposer.queue {
			n += len(e.cmds)
		}
		return n
	}
	req, before, done := s.lead.internalRequest(), waiting(), make(chan error, 1)
	req.Txn, req.Op = txn, op
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, err := s.Execute(ctx, req, func(*value.Batch) error { return nil })
		done <- err
	}()
	for len(done) == 0 && waiting() == before {
		runtime.Gosched()
	}
	cancel()
	if err := <-done; err != nil && waiting() == before {
		t.Fatalf("%T: %v", op, err)
	}
	return waiting() > before
}

// A response is sent before a pending write is logged only if it reveals nothing about that write.
func TestWhoWaitsForPendingWrites(t *testing.T) {
	int8 := value.Of(value.Int8)
	row := insertion(1).Rows[0]
	keys := plan.Keys{{VShard: row.VShard, Key: row.Key}}
	src := plan.Source{Table: insertion(1).Table, Columns: []uint32{1}, Types: []value.Type{int8}}
	update := plan.PointUpdate{Update: plan.Update{Source: src}, Keys: keys}
	remove := &plan.PointDelete{Source: src, Keys: keys}
	filtered, checked, returning := update, update, update
	filtered.Source.Filter = &expr.Const{Value: value.NewBool(true), Typ: value.Of(value.Bool)}
	checked.Checks = []plan.RowCheck{{Expr: filtered.Source.Filter}}
	returning.Returning = &plan.Returning{Columns: src.Columns, Project: []expr.Expr{&expr.Column{Typ: int8}}}
	for name, c := range map[string]struct {
		there       int64
		pending, op plan.Op
		waits       bool
	}{
		"an update after another":      {1, &update, &update, false},
		"with a condition":             {1, &update, &filtered, true},
		"with a check":                 {1, &update, &checked, true},
		"with rows to return":          {1, &update, &returning, true},
		"an update after the insert":   {2, insertion(1), &update, true},
		"an update after the deletion": {1, remove, &update, true},
		"an insert after the deletion": {1, remove, insertion(1), true},
	} {
		t.Run(name, func(t *testing.T) {
			s, clock := only(t)
			req := s.lead.internalRequest()
			req.Op = insertion(c.there)
			if _, err := s.Execute(t.Context(), req, nil); err != nil {
				t.Fatal(err)
			}
			s.alter()
			s.rowsAt(t, clock.last.Load()) // This waits until the insert is applied.
			s.proposer.proposing.Lock()
			defer s.proposer.proposing.Unlock()
			s.waits(t, wire.Txn{}, c.pending)
			txn := wire.Txn{ID: plan.TxnID{1}, Statement: 1}
			if got := s.waits(t, txn, c.op); got != c.waits {
				t.Fatalf("it waits: %v, want %v", got, c.waits)
			}
			if !c.waits && !s.waits(t, txn, &plan.PointGet{Source: src, Keys: keys}) {
				t.Error("the transaction reads what it has made of a pending write")
			}
		})
	}
}

// A lazy Resolve returns without waiting for its entry, which is proposed later without further
// requests.
func TestALazyResolveReachesTheLog(t *testing.T) {
	s, clock := only(t)
	id := s.prepareRow(t, 1)
	commit, _ := clock.Fetch(t.Context())
	s.alter()
	s.proposer.proposing.Lock()
	if s.waits(t, wire.Txn{}, &plan.Resolve{Outcomes: []plan.Outcome{{Txn: id, Commit: commit}}, Lazy: true}) {
		t.Error("it waits for its entry")
	}
	if s.waits(t, wire.Txn{Snapshot: commit}, &plan.Scan{Source: plan.Source{Table: insertion(1).Table}}) {
		t.Error("a query waits for the entry")
	} else if before, then := s.rowsAt(t, commit-1), s.rowsAt(t, commit); before != 0 || then != 1 {
		t.Errorf("queries find %d rows before the commit and %d at it, want 0 and 1", before, then)
	}
	s.mu.Lock()
	if s.proposer.whenApplied(s.proposer.number-1) != nil {
		t.Error("a request that depends on an applied entry waits for a later one")
	}
	applied := s.proposer.whenApplied(s.proposer.number)
	s.mu.Unlock()
	s.proposer.proposing.Unlock()
	if err := <-applied.done; err != nil || s.rowsAt(t, commit) != 1 {
		t.Errorf("the row is not there: %v", err)
	}
}
