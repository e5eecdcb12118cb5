package backup

import (
	"context"
	"slices"

	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// withNames prepares the objects of a backup for a cluster with different IDs. Roles come first,
// before anything that refers to them. ACLs come last, after ownership is restored, and each
// carries the name of its object.
func withNames(snap *catalog.Snapshot, objects []backup.Object) []backup.Object {
	names := map[catalog.Object]*backup.Name{}
	for _, t := range grant.Securables(snap) {
		if t.Collection != nil || t.Kind == catalog.StreamObject {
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
			if r := snap.Routine(v.Object.ID); r != nil && catalog.IsTemp(r.Schema) {
				continue
			}
			if o.On == nil && keepsID(v.Object.Kind) || o.On != nil && isBackedUp(o.On.Schema) {
				acls = append(acls, o)
			}
		case *catalog.DefaultACL:
			o.On = names[catalog.Object{Kind: catalog.SchemaObject, ID: v.Schema}]
			if v.Schema == 0 || o.On != nil && isBackedUp(o.On.Schema) {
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

// keepsID reports whether objects of this kind are restored with their original IDs.
func keepsID(k catalog.ObjectKind) bool {
	return k == catalog.TypeObject || k == catalog.FunctionObject || k == catalog.DatabaseObject
}

// restoredRoles maps the role IDs in a backup to the IDs in this cluster.
type restoredRoles map[catalog.ID]catalog.ID

// localID returns a role's ID in this cluster. Built-in IDs do not change.
func (r restoredRoles) localID(id catalog.ID) (catalog.ID, error) {
	if now, ok := r[id]; ok {
		return now, nil
	}
	if id >= catalog.FirstID {
		return 0, dberr.New(dberr.DataCorrupted, "the backup refers to role %d, but does not contain it", id)
	}
	return id, nil
}

// restoreUser creates or replaces a role. The user who runs the restore keeps the SUPERUSER and
// LOGIN attributes.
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

// remapIDs gives the record of an object the IDs that its roles and other targets have in this cluster.
func (x *statement) remapIDs(ctx context.Context, o *backup.Object, roles restoredRoles) (err error) {
	if o.Record == nil {
		return nil
	}
	var subject catalog.ID // ID of the object that o.On names
	var ownerless bool
	acl, isACL := o.Record.Value.(*catalog.ACL)
	if o.On != nil && isACL && acl.Object.Kind == catalog.StreamObject {
		if subject, err = x.restoredStream(*o.On); err != nil {
			return err
		}
	} else if o.On != nil {
		if subject, ownerless, err = x.restoredAs(ctx, *o.On); err != nil {
			return err
		}
	} else if isACL {
		kind := acl.Object.Kind
		ownerless = kind == catalog.FunctionObject && !catalog.IsRoutineID(acl.Object.ID) || kind == catalog.DatabaseObject && x.session.Snapshot().DatabaseOwner() == ""
	}
	*o.Record, err = backup.RelocateRecord(*o.Record, func(d catalog.Dependency) (catalog.ID, error) {
		switch id := d.On.ID; {
		case d.On.Class == catalog.RoleTarget && isACL && ownerless && id == catalog.FirstUser:
			return id, nil // On an object without an owner, this ID means the first superuser of any cluster.
		case d.On.Class == catalog.RoleTarget:
			return roles.localID(id)
		case d.On.Class == catalog.EntityTarget:
			return x.restoredID(ctx, o, id)
		case o.On != nil:
			return subject, nil
		}
		return d.On.ID, nil
	})
	if err != nil {
		return err
	}
	return x.reconcileLogins(ctx, o.Record)
}

// reconcileLogins adapts a record that controls logins to the ones that this cluster already has.
func (x *statement) reconcileLogins(ctx context.Context, r *catalog.Record) error {
	switch v := r.Value.(type) {
	case *catalog.APIKey:
		if old := catalog.APIKeys.Get(x.session.Snapshot(), v.Name); old != nil && old.SCRAM != v.SCRAM {
			return x.session.Apply(ctx, &catalog.Change{Record: new(catalog.APIKeys.Drop(v.Name))}) // The key is replaced, like a password.
		}
	case *catalog.RuleList:
		v.Version = x.session.Snapshot().Rules().Version + 1 // The rules replace the cluster's current rules.
	case *catalog.Denial:
		if x.session.Matches(v.Denied) { // This entry would disconnect the restore.
			x.session.Warn("skipping a deny list entry in the backup, because it matches the user or address of this restore")
			*r = catalog.Denials.Drop(v.Key())
		}
	}
	return nil
}

// restoredAs returns the ID of the named collection, or of the schema if n.Name is empty.
func (x *statement) restoredAs(ctx context.Context, n backup.Name) (id catalog.ID, ownerless bool, _ error) {
	if n.Name != "" {
		c, err := x.restoredCollection(ctx, n)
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
