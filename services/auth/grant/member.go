package grant

import (
	"slices"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

func (e *edit) grantRoles(x *catalog.GrantRoles) (err error) {
	grantor := &e.me.User
	if x.Grantor != "" && !x.Revoke {
		if grantor, err = e.lookupUser(x.Grantor); err != nil {
			return err
		}
	}
	members, err := e.lookupUsers(x.Members)
	if err != nil || len(members) == 0 {
		return err
	}
	for _, name := range x.Roles {
		role, err := e.lookupUser(name)
		switch {
		case err != nil:
			return err
		case role.Superuser && !e.me.Superuser:
			return permissionError("must be superuser to alter superusers")
		case !e.managesRoles() && !e.hasAdminOption(grantor, role):
			return permissionError("must have admin option on role \"%s\"", role.Name)
		case grantor.ID != e.me.ID && !e.me.Superuser:
			return permissionError("must be superuser to set grantor")
		}
		joined := e.hierarchy().Role(role.ID) // Adding members does not change the role's own memberships.
		for _, member := range members {
			if x.Revoke {
				e.removeMember(role, member, x.Admin)
			} else if err := e.addMember(joined, member, grantor.ID, x.Admin); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasAdminOption reports whether the role who has the admin option on a role, directly or through a
// membership.
func (e *edit) hasAdminOption(who, role *catalog.User) bool {
	holder := e.hierarchy().Role(who.ID)
	return slices.ContainsFunc(catalog.Memberships.All(e.snap), func(m *catalog.Membership) bool {
		return m.Role == role.ID && m.Admin && holder.Reaches(m.Member)
	})
}

func (e *edit) addMember(role *security.Role, member *catalog.User, grantor catalog.ID, admin bool) error {
	m := &catalog.Membership{Member: member.ID, Role: role.ID, Grantor: grantor, Admin: admin}
	switch old := catalog.Memberships.Get(e.snap, m.Key()); {
	case role.ID == catalog.DatabaseOwner:
		return invalidGrantError("role \"%s\" cannot have explicit members", role.Name)
	case member.ID == catalog.DatabaseOwner:
		return invalidGrantError("role \"%s\" cannot be a member of any role", member.Name)
	case role.Reaches(member.ID):
		return invalidGrantError("role \"%s\" is a member of role \"%s\"", role.Name, member.Name)
	case old != nil && (old.Admin || !admin):
		e.addNotice(dberr.SuccessfulCompletion, "role \"%s\" is already a member of role \"%s\"", member.Name, role.Name)
	default:
		e.putRecords(catalog.Memberships.Put(m))
	}
	return nil
}

func (e *edit) removeMember(role, member *catalog.User, onlyOption bool) {
	key := (&catalog.Membership{Member: member.ID, Role: role.ID}).Key()
	switch old := catalog.Memberships.Get(e.snap, key); {
	case old == nil:
		e.addNotice(dberr.Warning, "role \"%s\" is not a member of role \"%s\"", member.Name, role.Name)
	case onlyOption:
		m := *old
		m.Admin = false
		e.putRecords(catalog.Memberships.Put(&m))
	default:
		e.putRecords(catalog.Memberships.Drop(key))
	}
}

// Inheritance returns the records that preserve full access for the users of a release without
// privileges, and the names of those users.
func Inheritance(users []*catalog.User) (records []catalog.Record, names []string) {
	for _, u := range users {
		if !u.Superuser {
			m := &catalog.Membership{Member: u.ID, Role: catalog.OwnAllObjects, Grantor: catalog.FirstUser}
			records, names = append(records, catalog.Memberships.Put(m)), append(names, u.Name)
		}
	}
	return records, names
}
