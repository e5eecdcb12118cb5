package grant

import (
	"fmt"
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// isRequiredRole reports whether the system needs a role. The first superuser is needed because it owns
// the built-in objects.
func isRequiredRole(u *catalog.User) bool { return u.ID == catalog.FirstUser || u.Predefined() }

// maxDependents is the maximum number of dependent objects that an error lists.
const maxDependents = 100

// dropRole removes a role and the records that are dropped with it. It fails if other objects
// depend on the role.
func (e *edit) dropRole(u *catalog.User) error {
	if isRequiredRole(u) {
		return dberr.New(dberr.DependentObjectsStillExist, "cannot drop role %s because it is required by the database system", u.Name)
	}
	if all := e.describeDependents(u); len(all) > 0 {
		if more := len(all) - maxDependents; more > 0 {
			all = append(all[:maxDependents], fmt.Sprintf("and %d other objects", more))
		}
		return dberr.New(dberr.DependentObjectsStillExist, "role \"%s\" cannot be dropped because some objects depend on it", u.Name).
			WithDetail("%s", strings.Join(all, "\n"))
	}
	drop := []catalog.Record{catalog.Users.Drop(u.Name)}
	e.putRecords(append(drop, e.snap.AutoDrops(drop)...)...)
	for _, m := range catalog.Memberships.All(e.snap) {
		if n := *m; m.Grantor == u.ID {
			n.Grantor = catalog.FirstUser
			e.putRecords(catalog.Memberships.Put(&n))
		}
	}
	return nil
}

// describeDependents returns one line for each object that prevents a role from being dropped.
func (e *edit) describeDependents(u *catalog.User) (all []string) {
	schemas := map[catalog.ID]string{}
	for _, t := range e.allSecurables() {
		if t.Kind == catalog.SchemaObject {
			schemas[t.ID] = " in schema " + expr.QuoteIdent(t.Name)
		}
		if t.Owner == u.Name {
			all = append(all, "owner of "+t.describePart(t.Object))
			continue
		}
		for _, part := range t.Parts() {
			if acl := catalog.ACLs.Get(e.snap, part.Key()); acl != nil && mentionsRole(acl.Grants, u.ID) {
				all = append(all, "privileges for "+t.describePart(part))
			}
		}
	}
	for _, p := range e.snap.Policies(func(p *catalog.Policy) bool { return slices.Contains(p.Roles, u.ID) }) {
		all = append(all, "target of policy "+p.Name+" on table "+expr.QuoteIdent(p.Table.Name))
	}
	for _, x := range e.snap.Entities() {
		if x.Owner == u.Name && ofEntity(x) == nil { // The first loop has covered those with privileges.
			all = append(all, "owner of "+x.Type+" "+x.Name)
		}
	}
	for _, d := range catalog.DefaultACLs.All(e.snap) {
		how, kind := "privileges for", string(d.Kind)
		if d.Role == u.ID {
			how = "owner of"
		}
		if d.Kind == catalog.TableObject {
			kind = "relation"
		}
		if role := e.hierarchy().Role(d.Role); role != nil && (d.Role == u.ID || mentionsRole(d.Grants, u.ID)) {
			all = append(all, fmt.Sprintf("%s default privileges on new %ss belonging to role %s%s", how, kind, role.Name, schemas[d.Schema]))
		}
	}
	return all
}

// lookupOwners returns the roles named in REASSIGN OWNED or DROP OWNED. The current user must have their
// privileges.
func (e *edit) lookupOwners(names []string, verb string) ([]*catalog.User, error) {
	all, err := e.lookupUsers(names)
	if slices.ContainsFunc(all, func(u *catalog.User) bool { return !e.me.Inherits(u.ID) }) {
		return nil, permissionError("permission denied to %s objects", verb)
	}
	return all, err
}

func (e *edit) reassignOwned(x *catalog.ReassignOwned) error {
	from, err := e.lookupOwners(x.From, "reassign")
	if err != nil {
		return err
	}
	if _, err := e.lookupOwners([]string{x.To}, "reassign"); err != nil {
		return err
	}
	for _, u := range from {
		if isRequiredRole(u) {
			return dberr.New(dberr.DependentObjectsStillExist,
				"cannot reassign ownership of objects owned by role %s because they are required by the database system", u.Name)
		}
		if u.Name == x.To {
			continue
		}
		if err := e.mayReassign(u); err != nil {
			return err
		}
	}
	for _, u := range slices.DeleteFunc(from, func(u *catalog.User) bool { return u.Name == x.To }) {
		e.replaceOwner(u.Name, x.To)
	}
	return nil
}

// mayReassign checks the additional requirement of REASSIGN OWNED: to reassign the database or a
// schema, the current user must be allowed to create one.
func (e *edit) mayReassign(from *catalog.User) error {
	owner := e.snap.DatabaseOwner()
	if owner == from.Name && !e.me.CreateDB && !e.me.Superuser {
		return errNoCreateDB
	}
	has, _ := e.me.Granted(e.snap.Grants(catalog.Database, owner))
	if (has|e.me.OnAll(catalog.DatabaseObject))&catalog.CreatePrivilege == 0 &&
		slices.ContainsFunc(e.snap.Schemas(), func(s *catalog.Schema) bool { return s.Owner == from.Name }) {
		return permissionError("permission denied for database %s", e.database)
	}
	return nil
}

// replaceOwner replaces one owner name with another in all objects.
func (e *edit) replaceOwner(from, to string) {
	var records []catalog.Record
	for _, x := range e.snap.Entities() {
		if x.Owner == from {
			records = append(records, x.WithOwner(to))
		}
	}
	if e.snap.DatabaseOwner() == from {
		records = append(records, catalog.Settings.Put(&catalog.Setting{Name: catalog.DatabaseOwnerSetting, Value: to}))
	}
	e.putRecords(records...)
}

var errNoCreateDB = permissionError("permission denied to change owner of database")

func (e *edit) giveDatabase(to string) error {
	u, err := e.lookupUser(to)
	switch old := e.snap.OwnerID(e.snap.DatabaseOwner()); {
	case err != nil || u.ID == old:
		return err
	case !e.me.Inherits(old):
		return permissionError("must be owner of database %s", e.database)
	case !e.me.MemberOf(u.ID):
		return permissionError("must be member of role \"%s\"", to)
	case !e.me.CreateDB && !e.me.Superuser:
		return errNoCreateDB
	}
	e.putRecords(catalog.Settings.Put(&catalog.Setting{Name: catalog.DatabaseOwnerSetting, Value: to}))
	return nil
}

// revokeAllFromRoles revokes the roles' privileges on other owners' objects, as far as the current user can. It
// also removes the default privileges that mention the roles.
func (e *edit) revokeAllFromRoles(names []string) error {
	users, err := e.lookupOwners(names, "drop")
	if err != nil {
		return err
	}
	revoke := &catalog.GrantPrivileges{Granting: catalog.Granting{Revoke: true, All: true, Cascade: true}}
	for _, u := range users {
		if isRequiredRole(u) {
			return dberr.New(dberr.DependentObjectsStillExist,
				"cannot drop objects owned by role %s because they are required by the database system", u.Name)
		}
		for _, t := range e.allSecurables() {
			named := func(part catalog.Object) bool { return mentionsRole(e.snap.Grants(part, t.Owner), u.ID) }
			if slices.Contains(names, t.Owner) || !slices.ContainsFunc(t.Parts(), named) {
				continue
			}
			if err := e.grantOn(t, revoke, []catalog.ID{u.ID}); err != nil {
				return err
			}
		}
		for _, d := range catalog.DefaultACLs.All(e.snap) {
			if d.Role == u.ID {
				e.putRecords(catalog.DefaultACLs.Drop(d.Key()))
			} else if all, _ := d.Kind.Privileges(); mentionsRole(d.Grants, u.ID) {
				err = e.changeDefaults(*d, &revoke.Granting, []catalog.ID{u.ID}, all)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
