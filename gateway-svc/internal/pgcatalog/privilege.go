package pgcatalog

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

var _ fn.Privileges = (*Objects)(nil)

// HasPrivilege implements has_table_privilege and the related functions.
func (o *Objects) HasPrivilege(q fn.Question) (none value.Value, _ error) {
	role, err := o.subjectRole(q)
	if err != nil {
		return none, err
	}
	if q.What == "role" {
		return o.hasRole(role, q)
	}
	known, parts, err := o.objectsToCheck(q)
	if err != nil {
		return none, err
	}
	var want, wantGrantable catalog.Privileges
	for word := range strings.SplitSeq(q.Privileges, ",") {
		name, option := strings.CutSuffix(strings.ToUpper(strings.TrimSpace(word)), " WITH GRANT OPTION")
		switch p := privilegeNamed(name) & known; {
		case p == 0 && (name != "RULE" || q.What != "table"): // RULE is an obsolete table privilege that is still accepted
			return none, noPrivilege(word)
		case option:
			wantGrantable |= p
		default:
			want |= p
		}
	}
	if parts == nil {
		return none, nil
	}
	return value.NewBool(slices.ContainsFunc(parts, func(g securable) bool {
		has, grantable := o.heldPrivileges(role, g)
		return has&want|grantable&wantGrantable != 0
	})), nil
}

func noPrivilege(word string) error {
	return dberr.New(dberr.InvalidParameterValue, "unrecognized privilege type: \"%s\"", strings.TrimSpace(word))
}

func noRole(name string) error {
	return dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", name)
}

// byName reports whether an argument identifies its object by name rather than by number.
func byName(v value.Value) bool { return v.Kind() == value.Text || v.Kind() == value.Name }

// subjectRole returns the role whose privileges q asks about.
func (o *Objects) subjectRole(q fn.Question) (*security.Role, error) {
	switch {
	case q.User.IsNull():
		return o.currentRole(), nil
	case byName(q.User) && q.User.Str() == catalog.EverybodyName && q.What != "role":
		return new(security.Role), nil
	}
	return o.resolveRole(q.User)
}

// resolveRole resolves a role argument. An unknown OID has only the privileges of PUBLIC.
func (o *Objects) resolveRole(v value.Value) (*security.Role, error) {
	if byName(v) {
		if role := o.privilegeSnapshot().Role(v.Str()); role != nil {
			return role, nil
		}
		return nil, noRole(v.Str())
	}
	if role := o.privilegeSnapshot().Role(o.RoleName(uint32(v.Int()))); role != nil {
		return role, nil
	}
	return &security.Role{User: catalog.User{ID: catalog.ID(v.Int())}}, nil
}

// hasRole implements pg_has_role.
func (o *Objects) hasRole(role *security.Role, q fn.Question) (none value.Value, _ error) {
	other, err := o.resolveRole(q.Object)
	if err != nil || role == nil {
		return none, err
	}
	has := false
	for word := range strings.SplitSeq(q.Privileges, ",") {
		switch strings.ToUpper(strings.TrimSpace(word)) {
		case "USAGE":
			has = has || role.ID == other.ID || role.Superuser || other.ID != catalog.Everybody && role.Inherits(other.ID)
		case "MEMBER":
			has = has || role.ID == other.ID || role.MemberOf(other.ID)
		case "USAGE WITH GRANT OPTION", "USAGE WITH ADMIN OPTION", "MEMBER WITH GRANT OPTION", "MEMBER WITH ADMIN OPTION":
			has = has || role.Superuser || slices.ContainsFunc(o.snap.Memberships(), func(m *catalog.Membership) bool {
				return m.Role == other.ID && m.Admin && role.Reaches(m.Member)
			})
		default:
			return none, noPrivilege(word)
		}
	}
	return value.NewBool(has), nil
}

// objectsToCheck returns the privileges that are valid for q, and the objects to check. The role must
// have the privilege on at least one of them. There are no objects if an OID or column number does
// not exist.
func (o *Objects) objectsToCheck(q fn.Question) (known catalog.Privileges, parts []securable, err error) {
	known, _ = catalog.ObjectKind(q.What).Privileges()
	var g securable
	var found bool
	switch q.What {
	case "column", "any_column":
		known = catalog.ColumnPrivileges
		fallthrough
	case "table", "sequence":
		parts, err = o.resolveRelationArg(q)
		return known, parts, err
	case "schema":
		g, found, err = o.resolveSchemaArg(q.Object)
	case "type":
		g, found, err = o.resolveTypeArg(q.Object)
	case "function":
		var oid uint32
		oid, err = o.oidOf(value.Regprocedure, q.Object)
		g, found = functionSecurable(oid), allFunctions().byID[oid] != nil
		if r := o.snap.Routine(catalog.ID(oid)); r != nil {
			g, found = routineSecurable(r), true
		}
	case "database":
		g = databaseSecurable(o.snap)
		if found = matchesArg(q.Object, o.s.Database(), databaseOID); !found && byName(q.Object) {
			err = dberr.New(dberr.InvalidCatalogName, "database \"%s\" does not exist", q.Object.Str())
		}
	case "parameter":
		known, g, found = setRight|alterSystemRight, systemSecurable("", 0, 0), true
	default:
		kind := fixedKinds[q.What]
		known, g = kind.known, systemSecurable("", 0, kind.public)
		if found = o.schema.mustTable(kind.table).hasFixedRow(q.Object); !found && byName(q.Object) {
			err = dberr.New(dberr.UndefinedObject, "%s \"%s\" does not exist", kind.noun, q.Object.Str())
		}
	}
	if found {
		parts = []securable{g}
	}
	return known, parts, err
}

