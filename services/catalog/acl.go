package catalog

// Privileges is a set of them. The bits are PostgreSQL's, and stored.
type Privileges uint16

// The privileges.
const (
	InsertRight Privileges = 1 << iota
	SelectRight
	UpdateRight
	DeleteRight
	TruncateRight
	ReferencesRight
	TriggerRight
	ExecuteRight
	UsageRight
	CreateRight
	TemporaryRight
	ConnectRight
)

// ObjectKind says what an Object is.
type ObjectKind string

// The kinds of objects. Views and collections of all engines are tables here.
const (
	TableObject    ObjectKind = "table"
	SequenceObject ObjectKind = "sequence"
	SchemaObject   ObjectKind = "schema"
	TypeObject     ObjectKind = "type"
	FunctionObject ObjectKind = "function"
	DatabaseObject ObjectKind = "database"
)

// Privileges returns all that an object of the kind knows, and those that everybody has at first.
func (k ObjectKind) Privileges() (all, public Privileges) {
	switch k {
	case TableObject:
		return InsertRight | SelectRight | UpdateRight | DeleteRight | TruncateRight | ReferencesRight | TriggerRight, 0
	case SequenceObject:
		return UsageRight | SelectRight | UpdateRight, 0
	case SchemaObject:
		return UsageRight | CreateRight, 0
	case TypeObject:
		return UsageRight, UsageRight
	case FunctionObject:
		return ExecuteRight, ExecuteRight
	case DatabaseObject:
		return CreateRight | TemporaryRight | ConnectRight, TemporaryRight | ConnectRight
	}
	return 0, 0
}

// Object is something on which privileges are granted.
type Object struct {
	Kind   ObjectKind `json:"kind"`
	ID     ID         `json:"id"`
	Column uint32     `json:"column,omitempty"` // of a table; 0: all of it
}

// Database is the only one.
var Database = Object{Kind: DatabaseObject, ID: 5}

// Key returns the key of the object's ACL.
func (o Object) Key() string { return string(o.Kind) + " " + o.ID.Key() + " " + ID(o.Column).Key() }

// Object names the collection in ACLs. That stays the same when another one replaces it.
func (c *Collection) Object() Object {
	o := Object{Kind: TableObject, ID: c.ID}
	if c.Engine == Sequence {
		o.Kind = SequenceObject
	}
	if c.Origin != 0 {
		o.ID = c.Origin
	}
	return o
}

// Object names the schema in ACLs.
func (s *Schema) Object() Object { return Object{Kind: SchemaObject, ID: s.ID} }

// Object names the type in ACLs.
func (t *Type) Object() Object { return Object{Kind: TypeObject, ID: t.ID} }

// Grant is what one role has got from another.
type Grant struct {
	Grantee    ID         `json:"grantee"`
	Grantor    ID         `json:"grantor"`
	Privileges Privileges `json:"privileges"`
	Grantable  Privileges `json:"grantable,omitempty"` // those of Privileges that it may pass on
}

// ACL has all grants on an object, its owner's too, in the order in which they were made.
// An object without one has its FirstPrivileges.
type ACL struct {
	Object Object  `json:"object"`
	Grants []Grant `json:"grants"`
}

// ACLs is their kind.
var ACLs = define(Kind[ACL]{name: "acl", key: func(a *ACL) string { return a.Object.Key() }})

// FirstPrivileges returns what its owner, and what everybody may do with an object that has no ACL.
func (o Object) FirstPrivileges() (owner, public Privileges) {
	switch owner, public = o.Kind.Privileges(); {
	case o.Column != 0:
		return 0, 0
	case o == Object{Kind: SchemaObject, ID: publicID}:
		return owner, UsageRight
	}
	return owner, public
}
