package executor

import (
	"context"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// A draining gateway finishes open transactions and accepts no new sessions.
func TestLeave(t *testing.T) {
	h := newHarness(t)
	run := func(id byte, sql string) error {
		t.Helper()
		res, err := h.g.Execute(rpcclient.Remote(t.Context()), &rpcclient.GatewayRequest{
			Session: &rpcclient.Session{ID: rpcclient.SessionID{id}, User: "root"}, SQL: sql,
		}, &printer{})
		if err == nil {
			err = res.Err
		}
		return err
	}
	if err := run(1, "BEGIN"); err != nil {
		t.Fatal(err)
	}
	short, cancel := context.WithCancel(t.Context())
	cancel()
	if err := h.g.Leave(short); dberr.CodeOf(err) != dberr.AdminShutdown {
		t.Errorf("left with a transaction open: %v", err)
	}
	if err := run(2, "SELECT 1"); dberr.CodeOf(err) != dberr.Draining {
		t.Errorf("a new session: %v", err)
	}
	left := make(chan error)
	go func() { left <- h.g.Leave(t.Context()) }()
	if err := run(1, "SELECT 1"); err != nil {
		t.Errorf("a statement of the open transaction: %v", err)
	}
	if err := run(1, "COMMIT"); err != nil {
		t.Error(err)
	}
	if err := <-left; err != nil {
		t.Error(err)
	}
}

// A remote session is closed when its frontend stops renewing it.
func TestAbandonedSessionsEnd(t *testing.T) {
	h := newHarness(t)
	for id, ctx := range map[byte]context.Context{1: t.Context(), 2: rpcclient.Remote(t.Context()), 3: rpcclient.Remote(t.Context())} {
		res, err := h.g.Execute(ctx, &rpcclient.GatewayRequest{
			Session: &rpcclient.Session{ID: rpcclient.SessionID{id}, User: "root"}, SQL: "BEGIN",
		}, &printer{})
		if err != nil || res.Err != nil {
			t.Fatal(err, res)
		}
	}
	for range keepFor {
		h.g.RenewSessions([]rpcclient.SessionID{{3}, {4}})
		if gone := h.g.open.findAbandoned(); len(gone) > 0 {
			t.Fatalf("too early: %v", gone)
		}
	}
	h.g.RenewSessions([]rpcclient.SessionID{{3}})
	if gone := h.g.open.findAbandoned(); len(gone) != 1 || gone[0] != (rpcclient.SessionID{2}) {
		t.Errorf("abandoned sessions are %v, want only the second", gone)
	}
}
