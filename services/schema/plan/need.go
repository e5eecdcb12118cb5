package plan

import "nodedb.internal/services/schema/catalog"

// Need is a right without which a statement does not run. It is on one of Table, Schema and Function.
type Need struct {
	// As is the role that must have it, a view's owner; empty: who runs the statement.
	As string
	// Privileges are those of which one is enough; none: the role must be the owner.
	Privileges catalog.Privileges

	Table Table // or view, or sequence
	// Privileges on all these Columns will do, too; with AnyColumn, on one of the table's.
	Columns   []uint32
	AnyColumn bool
	// Policies is a digest of those of the table by which the plan binds the role; 0: it is not bound.
	Policies uint64

	Schema   string
	Function catalog.ID
}

// Access to rows, as About.Needs has it. An UPDATE or DELETE reads what it changes, and an UPDATE
// moves a row to a new key by deleting and inserting it.
const (
	toRead   = catalog.SelectRight | toLock
	toLock   = catalog.UpdateRight | catalog.DeleteRight
	toInsert = catalog.InsertRight | catalog.UpdateRight
	toDelete = catalog.DeleteRight | catalog.UpdateRight
	toWrite  = toInsert | toDelete | catalog.TruncateRight
)

// Serves tells whether who has the right may ask for an operation.
func (n *Need) Serves(a *About) bool {
	return n.Table.ID == a.Table.ID && a.Needs != 0 && (n.Privileges == 0 || n.Privileges&a.Needs != 0)
}
