package fn

import "nodedb.internal/services/sql/value"

// Question holds the arguments of has_table_privilege or a related function.
type Question struct {
	What string // the kind of object: "table", "schema", "role", ...
	// User, Object and Column are each a name or a number. A NULL User means the current user.
	User, Object, Column value.Value
	Privileges           string // comma-separated; holding any one is enough
}

// Privileges is implemented by a Catalog that can check privileges. An ACL is a text array whose
// elements use PostgreSQL's aclitem format.
type Privileges interface {
	// HasPrivilege returns a boolean, or NULL if an OID does not refer to an object.
	HasPrivilege(Question) (value.Value, error)
	// RoleName returns the name of a role, or "" if the role does not exist.
	RoleName(oid uint32) string
	DefaultACL(kind byte, owner uint32) (value.Value, error)
	MakeACLItem(grantee, grantor uint32, privilege string, grantable bool) (value.Value, error)
	ACLContains(acl value.Value, item string) (value.Value, error)
	// ExplodeACL returns grantor, grantee, privilege and grant option of each privilege.
	ExplodeACL(acl value.Value) ([][]value.Value, error)
}
