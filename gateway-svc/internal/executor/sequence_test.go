package executor

import (
	"testing"

	"nodedb.internal/gateway-svc/internal/sequence"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	state "nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

// A statement that has called setval() is never retried automatically, because other sessions may
// have allocated values since.
func TestSetvalIsCalledOnce(t *testing.T) {
	h := newHarness(t)
	table := &catalog.Collection{
		ID: 20000, Version: 1, Schema: "public", Name: "t", Owner: "root", Engine: catalog.Document, Life: catalog.InUse,
		Columns:    []catalog.Column{{ID: 1, Name: "id", Type: value.Of(value.Int8), NotNull: true, State: catalog.Public}},
		NextColumn: 2, PrimaryKey: []uint32{1}, PrimaryKeyName: "t_pkey", PrimaryKeyID: 20001,
	}
	seq := &catalog.Collection{
		ID: 20002, Version: 1, Schema: "public", Name: "s", Owner: "root", Engine: catalog.Sequence, Life: catalog.InUse, HiddenKey: true,
		Sequence: &state.Options{Type: value.Int8, Start: 1, Increment: 1, Min: 1, Max: 1000, Cache: 1},
	}
	if err := h.c.follower.Put(catalog.Edit(h.c.follower.Current()).PutCollection(table).PutCollection(seq).Snapshot(2)); err != nil {
		t.Fatal(err)
	}
	storage := &SequenceStorage{Router: h.g.deps.Coordinator.Router(), Catalog: &h.c.follower, Gateway: "g"}
	h.g.deps.Sequences = Sequences{Cache: sequence.New(storage), Storage: storage}
	set, inserted := 0, 0
	h.c.execute = func(req *wire.ExecuteRequest) (*wire.ExecuteReply, error) {
		switch req.Op.(type) {
		case *plan.SetSequence:
			set++
		case *plan.PointInsert:
			inserted++
			return nil, dberr.New(dberr.SerializationFailure, "not now")
		}
		return &wire.ExecuteReply{}, nil
	}
	s := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root"}
	res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: s, SQL: "INSERT INTO t SELECT setval(20002, 5)"}, &printer{})
	if err != nil {
		t.Fatal(err)
	}
	if dberr.CodeOf(res.Err) != dberr.SerializationFailure || set != 1 || inserted != 1 {
		t.Errorf("the sequence was set %d times, a row was sent %d times: %v", set, inserted, res.Err)
	}
}
