package grant

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// managesRoles reports whether the current user may create roles and alter roles that are not
// superusers.
func (e *edit) managesRoles() bool { return e.me.Superuser || e.me.CreateRole }

func (e *edit) createRole(x *catalog.CreateRole, newID func() catalog.ID) error {
	u := &catalog.User{Name: x.Name, NoLogin: true}
	if err := setOptions(u, &x.Options); err != nil {
		return err
	}
	switch {
	case e.me.Superuser:
	case u.Superuser:
		return permissionError("must be superuser to create superusers")
	case u.Replication:
		return permissionError("must be superuser to create replication users")
	case u.BypassRLS:
		return permissionError("must be superuser to create bypassrls users")
	case !e.me.CreateRole:
		return permissionError("permission denied to create role")
	}
	if err := e.freeName(x.Name); err != nil {
		return err
	}
	u.ID = newID()
	e.putRecords(catalog.Users.Put(u))
	for _, g := range []*catalog.GrantRoles{
		{Roles: x.In, Members: []string{x.Name}},
		{Roles: []string{x.Name}, Members: x.Admins, Admin: true},
		{Roles: []string{x.Name}, Members: x.Members},
	} {
		if err := e.grantRoles(g); err != nil {
			return err
		}
	}
	return nil
}

func setOptions(u *catalog.User, o *catalog.RoleOptions) error {
	set := func(field, to *bool, negated bool) {
		if to != nil {
			*field = *to != negated
		}
	}
	set(&u.Superuser, o.Superuser, false)
	set(&u.NoLogin, o.Login, true)
	set(&u.NoInherit, o.Inherit, true)
	set(&u.CreateRole, o.CreateRole, false)
	set(&u.CreateDB, o.CreateDB, false)
	set(&u.Replication, o.Replication, false)
	set(&u.BypassRLS, o.BypassRLS, false)
	if o.SCRAM != nil {
		u.SCRAM = *o.SCRAM
	}
	if o.ValidUntil != nil {
		u.ValidUntil = o.ValidUntil
	}
	switch limit := o.ConnectionLimit; {
	case limit == nil:
	case *limit < -1:
		return dberr.New(dberr.InvalidParameterValue, "invalid connection limit: %d", *limit)
	case *limit == -1:
		u.ConnectionLimit = nil
	default:
		u.ConnectionLimit = limit
	}
	return nil
}

const reservedPrefix = "pg_"

func errReserved(name string) *dberr.Error {
	return dberr.New(dberr.ReservedName, "role name \"%s\" is reserved", name)
}

func errPrefix(name string) error {
	return errReserved(name).WithDetail("Role names starting with \"%s\" are reserved.", reservedPrefix)
}

func (e *edit) freeName(name string) error {
	switch {
	case name == catalog.EverybodyName || name == "none":
		return errReserved(name)
	case strings.HasPrefix(name, reservedPrefix):
		return errPrefix(name)
	case e.snap.User(name) != nil:
		return dberr.New(dberr.DuplicateObject, "role \"%s\" already exists", name)
	}
	return nil
}

// copyRoleForUpdate returns a copy of a role for the statement to modify.
func (e *edit) copyRoleForUpdate(name string) (*catalog.User, error) {
	if strings.HasPrefix(name, reservedPrefix) && catalog.Users.Get(e.snap, name) == nil {
		return nil, errReserved(name).WithDetail("Cannot alter reserved roles.")
	}
	u, err := e.lookupUser(name)
	if err != nil {
		return nil, err
	}
	return new(*u), nil
}

func (e *edit) alterRole(x *catalog.AlterRole) error {
	u, err := e.copyRoleForUpdate(x.Name)
	if err != nil {
		return err
	}
	o := x.Options
	ownPassword := u.ID == e.me.ID && o.SCRAM != nil && o == catalog.RoleOptions{SCRAM: o.SCRAM} && len(x.Members) == 0
	switch {
	case e.me.Superuser:
	case u.Superuser || o.Superuser != nil:
		return permissionError("must be superuser to alter superuser roles or change superuser attribute")
	case u.Replication || o.Replication != nil:
		return permissionError("must be superuser to alter replication roles or change replication attribute")
	case o.BypassRLS != nil:
		return permissionError("must be superuser to change bypassrls attribute")
	case !e.me.CreateRole && !ownPassword:
		return permissionError("permission denied")
	}
	if err := setOptions(u, &o); err != nil {
		return err
	}
	e.putRecords(catalog.Users.Put(u))
	if len(x.Members) == 0 {
		return nil
	}
	return e.grantRoles(&catalog.GrantRoles{Revoke: x.Drop, Roles: []string{x.Name}, Members: x.Members})
}

