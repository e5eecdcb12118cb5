package shard

import (
	"context"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// fakePrimary is a fake primary shard for all transactions. It decides them when the test tells it to.
type fakePrimary struct {
	nobody
	now atomic.Pointer[inquiryRound]
}

// inquiryRound is one round of inquiries, which lasts until the test supplies an outcome.
type inquiryRound struct {
	once    sync.Once
	asked   chan struct{}
	ended   chan struct{}
	outcome wire.Outcome
	commit  uint64
}

func (j *fakePrimary) Inquire(ctx context.Context, _ uint16, _ plan.TxnID, _ bool) (wire.Outcome, uint64, error) {
	now := j.now.Load()
	now.once.Do(func() { close(now.asked) })
	select {
	case <-now.ended:
		return now.outcome, now.commit, nil
	case <-ctx.Done():
		return wire.NoOutcome, 0, ctx.Err()
	}
}

// answer responds to all waiting inquiries and starts a new round.
func (j *fakePrimary) answer(o wire.Outcome, commit uint64) {
	was := j.now.Swap(&inquiryRound{asked: make(chan struct{}), ended: make(chan struct{})})
	if was != nil {
		was.outcome, was.commit = o, commit
		close(was.ended)
	}
}

// asked returns a channel that is closed once an inquiry has arrived in the current round.
func (j *fakePrimary) asked() <-chan struct{} { return j.now.Load().asked }

// tried starts a shard that asks a fake primary shard for outcomes, and spills write buffers above
// writeOutAt bytes.
func tried(t *testing.T, writeOutAt int64) (*Shard, *ticker, *fakePrimary) {
	s, c := only(t)
	j := &fakePrimary{}
	j.answer(0, 0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opts.Peers, s.cfg.WriteOutAt = j, writeOutAt
	return s, c, j
}

// sizes lists the spill thresholds to test.
var sizes = map[string]int64{"in memory": 1 << 20, "spilled": 1}

// prepareRow prepares a transaction that inserts a row.
func (s *Shard) prepareRow(t *testing.T, id int64) plan.TxnID {
	t.Helper()
	op := insertion(id)
	txn := wire.Txn{ID: plan.TxnID{byte(id)}, StartTime: 1, Statement: 1, Primary: op.Rows[0].VShard}
	if _, err := s.Execute(t.Context(), &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch, Txn: txn, Op: op}, nil); err != nil {
		t.Fatal(err)
	}
	req := s.lead.internalRequest()
	req.Op = &plan.Prepare{Txn: txn.ID, Primary: txn.Primary, Statements: 1}
	if _, err := s.Execute(t.Context(), req, nil); err != nil {
		t.Fatal(err)
	}
	return txn.ID
}

// floor raises the minimum schema version of a collection in the background.
func (s *Shard) floor(ctx context.Context, id catalog.ID) <-chan error {
	req := s.lead.internalRequest()
	req.Op = &plan.Floor{Collection: id, Version: 2}
	done := make(chan error, 1)
	go func() {
		_, err := s.Execute(ctx, req, nil)
		done <- err
	}()
	return done
}

// rowsAt counts the rows at a timestamp.
func (s *Shard) rowsAt(t *testing.T, ts uint64) (n int) {
	t.Helper()
	req := s.lead.internalRequest()
	req.ReadTS = ts
	req.Op = &plan.Scan{Source: plan.Source{Table: plan.Table{ID: 20000, Version: 2}, Columns: []uint32{1}, Types: []value.Type{value.Of(value.Int8)}}}
	if _, err := s.Execute(t.Context(), req, func(b *value.Batch) error { n += b.N; return nil }); err != nil {
		t.Fatal(err)
	}
	return n
}

// alter publishes version 2 of the table in the shard's catalog.
func (s *Shard) alter() {
	f := s.opts.Catalog.(*catalog.Follower)
	next := *f.Current().Collection(20000)
	next.Version = 2
	f.Put(catalog.Edit(f.Current()).PutCollection(&next).Snapshot(3))
}

// Raising the minimum schema version waits for transactions that prepared under an older one. They
// may commit above any timestamp fetched earlier, and a later scan of the existing rows must see
// their writes.
func TestAFloorWaitsForWhatWasPrepared(t *testing.T) {
	for name, size := range sizes {
		t.Run(name, func(t *testing.T) {
			s, c, j := tried(t, size)
			s.prepareRow(t, 1)
			s.alter()
			raised := s.floor(t.Context(), 20000)
			select {
			case <-j.asked():
			case err := <-raised:
				t.Fatalf("raising the minimum version returned %v while a transaction below it may commit", err)
			}
			commit, _ := c.Fetch(t.Context())
			j.answer(wire.Committed, commit)
			if err := <-raised; err != nil {
				t.Fatal(err)
			}
			ts, _ := c.Fetch(t.Context())
			if got := s.rowsAt(t, ts); got != 1 {
				t.Errorf("after raising the minimum version there are %d rows, want 1", got)
			}
		})
	}
}

// It also waits for a transaction that has only locked a row, as the parent of a row that it writes
// elsewhere. Otherwise the parent could be deleted from a copy of the table before the child
// commits.
func TestAFloorWaitsForPreparedLocks(t *testing.T) {
	s, _, j := tried(t, 1<<20)
	row := insertion(1)
	txn := wire.Txn{ID: plan.TxnID{1}, StartTime: 1, Statement: 1, Primary: row.Rows[0].VShard}
	for _, req := range []*wire.ExecuteRequest{
		{Op: row},
		{Txn: txn, Op: &plan.PointGet{
			Source: plan.Source{Table: row.Table, Lock: plan.ForKeyShare}, Keys: []plan.Key{{VShard: txn.Primary, Key: row.Rows[0].Key}},
		}},
		{Op: &plan.Prepare{Txn: txn.ID, Primary: txn.Primary, Statements: 1}},
	} {
		req.Shard, req.Epoch = s.id, s.lead.internalRequest().Epoch
		if _, err := s.Execute(t.Context(), req, nil); err != nil {
			t.Fatal(err)
		}
	}
	s.alter()
	raised := s.floor(t.Context(), 20000)
	select {
	case <-j.asked():
	case err := <-raised:
		t.Fatalf("raising the minimum version returned %v while a lock below it is held", err)
	}
	j.answer(wire.Aborted, 0)
	if err := <-raised; err != nil {
		t.Fatal(err)
	}
}

// A repeated request to raise the minimum version waits just like the first one. This also holds at
// the next leader, which knows the prepared transactions only from the store.
func TestAFloorThatIsRepeatedWaitsAgain(t *testing.T) {
	for name, size := range sizes {
		t.Run(name, func(t *testing.T) {
			s, _, j := tried(t, size)
			s.prepareRow(t, 1)
			raise := func(ctx context.Context) <-chan error {
				t.Helper()
				asked, raised := j.asked(), s.floor(ctx, 20000)
				select {
				case <-asked:
				case err := <-raised:
					t.Fatalf("raising the minimum version returned %v while a transaction below it may commit", err)
				}
				return raised
			}

			impatient, cancel := context.WithCancel(t.Context())
			raised := raise(impatient)
			cancel()
			if err := <-raised; dberr.CodeOf(err).Safety() != dberr.Safe {
				t.Errorf("at its deadline it ends with %v, want an error that is repeated", err)
			}
			j.answer(wire.Pending, 0)

			raised = raise(t.Context())
			s.mu.Lock()
			s.lead.ready = false
			s.lead.endRun()
			s.lead.beginRunAsync()
			s.mu.Unlock()
			j.answer(wire.Pending, 0)
			if err := <-raised; dberr.CodeOf(err).Safety() != dberr.Safe {
				t.Errorf("where the leader changes it ends with %v, want an error that is repeated", err)
			}
			if err := s.WaitReady(t.Context()); err != nil {
				t.Fatal(err)
			}

			raised = raise(t.Context())
			j.answer(wire.Aborted, 0)
			if err := <-raised; err != nil {
				t.Error(err)
			}
		})
	}
}

// Transactions that wrote only to other collections are not waited for.
func TestAFloorOfAnotherCollectionDoesNotWait(t *testing.T) {
	for name, size := range sizes {
		t.Run(name, func(t *testing.T) {
			s, _, _ := tried(t, size)
			s.prepareRow(t, 1)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := <-s.floor(ctx, 30000); err != nil {
				t.Error(err)
			}
		})
	}
}

// A pending write that was evaluated before the minimum version was raised precedes it in the log,
// and is applied by the time the response is sent.
func TestAFloorComesAfterWhatIsInFlight(t *testing.T) {
	s, c := only(t)
	s.alter()
	s.proposer.proposing.Lock() // Block all proposals.
	written := make(chan error, 1)
	queued := func() (n int) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, e := range s.proposer.queue {
			n += len(e.cmds)
		}
		return n
	}
	req := s.lead.internalRequest()
	req.Op = insertion(1)
	go func() {
		_, err := s.Execute(t.Context(), req, nil)
		written <- err
	}()
	for queued() < 1 {
		runtime.Gosched()
	}
	raised := []<-chan error{s.floor(t.Context(), 20000), s.floor(t.Context(), 20000)}
	for queued() < 3 {
		runtime.Gosched()
	}
	s.proposer.proposing.Unlock()
	s.proposer.wakeLoop()
	for _, r := range raised {
		if err := <-r; err != nil {
			t.Fatal(err)
		}
		ts, _ := c.Fetch(t.Context())
		if got := s.rowsAt(t, ts); got != 1 {
			t.Errorf("after raising the minimum version there are %d rows, want 1", got)
		}
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

// A schema change waits for a transaction that has written under the previous version, and lets it
// commit unless it takes too long. The oldest version that the transaction used is what counts,
// because later statements do not repair the rows written before.
func TestAFloorWaitsForOlderTransactions(t *testing.T) {
	for name, patience := range map[string]time.Duration{"it ends in time": time.Hour, "it takes too long": 0} {
		t.Run(name, func(t *testing.T) { testOlder(t, patience) })
	}
}

func testOlder(t *testing.T, patience time.Duration) {
	s, _ := only(t)
	s.mu.Lock()
	s.cfg.SchemaChangeWait = patience
	s.mu.Unlock()
	txn := wire.Txn{ID: plan.TxnID{1}, StartTime: 1}
	insert := func(id int64, version uint32) {
		t.Helper()
		op := insertion(id)
		op.Table.Version = version
		txn.Statement++
		txn.Primary = op.Rows[0].VShard
		if _, err := s.Execute(t.Context(), &wire.ExecuteRequest{Shard: s.id, Epoch: s.lead.internalRequest().Epoch, Txn: txn, Op: op}, nil); err != nil {
			t.Fatal(err)
		}
	}
	insert(1, 1)
	s.alter()
	insert(2, 2)
	ctx, end := context.WithCancel(t.Context())
	defer end()
	if patience > 0 {
		end() // Cancel the wait.
	}
	if err := <-s.floor(ctx, 20000); (err == nil) != (patience == 0) {
		t.Fatalf("raising the minimum version during an open transaction: got %v", err)
	}
	req := s.lead.internalRequest()
	req.Op = &plan.Commit{Txn: txn.ID, Primary: txn.Primary, Statements: 2}
	_, err := s.Execute(t.Context(), req, nil)
	if patience == 0 {
		if dberr.CodeOf(err) != dberr.SchemaChanged || !strings.Contains(err.Error(), `table "`) {
			t.Errorf("COMMIT of a row that was written below the minimum version: got %v, want %v", err, dberr.SchemaChanged)
		}
		return
	}
	if err != nil {
		t.Errorf("COMMIT during a schema change: %v", err)
	}
	if err := <-s.floor(t.Context(), 20000); err != nil {
		t.Fatal(err)
	}
}
