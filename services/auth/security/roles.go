package security

import (
	"maps"
	"slices"

	"nodedb.internal/services/schema/catalog"
)

// Role is a role together with all of its direct and indirect memberships. A nil Role does not
// exist and has no privileges.
type Role struct {
	catalog.User
	// Both lists are sorted and include the role itself.
	inherits, memberOf []catalog.ID
	// mayInherit is a bit filter over inherits, indexed by ID modulo 1024. It quickly skips grants
	// to other roles, which are the majority.
	mayInherit [16]uint64
}

// Role returns a role by name, nil if there is none.
func (r *Snapshot) Role(name string) *Role { return r.roles[name] }

// Known returns the role that once had this name and ID. The role may have been renamed since, and
// another may now have the name. If id is 0, it returns the role that currently has the name.
func (r *Snapshot) Known(name string, id catalog.ID) *Role {
	if o := r.roles[name]; id == 0 || o != nil && o.ID == id {
		return o
	}
	for _, o := range r.roles {
		if o.ID == id {
			return o
		}
	}
	return nil
}

// Inherits reports whether the role has the privileges of another without SET ROLE.
func (o *Role) Inherits(id catalog.ID) bool {
	return o != nil && (o.Superuser || id == catalog.Everybody || o.mayInherit[id/64%16]>>(id%64)&1 != 0 && contains(o.inherits, id))
}

// MemberOf reports whether the role may SET ROLE to another.
func (o *Role) MemberOf(id catalog.ID) bool {
	return o != nil && (o.Superuser || contains(o.memberOf, id))
}

// Inherited returns the IDs of the role and of the roles whose privileges it inherits. The caller
// must not modify the slice.
func (o *Role) Inherited() []catalog.ID { return o.inherits }

// Reaches is like MemberOf, but considers only actual memberships, even for a superuser.
func (o *Role) Reaches(id catalog.ID) bool { return o != nil && contains(o.memberOf, id) }

func contains(sorted []catalog.ID, id catalog.ID) bool {
	_, found := slices.BinarySearch(sorted, id)
	return found
}

// Hierarchy holds the roles of a catalog and the memberships between them.
type Hierarchy struct {
	users map[catalog.ID]*catalog.User
	above map[catalog.ID][]*catalog.User
}

// HierarchyOf returns the role hierarchy of a catalog.
func HierarchyOf(store *catalog.Snapshot) *Hierarchy {
	h := &Hierarchy{users: make(map[catalog.ID]*catalog.User, store.RoleCount()), above: map[catalog.ID][]*catalog.User{}}
	for u := range store.EachRole {
		h.users[u.ID] = u
	}
	owner := &catalog.Membership{Member: store.OwnerID(store.DatabaseOwner()), Role: catalog.DatabaseOwner}
	for _, m := range append(store.Memberships(), owner) {
		if role := h.users[m.Role]; role != nil {
			h.above[m.Member] = append(h.above[m.Member], role)
		}
	}
	return h
}

// Role returns a role, nil if there is none.
func (h *Hierarchy) Role(id catalog.ID) *Role {
	u := h.users[id]
	if u == nil {
		return nil
	}
	o := &Role{User: *u}
	o.inherits = h.reachableRoles(u, func(u *catalog.User) bool { return !u.NoInherit })
	o.memberOf = h.reachableRoles(u, func(*catalog.User) bool { return true })
	for _, id := range o.inherits {
		o.mayInherit[id/64%16] |= 1 << (id % 64)
	}
	return o
}

// reachableRoles returns the IDs of a role and of the roles that it is a member of. It follows only the
// memberships of roles for which passes is true.
func (h *Hierarchy) reachableRoles(from *catalog.User, passes func(*catalog.User) bool) []catalog.ID {
	ids := []catalog.ID{from.ID}
	for next := []*catalog.User{from}; len(next) > 0; next = next[1:] {
		if !passes(next[0]) {
			continue
		}
		for _, r := range h.above[next[0].ID] {
			if i, found := slices.BinarySearch(ids, r.ID); !found {
				ids, next = slices.Insert(ids, i, r.ID), append(next, r)
			}
		}
	}
	return ids
}

func loadRoles(store *catalog.Snapshot) map[string]*Role {
	roles, h := map[string]*Role{}, HierarchyOf(store)
	for _, u := range store.Roles() {
		roles[u.Name] = h.Role(u.ID)
	}
	return roles
}

// addRoles returns the roles of store if they differ from those of old only by new roles without
// memberships, which is the effect of a plain CREATE ROLE. It shares the existing entries with old.
func addRoles(old *Snapshot, store *catalog.Snapshot) (roles map[string]*Role, ok bool) {
	if catalog.Changed(old.from, store, catalog.Memberships.Name()) {
		return nil, false
	}
	roles = maps.Clone(old.roles)
	for _, r := range catalog.ChangesOf(old.from, store, catalog.Users.Name()) {
		u, _ := r.Value.(*catalog.User)
		if u == nil || roles[r.Key] != nil || u.ID == store.OwnerID(store.DatabaseOwner()) || store.HasMemberships(u.ID) {
			return nil, false
		}
		alone := Hierarchy{users: map[catalog.ID]*catalog.User{u.ID: u}}
		roles[u.Name] = alone.Role(u.ID)
	}
	return roles, true
}
