package security

import "nodedb.internal/services/catalog"

func loadPermissions(store *catalog.Snapshot) map[catalog.Object]*catalog.ACL {
	acls := map[catalog.Object]*catalog.ACL{}
	for _, a := range catalog.ACLs.All(store) {
		acls[a.Object] = &catalog.ACL{Object: a.Object, Grants: append([]catalog.Grant(nil), a.Grants...)}
	}
	return acls
}

// ownerID returns the ID of an owner as descriptors name him. Who is unknown owns nothing.
func (r *Rights) ownerID(owner string) catalog.ID {
	if o := r.roles[owner]; o != nil {
		return o.ID
	}
	return catalog.FirstUser
}

// Owns tells whether a role may do what only the owner of an object may.
func (r *Rights) Owns(role *Role, owner string) bool { return role.Inherits(r.ownerID(owner)) }

// Privileges returns those that a role has on an object. Of a column they are those that were
// granted on it, without those on its table.
func (r *Rights) Privileges(role *Role, o catalog.Object, owner string) (has catalog.Privileges) {
	if role == nil {
		return 0
	}
	if role.Superuser {
		has, _ = o.Kind.Privileges()
		return has
	}
	if acl := r.permissions[o]; acl != nil {
		for _, g := range acl.Grants {
			if role.Inherits(g.Grantee) {
				has |= g.Privileges
			}
		}
		return has
	}
	own, public := o.FirstPrivileges()
	if r.Owns(role, owner) {
		return own
	}
	return public
}
