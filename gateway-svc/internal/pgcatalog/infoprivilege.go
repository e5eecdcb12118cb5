package pgcatalog

import (
	"maps"
	"slices"
	"strings"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

func infoEnabledRoles(m *rowGenerator) error {
	var rows []cols
	me := m.objects().currentRole()
	for _, u := range m.v.Snapshot.Roles() {
		if me.Inherits(u.ID) {
			rows = append(rows, cols{"role_name": u.Name})
		}
	}
	return m.emitEach(rows...)
}

// infoMemberships generates the rows of applicable_roles or administrable_role_authorizations.
func infoMemberships(m *rowGenerator) error {
	o, snap := m.objects(), m.v.Snapshot
	owner := &catalog.Membership{Member: snap.OwnerID(snap.DatabaseOwner()), Role: catalog.DatabaseOwner}
	var rows []cols
	for _, x := range append(snap.Memberships(), owner) {
		if o.currentRole().Inherits(x.Member) && (x.Admin || m.t.name == "applicable_roles") {
			rows = append(rows, cols{"grantee": o.RoleName(uint32(x.Member)), "role_name": o.RoleName(uint32(x.Role)), "is_grantable": yesNo(x.Admin)})
		}
	}
	return m.emitEach(rows...)
}

// privilegeRows returns one row for each privilege of some in the grants whose grantor or grantee is a
// role that the current role inherits. Each row also has the columns in on, which identify the
// object. Views whose names do not start with role_ also include grants to PUBLIC.
func (m *rowGenerator) privilegeRows(grants []catalog.Grant, owner string, some catalog.Privileges, on cols) (rows []cols) {
	o := m.objects()
	me, ownerID := o.currentRole(), m.v.Snapshot.OwnerID(owner)
	for _, g := range grants {
		grantee, shown := o.RoleName(uint32(g.Grantee)), me.Inherits(g.Grantee)
		owns := o.privilegeSnapshot().Role(grantee).Inherits(ownerID)
		if g.Grantee == catalog.Everybody {
			grantee, shown = "PUBLIC", !strings.HasPrefix(m.t.name, "role_")
		}
		if !shown && !me.Inherits(g.Grantor) {
			continue
		}
		for _, p := range splitPrivileges(g.Privileges & some) {
			r := cols{
				"grantor": o.RoleName(uint32(g.Grantor)), "grantee": grantee,
				"privilege_type": privilegeName(p), "is_grantable": yesNo(owns || g.Grantable&p != 0),
			}
			maps.Copy(r, on)
			rows = append(rows, r)
		}
	}
	return rows
}

// nameColumns returns the catalog, schema and name columns that identify an object.
func (m *rowGenerator) nameColumns(prefix, schema, name string) cols {
	return cols{prefix + "_catalog": m.databaseName(), prefix + "_schema": schema, prefix + "_name": name}
}

// eachSecurableTable emits the result of rows for each table and view that the query may select.
func (m *rowGenerator) eachSecurableTable(rows func(oid uint32, r relationName) []cols) (err error) {
	add := func(id catalog.ID, r relationName) {
		if err == nil && m.mayMatch("table_name", r.name) && m.mayMatch("table_schema", r.schema) {
			err = m.emitEach(rows(uint32(id), r)...)
		}
	}
	for _, t := range m.t.of.list {
		add(t.id, relationName{schema: t.schema, name: t.name})
	}
	for _, c := range m.ofKind("", "table", "view") {
		add(c.ID, relationName{schema: c.Schema, name: c.Name, table: c})
	}
	return err
}

func infoTablePrivileges(m *rowGenerator) error {
	o := m.objects()
	return m.eachSecurableTable(func(oid uint32, r relationName) []cols {
		g, _ := o.securableWithColumns(oid, r)
		rows := m.privilegeRows(o.grantsOn(g), g.owner, anyRight, m.nameColumns("table", r.schema, r.name))
		for _, row := range rows {
			row["with_hierarchy"] = yesNo(row["privilege_type"] == "SELECT")
		}
		return rows
	})
}

// infoColumnPrivileges generates the column privileges. A privilege on a table is listed for each
// of its columns.
func infoColumnPrivileges(m *rowGenerator) error {
	o := m.objects()
	return m.eachSecurableTable(func(oid uint32, r relationName) (rows []cols) {
		g, columns := o.securableWithColumns(oid, r)
		for _, id := range slices.Sorted(maps.Keys(columns)) {
			on := m.nameColumns("table", r.schema, r.name)
			on["column_name"] = columns[id]
			whole := m.privilegeRows(o.grantsOn(g), g.owner, catalog.ColumnPrivileges, on)
			own := slices.DeleteFunc(m.privilegeRows(o.grantsOn(g.withColumn(id)), g.owner, catalog.ColumnPrivileges, on), func(row cols) bool {
				return slices.ContainsFunc(whole, func(other cols) bool { return maps.Equal(row, other) })
			})
			rows = append(append(rows, whole...), own...)
		}
		return rows
	})
}

// infoUsagePrivileges generates the USAGE privileges on collations, which are granted to PUBLIC,
// and on domains and sequences.
func infoUsagePrivileges(m *rowGenerator) error {
	var rows []cols
	add := func(kind, schema, name, owner string, grants []catalog.Grant) {
		on := m.nameColumns("object", schema, name)
		on["object_type"] = kind
		rows = append(rows, m.privilegeRows(grants, owner, catalog.UsagePrivilege, on)...)
	}
	for _, name := range collationNames {
		add("COLLATION", pgCatalog, name, "", []catalog.Grant{{Grantor: firstSuperuser, Privileges: catalog.UsagePrivilege}})
	}
	snap := m.v.Snapshot
	for _, t := range catalog.Types.All(snap) {
		if t.Form == catalog.Domain {
			add("DOMAIN", t.Schema, t.Name, t.Owner, snap.Grants(t.Object(), t.Owner))
		}
	}
	for _, c := range m.sequences("") {
		if catalog.ACLs.Get(snap, c.Object().Key()) != nil { // PostgreSQL also omits sequences with a NULL ACL
			add("SEQUENCE", c.Schema, c.Name, c.Owner, snap.Grants(c.Object(), c.Owner))
		}
	}
	return m.emitEach(rows...)
}

// infoTypePrivileges generates the privileges on composite types and table row types.
func infoTypePrivileges(m *rowGenerator) error {
	all := catalog.Types.All(m.v.Snapshot)
	for _, c := range m.collections("") {
		all = append(all, c.RowType())
	}
	var rows []cols
	for _, t := range all {
		if t != nil && t.Form == catalog.Composite {
			on := m.nameColumns("udt", t.Schema, t.Name)
			on["privilege_type"] = "TYPE USAGE"
			rows = append(rows, m.privilegeRows(m.v.Snapshot.Grants(t.Object(), t.Owner), t.Owner, anyRight, on)...)
		}
	}
	return m.emitEach(rows...)
}

func infoRoutinePrivileges(m *rowGenerator) error {
	var rows []cols
	for _, f := range expr.Functions() {
		if m.mayMatch("routine_name", f.Name) && m.mayMatch("routine_schema", pgCatalog) {
			on := m.nameColumns("routine", pgCatalog, f.Name)
			maps.Copy(on, m.nameColumns("specific", pgCatalog, specificName(f)))
			rows = append(rows, m.privilegeRows(m.objects().grantsOn(functionSecurable(uint32(f.ID))), "", anyRight, on)...)
		}
	}
	return m.emitEach(rows...)
}
