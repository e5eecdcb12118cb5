package executor

import (
	"context"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// A session returns to a gateway that its frontend had considered dead, and where it had left a
// block open. That block must end, whatever its state, and delayed requests from the earlier
// binding must be refused.
func TestBlocksOfEarlierVisitsAreOver(t *testing.T) {
	for name, left := range map[string][]string{
		"block":          {"BEGIN", "SELECT 1"},
		"failed block":   {"BEGIN", "SELECT 1/0"},
		"implicit block": {"SELECT 1"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			run := func(visit uint64, block rpcclient.TxnBlock, sql string) *rpcclient.Result {
				t.Helper()
				res, err := h.g.Execute(rpcclient.Remote(t.Context()), &rpcclient.GatewayRequest{
					Session:  &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root", Generation: visit, Block: block},
					SQL:      sql,
					Implicit: name == "implicit block" && visit == 1,
				}, &printer{})
				if err != nil {
					t.Fatal(err)
				}
				return res
			}
			block := rpcclient.NoBlock
			for _, sql := range left {
				if run(1, block, sql).TxnStatus != rpcclient.Idle {
					block = rpcclient.ExplicitBlock
				}
			}
			if _, open := h.g.open.count(); open != 1 {
				t.Fatalf("%d blocks are open, want 1", open)
			}
			if res := run(3, rpcclient.NoBlock, "SELECT 1"); res.Err != nil || res.TxnStatus != rpcclient.Idle {
				t.Errorf("an autocommit statement: %v, status %c", res.Err, res.TxnStatus)
			}
			if all, open := h.g.open.count(); all != 0 || open != 0 {
				t.Errorf("%d sessions remain, %d with a block", all, open)
			}
			run(3, rpcclient.NoBlock, "BEGIN")
			if res := run(2, rpcclient.ExplicitBlock, "COMMIT"); dberr.CodeOf(res.Err) != dberr.TooOld {
				t.Errorf("a request from an earlier binding: %v", res.Err)
			}
			if res := run(4, rpcclient.ExplicitBlock, "SELECT 1"); dberr.CodeOf(res.Err) != dberr.SerializationFailure {
				t.Errorf("a block that is not here: %v", res.Err)
			}
		})
	}
}

// A request that entered before its session was dropped leaves nothing open.
func TestDroppedSessionsKeepNothing(t *testing.T) {
	h := newHarness(t)
	info := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root"}
	s, err := h.g.enterSession(t.Context(), info)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.g.Close(t.Context(), info.ID); err != nil {
		t.Fatal(err)
	}
	ctx, end := s.registerStatement(t.Context())
	if ctx.Err() == nil || context.Cause(ctx) != error(errClosed) {
		t.Errorf("a statement of a dropped session: %v", context.Cause(ctx))
	}
	end()
	s.block = &block{}
	h.g.leaveSession(t.Context(), s)
	if s.block != nil {
		t.Error("the dropped session still has its block")
	}
}
