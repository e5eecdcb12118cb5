package plan

import "nodedb.internal/services/schema/catalog"

// Need is a privilege that a statement requires. It applies to exactly one of Table, Schema and
// Function.
type Need struct {
	// As is the role that must have the privilege, namely a view's owner. If it is empty, the role
	// that runs the statement must have it.
	As string
	// Privileges is a set of which any one is sufficient. If it is empty, the role must be the
	// owner.
	Privileges catalog.Privileges

	Table Table // or view, or sequence
	// Having the privilege on all of Columns is also sufficient. With AnyColumn, having it on any
	// column of the table is.
	Columns   []uint32
	AnyColumn bool
	// Policies is a digest of the table's policies that the plan applies to the role, or 0 if row
	// security does not restrict the role.
	Policies uint64

	Schema   string
	Function catalog.ID
}

// These are the privilege sets for row access in About.Needs. An UPDATE or DELETE reads the rows
// that it changes, and an UPDATE moves a row to a new key by deleting and inserting it.
const (
	toRead   = catalog.SelectRight | toLock
	toLock   = catalog.UpdateRight | catalog.DeleteRight
	toInsert = catalog.InsertRight | catalog.UpdateRight
	toDelete = catalog.DeleteRight | catalog.UpdateRight
	toWrite  = toInsert | toDelete | catalog.TruncateRight
)

// Serves reports whether this privilege permits an operation.
func (n *Need) Serves(a *About) bool {
	return n.Table.ID == a.Table.ID && a.Needs != 0 && (n.Privileges == 0 || n.Privileges&a.Needs != 0)
}
