package process

import (
	"errors"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/raftnet"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
)

// A process that runs all services may make and receive the calls of each service.
func TestWhoMayCallAProcess(t *testing.T) {
	for _, x := range []struct {
		peer, own pki.Role
		method    wire.Method
		may       bool
	}{
		{pki.Gateway, pki.Storage, wire.StorageExecute, true},
		{pki.Frontend, pki.Storage, wire.StorageExecute, false},
		{pki.All, pki.Storage, wire.StorageExecute, true},
		{pki.All, pki.Gateway, wire.GatewayExecute, true},
		{pki.Frontend, pki.All, wire.GatewayExecute, true},
		{pki.Gateway, pki.All, wire.GatewayExecute, false},
		{pki.Storage, pki.Storage, wire.RaftSend, true},
		{pki.Storage, pki.All, wire.RaftSend, true},
		{pki.All, pki.Membership, wire.RaftSend, true},
		{pki.Storage, pki.Membership, wire.RaftSend, false},
		{pki.Gateway, pki.All, wire.RaftSend, false},
		{pki.Gateway, pki.Gateway, wire.RaftSend, false},
		{pki.Gateway, pki.Membership, wire.MembershipChange, true},
		{pki.Storage, pki.Membership, wire.MembershipChange, false},
		{pki.Frontend, pki.All, wire.MembershipChange, false},
		{pki.Frontend, pki.Membership, wire.MembershipTimestamps, false},
		{pki.Admin, pki.All, wire.StorageExecute, false},
	} {
		c := &cluster{p: &Process{id: Identity{Role: x.own}}, network: raftnet.New(raftnet.Config{})}
		if got := c.mayCall(x.peer, x.method); got != x.may {
			t.Errorf("%s calls method %d of %s: %v, want %v", x.peer, x.method, x.own, got, x.may)
		}
	}
}

// A gateway's catalog change must name a client, unless it ends uncommitted DDL.
func TestChangesWithoutAClientAreRefused(t *testing.T) {
	put, by := &catalog.PutUser{User: catalog.User{Name: "eve", Superuser: true}}, &catalog.Client{User: "ada"}
	for _, x := range []struct {
		change catalog.Change
		taken  bool
	}{
		{catalog.Change{Drafted: &catalog.Drafted{By: by, Change: &catalog.Change{PutUser: put}}}, true},
		{catalog.Change{Revert: &catalog.Revert{}}, true},
		{catalog.Change{Settled: &catalog.DraftID{}}, true},
		{catalog.Change{PutUser: put}, false},
		{catalog.Change{Drafted: &catalog.Drafted{Change: &catalog.Change{PutUser: put}}}, false},
		{catalog.Change{Drafted: &catalog.Drafted{By: by}, PutUser: put}, false},
		{catalog.Change{Settled: &catalog.DraftID{}, PutUser: put}, false},
	} {
		body, err := wire.AppendChange(nil, &x.change)
		if err != nil {
			t.Fatal(err)
		}
		c := &cluster{p: &Process{id: Identity{Role: pki.Membership}, loop: transport.NewLoopback(transport.Direct)}, network: raftnet.New(raftnet.Config{})}
		_, err = c.servePeer(t.Context(), transport.Peer{Role: string(pki.Gateway)}, wire.MembershipChange, body, nil)
		if refused := errors.Is(err, dberr.InsufficientPrivilege); refused == x.taken {
			t.Errorf("%+v: %v", x.change, err)
		}
	}
}
