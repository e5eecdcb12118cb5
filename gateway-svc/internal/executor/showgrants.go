package executor

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

var grantColumns = []string{"type", "schema", "name", "column", "grantee", "privileges", "grantable", "grantor"}

// showGrants adds all role memberships and grants to t. If role is given, it adds only those that
// the role benefits from, directly or through SET ROLE.
func (x *execution) showGrants(t *table, role string) error {
	snap, names := x.view.snap, map[catalog.ID]string{catalog.Everybody: catalog.EverybodyName}
	for _, u := range snap.Roles() {
		names[u.ID] = u.Name
	}
	meant, err := x.granteeFilter(role)
	if err != nil {
		return err
	}
	var rows [][]string
	add := func(row ...string) { rows = append(rows, row) }
	for _, m := range catalog.Memberships.All(snap) {
		if meant(m.Member) {
			add("role", "", names[m.Role], "", names[m.Member], "MEMBER", strconv.FormatBool(m.Admin), names[m.Grantor])
		}
	}
	for _, thing := range grant.Securables(snap) {
		kind, name := string(thing.Kind), cmp.Or(thing.Name, x.view.Database())
		if schema := cmp.Or(thing.Schema, name); schema == catalog.EventSchema || catalog.IsTemp(schema) && thing.Schema != x.view.tempName() {
			continue
		}
		for _, part := range thing.Parts() {
			column := ""
			if part.Column != 0 {
				column = thing.Collection.Column(part.Column).Name
			}
			for _, g := range snap.Grants(part, thing.Owner) {
				for i, some := range [...]catalog.Privileges{g.Privileges &^ g.Grantable, g.Grantable} {
					if some != 0 && meant(g.Grantee) {
						add(kind, thing.Schema, name, column, names[g.Grantee], strings.Join(some.Names(), ", "), strconv.FormatBool(i == 1), names[g.Grantor])
					}
				}
			}
		}
	}
	slices.SortFunc(rows, slices.Compare)
	for _, row := range rows {
		t.add(row...)
	}
	return nil
}

// granteeFilter returns a predicate for the grantees that SHOW GRANTS FOR name covers.
func (x *execution) granteeFilter(name string) (func(catalog.ID) bool, error) {
	var role *security.Role
	switch name {
	case "":
		return func(catalog.ID) bool { return true }, nil
	case catalog.EverybodyName:
	case "current_user", "current_role":
		role = x.currentRole()
	case "session_user":
		role = x.sessionRole(x.privileges())
	default:
		if role = x.privileges().Role(name); role == nil {
			return nil, dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", name)
		}
	}
	return func(id catalog.ID) bool { return id == catalog.Everybody || role.Reaches(id) }, nil
}
