package executor

import (
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// A statement in a block is retried if its table was altered, unless the block has locked rows. A
// retry would lose the locks, and the rows that the client has read could then change.
func TestLocksAreNotLostInSilence(t *testing.T) {
	for first, want := range map[string]dberr.Code{
		"SELECT a FROM t WHERE a = 1":            dberr.SuccessfulCompletion,
		"SELECT a FROM t WHERE a = 1 FOR UPDATE": dberr.SchemaChanged,
	} {
		h := newHarness(t)
		h.table()
		altered := false
		h.c.execute = func(req *wire.ExecuteRequest) (*wire.ExecuteReply, error) {
			if _, ok := req.Op.(*plan.PointUpdate); ok && !altered {
				altered = true
				return nil, dberr.New(dberr.SchemaChanged, "the table was altered")
			}
			return &wire.ExecuteReply{Outcome: wire.Committed, VShards: []uint16{1}}, nil
		}
		session := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root"}
		var err error
		for _, sql := range []string{"BEGIN", first, "UPDATE t SET b = 1 WHERE a = 2"} {
			if err != nil {
				t.Fatal(err)
			}
			var res *rpcclient.Result
			if res, err = h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: session, SQL: sql}, &printer{}); err != nil {
				t.Fatal(err)
			}
			err = res.Err
			session = &rpcclient.Session{ID: session.ID, User: "root", Block: rpcclient.ExplicitBlock}
		}
		if got := dberr.CodeOf(err); err == nil && want != dberr.SuccessfulCompletion || err != nil && got != want {
			t.Errorf("%s: then %v, want %v", first, err, want)
		}
	}
}

// ROLLBACK TO works even if the statement after the savepoint was retried in a new transaction.
func TestSavepointsOfWhatBeganAnew(t *testing.T) {
	h := newHarness(t)
	h.table()
	fail := []error{dberr.New(dberr.SchemaChanged, "the table was altered"), dberr.New(dberr.CheckViolation, "no")}
	h.c.execute = func(req *wire.ExecuteRequest) (*wire.ExecuteReply, error) {
		if _, ok := req.Op.(*plan.PointUpdate); ok && len(fail) > 0 {
			err := fail[0]
			fail = fail[1:]
			return nil, err
		}
		return &wire.ExecuteReply{Outcome: wire.Committed, VShards: []uint16{1}}, nil
	}
	session := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root"}
	const update = "UPDATE t SET b = 1 WHERE a = 2"
	for i, sql := range []string{"BEGIN", "SAVEPOINT s", update, "ROLLBACK TO s", update, "RELEASE s", "COMMIT"} {
		res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: session, SQL: sql}, &printer{})
		if err != nil {
			t.Fatal(err)
		}
		if (res.Err != nil) != (i == 2) {
			t.Fatalf("%d, %s: %v", i, sql, res.Err)
		}
		session = &rpcclient.Session{ID: session.ID, User: "root", Block: rpcclient.ExplicitBlock}
	}
}

// table adds the table t to the catalog.
func (h *harness) table() {
	h.c.follower.Put(catalog.Edit(h.c.follower.Current()).PutCollection(&catalog.Collection{
		ID: 20000, Version: 1, Schema: "public", Name: "t", Engine: catalog.Document,
		Columns: []catalog.Column{
			{ID: 1, Name: "a", Type: value.Of(value.Int4), State: catalog.Public},
			{ID: 2, Name: "b", Type: value.Of(value.Int4), State: catalog.Public},
		},
		PrimaryKey: []uint32{1}, PrimaryKeyName: "t_pkey",
	}).Snapshot(2))
}
