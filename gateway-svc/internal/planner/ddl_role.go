package planner

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

func (b *binder) planAlterRole(p *physical.Prepared, q *ast.AlterRole) error {
	p.Command = "ALTER ROLE"
	var c catalog.PrivilegeChange
	if err := b.alterRole(p, q, &c); err != nil {
		return err
	}
	return b.changePrivileges(p, c)
}

func (b *binder) planRenameRole(p *physical.Prepared, q *ast.Rename) error {
	p.Command = "ALTER ROLE"
	return b.changePrivileges(p, catalog.PrivilegeChange{RenameRole: &catalog.RenameRole{Name: q.Name.Name, To: q.To}})
}

func (b *binder) planDropRole(p *physical.Prepared, q *ast.DropRole) error {
	p.Command = "DROP ROLE"
	names, err := b.droppedRoles(p, q)
	if err != nil {
		return err
	}
	return b.changePrivileges(p, catalog.PrivilegeChange{DropRoles: names})
}

func (b *binder) planGrantRole(p *physical.Prepared, q *ast.GrantRole) error {
	p.Command = grantCommand(q.Revoke) + " ROLE"
	if q.Columns {
		return b.errorf(-1, dberr.InvalidGrantOperation, "column names cannot be included in GRANT/REVOKE ROLE")
	}
	return b.changePrivileges(p, catalog.PrivilegeChange{GrantRoles: &catalog.GrantRoles{
		Revoke: q.Revoke, Roles: q.Roles, Members: b.roleNames(q.Grantees), Admin: q.AdminOption, Grantor: b.roleName(q.GrantedBy),
	}})
}

func (b *binder) planGrant(p *physical.Prepared, q *ast.Grant) error {
	p.Command = grantCommand(q.Revoke)
	privileges, err := b.bindGrant(q)
	if err != nil {
		return err
	}
	return b.changePrivileges(p, catalog.PrivilegeChange{Grant: privileges})
}

func (b *binder) planAlterDefaults(p *physical.Prepared, q *ast.AlterDefaults) error {
	p.Command = "ALTER DEFAULT PRIVILEGES"
	defaults, err := b.alterDefaults(q)
	if err != nil {
		return err
	}
	return b.changePrivileges(p, catalog.PrivilegeChange{Defaults: defaults})
}

func (b *binder) planReassignOwned(p *physical.Prepared, q *ast.ReassignOwned) error {
	p.Command = "REASSIGN OWNED"
	return b.changePrivileges(p, catalog.PrivilegeChange{Reassign: &catalog.ReassignOwned{From: b.roleNames(q.From), To: b.roleName(q.To)}})
}

func (b *binder) planAlterDatabase(p *physical.Prepared, q *ast.AlterDatabase) error {
	p.Command = "ALTER DATABASE"
	if err := b.checkDatabaseName(q.Name); err != nil {
		return err
	}
	return b.changePrivileges(p, catalog.PrivilegeChange{DatabaseOwner: b.roleName(q.Owner)})
}

func grantCommand(revoke bool) string {
	if revoke {
		return "REVOKE"
	}
	return "GRANT"
}

// changePrivileges adds a change of roles or privileges to the plan. It also adds the notices that the
// change produces when it is applied to the current snapshot.
func (b *binder) changePrivileges(p *physical.Prepared, c catalog.PrivilegeChange) error {
	c.As, c.Session, c.Database = b.User, b.SessionUser, b.Database
	out, err := grant.Apply(b.Snapshot, &c, func() catalog.ID { return ^catalog.ID(0) })
	if err != nil {
		return err
	}
	for _, n := range out.Notices {
		if n.Code == dberr.SuccessfulCompletion {
			addNotice(p, n.Code, "%s", n.Message)
		} else {
			addWarning(p, n.Code, "%s", n.Message)
		}
	}
	p.Changes = append(p.Changes, &catalog.Change{Rights: &c})
	return nil
}

// roleName resolves CURRENT_USER, CURRENT_ROLE and SESSION_USER to a role name. It does not check
// that the role exists.
func (b *binder) roleName(name string) string {
	switch name {
	case "current_user", "current_role":
		return b.User
	case "session_user":
		return cmp.Or(b.SessionUser, b.User)
	}
	return name
}

func (b *binder) roleNames(names []string) (all []string) {
	for _, name := range names {
		all = append(all, b.roleName(name))
	}
	return all
}

func (b *binder) checkDatabaseName(name string) error {
	if name != b.Database {
		return b.errorf(-1, dberr.InvalidCatalogName, "database \"%s\" does not exist", name)
	}
	return nil
}

func (b *binder) planCreateRole(p *physical.Prepared, q *ast.CreateRole) error {
	p.Command = "CREATE ROLE"
	x, err := b.roleOptions(p, q.Options)
	if err != nil {
		return err
	}
	x.Name, x.Options.Login = q.Name, cmp.Or(x.Options.Login, new(q.Kind == "USER"))
	err = b.changePrivileges(p, catalog.PrivilegeChange{CreateRole: x})
	if q.IfNotExists && dberr.CodeOf(err) == dberr.DuplicateObject {
		addNotice(p, dberr.DuplicateObject, "role \"%s\" already exists, skipping", q.Name)
		return nil
	}
	return err
}

