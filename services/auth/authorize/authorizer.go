package authorize

import (
	"cmp"
	"slices"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Authorizer authorizes the changes of one client against one catalog snapshot.
type Authorizer struct {
	snap      *catalog.Snapshot
	rights    *security.Snapshot
	by        catalog.Client
	role      *security.Role // nil if the client's role does not exist
	droppable map[catalog.Object]bool
}

// New returns the Authorizer for a client. snap is the catalog as the client's transaction sees it.
func New(snap *catalog.Snapshot, rights *security.Snapshot, by catalog.Client) *Authorizer {
	return &Authorizer{snap: snap, rights: rights, by: by, role: rights.Role(by.User)}
}

// Trusting returns an Authorizer that allows everything.
func Trusting(snap *catalog.Snapshot) *Authorizer {
	return &Authorizer{snap: snap, role: &security.Role{User: catalog.User{Superuser: true}}}
}

// Change returns InsufficientPrivilege unless the client may make a change. It returns
// SchemaChanged if the affected object no longer exists.
func (j *Authorizer) Change(c *catalog.Change) error {
	switch {
	case j.isSuperuser():
		return j.checkNewOwnersExist(c)
	case c.CreateCollection != nil:
		return j.createCollection(&c.CreateCollection.Collection)
	case c.DropCollections != nil:
		return cmp.Or(j.forEachCollection(c.DropCollections.IDs, j.dropCollection), j.dropRoutines(c.DropCollections.Routines))
	case c.EmptyCollections != nil:
		return j.forEachCollection(c.EmptyCollections.IDs, func(t *catalog.Collection) error { return j.MayTruncate(t, c.EmptyCollections.Restart) })
	case c.AlterCollection != nil:
		return j.withCollection(c.AlterCollection.ID, func(t *catalog.Collection) error { return j.alterCollection(t, c.AlterCollection.Actions) })
	case c.CreateIndex != nil && c.CreateIndex.Replaces != 0:
		return j.withCollection(c.CreateIndex.Collection, j.Owns)
	case c.CreateIndex != nil:
		return j.withCollection(c.CreateIndex.Collection, j.MayIndex)
	case c.DropIndexes != nil:
		return j.dropIndexes(c.DropIndexes.Indexes)
	case c.MoveCollection != nil:
		return j.withCollection(c.MoveCollection.ID, func(t *catalog.Collection) error { return cmp.Or(j.Owns(t), j.MayCreateIn(c.MoveCollection.Schema)) })
	case c.Comment != nil:
		return j.withCollection(c.Comment.Collection, j.Owns)
	case c.CreateSchema != nil:
		return j.createSchema(&c.CreateSchema.Schema)
	case c.AlterSchema != nil:
		return j.alterSchema(c.AlterSchema)
	case c.Rights != nil && c.Rights.As == j.by.User: // Package grant authorizes it.
		return nil
	case c.Rights != nil && c.Rights.Grant != nil: // Inside CREATE SCHEMA, a GRANT runs as the schema's owner.
		_, err := j.forOwner(c.Rights.As)
		return err
	case c.PutSetting != nil:
		return j.putSetting(c.PutSetting.Name)
	case c.TrimChangeLog != nil && j.by.User == "": // No statement sends it, only the gateway's own task.
		return nil
	case c.Record != nil:
		return j.authorizeRecord(c.Record)
	}
	return errSuperuser
}

// ownedRecordKinds lists the kinds of object for which OWNER TO replaces the whole record.
var ownedRecordKinds = []catalog.ObjectKind{catalog.TypeObject, catalog.FunctionObject, catalog.StreamObject}

// checkNewOwnersExist rejects a new owner that was dropped after the change was planned, because
// the next role with that name would own the object. For clients other than superusers, forOwner
// performs this check.
func (j *Authorizer) checkNewOwnersExist(c *catalog.Change) error {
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
		now, is := c.Record.Entity()
		if old, was := j.snap.EntityAt(*c.Record); is && was && old.Owner != now.Owner && slices.Contains(ownedRecordKinds, now.Object.Kind) {
			heirs = append(heirs, now.Owner)
		}
	}
	for _, name := range heirs {
		if name != "" && j.snap.User(name) == nil {
			return dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", name)
		}
	}
	return nil
}

