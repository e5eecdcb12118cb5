package txn

import (
	"context"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/lock"
	"nodedb.internal/services/plan"
)

// Tables locks tables for a statement. Those that it names are locked before it begins; which others
// its foreign keys lead to shows as it runs.
type Tables interface {
	UseTable(ctx context.Context, id catalog.ID, m lock.Mode) error
}

// use locks a table that a foreign key leads to.
func (x *Stmt) use(ctx context.Context, id catalog.ID, m lock.Mode) error {
	if x.s.Tables == nil {
		return nil
	}
	return x.s.Tables.UseTable(ctx, id, m)
}

// Waiter returns the name and the age that the transaction has in deadlocks.
func (t *Txn) Waiter() (plan.TxnID, int64) { return t.id, t.born }

// FixSnapshot takes the snapshot, if the transaction is to have one and has none yet.
func (t *Txn) FixSnapshot(ctx context.Context) error {
	if t.level == ReadCommitted {
		return nil
	}
	return t.takeSnapshot(ctx)
}
