package api

import (
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/shard"
)

// must sends an operation that has to succeed, and may be repeated, to the cluster's first shard.
func (cl *client) must(op plan.Op) *wire.ExecuteReply {
	cl.c.t.Helper()
	reply, _, err := cl.do(0, op, true)
	if err != nil {
		cl.c.t.Fatalf("%T: %v", op, err)
	}
	return reply
}

// stores reports whether the replica has a key in a range.
func (r *replica) stores(t *testing.T, lower, upper []byte) bool {
	it, err := r.state.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	return it.First()
}

func TestDeposedLeaderResolvesNothing(t *testing.T) {
	length.Long(t)
	c := newCluster(t, 1, nil, "n1", "n2", "n3")
	defer c.stop()
	c.capture()
	c.elect(1, "n1")
	reader, old := c.consumer(accountsLog), c.node("n1").api
	ask := func(op plan.Op) error {
		_, err := old.Execute(t.Context(), &wire.ExecuteRequest{Shard: 1, Epoch: 1, Op: op, TimeoutMS: 120_000}, nil)
		return err
	}
	awaited, read := make(chan error, 1), make(chan error, 1)
	go func() { awaited <- ask(reader.awaitOp(0, false)) }()
	c.isolate("n1", true)
	// The timestamp is issued while the old leader still believes that it leads, and the new leader
	// may commit below it.
	upTo := c.oracle.now()
	go func() { read <- ask(&plan.ReadChanges{Logs: reader.logs, UpTo: upTo}) }()
	c.elect(1, "n2")
	(&client{c: c}).must(upsert(1, 10))
	for name, done := range map[string]chan error{"read": read, "wait": awaited} {
		if err := <-done; err == nil || dberr.CodeOf(err).Safety() != dberr.Safe {
			t.Errorf("the %s at the deposed leader has ended with %v", name, err)
		}
	}
	c.heal()
	reader.next()
	reader.wantRows(map[int64]int64{1: 10})
}

func TestLeaderDiesWhileConvertingALargeCommit(t *testing.T) {
	length.Long(t)
	c := newCluster(t, 1, func(cfg *shard.Config) { cfg.RenewWithin = time.Hour }, "n1", "n2", "n3")
	defer c.stop()
	c.capture()
	reader, cl, want := c.consumer(accountsLog), &client{c: c}, map[int64]int64{}
	rows, text := length.Of(3000, 3000, 1_000_000), strings.Repeat("r", length.Of(600, 600, 10))
	areaStart := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, 1, mvcc.SysSpilled))
	areaEnd := mvcc.AppendBare(nil, mvcc.AppendSystem(nil, 1, mvcc.SysSpilled+1))
	for attempt, interrupted := 0, false; !interrupted; attempt++ {
		if attempt == 5 {
			t.Fatal("the conversion always ended before the crash")
		}
		c.elect(1, "n1")
		tx, first, err := begin(1), int64(len(want)), error(nil)
		for next := first; next < first+int64(rows) && err == nil; tx.Statement++ {
			op := &plan.BatchInsert{Write: plan.Write{Table: table}}
			for ; len(op.Rows) < 500; next++ {
				op.Rows = append(op.Rows, row(next, next, text))
			}
			_, _, err = cl.do(0, op, false, in(tx))
		}
		var reply *wire.ExecuteReply
		if err == nil {
			c.wires.Faults(0, 15*time.Millisecond, 15*time.Millisecond) // Each portion now takes a while.
			reply, _, err = cl.do(0, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: tx.Statement - 1}, true)
		}
		if err != nil { // A busy machine can cause an election, which ends the transaction.
			t.Log(err)
			continue
		}
		for id := first; id < first+int64(rows); id++ {
			want[id] = id
		}
		lower, upper := mvcc.ChangeBounds(1, accountsLog, change.End(reply.CommitTS-1), change.End(reply.CommitTS))
		for !c.node("n1").stores(t, lower, upper) {
			<-time.After(time.Millisecond)
		}
		if _, err := reader.round(c.oracle.now()); err != nil {
			t.Fatal(err)
		}
		// The partition stops the conversion at once. A crash alone would take some time.
		c.isolate("n1", true)
		interrupted = c.node("n1").stores(t, areaStart, areaEnd)
		c.wires.Faults(0, 0, 0)
		c.await("another node leads", func() bool { return c.leader(1) == "n2" || c.leader(1) == "n3" })
		c.heal()
		c.await("n1 steps down", func() bool { return c.shard(1, "n1").Leading() != nil })
		c.crash("n1")
		reader.next()
		reader.wantRows(want)
		if !interrupted {
			c.start("n1")
			c.agree()
		}
	}
}

// A replica that gets its state from a Raft snapshot, as a moved one does, has the records and the trim
// point.
func TestRaftSnapshotCarriesChangeLogs(t *testing.T) {
	length.Long(t)
	c := newCluster(t, 1, func(cfg *shard.Config) { cfg.TrailingBytes = 1 }, "n1", "n2", "n3")
	defer c.stop()
	c.capture()
	c.elect(1, "n1")
	reader, slow, cl := c.consumer(accountsLog), c.consumer(accountsLog), &client{c: c}
	slow.next()
	c.crash("n3")
	trimmed := cl.must(upsert(1, 10)).CommitTS
	reader.next()
	cl.must(upsert(1, 20))
	cl.must(&plan.TrimChanges{Log: accountsLog, UpTo: trimmed})
	c.truncate(1, "n1")
	before := c.counted("snapshots_installed_total")
	c.start("n3")
	c.await("n3 receives a snapshot", func() bool {
		cl.must(upsert(2, 30)) // An idle leader rarely contacts its followers.
		return c.counted("snapshots_installed_total") > before
	})
	c.agree()
	c.elect(1, "n3")
	reader.next()
	reader.wantRows(map[int64]int64{1: 20, 2: 30})
	wantCode(t, slow.readAll(), dberr.SnapshotTooOld)
}
