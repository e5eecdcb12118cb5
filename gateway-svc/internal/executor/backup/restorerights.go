package backup

import (
	"context"
	"slices"

	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// withNames readies the objects of a backup for a cluster that has other IDs: users come before all
// that names them, and ACLs last, when owners are as they were, each with the name of its object.
func withNames(snap *catalog.Snapshot, objects []backup.Object) []backup.Object {
	names := map[catalog.Object]*backup.Name{}
	for _, t := range grant.Things(snap) {
		if t.Collection != nil {
			names[t.Object] = &backup.Name{Schema: t.Schema, Name: t.Name}
		} else if t.Kind == catalog.SchemaObject {
			names[t.Object] = &backup.Name{Schema: t.Name}
		}
	}
	var users, rest, acls []backup.Object
	for _, o := range objects[1:] {
		switch v := valueOf(o.Record).(type) {
		case *catalog.ACL:
			o.On = names[catalog.Object{Kind: v.Object.Kind, ID: v.Object.ID}]
			if o.On == nil && keepsID(v.Object.Kind) || o.On != nil && !catalog.IsTemp(o.On.Schema) {
				acls = append(acls, o)
			}
		case *catalog.DefaultACL:
			o.On = names[catalog.Object{Kind: catalog.SchemaObject, ID: v.Schema}]
			if v.Schema == 0 || o.On != nil && !catalog.IsTemp(o.On.Schema) {
				acls = append(acls, o)
			}
		default:
			if o.User != nil {
				users = append(users, o)
			} else {
				rest = append(rest, o)
			}
		}
	}
	return slices.Concat(objects[:1], users, rest, acls)
}

func valueOf(r *catalog.Record) any {
	if r == nil {
		return nil
	}
	return r.Value
}

// keepsID tells the objects that are restored with the IDs that they had.
func keepsID(k catalog.ObjectKind) bool {
	return k == catalog.TypeObject || k == catalog.FunctionObject || k == catalog.DatabaseObject
}

// restoredRoles has the IDs of roles by those that they have in a backup.
type restoredRoles map[catalog.ID]catalog.ID

// of returns what an ID has become. Those that the system gives out stay.
func (r restoredRoles) of(id catalog.ID) (catalog.ID, error) {
	if now, ok := r[id]; ok {
		return now, nil
	}
	if id >= catalog.FirstID {
		return 0, dberr.New(dberr.DataCorrupted, "the backup names role %d, and does not have it", id)
	}
	return id, nil
}

// all replaces IDs by what they have become.
func (r restoredRoles) all(ids ...*catalog.ID) (err error) {
	for i := 0; i < len(ids) && err == nil; i++ {
		*ids[i], err = r.of(*ids[i])
	}
	return err
}

// restoreUser creates or replaces a role. Who restores stays able to.
func (x *statement) restoreUser(ctx context.Context, u catalog.User, roles restoredRoles) error {
	if u.Name == x.session.User() || u.Name == x.session.LoginUser() {
		now := x.session.Snapshot().User(u.Name)
		u.Superuser, u.NoLogin = u.Superuser || now.Superuser, u.NoLogin && now.NoLogin
	}
	if err := x.session.Apply(ctx, &catalog.Change{PutUser: &catalog.PutUser{User: u}}); err != nil {
		return err
	}
	roles[u.ID] = x.session.Snapshot().OwnerID(u.Name)
	return nil
}

// relocate gives the record of an object the IDs that its roles, and what it is about, have here.
func (x *statement) relocate(ctx context.Context, o *backup.Object, roles restoredRoles) (err error) {
	switch v := valueOf(o.Record).(type) {
	case *catalog.Membership:
		err = roles.all(&v.Member, &v.Role, &v.Grantor)
		*o.Record = catalog.Memberships.Put(v)
	case *catalog.APIKey:
		err = roles.all(&v.Role)
		if old := catalog.APIKeys.Get(x.session.Snapshot(), v.Name); err == nil && old != nil && old.SCRAM != v.SCRAM {
			err = x.session.Apply(ctx, &catalog.Change{Record: new(catalog.APIKeys.Drop(v.Name))}) // replaced, as a password is
		}
	case *catalog.RuleList:
		v.Version = x.session.Snapshot().Rules().Version + 1 // they replace those that the cluster has
	case *catalog.Denial:
		err = roles.all(&v.Role)
		if *o.Record = catalog.Denials.Put(v); x.session.Matches(v.Denied) { // it would end the restore
			x.session.Warn("the backup denies the user or the address of this restore: that is left out")
			*o.Record = catalog.Denials.Drop(v.Key())
		}
	case *catalog.DefaultACL:
		ids := append(rolesIn(v.Grants, false), &v.Role)
		if err = roles.all(ids...); err == nil && o.On != nil {
			v.Schema, _, err = x.restoredAs(ctx, *o.On)
		}
		*o.Record = catalog.DefaultACLs.Put(v)
	case *catalog.ACL:
		ownerless := v.Object.Kind == catalog.FunctionObject || v.Object.Kind == catalog.DatabaseObject && x.session.Snapshot().DatabaseOwner() == ""
		if o.On != nil {
			v.Object.ID, ownerless, err = x.restoredAs(ctx, *o.On)
		}
		if err == nil {
			err = roles.all(rolesIn(v.Grants, ownerless)...)
		}
		*o.Record = catalog.ACLs.Put(v)
	}
	return err
}

// rolesIn returns the roles in grants. On what has no owner the first superuser stands for that of
// whatever cluster, and is left out.
func rolesIn(grants []catalog.Grant, ownerless bool) (ids []*catalog.ID) {
	for i := range grants {
		ids = append(ids, &grants[i].Grantee, &grants[i].Grantor)
	}
	return slices.DeleteFunc(ids, func(id *catalog.ID) bool { return ownerless && *id == catalog.FirstUser })
}

// restoredAs returns the ID of a collection or, without its name, of a schema.
func (x *statement) restoredAs(ctx context.Context, n backup.Name) (id catalog.ID, ownerless bool, _ error) {
	if n.Name != "" {
		c, err := x.restored(ctx, n)
		if err != nil {
			return 0, false, err
		}
		return c.Object().ID, false, nil
	}
	s := x.session.Snapshot().SchemaNamed(n.Schema)
	if s == nil {
		return 0, false, dberr.New(dberr.InvalidSchemaName, "schema \"%s\" does not exist", n.Schema)
	}
	return s.ID, s.Owner == "", nil
}
