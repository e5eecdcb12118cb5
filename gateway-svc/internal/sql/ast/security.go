package ast

// Audit is AUDIT ALL, WRITES or NONE, for one table or for all tables, or it is AUDIT KEEP.
type Audit struct {
	At
	Level string // all, writes, none; empty for KEEP
	Table *Name
	Keep  int64
}

// ShowAudit is SHOW AUDIT LOG, or SHOW AUDIT CHAIN. Limit is negative if there is none.
type ShowAudit struct {
	At
	Chain bool
	Limit int64
}

// CheckCatalog is CHECK CATALOG.
type CheckCatalog struct{ At }

// ShowQuarantine is SHOW QUARANTINE.
type ShowQuarantine struct{ At }

func (*Audit) stmt()          {}
func (*ShowAudit) stmt()      {}
func (*CheckCatalog) stmt()   {}
func (*ShowQuarantine) stmt() {}

// CreateKey is CREATE API KEY.
type CreateKey struct {
	At
	Name, Role string
	Expires    *string // an interval or a time
}

// DropKey is DROP API KEY.
type DropKey struct {
	At
	Name     string
	IfExists bool
}

// Deny is DENY or ALLOW. The field What is USER, KEY or ADDRESS.
type Deny struct {
	At
	Allow      bool
	What, Name string
}

// CreateLoginRule is CREATE LOGIN RULE. A rule without Methods rejects the login.
type CreateLoginRule struct {
	At
	Number                       int32
	Users, Groups, From, Methods []string
	TLS                          *bool
}

// DropLoginRule is DROP LOGIN RULE.
type DropLoginRule struct {
	At
	Number   int32
	IfExists bool
}

func (*CreateKey) stmt()       {}
func (*DropKey) stmt()         {}
func (*Deny) stmt()            {}
func (*CreateLoginRule) stmt() {}
func (*DropLoginRule) stmt()   {}

// AlterDefaults is ALTER DEFAULT PRIVILEGES; Grant has no Names.
type AlterDefaults struct {
	At
	Roles   []string
	Schemas []string
	Grant   *Grant
}

// ReassignOwned is REASSIGN OWNED.
type ReassignOwned struct {
	At
	From []string
	To   string
}

// DropOwned is DROP OWNED.
type DropOwned struct {
	At
	Roles   []string
	Cascade bool
}

// AlterDatabase is ALTER DATABASE ... OWNER TO.
type AlterDatabase struct {
	At
	Name, Owner string
}

func (*AlterDefaults) stmt() {}
func (*ReassignOwned) stmt() {}
func (*DropOwned) stmt()     {}
func (*AlterDatabase) stmt() {}

// CreatePolicy is CREATE POLICY.
type CreatePolicy struct {
	At
	PolicyClauses
	Restrictive bool
	Command     string // "SELECT", "INSERT", "UPDATE" or "DELETE"; empty for ALL
}

// AlterPolicy is ALTER POLICY, with either RENAME TO or the clauses to change.
type AlterPolicy struct {
	At
	PolicyClauses
	RenameTo string
}

// PolicyClauses holds the clauses that CREATE POLICY and ALTER POLICY share. An omitted clause is
// nil.
type PolicyClauses struct {
	Name         string
	Table        Name
	Roles        []string
	Using, Check Expr
}

// DropPolicy is DROP POLICY.
type DropPolicy struct {
	At
	Name     string
	Table    Name
	IfExists bool
}

func (*CreatePolicy) stmt() {}
func (*AlterPolicy) stmt()  {}
func (*DropPolicy) stmt()   {}
