package session

import (
	"context"
	"testing"

	"nodedb.internal/frontend-svc/internal/fakegateway"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// absentGateway stands for a cluster in which no gateway can be reached.
type absentGateway struct{ rpcclient.Gateway }

func (absentGateway) Execute(context.Context, *rpcclient.GatewayRequest, rpcclient.Sink) (*rpcclient.Result, error) {
	return nil, dberr.New(dberr.CannotConnectNow, "no gateway is known")
}

// The statements that follow a failed BEGIN must not run in autocommit.
func TestBeginWithoutAnyGatewayEndsTheSession(t *testing.T) {
	s, out := open(t, absentGateway{fakegateway.New()}, nil)
	if err := s.Script(t.Context(), "ROWS 1", out); err == nil || s.Ended() != nil {
		t.Fatalf("a query: got %v, and the session has ended with %v", err, s.Ended())
	}
	if err := s.Atomically(t.Context(), func() error { return nil }); err == nil || s.Ended() != nil {
		t.Fatalf("the frontend's own BEGIN: got %v, and the session has ended with %v", err, s.Ended())
	}
	if err := s.Script(t.Context(), "BEGIN", out); err == nil || s.Ended() == nil {
		t.Fatalf("the client's BEGIN: got %v, and the session has ended with %v", err, s.Ended())
	}
}
