package shard

import (
	"testing"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

func TestLockTableWaitsForASilentGatewayWhileItLives(t *testing.T) {
	s, _ := only(t)
	f := s.opts.Catalog.(*catalog.Follower)
	f.Put(catalog.Edit(f.Current()).PutNode(&catalog.Node{Name: "g", Role: catalog.RoleGateway}).Snapshot(3))
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.lockManager
	gateway := k.grantImmediately(lock.Request{ID: rpcclient.WatchID("g"), Key: gateways})
	c, err := k.enqueue(&plan.Locking{Verb: lock.Acquire, Requests: []lock.Request{{ID: 1, Mode: lock.AccessExclusive}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, lives := range []bool{true, false} {
		gateway.sinceRenewal, s.opts.IsAlive = lock.Lease, func(string) bool { return lives }
		if k.expireLeases(lock.RenewEvery); (c.Waits != 0) != lives {
			t.Errorf("the gateway lives: %v; the lock waits: %v", lives, !lives)
		}
	}
}
