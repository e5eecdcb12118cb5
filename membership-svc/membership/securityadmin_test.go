package membership_test

import (
	"testing"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

func TestTheCheckQuarantinesOrStopsTheStart(t *testing.T) {
	dir := t.TempDir()
	m, stop := run(t, dir, membership.Config{})
	plant := func(r catalog.Record) catalog.Record {
		if err := m.Plant(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	member := plant(catalog.Memberships.Put(&catalog.Membership{Member: catalog.FirstUser, Role: 1 << 30}))
	found, err := m.CheckAll(t.Context())
	want := rpcclient.Repair{Node: "n1", Subject: member.Place(), Problem: "role 1073741824 does not exist", Action: rpcclient.SetAside}
	if err != nil || len(found) != 1 || found[0] != want {
		t.Errorf("on demand: got %v, %v", found, err)
	}
	key := plant(catalog.APIKeys.Put(&catalog.APIKey{Name: "k", Role: 1 << 30}))
	stop()

	m, stop = run(t, dir, membership.Config{})
	kept, err := m.Quarantine(t.Context())
	if err != nil || len(kept) != 2 || kept[0].Subject != member.Place() || kept[1].Subject != key.Place() || snapshot(t, m, 1).Now(&key).Value != nil {
		t.Errorf("after a start the quarantine has %v, %v", kept, err)
	}
	plant(catalog.Users.Put(&catalog.User{ID: catalog.FirstUser, Name: "double"}))
	stop()

	p, err := process.Start(process.Options{DataDir: dir}, membership.New(membership.Config{}), &storage{})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Ready(t.Context()); process.ExitCode(err) != process.ExitCorrupted {
		t.Errorf("with two roles of one ID: got %v", err)
	}
	p.Stop(t.Context())
}
