package security

import (
	"slices"

	"nodedb.internal/services/catalog"
)

// Role is a role with all that it is a member of. The methods of nil, a role that does not exist, say no.
type Role struct {
	catalog.User
	// Sorted, and each with the role itself.
	inherits, memberOf []catalog.ID
}

// Role returns a role by name, nil if there is none.
func (r *Rights) Role(name string) *Role { return r.roles[name] }

// Inherits tells whether the role has the rights of another without SET ROLE.
func (o *Role) Inherits(id catalog.ID) bool {
	return o != nil && (o.Superuser || id == catalog.Everybody || contains(o.inherits, id))
}

// MemberOf tells whether the role may SET ROLE to another.
func (o *Role) MemberOf(id catalog.ID) bool {
	return o != nil && (o.Superuser || contains(o.memberOf, id))
}

func contains(sorted []catalog.ID, id catalog.ID) bool {
	_, found := slices.BinarySearch(sorted, id)
	return found
}

func loadRoles(store *catalog.Snapshot) map[string]*Role {
	roles, byID := map[string]*Role{}, map[catalog.ID]*Role{}
	for _, u := range store.Users() {
		roles[u.Name] = &Role{User: *u}
		byID[u.ID] = roles[u.Name]
	}
	above := map[catalog.ID][]*Role{}
	for _, m := range catalog.Memberships.All(store) {
		if role := byID[m.Role]; role != nil {
			above[m.Member] = append(above[m.Member], role)
		}
	}
	for _, o := range roles {
		o.inherits = reach(o, above, func(r *Role) bool { return !r.NoInherit })
		o.memberOf = reach(o, above, func(*Role) bool { return true })
	}
	return roles
}

// reach returns a role and those above it, as far as the way leads through roles that pass.
func reach(from *Role, above map[catalog.ID][]*Role, passes func(*Role) bool) []catalog.ID {
	ids := []catalog.ID{from.ID}
	for next := []*Role{from}; len(next) > 0; next = next[1:] {
		if !passes(next[0]) {
			continue
		}
		for _, r := range above[next[0].ID] {
			if i, found := slices.BinarySearch(ids, r.ID); !found {
				ids, next = slices.Insert(ids, i, r.ID), append(next, r)
			}
		}
	}
	return ids
}
