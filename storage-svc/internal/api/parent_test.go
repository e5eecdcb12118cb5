package api

import (
	"testing"
	"time"

	"nodedb.internal/services/dberr"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/wire"
	"nodedb.internal/storage-svc/internal/shard"
)

// The leader of a parent's shard is killed while a child holds the parent's lock. Either the
// lock was prepared, and a deletion waits for the child, which it then finds; or the child cannot
// commit any more.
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
		r.Prepare = &plan.Prepare{Txn: prepared.ID, Anchor: prepared.Anchor, Statements: 1}
	}).Marks
	must(parent, lock, in(open))
	must(parent, lock, in(anchored))

	c.crash("n1")
	c.elect(1, "n3")
	for _, op := range []plan.Op{
		&plan.Prepare{Txn: open.ID, Anchor: open.Anchor, Statements: 1},
		&plan.Commit{Txn: anchored.ID, Anchor: anchored.Anchor, Statements: 1, Participants: []uint16{key(child).VShard}},
	} {
		_, _, err := cl.do(key(parent).VShard, op, true)
		wantCode(t, err, dberr.SerializationFailure)
	}
	remove := &plan.PointDelete{Source: source(nil), Keys: lock.Keys}
	_, _, err := cl.do(key(parent).VShard, remove, true, func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 1 })
	wantCode(t, err, dberr.LockNotAvailable)

	must(child, upsert(child, parent), in(prepared))
	commit := must(child, &plan.Commit{Txn: prepared.ID, Anchor: prepared.Anchor, Statements: 1, Participants: marks})
	if gone := must(parent, remove); commit.Outcome != wire.Committed || gone.CommitTS <= commit.CommitTS {
		t.Errorf("the child came at %d, its parent went at %d", commit.CommitTS, gone.CommitTS)
	}
}