// fixedKinds describes the kinds of object that no statement can create.
var fixedKinds = map[string]struct {
	table, noun   string
	known, public catalog.Privileges
}{
	"language":             {"pg_language", "language", catalog.UsagePrivilege, catalog.UsagePrivilege},
	"tablespace":           {"pg_tablespace", "tablespace", catalog.CreatePrivilege, 0},
	"server":               {"pg_foreign_server", "server", catalog.UsagePrivilege, 0},
	"foreign_data_wrapper": {"pg_foreign_data_wrapper", "foreign-data wrapper", catalog.UsagePrivilege, 0},
}

// hasFixedRow reports whether an argument identifies one of the table's fixed rows, whose first two columns
// must be an OID and a name.
func (t *table) hasFixedRow(object value.Value) bool {
	t.once.Do(t.computeFixedRows)
	return slices.ContainsFunc(t.rows, func(r []value.Value) bool { return matchesArg(object, r[1].Str(), r[0].Int()) })
}

// matchesArg reports whether an argument equals the given name or number.
func matchesArg(v value.Value, name string, number int64) bool {
	if byName(v) {
		return v.Str() == name
	}
	return v.Int() == number
}

func (o *Objects) oidOf(k value.Kind, v value.Value) (uint32, error) {
	if byName(v) {
		return o.RegOID(k, v.Str())
	}
	return uint32(v.Int()), nil
}

func (o *Objects) resolveSchemaArg(v value.Value) (_ securable, found bool, err error) {
	for _, name := range append(userSchemaNames(o.snap), pgCatalog, information) {
		if matchesArg(v, name, int64(namespaceOID(o.snap, name))) {
			return schemaSecurable(o.snap, name), true, nil
		}
	}
	if byName(v) {
		err = dberr.New(dberr.InvalidSchemaName, "schema \"%s\" does not exist", v.Str())
	}
	return securable{}, false, err
}

// resolveTypeArg resolves a type argument. An array type resolves to its element type.
func (o *Objects) resolveTypeArg(v value.Value) (_ securable, found bool, _ error) {
	oid, err := o.oidOf(value.Regtype, v)
	id, _ := catalog.ElemOID(catalog.ID(oid))
	if t := o.snap.Type(id); t != nil {
		return typeSecurable(t), true, err
	}
	_, found = value.ByOID(oid)
	return systemSecurable(catalog.TypeObject, id, catalog.UsagePrivilege), found, err
}

// resolveRelationArg returns the objects to check for a relation: the relation, one column, or, for
// has_any_column_privilege, the relation and all of its columns.
func (o *Objects) resolveRelationArg(q fn.Question) (parts []securable, _ error) {
	oid, err := o.oidOf(value.Regclass, q.Object)
	r, found := o.findRelationByOID(oid)
	switch {
	case err != nil || !found:
		return nil, err
	case q.What == "sequence" && (r.table == nil || !r.table.IsSequence()):
		return nil, notSequence(r)
	}
	g, columns := o.securableWithColumns(oid, r)
	if q.What != "column" {
		parts = append(parts, g)
	}
	for id, name := range columns {
		if q.What == "any_column" || q.What == "column" && matchesArg(q.Column, name, int64(id)) {
			parts = append(parts, g.withColumn(id))
		}
	}
	if parts == nil && byName(q.Column) {
		return nil, dberr.New(dberr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist", q.Column.Str(), r.name)
	}
	return parts, nil
}

// securableWithColumns returns the privilege object for a relation of any kind, and the names of its
// columns by number.
func (o *Objects) securableWithColumns(oid uint32, r relationName) (securable, map[uint32]string) {
	columns := map[uint32]string{}
	switch {
	case r.table == nil:
		t := o.schema.byID[catalog.ID(oid)]
		for i, c := range t.columns {
			columns[uint32(i+1)] = c.Name
		}
		return t.securable(), columns
	case r.index != nil:
		for i, p := range r.index.parts {
			columns[uint32(i+1)] = p.name
		}
		return securable{Object: catalog.Object{Kind: catalog.TableObject, ID: r.index.id}, owner: r.table.Owner}, columns
	case r.table.IsSequence():
		for i, c := range physical.SequenceColumns {
			columns[uint32(i+1)] = c.Name
		}
	}
	for _, c := range r.table.Columns {
		if c.State == catalog.Public {
			columns[c.ID] = c.Name
		}
	}
	return relationSecurable(r.table), columns
}
