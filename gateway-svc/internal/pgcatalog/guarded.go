package pgcatalog

import (
	"context"
	"slices"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Warden is an expr.Session that knows who may do what. Any other session is nobody.
type Warden interface {
	Rights() *security.Rights
	// Verifiers returns those of all passwords by role, to a superuser.
	Verifiers(ctx context.Context) (map[catalog.ID]string, error)
}

var noRights = security.NewRegistries().For(new(catalog.Snapshot))

func (o *Objects) rights() *security.Rights {
	if w, ok := o.s.(Warden); ok {
		return w.Rights()
	}
	return noRights
}

// me returns the current user, nil if there is none.
func (o *Objects) me() *security.Role {
	if o.s == nil {
		return nil
	}
	return o.rights().Role(o.s.User())
}

// guarded is something on which roles have privileges.
type guarded struct {
	catalog.Object
	owner string
	// fixed are the grants on an object of the system, which no statement changes; nil for others.
	fixed []catalog.Grant
}

func guardedRelation(c *catalog.Collection) guarded {
	return guarded{Object: c.Object(), owner: c.Owner}
}
func guardedType(t *catalog.Type) guarded { return guarded{Object: t.Object(), owner: t.Owner} }

func guardedFunction(oid uint32) guarded {
	return guarded{Object: catalog.Object{Kind: catalog.FunctionObject, ID: catalog.ID(oid)}}
}

func guardedDatabase(snap *catalog.Snapshot) guarded {
	return guarded{Object: catalog.Database, owner: snap.DatabaseOwner()}
}

// guardedSchema is of one that exists.
func guardedSchema(snap *catalog.Snapshot, name string) guarded {
	if s := snap.SchemaNamed(name); s != nil {
		return guarded{Object: s.Object(), owner: s.Owner}
	}
	return ofSystem(catalog.SchemaObject, catalog.ID(systemSchemaOID(name)), catalog.UsageRight)
}

// ofSystem returns an object of the first superuser's on which everybody has some privileges.
func ofSystem(kind catalog.ObjectKind, id catalog.ID, public catalog.Privileges) guarded {
	all, _ := kind.Privileges()
	g := guarded{Object: catalog.Object{Kind: kind, ID: id}, fixed: []catalog.Grant{{Grantee: firstSuperuser, Grantor: firstSuperuser, Privileges: all}}}
	if public != 0 {
		g.fixed = append(g.fixed, catalog.Grant{Grantee: catalog.Everybody, Grantor: firstSuperuser, Privileges: public})
	}
	return g
}

// restricted are the tables of pg_catalog that superusers alone read.
var restricted = []string{
	"pg_authid", "pg_config", "pg_file_settings", "pg_hba_file_rules", "pg_ident_file_mappings", "pg_largeobject",
	"pg_replication_origin_status", "pg_shadow", "pg_statistic", "pg_statistic_ext_data", "pg_user_mapping",
}

func (t *table) guarded() guarded {
	if t.restricted {
		return ofSystem(catalog.TableObject, t.id, 0)
	}
	return ofSystem(catalog.TableObject, t.id, catalog.SelectRight)
}

// Refuses returns why a role may not read the table; nil if it may.
func (t *table) Refuses(role *security.Role) error {
	switch {
	case !t.restricted || role != nil && role.Superuser:
		return nil
	case t.kind == "v":
		return denied("view", t.name)
	}
	return denied("table", t.name)
}

func denied(kind, name string) error {
	return dberr.New(dberr.InsufficientPrivilege, "permission denied for %s %s", kind, name)
}

func (g guarded) column(id uint32) guarded {
	g.Column = id
	return g
}

// held returns the privileges of a role on something, and those that it may pass on. Of a column
// they include those on its table.
func (o *Objects) held(role *security.Role, g guarded) (has, grantable catalog.Privileges) {
	switch rights := o.rights(); {
	case role != nil && role.Superuser:
		return ^catalog.Privileges(0), ^catalog.Privileges(0)
	case g.fixed != nil:
		return role.Granted(g.fixed)
	case g.Column != 0:
		has, grantable = o.held(role, g.column(0))
		fallthrough
	default:
		return has | rights.Privileges(role, g.Object, g.owner), grantable | rights.Grantable(role, g.Object, g.owner)
	}
}

// may tells whether the current user has one of some privileges.
func (o *Objects) may(g guarded, some catalog.Privileges) bool {
	has, _ := o.held(o.me(), g)
	return has&some != 0
}

// mayUse refuses a schema in which the current user may not look for names.
func (o *Objects) mayUse(schema string) error {
	if !o.rights().MayUse(o.snap, o.me(), schema) {
		return denied("schema", schema)
	}
	return nil
}

// grants returns those on something.
func (o *Objects) grants(g guarded) []catalog.Grant {
	if g.fixed != nil {
		return g.fixed
	}
	return o.snap.Grants(g.Object, g.owner)
}

// aclOf is relacl and its kin: NULL while they are what acldefault says.
func (o *Objects) aclOf(g guarded) value.Value {
	acl := catalog.ACLs.Get(o.snap, g.Key())
	if acl == nil && !g.peculiar() || acl != nil && g.Column != 0 && len(acl.Grants) == 0 {
		return value.Value{}
	}
	return o.acl(o.grants(g))
}

// peculiar tells an object that begins with other grants than the rest of its kind.
func (g guarded) peculiar() bool {
	_, usual := g.Kind.Privileges()
	_, public := g.FirstPrivileges()
	return g.fixed != nil || g.Column == 0 && public != usual
}

// withACLs completes the fixed rows of a table: ACLs name roles, and names change.
func (m *maker) withACLs(out func([]value.Value) error) func([]value.Value) error {
	o, column := m.objects(), ""
	var acl func(oid uint32) value.Value
	switch m.t.name {
	case "pg_namespace":
		column, acl = "nspacl", func(oid uint32) value.Value {
			return o.aclOf(ofSystem(catalog.SchemaObject, catalog.ID(oid), catalog.UsageRight))
		}
	case "pg_proc":
		column, acl = "proacl", func(oid uint32) value.Value { return o.aclOf(guardedFunction(oid)) }
	case "pg_class":
		made := map[bool]value.Value{}
		column, acl = "relacl", func(oid uint32) value.Value {
			t := m.t.of.byID[catalog.ID(oid)]
			if made[t.restricted].IsNull() {
				made[t.restricted] = o.aclOf(t.guarded())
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

// firstPrivileges is pg_init_privs: pg_dump leaves out of ACLs what a database begins with.
func firstPrivileges(m *maker) error {
	o, snap := m.objects(), m.v.Snapshot
	var rows []cols
	add := func(class string, g guarded) {
		if !g.peculiar() {
			return
		}
		grants := g.fixed
		if grants == nil {
			grants = g.FirstGrants(snap.OwnerID(g.owner))
		}
		rows = append(rows, cols{"objoid": g.ID, "classoid": m.t.of.named(class).id, "privtype": "i", "initprivs": o.acl(grants)})
	}
	for _, name := range append(schemas(snap), pgCatalog) {
		add("pg_namespace", guardedSchema(snap, name))
	}
	for _, t := range m.t.of.list {
		if t.schema == pgCatalog {
			add("pg_class", t.guarded())
		}
	}
	for oid := range allFunctions().byID {
		add("pg_proc", guardedFunction(oid))
	}
	return m.emitEach(rows...)
}

// owns tells whether the current user has the rights of something's owner.
func (m *maker) owns(owner string) bool {
	o := m.objects()
	return o.rights().Owns(o.me(), owner)
}

// anyRight is for what is shown to whoever has something to do with an object; anyButSelect for
// what is not shown to those who only read.
const (
	anyRight     = ^catalog.Privileges(0)
	anyButSelect = anyRight &^ catalog.SelectRight
)

// sees tells whether information_schema shows something to the current user: if he owns it, or has
// one of some privileges.
func (m *maker) sees(g guarded, some catalog.Privileges) bool {
	return g.fixed == nil && m.owns(g.owner) || m.objects().may(g, some)
}

func (m *maker) seesColumn(c *catalog.Collection, id uint32) bool {
	return m.sees(guardedRelation(c).column(id), catalog.ColumnRights)
}

// seesRelation is sees, for which a privilege on one column will do.
func (m *maker) seesRelation(c *catalog.Collection, some catalog.Privileges) bool {
	g := guardedRelation(c)
	return m.sees(g, some) || slices.ContainsFunc(c.Columns, func(col catalog.Column) bool {
		return m.objects().may(g.column(col.ID), some&catalog.ColumnRights)
	})
}
