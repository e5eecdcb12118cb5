package catalog

// User is a SQL role. A client can log in as it with a password unless NoLogin is set.
type User struct {
	ID        ID     `json:"id"`
	Name      string `json:"name"`
	Superuser bool   `json:"superuser,omitempty"`
	Comment   string `json:"comment,omitempty"`
	// SCRAM is the password verifier in the format that PostgreSQL stores:
	// SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>.
	SCRAM string `json:"scram,omitempty"`
	// ValidUntil is the time at which the password expires, as a timestamptz. It is nil if the
	// password never expires.
	ValidUntil *int64 `json:"valid_until,omitempty"`
	// ConnectionLimit is the maximum number of sessions that the role may have per frontend. It is
	// nil if there is no limit.
	ConnectionLimit *int32 `json:"connection_limit,omitempty"`
	// Settings holds the default settings for the role's sessions, each as name=value.
	Settings []string `json:"settings,omitempty"`

	NoLogin     bool `json:"no_login,omitempty"`
	NoInherit   bool `json:"no_inherit,omitempty"` // needs SET ROLE to use the privileges of its roles
	CreateRole  bool `json:"create_role,omitempty"`
	CreateDB    bool `json:"create_db,omitempty"`
	Replication bool `json:"replication,omitempty"`
	BypassRLS   bool `json:"bypass_rls,omitempty"`
}

// Everybody is the role ID that stands for all roles, like PUBLIC in SQL.
const Everybody ID = 0

// FirstUser is the ID of a cluster's initial superuser. PostgreSQL uses the same ID.
const FirstUser ID = 10

// Membership makes one role a member of another.
type Membership struct {
	Member  ID   `json:"member"`
	Role    ID   `json:"role"`
	Grantor ID   `json:"grantor"`
	Admin   bool `json:"admin,omitempty"` // the member may add and remove others
}

// Key returns the key of the catalog record that stores m.
func (m *Membership) Key() string { return m.Member.Key() + " " + m.Role.Key() }

// Memberships is the record kind of Membership.
var Memberships = defineKind(Kind[Membership]{name: "membership", key: (*Membership).Key, references: (*Membership).walkReferences, grantsAccess: true})
