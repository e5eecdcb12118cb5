package api

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/shard"
)

func patient(c *shard.Config) { c.RenewWithin = time.Minute }

// queued starts a statement of tx on the locked row id, and returns once the statement is waiting.
func (n *node) queued(tx wire.Txn, id int64) <-chan error {
	n.t.Helper()
	done := make(chan error, 1)
	begun := make(chan struct{})
	go func() {
		k := key(id)
		d := n.catalog.Current().ShardOf(k.VShard)
		req := &wire.ExecuteRequest{Shard: d.ID, Epoch: d.Epoch, Txn: tx, TimeoutMS: 20_000,
			Op: &plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}, Keys: []plan.Key{k}}}
		close(begun)
		_, err := n.api.Execute(context.Background(), req, nil)
		done <- err
	}()
	<-begun
	probe := &plan.Release{Txn: tx.ID, From: 2} // This fails while a statement runs, and otherwise has no effect.
	for {
		_, _, err := n.do(key(id).VShard, probe)
		if dberr.CodeOf(err) == dberr.ActiveTransaction {
			return done
		}
		if err != nil {
			n.t.Fatal(err)
		}
		select {
		case err := <-done:
			n.t.Fatalf("the statement did not wait: %v", err)
		default:
		}
	}
}

// A transaction that is released while its statement waits for a lock neither acquires nor keeps
// any lock.
func TestReleaseBesideAWaitingStatement(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, patient)
	defer n.stop()
	if err := n.insert(1, 0); err != nil {
		t.Fatal(err)
	}
	holder, waiter := begin(1), begin(1)
	if err := n.add(1, 1, in(holder)); err != nil {
		t.Fatal(err)
	}
	done := n.queued(waiter, 1)
	if _, _, err := n.do(waiter.Primary, &plan.Release{Txn: waiter.ID}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := n.do(holder.Primary, &plan.Release{Txn: holder.ID}); err != nil {
		t.Fatal(err)
	}
	wantCode(t, <-done, dberr.SerializationFailure)
	short := func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 3000 }
	if err := n.add(1, 1, short); err != nil {
		t.Fatalf("the row is still locked: %v", err)
	}
	if v, _ := n.get(1); v != 1 {
		t.Fatalf("got %d, want 1", v)
	}
}

// A transaction cannot be prepared or committed while one of its statements is running.
func TestPrepareBesideARunningStatement(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, patient)
	defer n.stop()
	for id := range int64(2) {
		if err := n.insert(id+1, 0); err != nil {
			t.Fatal(err)
		}
	}
	holder, tx := begin(1), begin(1)
	if err := n.add(1, 1, in(holder)); err != nil {
		t.Fatal(err)
	}
	done := n.queued(tx, 1)
	_, _, err := n.do(tx.Primary, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary})
	wantCode(t, err, dberr.SerializationFailure)
	_, _, err = n.do(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary})
	wantCode(t, err, dberr.SerializationFailure)
	if _, _, err := n.do(holder.Primary, &plan.Release{Txn: holder.ID}); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	reply, _, err := n.do(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
	if err != nil || reply.Outcome != wire.Committed {
		t.Fatalf("commit: %v, %v", reply, err)
	}
}

// If a transaction updates a row, deletes it and rolls back the delete, the row keeps the update's
// lock mode. Other transactions may reference the row but not change it. The same holds for spilled
// writes.
func TestALockIsAsStrongAsWhatIsLeft(t *testing.T) {
	for name, writeOutAt := range map[string]int64{"in memory": 1 << 20, "spilled": 1} {
		t.Run(name, func(t *testing.T) {
			n := start(t, vfs.NewMem(), &oracle{}, func(c *shard.Config) {
				patient(c)
				c.WriteOutAt = writeOutAt
			})
			defer n.stop()
			if err := n.insert(1, 0); err != nil {
				t.Fatal(err)
			}
			k, tx := key(1), begin(1)
			remove := &plan.PointDelete{Source: source(nil), Keys: []plan.Key{k}}
			// Each round updates the row and rolls back a delete. If the lock was shed when the row
			// was spilled, the next round acquires it again.
			for round := range uint32(3) {
				tx.Statement = round + 1
				if err := n.add(1, 1, in(tx)); err != nil {
					t.Fatal(err)
				}
				tx.Statement++
				if _, _, err := n.do(k.VShard, remove, in(tx)); err != nil {
					t.Fatal(err)
				}
				if _, _, err := n.do(k.VShard, &plan.Release{Txn: tx.ID, From: tx.Statement}); err != nil {
					t.Fatal(err)
				}
				for mode, free := range map[plan.LockMode]bool{plan.ForKeyShare: true, plan.ForShare: false} {
					src := source(nil)
					src.Lock, src.LockWait = mode, plan.NoWait
					if _, _, err := n.do(k.VShard, &plan.PointGet{Source: src, Keys: []plan.Key{k}}); (err == nil) != free {
						t.Errorf("round %d: concurrent lock %v: got %v, want it free: %v", round, mode, err, free)
					}
				}
			}
		})
	}
}

