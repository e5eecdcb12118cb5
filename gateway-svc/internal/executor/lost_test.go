package executor

import (
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
)

// A gateway that is asked to continue another gateway's block reports once that the transaction is
// lost. It never runs the remaining statements in autocommit mode.
func TestBlockOfAGatewayThatIsGone(t *testing.T) {
	type step struct {
		sql    string
		code   dberr.Code
		status rpcclient.TxnStatus
	}
	for name, c := range map[string]struct {
		block  rpcclient.TxnBlock
		failed bool // the frontend already knows that the block has failed
		steps  []step
	}{
		"statement, then rollback": {rpcclient.ExplicitBlock, false, []step{
			{"SELECT 1", dberr.SerializationFailure, rpcclient.Failed},
			{"SELECT 1", dberr.InFailedTransaction, rpcclient.Failed},
			{"ROLLBACK", dberr.SuccessfulCompletion, rpcclient.Idle},
			{"SELECT 1", dberr.SuccessfulCompletion, rpcclient.Idle},
		}},
		"commit": {rpcclient.ExplicitBlock, false, []step{
			{"COMMIT", dberr.SerializationFailure, rpcclient.Idle},
		}},
		"rollback": {rpcclient.ExplicitBlock, false, []step{
			{"ROLLBACK", dberr.SuccessfulCompletion, rpcclient.Idle},
		}},
		"known to have failed": {rpcclient.ExplicitBlock, true, []step{
			{"SELECT 1", dberr.InFailedTransaction, rpcclient.Failed},
			{"COMMIT", dberr.SuccessfulCompletion, rpcclient.Idle},
		}},
		"implicit": {rpcclient.ImplicitBlock, false, []step{
			{"SELECT 1", dberr.SerializationFailure, rpcclient.Failed},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			s := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root", Block: c.block, Failed: c.failed}
			for i, st := range c.steps {
				res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: s, SQL: st.sql}, &printer{})
				if err != nil {
					t.Fatal(err)
				}
				got := dberr.SuccessfulCompletion
				if res.Err != nil {
					got = dberr.CodeOf(res.Err)
				}
				if got != st.code || res.TxnStatus != st.status {
					t.Fatalf("step %d, %s: %v, status %c; want %v, %c", i, st.sql, res.Err, res.TxnStatus, st.code, st.status)
				}
				s = &rpcclient.Session{ID: s.ID, User: s.User}
				if res.TxnStatus != rpcclient.Idle {
					s.Block = c.block
				}
			}
		})
	}
	t.Run("end of an implicit one", func(t *testing.T) {
		h := newHarness(t)
		s := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root", Block: rpcclient.ImplicitBlock}
		res, err := h.g.End(t.Context(), s, true)
		if err != nil || dberr.CodeOf(res.Err) != dberr.SerializationFailure || res.TxnStatus != rpcclient.Idle {
			t.Fatalf("%+v, %v: a transaction that is gone was committed", res, err)
		}
	})
}

// A gateway that is at its session limit must not report a lost block as ended. Otherwise the
// client's next statements would each be committed separately.
func TestNoPlaceForALostBlock(t *testing.T) {
	h := newHarness(t)
	h.g.open.limit = 0
	for block, want := range map[rpcclient.TxnBlock]rpcclient.TxnStatus{
		rpcclient.NoBlock:       rpcclient.Idle,
		rpcclient.ExplicitBlock: rpcclient.Failed,
	} {
		s := &rpcclient.Session{ID: rpcclient.SessionID{1}, User: "root", Block: block}
		res, err := h.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: s, SQL: "SELECT 1"}, &printer{})
		if err != nil || dberr.CodeOf(res.Err) != dberr.ConfigurationLimitExceeded || res.TxnStatus != want {
			t.Errorf("block %d: %v, status %c, want %c", block, res.Err, res.TxnStatus, want)
		}
	}
}
