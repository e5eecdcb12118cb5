package txn

import (
	"context"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// seesAll fails if other transactions have written to a table since this one's snapshot, because
// TRUNCATE would leave their rows behind. The statement has locked the table, so no further writes
// can arrive.
func (x *Stmt) seesAll(ctx context.Context, table plan.Table) error {
	c := x.s.Snapshot.Collection(table.ID)
	if x.t.Snapshot() == 0 || !c.Versioned() || catalog.IsTemp(c.Schema) {
		return nil
	}
	_, err := x.t.validateReads(ctx, []pastRead{{op: &plan.Scan{Source: plan.Source{Table: table}}}})
	if dberr.CodeOf(err) == dberr.SerializationFailure {
		return dberr.Wrap(err, dberr.SerializationFailure, "could not serialize access: \"%s\" has changed since the transaction's snapshot", c.Name)
	}
	return asSerializationFailure(convertLostResponse(err))
}
