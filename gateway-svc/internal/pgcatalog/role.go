package pgcatalog

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// RoleName returns the name of a role, or "" if it does not exist.
func (o *Objects) RoleName(oid uint32) string {
	if o.roles == nil {
		o.roles = map[catalog.ID]string{}
		for _, u := range o.snap.Roles() {
			o.roles[u.ID] = u.Name
		}
	}
	return o.roles[catalog.ID(oid)]
}

// ownerName returns the name of an owner. If the role no longer exists, it returns that of the
// first superuser.
func (m *rowGenerator) ownerName(owner string) string {
	return m.objects().RoleName(uint32(m.v.Snapshot.OwnerID(owner)))
}

// passwordColumnFunc returns a function that gives a role's password column. A table that only superusers
// can read shows the verifier. Other tables show asterisks, whether or not the role has a password.
func (m *rowGenerator) passwordColumnFunc() (func(*catalog.User) any, error) {
	w, ok := m.objects().s.(PrivilegeSource)
	if !ok || !m.t.restricted {
		return func(*catalog.User) any { return "********" }, nil
	}
	verifiers, err := w.Verifiers(m.v.C.Context)
	return func(u *catalog.User) any {
		if v := verifiers[u.ID]; v != "" {
			return v
		}
		return nil
	}, err
}

func validUntil(u *catalog.User) any {
	if u.ValidUntil == nil {
		return nil
	}
	return value.NewInt(value.Timestamptz, *u.ValidUntil)
}

// roleSettings returns a role's settings, with their names spelled as in pg_settings, or nil if it
// has none.
func roleSettings(u *catalog.User) any {
	if len(u.Settings) == 0 {
		return nil
	}
	all := slices.Clone(u.Settings)
	for i := range all {
		name, text, _ := strings.Cut(all[i], "=")
		if p := settings.Lookup(name); p != nil {
			all[i] = p.Name + "=" + text
		}
	}
	return all
}

// generateRoles generates the rows of pg_roles or pg_authid.
func generateRoles(m *rowGenerator) error {
	password, err := m.passwordColumnFunc()
	if err != nil {
		return err
	}
	var rows []cols
	for _, u := range m.v.Snapshot.Roles() {
		if !m.mayMatch("rolname", u.Name) {
			continue
		}
		r := cols{
			"oid": u.ID, "rolname": u.Name, "rolsuper": u.Superuser, "rolinherit": !u.NoInherit, "rolcreaterole": u.CreateRole,
			"rolcreatedb": u.CreateDB, "rolcanlogin": !u.NoLogin, "rolreplication": u.Replication, "rolconnlimit": -1,
			"rolbypassrls": u.BypassRLS, "rolpassword": password(u), "rolvaliduntil": validUntil(u),
		}
		if u.ConnectionLimit != nil {
			r["rolconnlimit"] = int(*u.ConnectionLimit)
		}
		if m.t.name == "pg_roles" {
			r["rolconfig"] = roleSettings(u)
		}
		rows = append(rows, r)
	}
	return m.emitEach(rows...)
}

// generateUsers generates the rows of pg_user or pg_shadow: the roles that may log in.
func generateUsers(m *rowGenerator) error {
	password, err := m.passwordColumnFunc()
	if err != nil {
		return err
	}
	var rows []cols
	for _, u := range m.v.Snapshot.Users() {
		if !u.NoLogin {
			rows = append(rows, cols{
				"usename": u.Name, "usesysid": u.ID, "usecreatedb": u.CreateDB, "usesuper": u.Superuser, "userepl": u.Replication,
				"usebypassrls": u.BypassRLS, "passwd": password(u), "valuntil": validUntil(u), "useconfig": roleSettings(u),
			})
		}
	}
	return m.emitEach(rows...)
}

// generateGroups generates the rows of pg_group: the roles that may not log in.
func generateGroups(m *rowGenerator) error {
	members := map[catalog.ID][]int64{}
	for _, x := range m.v.Snapshot.Memberships() {
		members[x.Role] = append(members[x.Role], int64(x.Member))
	}
	var rows []cols
	for _, u := range m.v.Snapshot.Roles() {
		if u.NoLogin {
			rows = append(rows, cols{"groname": u.Name, "grosysid": u.ID, "grolist": members[u.ID]})
		}
	}
	return m.emitEach(rows...)
}

func generateMemberships(m *rowGenerator) error {
	var rows []cols
	for _, x := range m.v.Snapshot.Memberships() {
		rows = append(rows, cols{"roleid": x.Role, "member": x.Member, "grantor": x.Grantor, "admin_option": x.Admin})
	}
	return m.emitEach(rows...)
}

