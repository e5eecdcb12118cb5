package executor

import (
	"context"
	"testing"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// If a client closes a query while a shard is unresponsive, the block must not fail, because COMMIT
// would then roll back acknowledged writes. A statement that writes or locks does fail.
func TestAClosedQueryFailsNothing(t *testing.T) {
	silent := dberr.New(dberr.SerializationFailure, "a shard did not respond")
	closed, end := context.WithCancelCause(t.Context())
	end(rpcclient.ErrEnough)
	canceled, end := context.WithCancelCause(t.Context())
	end(errCanceled)
	for name, c := range map[string]struct {
		ctx   context.Context
		shape physical.Shape
		err   error
		want  bool
	}{
		"a closed read":                 {closed, physical.Shape{}, silent, true},
		"a closed read that locks":      {closed, physical.Shape{Locks: true}, silent, false},
		"it waited for a lock":          {closed, physical.Shape{Locks: true}, context.Canceled, true},
		"a canceled read":               {canceled, physical.Shape{}, context.Canceled, false},
		"a read":                        {t.Context(), physical.Shape{}, silent, false},
		"the client wants no more rows": {t.Context(), physical.Shape{}, rpcclient.ErrEnough, true},
		"no error":                      {t.Context(), physical.Shape{}, nil, false},
	} {
		if got := closedByClient(c.ctx, c.shape, c.err); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// If a query lost its transaction before the client closed it, the error is a serialization failure
// and not a cancellation.
func TestAClosedQueryIsNotCanceled(t *testing.T) {
	lost := dberr.New(dberr.SerializationFailure, "a shard changed during the transaction")
	closed, end := context.WithCancelCause(t.Context())
	end(rpcclient.ErrEnough)
	if got := explainCancellation(closed, lost); dberr.CodeOf(got) != dberr.SerializationFailure {
		t.Errorf("a closed query: got %v", got)
	}
	stopped, end := context.WithCancelCause(t.Context())
	end(errCanceled)
	if got := explainCancellation(stopped, lost); dberr.CodeOf(got) != dberr.QueryCanceled {
		t.Errorf("a canceled query: got %v", got)
	}
}
