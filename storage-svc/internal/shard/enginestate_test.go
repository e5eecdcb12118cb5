package shard

import (
	"context"
	"testing"
	"time"

	"nodedb.internal/services/rpc/idempotency"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/testkit"
)

type warned struct {
	nobody
	until chan time.Time
}

func (w warned) Send(_ context.Context, _ uint16, op func() plan.Op) error {
	w.until <- time.Now().Add(-op().(*plan.Feed).Age)
	return nil
}

func TestANewRunSaysThatMessagesMayBeLost(t *testing.T) {
	w := warned{until: make(chan time.Time, 10)}
	openSite(t, testkit.NewDisk(1), 1, nil, func(o *Options) {
		f, c := &catalog.Follower{}, &catalog.Collection{ID: 20000, Version: 1, Name: "k", Engine: catalog.Keyspace, Spread: true}
		f.Put(catalog.Edit(catalog.Build(c)).SetShards(catalog.EvenShards(2, "n1")).Snapshot(2))
		o.First, o.Catalog, o.Peers = catalog.VShards/2, f, w
	})
	opened := time.Now()
	select {
	case until := <-w.until:
		if until.After(opened) {
			t.Error("clients that subscribed after the start would be disconnected")
		}
	case <-patiently(t).Done():
		t.Fatal("no notification was sent")
	}
}

func TestTheKeyOfMessagesIsRemembered(t *testing.T) {
	s, _ := only(t)
	req := s.lead.internalRequest()
	key := idempotency.New().Take()
	req.Op, req.Idempotency = &plan.Feed{Verb: plan.FeedPublish}, key
	_, err := s.Execute(t.Context(), req, nil)
	must(t, err)
	req = s.lead.internalRequest()
	req.Op = &plan.Settle{Session: key.Session, First: key.First(), Last: key.Sequence}
	if reply, err := s.Execute(t.Context(), req, nil); err != nil || reply.Outcome != wire.Committed {
		t.Errorf("got %+v, %v; want the outcome Committed", reply, err)
	}
}