func (e *edit) renameRole(x *catalog.RenameRole) error {
	u, err := e.lookupUser(x.Name)
	switch {
	case err != nil:
		return err
	case u.Name == e.session:
		return dberr.New(dberr.FeatureNotSupported, "session user cannot be renamed")
	case u.ID == e.me.ID:
		return dberr.New(dberr.FeatureNotSupported, "current user cannot be renamed")
	case u.Predefined():
		return errPrefix(u.Name)
	}
	switch err := e.freeName(x.To); {
	case err != nil:
		return err
	case u.Superuser && !e.me.Superuser:
		return permissionError("must be superuser to rename superusers")
	case !e.managesRoles():
		return permissionError("permission denied to rename role")
	}
	renamed := *u
	renamed.Name = x.To
	e.replaceOwner(u.Name, x.To)
	e.putRecords(catalog.Users.Drop(u.Name), catalog.Users.Put(&renamed))
	return nil
}

// These are the limits on a role's comment and settings.
const (
	maxText     = 8 << 10 // bytes in the comment, and in each setting
	maxSettings = 64
)

func (e *edit) commentOnRole(x *catalog.CommentOnRole) error {
	u, err := e.copyRoleForUpdate(x.Name)
	switch {
	case err != nil:
		return err
	case u.Superuser && !e.me.Superuser:
		return permissionError("must be superuser")
	case !e.managesRoles():
		return permissionError("must have CREATEROLE privilege")
	case len(x.Text) > maxText:
		return dberr.New(dberr.ProgramLimitExceeded, "the comment on a role can have at most %d bytes", maxText)
	}
	u.Comment = x.Text
	e.putRecords(catalog.Users.Put(u))
	return nil
}

func (e *edit) setForRole(x *catalog.SetForRole) error {
	u, err := e.copyRoleForUpdate(x.Name)
	switch {
	case err != nil:
		return err
	case e.me.Superuser:
	case u.Superuser:
		return permissionError("must be superuser to alter superusers")
	case !e.me.CreateRole && u.ID != e.me.ID:
		return permissionError("permission denied")
	case !MaySet(e.me, x.Setting):
		return permissionError("permission denied to set parameter \"%s\"", x.Setting)
	}
	u.Settings = slices.Clone(u.Settings)
	meant := func(s string) bool {
		name, _, _ := strings.Cut(s, "=")
		return name == x.Setting || x.Setting == "" && MaySet(e.me, name)
	}
	switch i := slices.IndexFunc(u.Settings, meant); {
	case x.Value == nil:
		u.Settings = slices.DeleteFunc(u.Settings, meant)
	case x.Setting == "" || strings.Contains(x.Setting, "="):
		return dberr.New(dberr.InvalidName, "invalid configuration parameter name \"%s\"", x.Setting)
	case len(x.Setting)+len(*x.Value) > maxText || i < 0 && len(u.Settings) >= maxSettings:
		return dberr.New(dberr.ProgramLimitExceeded, "a role can have at most %d settings of up to %d bytes each", maxSettings, maxText)
	case i < 0:
		u.Settings = append(u.Settings, x.Setting+"="+*x.Value)
	default:
		u.Settings[i] = x.Setting + "=" + *x.Value
	}
	e.putRecords(catalog.Users.Put(u))
	return nil
}

func (e *edit) dropRoles(names []string) error {
	if !e.managesRoles() {
		return permissionError("permission denied to drop role")
	}
	for _, name := range names {
		u, err := e.lookupUser(name)
		switch {
		case err != nil:
			return err
		case u.ID == e.me.ID:
			return dberr.New(dberr.ObjectInUse, "current user cannot be dropped")
		case u.Name == e.session:
			return dberr.New(dberr.ObjectInUse, "session user cannot be dropped")
		case u.Superuser && !e.me.Superuser:
			return permissionError("must be superuser to drop superusers")
		}
		if err := e.dropRole(u); err != nil {
			return err
		}
	}
	return nil
}
