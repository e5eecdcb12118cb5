package api

import (
	"errors"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/shard"
)

// The leader of a parent row's shard crashes while a transaction that inserts a child holds the
// parent's lock. If the lock was prepared, a delete of the parent waits for the child's commit.
// Otherwise the child can no longer commit.
func TestNoOrphanWhenTheParentsLeaderIsKilled(t *testing.T) {
	c := newCluster(t, 2, func(c *shard.Config) { c.RenewWithin, c.RecoverAfter = time.Hour, time.Hour }, "n1", "n2", "n3")
	defer c.stop()
	c.elect(1, "n1")
	c.elect(2, "n2")
	cl := &client{c: c}
	next := int64(300)
	of := func(shard uint32) int64 {
		for next++; c.snap.ShardOf(key(next).VShard).ID != shard; next++ {
		}
		return next
	}
	must := func(id int64, op plan.Op, more ...func(*wire.ExecuteRequest)) *wire.ExecuteReply {
		t.Helper()
		reply, _, err := cl.do(key(id).VShard, op, true, more...)
		if err != nil {
			t.Fatalf("%T: %v", op, err)
		}
		return reply
	}
	parent, child := of(1), of(2)
	must(parent, upsert(parent, 1))
	lock := &plan.PointGet{Source: source(nil), Keys: []plan.Key{key(parent)}}
	lock.Source.Lock = plan.ForKeyShare
	prepared, open, anchored := begin(child), begin(child), begin(parent)
	marks := must(parent, &plan.Bundle{Ops: []plan.Op{lock}}, in(prepared), func(r *wire.ExecuteRequest) {
		r.Prepare = &plan.Prepare{Txn: prepared.ID, Primary: prepared.Primary, Statements: 1}
	}).PreparedVShards
	must(parent, lock, in(open))
	must(parent, lock, in(anchored))

	c.crash("n1")
	c.elect(1, "n3")
	for _, op := range []plan.Op{
		&plan.Prepare{Txn: open.ID, Primary: open.Primary, Statements: 1},
		&plan.Commit{Txn: anchored.ID, Primary: anchored.Primary, Statements: 1, Participants: []uint16{key(child).VShard}},
	} {
		_, _, err := cl.do(key(parent).VShard, op, true)
		wantCode(t, err, dberr.SerializationFailure)
	}
	remove := &plan.PointDelete{Source: source(nil), Keys: lock.Keys}
	_, _, err := cl.do(key(parent).VShard, remove, true, func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 1 })
	wantCode(t, err, dberr.LockNotAvailable)

	must(child, upsert(child, parent), in(prepared))
	commit := must(child, &plan.Commit{Txn: prepared.ID, Primary: prepared.Primary, Statements: 1, Participants: marks})
	if gone := must(parent, remove); commit.Outcome != wire.Committed || gone.CommitTS <= commit.CommitTS {
		t.Errorf("the child came at %d, its parent went at %d", commit.CommitTS, gone.CommitTS)
	}
}

// A spilled row keeps its lock mode when it is also locked with KEY SHARE, whether by the same
// transaction or by one whose lock a new leader loads from a prepare record.
func TestKeyShareDoesNotHideALockThatWasWrittenOut(t *testing.T) {
	c := newCluster(t, 1, func(c *shard.Config) { c.WriteOutAt, c.RenewWithin, c.RecoverAfter = 1, time.Hour, time.Hour }, "n1", "n2", "n3")
	defer c.stop()
	c.elect(1, "n1")
	cl := &client{c: c}
	must := func(op plan.Op, txn wire.Txn) {
		t.Helper()
		if _, _, err := cl.do(0, op, true, in(txn)); err != nil {
			t.Fatalf("%T: %v", op, err)
		}
		if err := c.shard(1, "n1").AwaitSpillAreas(t.Context()); err != nil { // Wait until the write is spilled.
			t.Fatal(err)
		}
	}
	lock := func(id int64, mode plan.LockMode) plan.Op {
		op := &plan.PointGet{Source: source(nil), Keys: []plan.Key{key(id)}}
		op.Source.Lock = mode
		return op
	}
	update := func(id int64) plan.Op {
		return &plan.PointUpdate{Update: plan.Update{Source: source(nil)}, Keys: []plan.Key{key(id)}}
	}
	waits := func(who string, op plan.Op) {
		t.Helper()
		_, _, err := cl.do(0, op, true, in(begin(1)), func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 1 })
		if !errors.Is(err, dberr.LockNotAvailable) {
			t.Errorf("%s does not wait: %v", who, err)
		}
	}
	for id := range int64(3) {
		must(upsert(id, 1), wire.Txn{})
	}
	large, child := begin(1), begin(1)
	remove := &plan.PointDelete{Source: source(nil), Keys: []plan.Key{key(1)}}
	ops := []plan.Op{update(0), lock(0, plan.ForKeyShare), remove, upsert(1, 2), lock(1, plan.ForKeyShare), update(2)}
	for i, op := range ops {
		large.Statement = uint32(i + 1)
		must(op, large)
	}
	waits("an update of an updated row", update(0))
	waits("a child of a row that was replaced", lock(1, plan.ForKeyShare))

	must(lock(2, plan.ForKeyShare), child)
	for _, txn := range []wire.Txn{large, child} {
		must(&plan.Prepare{Txn: txn.ID, Primary: txn.Primary, Statements: txn.Statement}, wire.Txn{})
	}
	c.crash("n1")
	c.elect(1, "n2")
	waits("an update at the next leader", update(2))
}