// roleOptions returns an unnamed role definition with the given options.
func (b *binder) roleOptions(p *physical.Prepared, options []ast.RoleOption) (x *catalog.CreateRole, err error) {
	x = &catalog.CreateRole{}
	to, seen := &x.Options, map[string]bool{}
	flags := map[string]**bool{
		"superuser": &to.Superuser, "login": &to.Login, "inherit": &to.Inherit, "createrole": &to.CreateRole,
		"createdb": &to.CreateDB, "replication": &to.Replication, "bypassrls": &to.BypassRLS,
	}
	for _, o := range options {
		name, negated := strings.CutPrefix(o.Name, "no")
		if seen[name] {
			return nil, b.errorf(o.Pos(), dberr.SyntaxError, "conflicting or redundant options")
		}
		seen[name] = true
		given, _ := o.Value.(*ast.Literal)
		switch name {
		case "password":
			if to.SCRAM = new(""); given != nil {
				*to.SCRAM, err = passwordVerifier(p, given.Text)
			}
		case "connection limit":
			to.ConnectionLimit = &given.Int
		case "valid until":
			var until value.Value
			if until, err = value.Parse(value.Of(value.Timestamptz), given.Text, b.Env()); err == nil {
				to.ValidUntil = new(until.Int())
			}
		case "in role":
			x.In = b.roleNames(o.Roles)
		case "role":
			x.Members = b.roleNames(o.Roles)
		case "admin":
			x.Admins = b.roleNames(o.Roles)
		case "sysid":
			addNotice(p, dberr.SuccessfulCompletion, "SYSID can no longer be specified")
		default:
			*flags[name] = new(!negated)
		}
		if err != nil {
			return nil, err
		}
	}
	return x, nil
}

// These limits apply to a SCRAM verifier that the client supplies, because frontends must run its
// iterations whenever they receive a plain-text password.
const maxIterations, maxSalt = 100_000, 256

// passwordVerifier returns the SCRAM verifier to store for a password. The password may already be a
// verifier, for example one that psql has computed.
func passwordVerifier(p *physical.Prepared, password string) (string, error) {
	switch v, made := security.ParseVerifier(password); {
	case password == "":
	case len(password) == 35 && strings.HasPrefix(password, "md5") && strings.Trim(password[3:], "0123456789abcdef") == "":
		return "", dberr.New(dberr.FeatureNotSupported, "MD5 hashes of passwords are not supported").WithHint("Specify the password in plain text or as a SCRAM verifier.")
	case !made:
		return security.ScramVerifier(password)
	case v.Iterations > maxIterations || len(v.Salt) > maxSalt:
		return "", dberr.New(dberr.ProgramLimitExceeded, "a SCRAM verifier can have at most %d iterations and %d bytes of salt", maxIterations, maxSalt)
	default:
		if key, _, err := security.ScramKeys("", v.Salt, v.Iterations); err != nil || !v.Accepts(key) {
			return password, err
		}
	}
	addNotice(p, dberr.SuccessfulCompletion, "empty string is not a valid password, clearing password")
	return "", nil
}

func (b *binder) alterRole(p *physical.Prepared, q *ast.AlterRole, c *catalog.PrivilegeChange) (err error) {
	switch {
	case q.All:
		return b.unsupportedError(-1, "ALTER ROLE ALL is not supported")
	case q.Set != nil || q.Reset != nil:
		c.SetForRole, err = b.setForRole(q)
		return err
	}
	x, err := b.roleOptions(p, q.Options)
	if err == nil {
		c.AlterRole = &catalog.AlterRole{Name: b.roleName(q.Name), Options: x.Options, Members: x.Members, Drop: q.DropMembers}
	}
	return err
}

// setForRole binds ALTER ROLE ... SET and RESET. It validates the value now, because new sessions
// use it without checking.
func (b *binder) setForRole(q *ast.AlterRole) (*catalog.SetForRole, error) {
	x := &catalog.SetForRole{Name: b.roleName(q.Name)}
	if err := b.checkDatabaseName(cmp.Or(q.Database, b.Database)); err != nil {
		return nil, err
	}
	if q.Reset != nil && q.Reset.All {
		return x, nil
	}
	if q.Reset != nil {
		x.Setting = strings.ToLower(q.Reset.Name)
	} else {
		x.Setting = strings.ToLower(q.Set.Name)
	}
	switch {
	case settings.Lookup(x.Setting) == nil && !settings.Custom(x.Setting):
		return nil, settings.Unknown(x.Setting)
	case q.Reset != nil || q.Set.Default:
		return x, nil
	case strings.HasPrefix(x.Setting, "transaction_"):
		return nil, b.unsupportedError(-1, "parameter %s cannot be set for a role", x.Setting).WithHint("Set default_%s.", x.Setting)
	}
	now := b.Setting(x.Setting)
	text, err := settings.Text(q.Set)
	if q.Set.FromNow {
		text = now
	}
	if err == nil {
		text, err = settings.Check(x.Setting, now, text)
	}
	x.Value = &text
	return x, err
}

func (b *binder) droppedRoles(p *physical.Prepared, q *ast.DropRole) (names []string, _ error) {
	for _, name := range q.Names {
		switch {
		case b.roleName(name) != name || name == catalog.EverybodyName:
			return nil, b.errorf(-1, dberr.InvalidParameterValue, "cannot use special role specifier in DROP ROLE")
		case q.IfExists && (b.Snapshot.User(name) == nil || slices.Contains(names, name)):
			addNotice(p, dberr.SuccessfulCompletion, "role \"%s\" does not exist, skipping", name)
		default:
			names = append(names, name)
		}
	}
	return names, nil
}
