package authorize

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr/extension"
)

func (j *Authorizer) onDatabase(p catalog.Privileges) bool {
	return j.hasAnyPrivilege(p, catalog.Database, j.snap.DatabaseOwner())
}

// MayCreateIn returns an error unless the client may create objects in a schema.
func (j *Authorizer) MayCreateIn(schema string) error {
	switch s := j.snap.SchemaNamed(schema); {
	case j.isSuperuser():
	case catalog.IsTemp(schema) && schema == j.by.Temp:
		if !j.onDatabase(catalog.TemporaryPrivilege) {
			return permissionError("permission denied to create temporary tables in database \"%s\"", j.by.Database)
		}
	case s == nil:
		return dberr.New(dberr.InvalidSchemaName, "schema \"%s\" does not exist", schema)
	case !j.hasAnyPrivilege(catalog.CreatePrivilege, s.Object(), s.Owner):
		return permissionError("permission denied for schema %s", schema)
	}
	return nil
}

// MayCreateSchema returns an error unless the client may create a schema with the given owner.
func (j *Authorizer) MayCreateSchema(owner string) error {
	if !j.onDatabase(catalog.CreatePrivilege) {
		return j.errDatabase()
	}
	_, err := j.forOwner(owner)
	return err
}

func (j *Authorizer) errDatabase() error {
	return permissionError("permission denied for database %s", j.by.Database)
}

func (j *Authorizer) createSchema(s *catalog.Schema) error {
	switch {
	case !catalog.IsTemp(s.Name):
		return j.MayCreateSchema(s.Owner)
	case s.Name != j.by.Temp || s.Owner != "":
		return errSuperuser
	}
	return j.MayCreateIn(s.Name)
}

func (j *Authorizer) alterSchema(x *catalog.AlterSchema) error {
	s := j.snap.SchemaNamed(x.Name)
	if s == nil {
		return errGone
	}
	if err := j.MustOwn(s.Owner, "schema", s.Name); err != nil {
		return err
	}
	given := x.Owner != "" && x.Owner != s.Owner
	if given {
		if _, err := j.forOwner(x.Owner); err != nil {
			return err
		}
	}
	switch {
	case catalog.IsTemp(x.RenameTo):
		return errSuperuser
	case (given || x.RenameTo != "") && !j.onDatabase(catalog.CreatePrivilege):
		return j.errDatabase()
	}
	return nil
}

// MayDropSchema returns an error unless the client may drop a schema and its contents.
func (j *Authorizer) MayDropSchema(name string) error {
	switch s := j.snap.SchemaNamed(name); {
	case s == nil:
		return errGone
	case j.by.User == "" && j.by.SessionUser == "" && catalog.IsTemp(name):
		return nil
	default:
		return j.MustOwn(s.Owner, "schema", name)
	}
}

// MayDrop returns an error unless the client owns an object or its schema.
func (j *Authorizer) MayDrop(owner, schema, kind, name string) error {
	if j.MayDropSchema(schema) == nil {
		return nil
	}
	return j.MustOwn(owner, kind, name)
}

func (j *Authorizer) putExtension(e *catalog.Extension) error {
	if old := catalog.Extensions.Get(j.snap, e.Name); old != nil {
		if e.Owner != old.Owner || e.Schema != old.Schema {
			return errSuperuser
		}
		return j.MustOwn(old.Owner, "extension", e.Name)
	}
	refused := permissionError("permission denied to create extension \"%s\"", e.Name)
	switch known := extension.Named(e.Name); {
	case known == nil || !known.Trusted:
		return refused.WithHint("Must be superuser to create this extension.")
	case !j.onDatabase(catalog.CreatePrivilege):
		return refused.WithHint("Must have CREATE privilege on current database to create this extension.")
	}
	_, err := j.forOwner(e.Owner)
	return err
}

func (j *Authorizer) dropExtension(e *catalog.Extension) error {
	if e == nil {
		return errGone
	}
	return j.MayDrop(e.Owner, e.Schema, "extension", e.Name)
}

func (j *Authorizer) putSetting(name string) error {
	if name == catalog.DatabaseComment {
		return j.MustOwn(j.snap.DatabaseOwner(), "database", j.by.Database)
	}
	return permissionError("permission denied to set parameter \"%s\"", name)
}
