package series

import (
	"context"
	"encoding/binary"
	"sync/atomic"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
)

func inTransaction(r engine.Request) bool { return r.Wire().Txn.ID != (plan.TxnID{}) }

// commit makes stamped writes a statement of the request's transaction. Without a transaction it
// proposes them together with the idempotency key. It records the key even if there are no writes,
// because a delayed copy of the request might find something to write.
func (c *collection) commit(ctx context.Context, r engine.Request, writes []engine.Write, result engine.Result) (*wire.ExecuteReply, error) {
	if inTransaction(r) || r.Collection().Log != 0 && len(writes) > 0 { // A change record needs a commit timestamp.
		return r.WriteWith(ctx, &statement{writes, result})
	}
	p := c.newProposal(writes)
	p.Affected, p.Rows = result.Affected, result.Rows
	r.UseIdempotencyKey()
	if err := r.Confirm(ctx, r.Propose(p)); err != nil {
		return nil, err
	}
	if result.Rows != nil {
		if err := r.Send(result.Rows); err != nil {
			return nil, err
		}
	}
	reply := r.Reply()
	reply.Affected = result.Affected
	return reply, nil
}

// firstProvisionalStamp is above every stamp that a shard assigns.
const firstProvisionalStamp = 1 << 63

// lastProvisionalStamp orders the uncommitted writes of all transactions in the process.
var lastProvisionalStamp atomic.Uint64

// statement adds batches or a marker, and their change records, to a transaction. It takes no locks,
// because its keys are new.
type statement struct {
	writes []engine.Write
	result engine.Result
}

func (s *statement) Targets() int           { return len(s.writes) }
func (s *statement) Result() *engine.Result { return &s.result }

// Do gives a write a provisional stamp above all real ones, so that the transaction's reads see it
// as the latest write. The shard replaces the stamp when the transaction commits.
func (s *statement) Do(tx engine.Tx, i int) error {
	w := &s.writes[i]
	if w.Stamped {
		binary.BigEndian.PutUint64(w.Prefix[len(w.Prefix)-8:], firstProvisionalStamp|lastProvisionalStamp.Add(1))
	}
	tx.Put(w.Prefix, w.Value)
	return nil
}