// settingsOfRoles generates the rows of pg_db_role_setting. There is only one database, so every
// setting is shown as applying to all databases.
func settingsOfRoles(m *rowGenerator) error {
	var rows []cols
	for _, u := range m.v.Snapshot.Users() {
		if len(u.Settings) > 0 {
			rows = append(rows, cols{"setrole": u.ID, "setconfig": roleSettings(u)})
		}
	}
	return m.emitEach(rows...)
}

// defaultACLKinds maps object kinds to their values in pg_default_acl.defaclobjtype.
var defaultACLKinds = map[catalog.ObjectKind]string{
	catalog.TableObject: "r", catalog.SequenceObject: "S", catalog.FunctionObject: "f", catalog.TypeObject: "T", catalog.SchemaObject: "n",
}

// defaultACLOID returns the OID of the ith default ACL of a snapshot. Default ACLs have no IDs of
// their own.
func defaultACLOID(i int) catalog.ID { return catalog.ID(1<<31 | uint32(i)) }

func defaultACLs(m *rowGenerator) error {
	var rows []cols
	for i, d := range catalog.DefaultACLs.All(m.v.Snapshot) {
		rows = append(rows, cols{
			"oid": defaultACLOID(i), "defaclrole": d.Role, "defaclnamespace": d.Schema,
			"defaclobjtype": defaultACLKinds[d.Kind], "defaclacl": m.objects().aclValue(d.Grants),
		})
	}
	return m.emitEach(rows...)
}

// classesOfKinds maps each kind of object to the system catalog that contains it.
var classesOfKinds = map[catalog.ObjectKind]string{
	catalog.TableObject: "pg_class", catalog.SequenceObject: "pg_class", catalog.SchemaObject: "pg_namespace",
	catalog.TypeObject: "pg_type", catalog.FunctionObject: "pg_proc", catalog.DatabaseObject: "pg_database",
}

// roleDependencies generates the rows of pg_shdepend: the dependencies that prevent a role from
// being dropped. The initial roles of a database can never be dropped, and have no rows.
func roleDependencies(m *rowGenerator) error {
	snap := m.v.Snapshot
	var rows []cols
	add := func(class string, oid catalog.ID, column uint32, kind string, roles ...catalog.ID) {
		slices.Sort(roles)
		for _, id := range slices.Compact(roles) {
			if id == catalog.Everybody || id == catalog.FirstUser || (&catalog.User{ID: id}).Predefined() {
				continue
			}
			r := cols{"classid": m.t.of.mustTable(class).id, "objid": oid, "objsubid": column, "refclassid": m.t.of.mustTable("pg_authid").id, "refobjid": id, "deptype": kind}
			if class != "pg_database" {
				r["dbid"] = databaseOID
			}
			rows = append(rows, r)
		}
	}
	for _, t := range grant.Securables(snap) {
		if t.Schema == catalog.EventSchema || t.Kind == catalog.SchemaObject && t.Name == catalog.EventSchema {
			continue
		}
		class, oid, owner := classesOfKinds[t.Kind], t.ID, snap.OwnerID(t.Owner)
		if class == "" { // PostgreSQL has no system catalog for change streams.
			continue
		}
		if t.Collection != nil {
			oid = t.Collection.ID
		}
		add(class, oid, 0, "o", owner)
		for _, part := range t.Parts() {
			add(class, oid, part.Column, "a", rolesInGrants(snap.Grants(part, t.Owner), owner)...)
		}
	}
	for i, d := range catalog.DefaultACLs.All(snap) {
		add("pg_default_acl", defaultACLOID(i), 0, "o", d.Role)
		add("pg_default_acl", defaultACLOID(i), 0, "a", rolesInGrants(d.Grants, d.Role)...)
	}
	for _, e := range catalog.Extensions.All(snap) {
		add("pg_extension", e.ID, 0, "o", snap.OwnerID(e.Owner))
	}
	for _, c := range snap.Collections() {
		for _, p := range c.Policies {
			add("pg_policy", p.ID, 0, "r", slices.Clone(p.Roles)...)
		}
	}
	return m.emitEach(rows...)
}

// rolesInGrants returns the grantees and grantors in grants, except for the owner.
func rolesInGrants(grants []catalog.Grant, owner catalog.ID) (roles []catalog.ID) {
	for _, g := range grants {
		roles = append(roles, g.Grantee, g.Grantor)
	}
	return slices.DeleteFunc(roles, func(id catalog.ID) bool { return id == owner })
}
