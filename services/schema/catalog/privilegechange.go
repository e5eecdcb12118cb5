package catalog

// PrivilegeChange is a statement about roles or privileges, as the client requested it. Package grant
// authorizes it and computes its effect. Roles are identified by name. Exactly one of the fields
// after Database is set.
type PrivilegeChange struct {
	As       string `json:"as"`                 // the current user
	Session  string `json:"session,omitempty"`  // the session's user
	Database string `json:"database,omitempty"` // database name for messages

	CreateRole    *CreateRole      `json:"create_role,omitempty"`
	AlterRole     *AlterRole       `json:"alter_role,omitempty"`
	RenameRole    *RenameRole      `json:"rename_role,omitempty"`
	CommentOnRole *CommentOnRole   `json:"comment_on_role,omitempty"`
	SetForRole    *SetForRole      `json:"set_for_role,omitempty"`
	DropRoles     []string         `json:"drop_roles,omitempty"`
	GrantRoles    *GrantRoles      `json:"grant_roles,omitempty"`
	Grant         *GrantPrivileges `json:"grant,omitempty"`
	Defaults      *AlterDefaults   `json:"defaults,omitempty"`
	Reassign      *ReassignOwned   `json:"reassign,omitempty"`
	// Disown lists the roles that lose their privileges and default privileges, as in DROP OWNED. It
	// does not drop their objects.
	Disown []string `json:"disown,omitempty"`
	// DatabaseOwner names the new owner of the database.
	DatabaseOwner string `json:"database_owner,omitempty"`
}

// RoleOptions holds attributes of a role. A nil field was not specified.
type RoleOptions struct {
	Superuser   *bool `json:"superuser,omitempty"`
	Login       *bool `json:"login,omitempty"`
	Inherit     *bool `json:"inherit,omitempty"`
	CreateRole  *bool `json:"create_role,omitempty"`
	CreateDB    *bool `json:"create_db,omitempty"`
	Replication *bool `json:"replication,omitempty"`
	BypassRLS   *bool `json:"bypass_rls,omitempty"`

	SCRAM           *string `json:"scram,omitempty"` // empty removes the password
	ValidUntil      *int64  `json:"valid_until,omitempty"`
	ConnectionLimit *int32  `json:"connection_limit,omitempty"` // -1 means no limit
}

// CreateRole adds a role that is a member of the roles in In. Members and Admins become members of
// the new role, and Admins also get the admin option.
type CreateRole struct {
	Name    string      `json:"name"`
	Options RoleOptions `json:"options"`
	In      []string    `json:"in,omitempty"`
	Members []string    `json:"members,omitempty"`
	Admins  []string    `json:"admins,omitempty"`
}

// AlterRole changes the attributes of a role. It also adds Members to the role, or removes them if
// Drop is set.
type AlterRole struct {
	Name    string      `json:"name"`
	Options RoleOptions `json:"options"`
	Members []string    `json:"members,omitempty"`
	Drop    bool        `json:"drop,omitempty"`
}

// RenameRole renames a role and updates every reference to its name.
type RenameRole struct {
	Name string `json:"name"`
	To   string `json:"to"`
}

// CommentOnRole sets a role's comment.
type CommentOnRole struct {
	Name string `json:"name"`
	Text string `json:"text"`
}

// SetForRole sets a default setting for a role's sessions. A nil Value resets the setting, or all
// settings if Setting is empty.
type SetForRole struct {
	Name    string  `json:"name"`
	Setting string  `json:"setting,omitempty"`
	Value   *string `json:"value,omitempty"`
}

// GrantRoles adds Members to Roles, or removes them if Revoke is set.
type GrantRoles struct {
	Revoke  bool     `json:"revoke,omitempty"`
	Roles   []string `json:"roles"`
	Members []string `json:"members"`
	Admin   bool     `json:"admin,omitempty"`   // WITH ADMIN OPTION, ADMIN OPTION FOR
	Grantor string   `json:"grantor,omitempty"` // empty means the current user
}

// EverybodyName is the role name that stands for Everybody.
const EverybodyName = "public"

// Granting holds the clauses that all statements about privileges have in common.
type Granting struct {
	Revoke     bool       `json:"revoke,omitempty"`
	Privileges Privileges `json:"privileges,omitempty"`
	All        bool       `json:"all,omitempty"` // ALL PRIVILEGES; overrides Privileges
	Grantees   []string   `json:"grantees"`
	Option     bool       `json:"option,omitempty"` // WITH GRANT OPTION, GRANT OPTION FOR
	Cascade    bool       `json:"cascade,omitempty"`
}

// GrantPrivileges is a GRANT or REVOKE on objects. Columns holds the column privileges by column
// name, and applies to each object.
type GrantPrivileges struct {
	Granting
	Objects []Object              `json:"objects"`
	Columns map[string]Privileges `json:"columns,omitempty"`
}

// AlterDefaults changes the default privileges of Roles in Schemas. If Schemas is empty, the change
// applies to all schemas.
type AlterDefaults struct {
	Granting
	Kind    ObjectKind `json:"kind"`
	Roles   []string   `json:"roles"`
	Schemas []string   `json:"schemas,omitempty"`
}

// ReassignOwned transfers everything that the roles in From own to another role.
type ReassignOwned struct {
	From []string `json:"from"`
	To   string   `json:"to"`
}
