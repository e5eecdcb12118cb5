package executor

import (
	"context"
	"testing"
	"testing/synctest"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

type seat struct{ given bool }

func (h *seat) Release() error { h.given = true; return nil }

func TestWhatWaitsAtAShardHasNoCapacityAndEndsWithTheGateway(t *testing.T) {
	space := &catalog.Collection{ID: catalog.FirstID, Version: 1, Name: "k", Owner: "root", Engine: catalog.Keyspace}
	for _, op := range []plan.Op{&plan.KeyspaceAwait{Table: plan.Table{ID: space.ID}}, &plan.Feed{Verb: plan.FeedTake}} {
		synctest.Test(t, func(t *testing.T) {
			h, place, ended := newHarness(t), new(seat), make(chan error, 1)
			h.c.follower.Put(catalog.Edit(h.c.follower.Current()).PutCollection(space).Snapshot(2))
			h.c.execute = func(*wire.ExecuteRequest) (*wire.ExecuteReply, error) { return nil, dberr.New(dberr.NoLeader, "none") }
			go func() {
				ctx := context.WithValue(rpcclient.Remote(t.Context()), capacity.Key{}, place)
				_, err := h.g.Keyspace(ctx, &rpcclient.KeyspaceRequest{Op: op, User: "root"})
				ended <- err
			}()
			if synctest.Wait(); !place.given || len(ended) > 0 {
				t.Fatalf("%T: capacity given back: %v; ended: %v", op, place.given, len(ended) > 0)
			}
			if err := h.g.Leave(t.Context()); err != nil {
				t.Errorf("%T: leaving: %v", op, err)
			}
			if err := <-ended; dberr.CodeOf(err) != dberr.Draining {
				t.Errorf("%T: got %v, want to be sent to another gateway", op, err)
			}
		})
	}
}
