package plan

import "nodedb.internal/services/schema/catalog"

// RequiredPrivilege is a privilege that a statement requires. It applies to exactly one of Table,
// Schema and Function.
type RequiredPrivilege struct {
	// As is the role that must have the privilege, namely a view's owner. If it is empty, the role
	// that runs the statement must have it.
	As string
	// Privileges is a set of which any one is sufficient. If it is empty, the role must be the
	// owner.
	Privileges catalog.Privileges

	Table Table // the table, view or sequence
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

// These are the privilege sets for row access in About.RequiresAny. An UPDATE or DELETE reads the
// rows that it changes, and an UPDATE moves a row to a new key by deleting and inserting it.
const (
	toRead   = catalog.SelectPrivilege | toLock
	toLock   = catalog.UpdatePrivilege | catalog.DeletePrivilege
	toInsert = catalog.InsertPrivilege | catalog.UpdatePrivilege
	toDelete = catalog.DeletePrivilege | catalog.UpdatePrivilege
	toWrite  = toInsert | toDelete | catalog.TruncatePrivilege
)

// Permits reports whether this privilege permits an operation.
func (n *RequiredPrivilege) Permits(a *About) bool {
	return n.Table.ID == a.Table.ID && a.RequiresAny != 0 && (n.Privileges == 0 || n.Privileges&a.RequiresAny != 0)
}