// authorizeRecord authorizes a change that directly puts or drops a record.
func (j *Authorizer) authorizeRecord(r *catalog.Record) error {
	switch v := r.Value.(type) {
	case *catalog.Type:
		return j.putType(v)
	case *catalog.Routine:
		return j.putRoutine(v)
	case *catalog.Extension:
		return j.putExtension(v)
	case *catalog.Schedule:
		return j.putSchedule(v)
	case *catalog.Stream:
		return j.putStream(v)
	case *catalog.Group:
		return j.putGroup(v)
	case *catalog.Setting:
		return j.putSetting(v.Name)
	case nil:
		switch r.Kind {
		case catalog.Schemas.Name():
			return j.MayDropSchema(r.Key)
		case catalog.Types.Name():
			return j.dropType(catalog.Types.Get(j.snap, r.Key))
		case catalog.Routines.Name():
			return j.dropRoutine(catalog.Routines.Get(j.snap, r.Key))
		case catalog.Schedules.Name():
			return j.mayDropSchedule(catalog.Schedules.Get(j.snap, r.Key))
		case catalog.Streams.Name():
			return j.dropStream(catalog.Streams.Get(j.snap, r.Key))
		case catalog.Groups.Name():
			return j.dropGroup(catalog.Groups.Get(j.snap, r.Key))
		case catalog.Extensions.Name():
			return j.dropExtension(catalog.Extensions.Get(j.snap, r.Key))
		}
	}
	return errSuperuser
}

var (
	errSuperuser = permissionError("must be superuser")
	errGone      = dberr.New(dberr.SchemaChanged, "the object of the statement no longer exists")
)

func permissionError(format string, args ...any) *dberr.Error {
	return dberr.New(dberr.InsufficientPrivilege, format, args...)
}

func (j *Authorizer) isSuperuser() bool { return j.role != nil && j.role.Superuser }

// MustOwn returns an error unless the client has the privileges of an object's owner. kind and name
// describe the object in the error.
func (j *Authorizer) MustOwn(owner, kind, name string) error {
	if j.isSuperuser() || j.rights.Owns(j.role, owner) {
		return nil
	}
	return permissionError("must be owner of %s %s", kind, name)
}

// mustActAs is like MustOwn for an object that runs code as its owner. Membership in pg_own_all_objects is
// not enough, because its members could otherwise run their own code as a superuser.
func (j *Authorizer) mustActAs(owner, kind, name string) error {
	if j.rights.ActsAs(j.role, owner) {
		return nil
	}
	return permissionError("must be owner of %s %s", kind, name)
}

// hasAnyPrivilege reports whether the client has at least one of the privileges.
func (j *Authorizer) hasAnyPrivilege(some catalog.Privileges, o catalog.Object, owner string) bool {
	return j.isSuperuser() || j.rights.Privileges(j.role, o, owner)&some != 0
}

// forOwner returns the Authorizer for the role that will own an object. The client must be a member
// of that role, so that it could regain the object with SET ROLE.
func (j *Authorizer) forOwner(owner string) (*Authorizer, error) {
	if j.isSuperuser() {
		return j, nil
	}
	to := j.rights.Role(owner)
	if to == nil || !j.role.MemberOf(to.ID) {
		return nil, permissionError("must be member of role \"%s\"", owner)
	}
	return &Authorizer{snap: j.snap, rights: j.rights, by: j.by, role: to}, nil
}

// giveTo authorizes OWNER TO for an object in a schema.
func (j *Authorizer) giveTo(owner, schema string) error {
	to, err := j.forOwner(owner)
	if err != nil {
		return err
	}
	return to.MayCreateIn(schema)
}