// The locks of prepared transactions keep their modes across a restart. A KEY SHARE lock still
// blocks a delete of the row but not an update.
func TestLocksOfPreparedTransactionsSurviveARestart(t *testing.T) {
	fs, o := vfs.NewMem(), &oracle{}
	tune := func(c *shard.Config) { c.RenewWithin, c.RecoverAfter = time.Minute, time.Minute }
	n := start(t, fs, o, tune)
	for id := range int64(2) {
		if err := n.insert(id, 0); err != nil {
			t.Fatal(err)
		}
	}
	home := key(1).VShard
	updates, references := begin(1), begin(1)
	if err := n.add(1, 1, in(updates)); err != nil {
		t.Fatal(err)
	}
	lock := source(nil)
	lock.Lock = plan.ForKeyShare
	if _, _, err := n.do(home, &plan.PointGet{Source: lock, Keys: []plan.Key{key(1)}}, in(references)); err != nil {
		t.Fatal(err)
	}
	for _, tx := range []wire.Txn{updates, references} {
		if _, _, err := n.do(home, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
			t.Fatal(err)
		}
	}
	n.stop()
	n = start(t, fs, o, tune)
	defer n.stop()
	decide := func(tx wire.Txn, commit uint64) {
		t.Helper()
		if _, _, err := n.do(home, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: commit}); err != nil {
			t.Fatal(err)
		}
	}
	commit, _ := o.Fetch(t.Context())
	decide(updates, commit)
	del := &plan.PointDelete{Source: source(nil), Keys: []plan.Key{key(1)}}
	short := func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 100 }
	_, _, err := n.do(home, del, short)
	wantCode(t, err, dberr.LockNotAvailable)
	if err := n.add(1, 1, short); err != nil {
		t.Fatalf("an update of a row that is only locked with KEY SHARE: %v", err)
	}
	decide(references, 0)
	if _, _, err := n.do(home, del); err != nil {
		t.Fatal(err)
	}
}

// A COMMIT that is resent while the first one is running gets the same outcome.
func TestTheSameCommitAtTheSameTime(t *testing.T) {
	o := &oracle{}
	n := start(t, vfs.NewMem(), o, patient)
	defer n.stop()
	if err := n.insert(1, 0); err != nil {
		t.Fatal(err)
	}
	const rounds = 20
	for range rounds {
		tx := begin(1)
		if err := n.add(1, 1, in(tx)); err != nil {
			t.Fatal(err)
		}
		commit := func() {
			reply, _, err := n.do(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
			if err != nil || reply.Outcome != wire.Committed {
				t.Errorf("commit: %+v, %v", reply, err)
			}
		}
		// All copies have found the transaction by the time the first one gets its timestamp.
		const copies = 4
		asked := make(chan struct{}, copies+1)
		release := make(chan struct{})
		hold := func() { asked <- struct{}{}; <-release }
		o.hold.Store(&hold)
		var wg sync.WaitGroup
		for range copies {
			wg.Go(commit)
		}
		for range copies {
			<-asked
		}
		o.hold.Store(nil)
		close(release)
		wg.Wait()
		if t.Failed() {
			return
		}
	}
	if v, _ := n.get(1); v != rounds {
		t.Fatalf("got %d, want %d", v, rounds)
	}
}

// If the shard cannot deliver a statement's changed keys, the gateway sees an error and does not
// count the statement. The shard must then roll it back too.
func TestAnAnswerThatIsNotTakenDoesNotCount(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, patient)
	defer n.stop()
	if err := n.insert(1, 0); err != nil {
		t.Fatal(err)
	}
	next := accounts()
	next.Version, next.Indexes[0].Unique, next.Indexes[0].Keys = 2, true, 20003
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(next).Snapshot(3))
	tx := begin(1)
	heard := map[uint16]bool{} // the vshards that COMMIT must go to
	add := func(ctx context.Context, id int64, sink func(*value.Batch) error) error {
		src := source(nil)
		src.Table.Version = 2
		d := n.catalog.Current().ShardOf(tx.Primary)
		reply, err := n.api.Execute(ctx, &wire.ExecuteRequest{
			Shard: d.ID, Epoch: d.Epoch, Txn: tx, TimeoutMS: 60_000,
			Op: &plan.PointUpdate{Update: plan.Update{Source: src, Set: plus(1)}, Keys: []plan.Key{key(id)}},
		}, sink)
		if err == nil {
			for _, v := range reply.VShards {
				heard[v] = true
			}
		}
		return err
	}
	take := func(*value.Batch) error { return nil }
	if err := add(t.Context(), 2, take); err != nil { // there is no such row
		t.Fatal(err)
	}
	for tx.Statement = 2; tx.Statement < 4; tx.Statement++ {
		ctx, cancel := context.WithCancel(t.Context())
		err := add(ctx, 1, func(*value.Batch) error {
			cancel()
			return ctx.Err()
		})
		if err == nil {
			t.Fatal("a write succeeded although its keys were not delivered")
		}
		if err := add(t.Context(), 1, take); err != nil {
			t.Fatalf("statement %d, once more: %v", tx.Statement, err)
		}
	}
	if !heard[key(1).VShard] {
		t.Errorf("the transaction has written to vshard %d, and heard of %v", key(1).VShard, heard)
	}
	if _, _, err := n.do(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 3}); err != nil {
		t.Fatal(err)
	}
	if v, _ := n.get(1); v != 2 {
		t.Errorf("got %d, want 2", v)
	}
}
