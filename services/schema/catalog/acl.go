package catalog

import "slices"

// Privileges is a set of privileges. The bits match PostgreSQL's and are stored.
type Privileges uint16

// These are the privileges that can be granted.
const (
	InsertPrivilege Privileges = 1 << iota
	SelectPrivilege
	UpdatePrivilege
	DeletePrivilege
	TruncatePrivilege
	ReferencesPrivilege
	TriggerPrivilege
	ExecutePrivilege
	UsagePrivilege
	CreatePrivilege
	TemporaryPrivilege
	ConnectPrivilege
)

// ColumnPrivileges is the set of privileges that can be granted on a column.
const ColumnPrivileges = InsertPrivilege | SelectPrivilege | UpdatePrivilege | ReferencesPrivilege

// privilegeNames lists the names of the privileges in bit order.
var privilegeNames = [...]string{
	"INSERT", "SELECT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "TRIGGER", "EXECUTE", "USAGE", "CREATE", "TEMPORARY", "CONNECT",
}

// PrivilegeNamed returns the privilege with the given upper-case SQL name, or 0 if there is none.
func PrivilegeNamed(name string) Privileges {
	if name == "TEMP" {
		return TemporaryPrivilege
	}
	if i := slices.Index(privilegeNames[:], name); i >= 0 {
		return 1 << i
	}
	return 0
}

// Names returns the SQL names of the privileges.
func (p Privileges) Names() (names []string) {
	for i, name := range privilegeNames {
		if p&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// ObjectKind is the type of an Object.
type ObjectKind string

// These are the kinds of objects. Views and the collections of all engines count as tables.
const (
	TableObject    ObjectKind = "table"
	SequenceObject ObjectKind = "sequence"
	SchemaObject   ObjectKind = "schema"
	TypeObject     ObjectKind = "type"
	FunctionObject ObjectKind = "function"
	DatabaseObject ObjectKind = "database"
	StreamObject   ObjectKind = "change stream"
)

// Privileges returns all privileges that apply to objects of the kind, and those that PUBLIC has by
// default.
func (k ObjectKind) Privileges() (all, public Privileges) {
	switch k {
	case TableObject:
		return InsertPrivilege | SelectPrivilege | UpdatePrivilege | DeletePrivilege | TruncatePrivilege | ReferencesPrivilege | TriggerPrivilege, 0
	case SequenceObject:
		return UsagePrivilege | SelectPrivilege | UpdatePrivilege, 0
	case SchemaObject:
		return UsagePrivilege | CreatePrivilege, 0
	case TypeObject:
		return UsagePrivilege, UsagePrivilege
	case FunctionObject:
		return ExecutePrivilege, ExecutePrivilege
	case StreamObject:
		return SelectPrivilege, 0
	case DatabaseObject:
		return CreatePrivilege | TemporaryPrivilege | ConnectPrivilege, TemporaryPrivilege | ConnectPrivilege
	}
	return 0, 0
}

// Object is something on which privileges are granted.
type Object struct {
	Kind   ObjectKind `json:"kind"`
	ID     ID         `json:"id"`
	Column uint32     `json:"column,omitempty"` // column of a table; 0 means the whole table
}

// Database identifies the cluster's only database.
var Database = Object{Kind: DatabaseObject, ID: 5}

// Key returns the key of the object's ACL.
func (o Object) Key() string { return string(o.Kind) + " " + o.ID.Key() + " " + ID(o.Column).Key() }

// Object identifies the collection in ACLs. It stays the same when a rewrite replaces the
// collection.
func (c *Collection) Object() Object {
	o := Object{Kind: TableObject, ID: c.ID}
	if c.IsSequence() {
		o.Kind = SequenceObject
	}
	if c.Origin != 0 {
		o.ID = c.Origin
	}
	return o
}

// Object returns the object that identifies the schema in ACLs.
func (s *Schema) Object() Object { return Object{Kind: SchemaObject, ID: s.ID} }

// Object returns the object that identifies the type in ACLs.
func (t *Type) Object() Object { return Object{Kind: TypeObject, ID: t.ID} }

// Grant holds the privileges that one role has granted to another.
type Grant struct {
	Grantee    ID         `json:"grantee"`
	Grantor    ID         `json:"grantor"`
	Privileges Privileges `json:"privileges"`
	Grantable  Privileges `json:"grantable,omitempty"` // the subset of Privileges with the grant option
}

// ACL holds all grants on an object, including the owner's, in the order in which they were made.
// An object without an ACL has its FirstPrivileges.
type ACL struct {
	Object Object  `json:"object"`
	Grants []Grant `json:"grants"`
}

// ACLs is the record kind of ACL.
var ACLs = defineKind(Kind[ACL]{
	name: "acl", key: func(a *ACL) string { return a.Object.Key() },
	references: (*ACL).walkReferences, grantsAccess: true, grants: func(a *ACL) *[]Grant { return &a.Grants },
})

// resetStatementsID is the ID of the function pg_stat_statements_reset.
const resetStatementsID ID = 20800

// FirstPrivileges returns the privileges of the owner and of PUBLIC on an object that has no ACL.
func (o Object) FirstPrivileges() (owner, public Privileges) {
	switch owner, public = o.Kind.Privileges(); {
	case o.Column != 0:
		return 0, 0
	case o == Object{Kind: SchemaObject, ID: publicID}:
		return owner, UsagePrivilege
	case o == Object{Kind: FunctionObject, ID: resetStatementsID}:
		return owner, 0
	}
	return owner, public
}

// FirstGrants returns FirstPrivileges as a list of grants.
func (o Object) FirstGrants(owner ID) []Grant {
	own, public := o.FirstPrivileges()
	grants := []Grant{{Grantee: Everybody, Grantor: owner, Privileges: public}, {Grantee: owner, Grantor: owner, Privileges: own}}
	if o.Kind == SchemaObject {
		slices.Reverse(grants)
	}
	return slices.DeleteFunc(grants, func(g Grant) bool { return g.Privileges == 0 })
}

// Grants returns the grants on an object, whether or not it has an ACL. The caller must not modify
// them.
func (s *Snapshot) Grants(o Object, owner string) []Grant {
	if acl := ACLs.Get(s, o.Key()); acl != nil {
		return acl.Grants
	}
	return o.FirstGrants(s.OwnerID(owner))
}

// DefaultACL holds the grants for objects of one kind that a role creates in the future. A global
// DefaultACL replaces FirstGrants, and one for a schema adds to the global one.
type DefaultACL struct {
	Role   ID         `json:"role"`
	Schema ID         `json:"schema,omitempty"` // 0 means all schemas
	Kind   ObjectKind `json:"kind"`
	Grants []Grant    `json:"grants"`
}

// Key returns the key of the catalog record that stores d.
func (d *DefaultACL) Key() string { return d.Role.Key() + " " + d.Schema.Key() + " " + string(d.Kind) }

// DefaultACLs is the record kind of DefaultACL.
var DefaultACLs = defineKind(Kind[DefaultACL]{
	name: "default acl", key: (*DefaultACL).Key,
	references: (*DefaultACL).walkReferences, grantsAccess: true, grants: func(d *DefaultACL) *[]Grant { return &d.Grants },
})
