package executor

import (
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
)

// A COPY that is canceled while it commits is reported as successful if it did commit.
func TestCopyThatIsCanceledTooLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.table()
		session := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root"}
		committed := false
		h.c.execute = func(req *wire.ExecuteRequest) (*wire.ExecuteReply, error) {
			if _, ok := req.Op.(*plan.Commit); ok || req.Txn.ID == (plan.TxnID{}) {
				h.g.Cancel(t.Context(), session.ID)
				time.Sleep(time.Millisecond)
				committed = true
			}
			return &wire.ExecuteReply{Outcome: wire.Committed, Affected: 1, VShards: []uint16{1}}, nil
		}
		if res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: session, SQL: "COPY t FROM STDIN"}, &printer{}); err != nil || res.Err != nil {
			t.Fatal(res, err)
		}
		res, err := h.g.CopyData(t.Context(), &rpcclient.CopyDataRequest{Session: session, Data: []byte("1\t1\n"), Done: true})
		if err != nil || res.Err != nil || !committed || res.Tag != "COPY 1" {
			t.Errorf("committed is %v, but the client was told %q, %v, %v", committed, res.Tag, res.Err, err)
		}
	})
}
