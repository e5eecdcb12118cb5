package fn

import "nodedb.internal/services/sql/value"

// Question is a call of has_table_privilege or one of its kin.
type Question struct {
	What string // the kind of object: "table", "schema", "role", ...
	// Each is a name or a number. Without a User the current one is meant.
	User, Object, Column value.Value
	Privileges           string // with commas between them: any will do
}

// Privileges is implemented by a Catalog that knows who may do what. An ACL is an array of texts,
// each as PostgreSQL writes an aclitem.
type Privileges interface {
	// HasPrivilege returns a boolean; NULL where a number names no object.
	HasPrivilege(Question) (value.Value, error)
	// RoleName is empty if there is no such role.
	RoleName(oid uint32) string
	DefaultACL(kind byte, owner uint32) (value.Value, error)
	MakeACLItem(grantee, grantor uint32, privilege string, grantable bool) (value.Value, error)
	ACLContains(acl value.Value, item string) (value.Value, error)
	// ExplodeACL returns grantor, grantee, privilege and grant option of each privilege.
	ExplodeACL(acl value.Value) ([][]value.Value, error)
}
