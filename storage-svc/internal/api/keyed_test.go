package api

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/shard"
)

func under(k wire.Idempotency) func(*wire.ExecuteRequest) {
	return func(r *wire.ExecuteRequest) { r.Idempotency = k }
}

var session = wire.Idempotency{Session: [16]byte{1}}

// settle asks a row's shard for the outcome of the statement with key k, including the attempt k
// itself.
func (n *node) settle(id int64, k wire.Idempotency) (*wire.ExecuteReply, [][]value.Value, error) {
	return n.do(key(id).VShard, &plan.Settle{Session: k.Session, First: k.First(), Last: k.Sequence})
}

func (n *node) wantSettled(id int64, k wire.Idempotency, o wire.Outcome, affected int64) [][]value.Value {
	n.t.Helper()
	reply, rows, err := n.settle(id, k)
	if err != nil || reply.Outcome != o || reply.Affected != affected {
		n.t.Fatalf("resolved as %+v, %v; want outcome %d with %d rows", reply, err, o, affected)
	}
	return rows
}

func (n *node) wantValue(id, want int64) {
	n.t.Helper()
	if v, _ := n.get(id); v != want {
		n.t.Fatalf("row %d is %d, want %d", id, v, want)
	}
}

// The outcome of a statement with an idempotency key, including its rows, survives a restart, and
// the statement is not executed twice.
func TestAnOutcomeIsRemembered(t *testing.T) {
	fs, o := vfs.NewMem(), &oracle{}
	n := start(t, fs, o, nil)
	if err := n.insert(1, 10); err != nil {
		t.Fatal(err)
	}
	int8 := value.Of(value.Int8)
	k := session.Statement()
	update := &plan.PointUpdate{Update: plan.Update{
		Source: source(nil), Set: plus(5),
		Returning: &plan.Returning{Columns: []uint32{1}, Project: []expr.Expr{&expr.Column{Index: 0, Typ: int8}}},
	}, Keys: []plan.Key{key(1)}}
	for range 2 {
		reply, rows, err := n.do(key(1).VShard, update, under(k))
		if err != nil || reply.Affected != 1 || len(rows) != 1 {
			t.Fatalf("%+v, %v, %v", reply, rows, err)
		}
		for range 2 {
			again := n.wantSettled(1, k, wire.Committed, 1)
			if len(again) != 1 || again[0][0].Int() != rows[0][0].Int() {
				t.Fatalf("the rows were %v, and are remembered as %v", rows, again)
			}
			wantCode(t, n.add(1, 100, under(k)), dberr.TooOld)
			n.stop()
			n = start(t, fs, o, nil)
		}
		k = k.Statement()
	}
	defer n.stop()
	n.wantValue(1, 20)
}

// Once a statement has been reported as not executed, it is never executed, even if it arrives late
// or was waiting for a lock at the time.
func TestASettledStatementComesTooLate(t *testing.T) {
	fs, o := vfs.NewMem(), &oracle{}
	n := start(t, fs, o, nil)
	if err := n.insert(1, 10); err != nil {
		t.Fatal(err)
	}
	tx := begin(1)
	if err := n.add(1, 5, in(tx)); err != nil {
		t.Fatal(err)
	}
	k := session.Statement()
	waiting := make(chan error, 1)
	go func() { waiting <- n.add(1, 100, under(k)) }()
	n.wantSettled(1, k, wire.Aborted, 0)
	k2 := k.Evaluation()
	if _, _, err := n.do(key(1).VShard, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
		t.Fatal(err)
	}
	wantCode(t, <-waiting, dberr.TooOld)
	n.stop()
	n = start(t, fs, o, nil)
	defer n.stop()
	wantCode(t, n.add(1, 100, under(k)), dberr.TooOld)
	n.wantValue(1, 15)
	// A new evaluation of the statement is executed and determines its outcome.
	if err := n.add(1, 100, under(k2)); err != nil {
		t.Fatal(err)
	}
	n.wantSettled(1, k2, wire.Committed, 1)
	k3 := k2.Try()
	n.wantSettled(1, k3, wire.Committed, 1)
	n.wantValue(1, 115)
	// A request for the outcome of an earlier statement fails.
	if _, _, err := n.settle(1, k3.Statement()); err != nil {
		t.Fatal(err)
	}
	_, _, err := n.settle(1, k3)
	wantCode(t, err, dberr.TooOld)
}

