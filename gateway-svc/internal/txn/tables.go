package txn

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

// Tables gives access to the tables that a statement reaches through foreign keys, which are
// discovered while it runs. The tables that the statement names are locked before it begins.
type Tables interface {
	UseTable(ctx context.Context, id catalog.ID, m lock.Mode) error
	// AsOwner runs do with the table's owner as the current user. It fails if the owner lacks the
	// required privileges.
	AsOwner(c *catalog.Collection, needs []plan.RequiredPrivilege, do func() error) error
}

// asOwner runs do as the table's owner. do evaluates expressions that the owner wrote, which must
// not run with the privileges of the statement's user.
func (x *Stmt) asOwner(c *catalog.Collection, needs []plan.RequiredPrivilege, do func() error) error {
	if x.s.Tables == nil {
		return do()
	}
	return x.s.Tables.AsOwner(c, needs, do)
}

// lockRelatedTable locks a table that the statement reaches through a foreign key.
func (x *Stmt) lockRelatedTable(ctx context.Context, id catalog.ID, m lock.Mode) error {
	if x.s.Tables == nil {
		return nil
	}
	return x.s.Tables.UseTable(ctx, id, m)
}

// Waiter returns the transaction's ID and start time, which deadlock detection uses.
func (t *Txn) Waiter() (plan.TxnID, int64) { return t.id, t.born }

// YieldInDeadlocks makes the transaction the victim of any deadlock with one that does not yield. It must be
// called before the first statement.
func (t *Txn) YieldInDeadlocks() { t.born |= wire.YieldsInDeadlocks }

// FixSnapshot takes the transaction's snapshot, if its isolation level needs one and it has none
// yet.
func (t *Txn) FixSnapshot(ctx context.Context) error {
	if t.level == ReadCommitted {
		return nil
	}
	return t.takeSnapshot(ctx)
}
