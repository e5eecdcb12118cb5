package rpcclient

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

type wordy struct{ Gateway }

func (wordy) Keyspace(context.Context, *KeyspaceRequest) ([]byte, error) {
	return make([]byte, wire.ResponseChunkBytes+1), nil
}

func TestABatchWhoseAnswerCannotBeSentWasBegun(t *testing.T) {
	s, req := Server{Gateway: wordy{}}, KeyspaceRequest{Op: &plan.KeyspaceRun{Writes: true}}
	_, err := s.Serve(t.Context(), wire.GatewayKeyspace, req.Append(nil), func([]byte) error { return dberr.New(dberr.Busy, "no room") })
	if wasNotStarted(err) || dberr.CodeOf(err) != dberr.ConnectionFailure {
		t.Errorf("got %v, want the error after which the next gateway asks what became of it", err)
	}
}

func TestASharedBatchWithoutAGatewayIsPutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, c := gatewaysOf()
		op, began := &plan.KeyspaceRun{Batch: keyspace.Segment{}.Append(nil), Writes: true}, time.Now()
		answer, err := c.Gateway().Keyspace(t.Context(), &KeyspaceRequest{Op: op})
		if o, _, _ := keyspace.NextOutcome(answer); o.Stop != keyspace.Resend || time.Since(began) > 2*keyspace.RebatchAfter || c.KeyedRequestsInFlight() != 0 {
			t.Errorf("got %+v, %v after %v", o, err, time.Since(began))
		}
	})
}
