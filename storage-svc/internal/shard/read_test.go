package shard

import (
	"runtime"
	"strings"
	"testing"

	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// locking reports whether a goroutine that runs f is waiting for a mutex.
func locking(f string) bool {
	all := make([]byte, 1<<20)
	for _, g := range strings.Split(string(all[:runtime.Stack(all, true)]), "\n\n") {
		if strings.Contains(g, f+"(") && strings.Contains(g, "sync.(*Mutex).Lock(") {
			return true
		}
	}
	return false
}

// A read of the newest state begins while no transaction is prepared, and ends after a new leader
// has loaded one. The read must fetch that transaction's outcome, because it may have committed
// before the read began.
func TestAReadBesideALeaderThatTakesOver(t *testing.T) {
	s, _ := only(t)
	s.prepareRow(t, 1)
	req := s.lead.internalRequest()
	req.Op = &plan.Scan{Source: plan.Source{Table: plan.Table{ID: 20000, Version: 1}, Columns: []uint32{1}, Types: []value.Type{value.Of(value.Int8)}}}
	s.mu.Lock()
	s.lead.ready = false
	s.lead.endRun()
	loaded, err := s.lead.loadState()
	if err != nil {
		t.Fatal(err)
	}
	asked := make(chan int, 1)
	go func() {
		sc := scopeOf(req.Op, s.id)
		view, ps, _, err := s.reads.pinView(req, req.Op.About().Table, 0, own{}, &sc)
		if err != nil {
			t.Error(err)
		} else if err := view.Close(); err != nil {
			t.Error(err)
		}
		asked <- len(ps)
	}()
	for !locking("(*reads).pinView") { // By then the read has pinned its view.
		runtime.Gosched()
	}
	s.lead.adopt(loaded)
	s.lead.ready = true
	s.mu.Unlock()
	if n := <-asked; n != 1 {
		t.Errorf("the read asks for %d transactions, want 1", n)
	}
}
