package executor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/rpc/rpcclient"
)

// The gateway returns a call error instead of a result, so that the frontend tries another gateway.
func TestAGatewayRefusesWhenItsLeaseHasRunOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.g.deps.Lease = security.NewLease(time.Second)
		req := &rpcclient.GatewayRequest{Session: &h.client("a").session, SQL: "SELECT 1"}
		h.g.deps.Lease.Renew(time.Now())
		if res, err := h.g.Execute(t.Context(), req, &printer{}); err != nil || res.Err != nil {
			t.Fatalf("with a lease: got %v, %v", res, err)
		}
		time.Sleep(time.Second)
		if res, err := h.g.Execute(t.Context(), req, &printer{}); !errors.Is(err, error(security.ErrLeaseOver)) {
			t.Errorf("got %v, %v", res, err)
		}
	})
}
