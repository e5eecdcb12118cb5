package api

import (
	"context"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// A follower serves reads of the newest state and enforces the minimum schema version. It redirects
// reads in transactions, and reads that an undecided transaction may affect, to the leader.
func TestReadsAtAFollower(t *testing.T) {
	c := newCluster(t, 1, patient, "a", "b", "c")
	defer c.stop()
	cl := &client{c: c}
	home := key(1).VShard
	do := func(op plan.Op, more ...func(*wire.ExecuteRequest)) {
		t.Helper()
		if _, _, err := cl.do(home, op, false, more...); err != nil {
			t.Fatal(err)
		}
	}
	follower := c.names[0]
	if follower == c.leader(c.shards[0].ID) {
		follower = c.names[1]
	}
	// read returns the row's v as the follower sees it.
	read := func(more ...func(*wire.ExecuteRequest)) (v int64, err error) {
		req := &wire.ExecuteRequest{
			Shard: c.shards[0].ID, Epoch: c.shards[0].Epoch, TimeoutMS: 60_000,
			Op: &plan.PointGet{Source: source(nil), Keys: []plan.Key{key(1)}},
		}
		for _, f := range more {
			f(req)
		}
		_, err = c.node(follower).api.Execute(context.Background(), req, func(b *value.Batch) error {
			v = b.Row(nil, 0)[1].Int()
			return nil
		})
		return v, err
	}
	// patiently retries until the follower serves the read. It may first need to learn of the leader
	// or of a transaction's outcome.
	patiently := func() (v int64, err error) {
		for {
			v, err = read()
			if code := dberr.CodeOf(err); code != dberr.NotLeader && code != dberr.NoLeader {
				return v, err
			}
		}
	}
	wantCode := func(want dberr.Code, more ...func(*wire.ExecuteRequest)) {
		t.Helper()
		if v, err := read(more...); dberr.CodeOf(err) != want {
			t.Errorf("got %d, %v, want %s", v, err, want)
		}
	}
	add := &plan.PointUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}, Keys: []plan.Key{key(1)}}

	do(&plan.PointInsert{Write: plan.Write{Table: table, Rows: []plan.Row{row(1, 0, "x")}}})
	for want := range int64(20) {
		if v, err := read(); v != want || err != nil {
			t.Fatalf("got %d, %v, want %d", v, err, want)
		}
		do(add)
	}
	tx := begin(1)
	wantCode(dberr.NotLeader, in(tx))
	wantCode(dberr.NotLeader, at(1))

	do(add, in(tx))
	if v, err := read(); v != 20 || err != nil {
		t.Errorf("during a transaction that has written: got %d, %v", v, err)
	}
	do(&plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
	wantCode(dberr.NotLeader)
	commit, _ := c.oracle.Fetch(t.Context())
	do(&plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: commit})
	if v, err := patiently(); v != 21 || err != nil {
		t.Errorf("after its end: got %d, %v, want 21", v, err)
	}

	do(&plan.Floor{Collection: table.ID, Version: 2})
	wantCode(dberr.SchemaChanged)
	c.crash(follower)
	c.start(follower)
	if v, err := patiently(); dberr.CodeOf(err) != dberr.SchemaChanged {
		t.Errorf("after a crash: got %d, %v", v, err)
	}
	stale := func(r *wire.ExecuteRequest) { r.Epoch++ }
	wantCode(dberr.ShardMoved, stale)
}
