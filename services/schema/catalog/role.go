package catalog

// User is a SQL role. A client can log in as it with a password unless NoLogin is set.
type User struct {
	ID        ID     `json:"id"`
	Name      string `json:"name"`
	Superuser bool   `json:"superuser,omitempty"`
	Comment   string `json:"comment,omitempty"`
	// SCRAM is PostgreSQL's stored form:
	// SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>.
	SCRAM string `json:"scram,omitempty"`
	// ValidUntil is when the password expires, as a timestamptz; nil: never.
	ValidUntil *int64 `json:"valid_until,omitempty"`
	// ConnectionLimit is how many sessions the role may have at a frontend; nil: any number.
	ConnectionLimit *int32 `json:"connection_limit,omitempty"`
	// Settings are the defaults of its sessions, as name=value.
	Settings []string `json:"settings,omitempty"`

	NoLogin     bool `json:"no_login,omitempty"`
	NoInherit   bool `json:"no_inherit,omitempty"` // needs SET ROLE to use the privileges of its roles
	CreateRole  bool `json:"create_role,omitempty"`
	CreateDB    bool `json:"create_db,omitempty"`
	Replication bool `json:"replication,omitempty"`
	BypassRLS   bool `json:"bypass_rls,omitempty"`
}

// Everybody stands for all roles where one is named: SQL's PUBLIC.
const Everybody ID = 0

// FirstUser is the superuser that a cluster begins with, as in PostgreSQL.
const FirstUser ID = 10

// Membership makes one role a member of another.
type Membership struct {
	Member  ID   `json:"member"`
	Role    ID   `json:"role"`
	Grantor ID   `json:"grantor"`
	Admin   bool `json:"admin,omitempty"` // the member may add and remove others
}

// Key returns the key of its record.
func (m *Membership) Key() string { return m.Member.Key() + " " + m.Role.Key() }

// Memberships is the record kind of Membership.
var Memberships = define(Kind[Membership]{name: "membership", key: (*Membership).Key, references: (*Membership).references, grantsAccess: true})
