package security

import "nodedb.internal/services/schema/catalog"

func loadPermissions(store *catalog.Snapshot) map[catalog.Object]*catalog.ACL {
	acls := map[catalog.Object]*catalog.ACL{}
	for _, a := range catalog.ACLs.All(store) {
		acls[a.Object] = &catalog.ACL{Object: a.Object, Grants: append([]catalog.Grant(nil), a.Grants...)}
	}
	return acls
}

// ownerID returns the ID of the owner that a descriptor names. An unknown name means the first
// superuser.
func (r *Snapshot) ownerID(owner string) catalog.ID {
	if o := r.roles[owner]; o != nil {
		return o.ID
	}
	return catalog.FirstUser
}

// Owns reports whether a role has the privileges of an object's owner.
func (r *Snapshot) Owns(role *Role, owner string) bool {
	return r.ActsAs(role, owner) || role.Inherits(catalog.OwnAllObjects)
}

// ActsAs is like Owns, but does not accept membership in pg_own_all_objects.
func (r *Snapshot) ActsAs(role *Role, owner string) bool { return role.Inherits(r.ownerID(owner)) }

// Privileges returns a role's privileges on an object. For a column, the result does not include
// the privileges granted on its table.
func (r *Snapshot) Privileges(role *Role, o catalog.Object, owner string) catalog.Privileges {
	if role == nil {
		return 0
	}
	has := role.OnAll(o.Kind)
	if role.Superuser {
		return has
	}
	if acl := r.permissions[o]; acl != nil {
		granted, _ := role.Granted(acl.Grants)
		return has | granted
	}
	own, public := o.FirstPrivileges()
	if role.Inherits(r.ownerOf(o, owner)) {
		return has | own
	}
	return has | public
}

// Grantable returns the privileges on an object for which a role has the grant option.
func (r *Snapshot) Grantable(role *Role, o catalog.Object, owner string) (grantable catalog.Privileges) {
	if role.Inherits(r.ownerOf(o, owner)) || role.OwnsAll(o.Kind) {
		grantable, _ = o.Kind.Privileges()
	} else if acl := r.permissions[o]; acl != nil {
		_, grantable = role.Granted(acl.Grants)
	}
	return grantable
}

func (r *Snapshot) ownerOf(o catalog.Object, owner string) catalog.ID {
	if o.Kind == catalog.DatabaseObject {
		return catalog.DatabaseOwner
	}
	return r.ownerID(owner)
}

// Granted returns the privileges and the grant options that the role gets from a list of grants.
func (o *Role) Granted(grants []catalog.Grant) (has, grantable catalog.Privileges) {
	for i := range grants {
		if g := &grants[i]; (g.Privileges&^has != 0 || g.Grantable&^grantable != 0) && o.Inherits(g.Grantee) {
			has, grantable = has|g.Privileges, grantable|g.Grantable
		}
	}
	return has, grantable
}

// OwnsAll reports whether the role acts as the owner of every object of a kind.
func (o *Role) OwnsAll(k catalog.ObjectKind) bool {
	return o.Inherits(catalog.OwnAllObjects) && (o.Superuser || k != catalog.FunctionObject && k != catalog.DatabaseObject)
}

// OnAll returns the privileges that the role has on every object of a kind, regardless of the
// object's ACL.
func (o *Role) OnAll(k catalog.ObjectKind) (has catalog.Privileges) {
	all, _ := k.Privileges()
	if o.OwnsAll(k) || k == catalog.DatabaseObject && o.Inherits(catalog.OwnAllObjects) {
		return all
	}
	if o.Inherits(catalog.ReadAllData) {
		has |= catalog.SelectPrivilege
	}
	if o.Inherits(catalog.WriteAllData) {
		has |= catalog.InsertPrivilege | catalog.UpdatePrivilege | catalog.DeletePrivilege
	}
	if has != 0 && k == catalog.SchemaObject {
		return catalog.UsagePrivilege
	}
	return has & all
}
