package txn

import (
	"context"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

// Tables is asked about the tables that a statement's foreign keys lead to, which shows as it runs.
// Those that it names are locked before it begins.
type Tables interface {
	UseTable(ctx context.Context, id catalog.ID, m lock.Mode) error
	// AsOwner has do run with the table's owner for the current user, if he meets the needs.
	AsOwner(c *catalog.Collection, needs []plan.Need, do func() error) error
}

// asOwner has do evaluate what a table's owner has written, who must not borrow the rights of the
// statement's user.
func (x *Stmt) asOwner(c *catalog.Collection, needs []plan.Need, do func() error) error {
	if x.s.Tables == nil {
		return do()
	}
	return x.s.Tables.AsOwner(c, needs, do)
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
