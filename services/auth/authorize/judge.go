package authorize

import (
	"cmp"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Judge judges for one client over one catalog.
type Judge struct {
	snap   *catalog.Snapshot
	rights *security.Rights
	by     catalog.Client
	role   *security.Role // nil: there is none
	going  map[catalog.Object]bool
}

// New returns the Judge for a client. snap is the catalog as his transaction sees it.
func New(snap *catalog.Snapshot, rights *security.Rights, by catalog.Client) *Judge {
	return &Judge{snap: snap, rights: rights, by: by, role: rights.Role(by.User)}
}

// Trusting returns a Judge that refuses nothing.
func Trusting(snap *catalog.Snapshot) *Judge {
	return &Judge{snap: snap, role: &security.Role{User: catalog.User{Superuser: true}}}
}

// Change returns InsufficientPrivilege unless the client may make a change, or SchemaChanged if
// what it is about is gone.
func (j *Judge) Change(c *catalog.Change) error {
	switch {
	case j.superuser():
		return j.heirsExist(c)
	case c.CreateCollection != nil:
		return j.createCollection(&c.CreateCollection.Collection)
	case c.DropCollections != nil:
		return j.each(c.DropCollections.IDs, j.dropCollection)
	case c.EmptyCollections != nil:
		return j.each(c.EmptyCollections.IDs, func(t *catalog.Collection) error { return j.MayTruncate(t, c.EmptyCollections.Restart) })
	case c.AlterCollection != nil:
		return j.with(c.AlterCollection.ID, func(t *catalog.Collection) error { return j.alterCollection(t, c.AlterCollection.Actions) })
	case c.CreateIndex != nil:
		return j.with(c.CreateIndex.Collection, j.MayIndex)
	case c.DropIndexes != nil:
		return j.dropIndexes(c.DropIndexes.Indexes)
	case c.MoveCollection != nil:
		return j.with(c.MoveCollection.ID, func(t *catalog.Collection) error { return cmp.Or(j.Owns(t), j.MayCreateIn(c.MoveCollection.Schema)) })
	case c.Comment != nil:
		return j.with(c.Comment.Collection, j.Owns)
	case c.CreateSchema != nil:
		return j.createSchema(&c.CreateSchema.Schema)
	case c.AlterSchema != nil:
		return j.alterSchema(c.AlterSchema)
	case c.Rights != nil && c.Rights.As == j.by.User: // package grant judges it as his
		return nil
	case c.Rights != nil && c.Rights.Grant != nil: // within CREATE SCHEMA it is its owner's
		_, err := j.as(c.Rights.As)
		return err
	case c.PutSetting != nil:
		return j.putSetting(c.PutSetting.Name)
	case c.Record != nil:
		return j.record(c.Record)
	}
	return errSuperuser
}

// heirsExist refuses to give something to a role that has gone since the change was planned: whoever
// got its name next would be the owner. For all but superusers "as" sees to that.
func (j *Judge) heirsExist(c *catalog.Change) error {
	var heirs []string
	switch {
	case c.AlterCollection != nil:
		for i := range c.AlterCollection.Actions {
			heirs = append(heirs, c.AlterCollection.Actions[i].SetOwner)
		}
	case c.CreateSchema != nil:
		heirs = append(heirs, c.CreateSchema.Schema.Owner)
	case c.AlterSchema != nil:
		heirs = append(heirs, c.AlterSchema.Owner)
	case c.Record != nil:
		if t, ok := c.Record.Value.(*catalog.Type); ok {
			if old := catalog.Types.Get(j.snap, c.Record.Key); old != nil && old.Owner != t.Owner {
				heirs = append(heirs, t.Owner)
			}
		}
	}
	for _, name := range heirs {
		if name != "" && j.snap.User(name) == nil {
			return dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", name)
		}
	}
	return nil
}

// record judges a record that is put or dropped as a whole.
func (j *Judge) record(r *catalog.Record) error {
	switch v := r.Value.(type) {
	case *catalog.Type:
		return j.putType(v)
	case *catalog.Extension:
		return j.putExtension(v)
	case *catalog.Setting:
		return j.putSetting(v.Name)
	case nil:
		switch r.Kind {
		case catalog.Schemas.Name():
			return j.MayDropSchema(r.Key)
		case catalog.Types.Name():
			return j.dropType(catalog.Types.Get(j.snap, r.Key))
		case catalog.Extensions.Name():
			return j.dropExtension(catalog.Extensions.Get(j.snap, r.Key))
		}
	}
	return errSuperuser
}

var (
	errSuperuser = denied("must be superuser")
	errGone      = dberr.New(dberr.SchemaChanged, "what the statement is about is gone")
)

func denied(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InsufficientPrivilege, format, args...)
}

func (j *Judge) superuser() bool { return j.role != nil && j.role.Superuser }

// MustOwn refuses who has not the rights of the owner of an object, which messages call kind and name.
func (j *Judge) MustOwn(owner, kind, name string) error {
	if j.superuser() || j.rights.Owns(j.role, owner) {
		return nil
	}
	return denied("must be owner of %s %s", kind, name)
}

// has tells whether the client has one of some privileges.
func (j *Judge) has(some catalog.Privileges, o catalog.Object, owner string) bool {
	return j.superuser() || j.rights.Privileges(j.role, o, owner)&some != 0
}

// as returns the Judge for a role that is to own something. Nobody gives away what he could not
// take back by SET ROLE.
func (j *Judge) as(owner string) (*Judge, error) {
	if j.superuser() {
		return j, nil
	}
	to := j.rights.Role(owner)
	if to == nil || !j.role.MemberOf(to.ID) {
		return nil, denied("must be member of role \"%s\"", owner)
	}
	return &Judge{snap: j.snap, rights: j.rights, by: j.by, role: to}, nil
}

// giveTo judges OWNER TO for something in a schema.
func (j *Judge) giveTo(owner, schema string) error {
	to, err := j.as(owner)
	if err != nil {
		return err
	}
	return to.MayCreateIn(schema)
}