// A retry first resolves the outcome of all earlier attempts at the statement. Each shard reports
// whether it has executed one of them.
func TestATrySettlesTheOnesBefore(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	a := int64(1)
	b := n.elsewhere(a)
	for _, id := range []int64{a, b} {
		if err := n.insert(id, 0); err != nil {
			t.Fatal(err)
		}
	}
	first := session.Statement()
	n.wantSettled(a, first, wire.Aborted, 0)
	second := first.Evaluation()
	if err := n.add(b, 1, under(second)); err != nil {
		t.Fatal(err)
	}
	try := second.Try()
	before := wire.Idempotency{Session: try.Session, Sequence: try.Sequence - 1}
	n.wantSettled(a, before, wire.Aborted, 0)
	n.wantSettled(b, before, wire.Committed, 1)
	for range 3 {
		second = second.Evaluation()
		wantCode(t, n.add(a, 1, under(second)), dberr.TooOld)
	}
	n.wantValue(a, 0)
	n.wantValue(b, 1)
}

// A transaction on one or several shards commits under an idempotency key, unless that key already
// has an outcome.
func TestKeyedCommits(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	a := int64(1)
	b := n.elsewhere(a)
	for _, id := range []int64{a, b} {
		if err := n.insert(id, 0); err != nil {
			t.Fatal(err)
		}
	}
	one := func(k wire.Idempotency) error {
		tx := begin(a)
		if err := n.add(a, 1, in(tx)); err != nil {
			return err
		}
		commit := &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1, Affected: 7}
		_, _, err := n.do(tx.Primary, commit, under(k))
		if err == nil {
			_, _, err = n.do(tx.Primary, commit, under(k)) // The commit record supplies the outcome.
		}
		return err
	}
	many := func(k wire.Idempotency) wire.Outcome {
		tx := begin(a)
		for _, id := range []int64{a, b} {
			if err := n.add(id, 1, in(tx)); err != nil {
				t.Fatal(err)
			}
			if _, _, err := n.do(key(id).VShard, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
				t.Fatal(err)
			}
		}
		c, _ := n.oracle.Fetch(context.Background())
		var reply *wire.ExecuteReply
		for range 2 {
			var err error
			reply, _, err = n.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: c, Affected: 8}, under(k))
			if err != nil {
				t.Fatal(err)
			}
		}
		o := plan.Outcome{Txn: tx.ID, Primary: tx.Primary, Commit: reply.CommitTS, PreparedVShards: []uint16{key(b).VShard}}
		if _, _, err := n.do(key(b).VShard, &plan.Resolve{Outcomes: []plan.Outcome{o}}); err != nil {
			t.Fatal(err)
		}
		return reply.Outcome
	}
	k := session.Statement()
	if err := one(k); err != nil {
		t.Fatal(err)
	}
	n.wantSettled(a, k, wire.Committed, 7)
	wantCode(t, one(k), dberr.TooOld)
	k = k.Statement()
	if o := many(k); o != wire.Committed {
		t.Fatalf("outcome %d", o)
	}
	n.wantSettled(a, k, wire.Committed, 8)
	if o := many(k); o != wire.Aborted {
		t.Fatalf("executed a second time: outcome %d", o)
	}
	k = k.Statement()
	n.wantSettled(a, k, wire.Aborted, 0)
	wantCode(t, one(k), dberr.TooOld)
	if o := many(k); o != wire.Aborted {
		t.Fatalf("executed after it was reported as not executed: outcome %d", o)
	}
	n.wantValue(a, 2)
	n.wantValue(b, 1)
}

// The outcomes of inactive sessions are eventually removed.
func TestSessionsAreForgotten(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, func(c *shard.Config) { c.RecordsFor, c.RecoverAfter = 50*time.Millisecond, 20*time.Millisecond })
	defer n.stop()
	if err := n.insert(1, 0); err != nil {
		t.Fatal(err)
	}
	k := session.Statement()
	if err := n.add(1, 1, under(k)); err != nil {
		t.Fatal(err)
	}
	for until := time.Now().Add(20 * time.Second); ; {
		reply, _, err := n.settle(1, k)
		if dberr.CodeOf(err) == dberr.StatementCompletionUnknown && err != nil {
			continue // The outcome was removed during the request.
		}
		if err != nil {
			t.Fatal(err)
		}
		if reply.Outcome == wire.Aborted {
			return
		}
		if time.Now().After(until) {
			t.Fatal("the outcome is still remembered")
		}
	}
}
