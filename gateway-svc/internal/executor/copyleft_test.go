package executor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport/capacity"
	"nodedb.internal/services/rpc/wire"
)

// Closing a session with a running COPY does not block other sessions, however long the shard takes
// to respond.
func TestADroppedCopyHoldsNobodyUp(t *testing.T) {
	h := newHarness(t)
	h.table()
	session := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root"}
	asked, answer := make(chan struct{}, 100), make(chan struct{})
	h.c.execute = func(*wire.ExecuteRequest) (*wire.ExecuteReply, error) {
		asked <- struct{}{}
		<-answer
		return &wire.ExecuteReply{Outcome: wire.Committed, VShards: []uint16{1}}, nil
	}
	if res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: session, SQL: "COPY t FROM STDIN"}, &printer{}); err != nil || res.Err != nil {
		t.Fatal(res, err)
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		h.g.CopyData(t.Context(), &rpcclient.CopyDataRequest{Session: session, Data: []byte("1\t1\n"), Done: true})
	}()
	<-asked
	closed := make(chan error)
	go func() { closed <- h.g.Close(t.Context(), session.ID) }()
	time.Sleep(50 * time.Millisecond)
	others := make(chan struct{})
	go func() {
		h.g.RenewSessions(nil)
		close(others)
	}()
	select {
	case <-others:
	case <-time.After(2 * time.Second):
		t.Error("closing the session blocks other sessions")
	}
	close(answer)
	if err := <-closed; err != nil {
		t.Error(err)
	}
	<-copied
}

type holder struct{ given chan struct{} }

func (h holder) Release() error {
	close(h.given)
	return nil
}

// A COPY whose insert waits for a row lock releases its admission capacity, so that the lock's
// owner can proceed.
func TestACopyThatWaitsMakesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.table()
		room := holder{make(chan struct{})}
		waited := false
		h.c.execute = func(*wire.ExecuteRequest) (*wire.ExecuteReply, error) {
			select {
			case <-room.given:
			case <-time.After(time.Minute):
				waited = true
			}
			return &wire.ExecuteReply{Outcome: wire.Committed, VShards: []uint16{1}}, nil
		}
		session := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root"}
		if res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: session, SQL: "COPY t FROM STDIN"}, &printer{}); err != nil || res.Err != nil {
			t.Fatal(res, err)
		}
		ctx := context.WithValue(t.Context(), capacity.Key{}, room)
		res, err := h.g.CopyData(ctx, &rpcclient.CopyDataRequest{Session: session, Data: []byte("1\t1\n"), Done: true})
		if err != nil || res.Err != nil || waited {
			t.Errorf("%v, %v, capacity kept: %v", res, err, waited)
		}
	})
}
