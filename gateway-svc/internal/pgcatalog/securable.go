package pgcatalog

import (
	"context"
	"slices"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// PrivilegeSource is an expr.Session that provides privileges. A session that does not implement it
// has no privileges.
type PrivilegeSource interface {
	Privileges() *security.Snapshot
	// Verifiers returns the password verifiers of all roles, by role ID. Only a superuser may call
	// it.
	Verifiers(ctx context.Context) (map[catalog.ID]string, error)
}

var noRights = security.NewRegistries().For(new(catalog.Snapshot))

func (o *Objects) privilegeSnapshot() *security.Snapshot {
	if w, ok := o.s.(PrivilegeSource); ok {
		return w.Privileges()
	}
	return noRights
}

// currentRole returns the current role, or nil if there is none.
func (o *Objects) currentRole() *security.Role {
	if o.s == nil {
		return nil
	}
	return o.privilegeSnapshot().Role(o.s.User())
}

// securable is an object on which roles can have privileges.
type securable struct {
	catalog.Object
	owner string
	// fixed holds the grants on a system object, which no statement can change. It is nil for other
	// objects.
	fixed []catalog.Grant
}

func relationSecurable(c *catalog.Collection) securable {
	return securable{Object: c.Object(), owner: c.Owner}
}
func typeSecurable(t *catalog.Type) securable { return securable{Object: t.Object(), owner: t.Owner} }

func functionSecurable(oid uint32) securable {
	return securable{Object: catalog.Object{Kind: catalog.FunctionObject, ID: catalog.ID(oid)}}
}

func databaseSecurable(snap *catalog.Snapshot) securable {
	return securable{Object: catalog.Database, owner: snap.DatabaseOwner()}
}

// schemaSecurable returns the privilege object for a schema, which must exist.
func schemaSecurable(snap *catalog.Snapshot, name string) securable {
	if s := snap.SchemaNamed(name); s != nil {
		return securable{Object: s.Object(), owner: s.Owner}
	}
	return systemSecurable(catalog.SchemaObject, catalog.ID(systemSchemaOID(name)), catalog.UsagePrivilege)
}

// systemSecurable returns a system object, which the first superuser owns and on which PUBLIC has the
// given privileges.
func systemSecurable(kind catalog.ObjectKind, id catalog.ID, public catalog.Privileges) securable {
	all, _ := kind.Privileges()
	g := securable{Object: catalog.Object{Kind: kind, ID: id}, fixed: []catalog.Grant{{Grantee: firstSuperuser, Grantor: firstSuperuser, Privileges: all}}}
	if public != 0 {
		g.fixed = append(g.fixed, catalog.Grant{Grantee: catalog.Everybody, Grantor: firstSuperuser, Privileges: public})
	}
	return g
}

// restricted lists the tables of pg_catalog that only superusers may read.
var restricted = []string{
	"pg_authid", "pg_config", "pg_file_settings", "pg_hba_file_rules", "pg_ident_file_mappings", "pg_largeobject",
	"pg_replication_origin_status", "pg_shadow", "pg_statistic", "pg_statistic_ext_data", "pg_user_mapping",
}

func (t *table) securable() securable {
	if t.restricted {
		return systemSecurable(catalog.TableObject, t.id, 0)
	}
	return systemSecurable(catalog.TableObject, t.id, catalog.SelectPrivilege)
}

// Refuses returns an error if role may not read the table.
func (t *table) Refuses(role *security.Role) error {
	switch {
	case !t.restricted || role != nil && role.Superuser:
		return nil
	case t.kind == "v":
		return permissionDeniedError("view", t.name)
	}
	return permissionDeniedError("table", t.name)
}

func permissionDeniedError(kind, name string) error {
	return dberr.New(dberr.InsufficientPrivilege, "permission denied for %s %s", kind, name)
}

func (g securable) withColumn(id uint32) securable {
	g.Column = id
	return g
}

// heldPrivileges returns the privileges of a role on an object, and those that it may grant. The
// privileges on a column include those on its table.
func (o *Objects) heldPrivileges(role *security.Role, g securable) (has, grantable catalog.Privileges) {
	switch rights := o.privilegeSnapshot(); {
	case role != nil && role.Superuser:
		return ^catalog.Privileges(0), ^catalog.Privileges(0)
	case g.fixed != nil:
		return role.Granted(g.fixed)
	case g.Column != 0:
		has, grantable = o.heldPrivileges(role, g.withColumn(0))
		fallthrough
	default:
		return has | rights.Privileges(role, g.Object, g.owner), grantable | rights.Grantable(role, g.Object, g.owner)
	}
}

// hasAnyPrivilege reports whether the current role has at least one of the given privileges.
func (o *Objects) hasAnyPrivilege(g securable, some catalog.Privileges) bool {
	has, _ := o.heldPrivileges(o.currentRole(), g)
	return has&some != 0
}

// checkSchemaUsage returns an error unless the current role may look up names in the schema.
func (o *Objects) checkSchemaUsage(schema string) error {
	if !o.privilegeSnapshot().MayUse(o.snap, o.currentRole(), schema) {
		return permissionDeniedError("schema", schema)
	}
	return nil
}

// grantsOn returns the grants on an object.
func (o *Objects) grantsOn(g securable) []catalog.Grant {
	if g.fixed != nil {
		return g.fixed
	}
	return o.snap.Grants(g.Object, g.owner)
}

// aclOf returns the value of an ACL column such as relacl. It is NULL as long as the grants are
// those that acldefault returns.
func (o *Objects) aclOf(g securable) value.Value {
	acl := catalog.ACLs.Get(o.snap, g.Key())
	if acl == nil && !g.hasSpecialInitialGrants() || acl != nil && g.Column != 0 && len(acl.Grants) == 0 {
		return value.Value{}
	}
	return o.aclValue(o.grantsOn(g))
}

// hasSpecialInitialGrants reports whether an object's initial grants differ from the default for
// its kind.
func (g securable) hasSpecialInitialGrants() bool {
	_, usual := g.Kind.Privileges()
	_, public := g.FirstPrivileges()
	return g.fixed != nil || g.Column == 0 && public != usual
}

// withACLs wraps out to fill in the ACL column of a table's fixed rows. ACLs cannot be precomputed,
// because they contain role names, which can change.
func (m *rowGenerator) withACLs(out func([]value.Value) error) func([]value.Value) error {
	o, column := m.objects(), ""
	var acl func(oid uint32) value.Value
	switch m.t.name {
	case "pg_namespace":
		column, acl = "nspacl", func(oid uint32) value.Value {
			return o.aclOf(systemSecurable(catalog.SchemaObject, catalog.ID(oid), catalog.UsagePrivilege))
		}
	case "pg_proc":
		column, acl = "proacl", func(oid uint32) value.Value { return o.aclOf(functionSecurable(oid)) }
	case "pg_class":
		made := map[bool]value.Value{}
		column, acl = "relacl", func(oid uint32) value.Value {
			t := m.t.of.byID[catalog.ID(oid)]
			if made[t.restricted].IsNull() {
				made[t.restricted] = o.aclOf(t.securable())
			}
			return made[t.restricted]
		}
	default:
		return out
	}
	oid, at := m.t.index["oid"], m.t.index[column]
	return func(row []value.Value) error {
		copy(m.row, row)
		m.row[at] = acl(uint32(row[oid].Int()))
		return out(m.row)
	}
}

// initialPrivileges generates the rows of pg_init_privs. pg_dump uses them to omit the grants that a
// new database already has.
func initialPrivileges(m *rowGenerator) error {
	o, snap := m.objects(), m.v.Snapshot
	var rows []cols
	add := func(class string, g securable) {
		if !g.hasSpecialInitialGrants() {
			return
		}
		grants := g.fixed
		if grants == nil {
			grants = g.FirstGrants(snap.OwnerID(g.owner))
		}
		rows = append(rows, cols{"objoid": g.ID, "classoid": m.t.of.mustTable(class).id, "privtype": "i", "initprivs": o.aclValue(grants)})
	}
	for _, name := range append(userSchemaNames(snap), pgCatalog) {
		add("pg_namespace", schemaSecurable(snap, name))
	}
	for _, t := range m.t.of.list {
		if t.schema == pgCatalog {
			add("pg_class", t.securable())
		}
	}
	for oid := range allFunctions().byID {
		add("pg_proc", functionSecurable(oid))
	}
	return m.emitEach(rows...)
}

// hasPrivilegesOf reports whether the current role has the privileges of the given owner.
func (m *rowGenerator) hasPrivilegesOf(owner string) bool {
	o := m.objects()
	return o.privilegeSnapshot().Owns(o.currentRole(), owner)
}

// anyRight is the privilege set for rows that are shown to a role with any privilege on the object.
// anyButSelect is the set for rows that are hidden from a role that can only read it.
const (
	anyRight     = ^catalog.Privileges(0)
	anyButSelect = anyRight &^ catalog.SelectPrivilege
)

// canSee reports whether information_schema shows an object to the current role: the role must own it
// or have one of the given privileges.
func (m *rowGenerator) canSee(g securable, some catalog.Privileges) bool {
	return g.fixed == nil && m.hasPrivilegesOf(g.owner) || m.objects().hasAnyPrivilege(g, some)
}

func (m *rowGenerator) canSeeColumn(c *catalog.Collection, id uint32) bool {
	return m.canSee(relationSecurable(c).withColumn(id), catalog.ColumnPrivileges)
}

// canSeeRelation is like canSee, but a privilege on one column is enough.
func (m *rowGenerator) canSeeRelation(c *catalog.Collection, some catalog.Privileges) bool {
	g := relationSecurable(c)
	return m.canSee(g, some) || slices.ContainsFunc(c.Columns, func(col catalog.Column) bool {
		return m.objects().hasAnyPrivilege(g.withColumn(col.ID), some&catalog.ColumnPrivileges)
	})
}
