package api

import (
	"context"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/rpcclient"
	"nodedb.internal/services/security"
)

// createRole runs CREATE USER and CREATE ROLE.
func (x *execution) createRole(ctx context.Context, s *sql.CreateRole) error {
	if err := x.superuser("create role"); err != nil {
		return err
	}
	if x.view.snap.User(s.Name) != nil {
		if s.IfNotExists {
			x.res.Notices = append(x.res.Notices, rpcclient.Notice{
				Severity: "NOTICE", SQLState: dberr.DuplicateObject.SQLState(), Message: "role \"" + s.Name + "\" already exists, skipping",
			})
			return x.tagged("CREATE ROLE")
		}
		return dberr.New(dberr.DuplicateObject, "role \"%s\" already exists", s.Name)
	}
	u := catalog.User{Name: s.Name}
	if err := x.roleOptions(&u, s.Options); err != nil {
		return err
	}
	if err := x.apply(ctx, &catalog.Change{PutUser: &catalog.PutUser{User: u}}); err != nil {
		return err
	}
	return x.tagged("CREATE ROLE")
}

// alterRole runs ALTER USER and ALTER ROLE. Everybody may change his own
// password.
func (x *execution) alterRole(ctx context.Context, s *sql.AlterRole) error {
	if s.Set != nil || s.Reset != nil || s.All {
		return unsupported("ALTER ROLE ... SET")
	}
	name := s.Name
	if name == "current_user" || name == "session_user" || name == "current_role" {
		name = x.view.User()
	}
	old := x.view.snap.User(name)
	if old == nil {
		return dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", name)
	}
	for _, o := range s.Options {
		if o.Name != "password" || name != x.view.User() {
			if err := x.superuser("alter role"); err != nil {
				return err
			}
		}
	}
	u := *old
	if err := x.roleOptions(&u, s.Options); err != nil {
		return err
	}
	if err := x.apply(ctx, &catalog.Change{PutUser: &catalog.PutUser{User: u}}); err != nil {
		return err
	}
	return x.tagged("ALTER ROLE")
}

// dropRole runs DROP USER and DROP ROLE.
func (x *execution) dropRole(ctx context.Context, s *sql.DropRole) error {
	if err := x.superuser("drop role"); err != nil {
		return err
	}
	for _, name := range s.Names {
		switch {
		case name == x.view.User():
			return dberr.New(dberr.ObjectInUse, "current user cannot be dropped")
		case x.view.snap.User(name) == nil && s.IfExists:
			x.res.Notices = append(x.res.Notices, rpcclient.Notice{
				Severity: "NOTICE", SQLState: dberr.SuccessfulCompletion.SQLState(), Message: "role \"" + name + "\" does not exist, skipping",
			})
			continue
		}
		if err := x.apply(ctx, &catalog.Change{DropUser: &catalog.DropUser{Name: name}}); err != nil {
			return err
		}
	}
	return x.tagged("DROP ROLE")
}

func (x *execution) superuser(what string) error {
	if u := x.role(); u == nil || !u.Superuser {
		return dberr.New(dberr.InsufficientPrivilege, "permission denied to %s", what)
	}
	return nil
}

// roleOptions applies options to a user.
func (x *execution) roleOptions(u *catalog.User, options []sql.RoleOption) error {
	for _, o := range options {
		switch o.Name {
		case "superuser":
			u.Superuser = true
		case "nosuperuser":
			u.Superuser = false
		case "password":
			u.SCRAM = ""
			if o.Null {
				break
			}
			l, ok := o.Value.(*sql.Literal)
			if !ok {
				return dberr.New(dberr.SyntaxError, "a password is a string")
			}
			var err error
			if u.SCRAM, err = x.verifier(l.Text); err != nil {
				return err
			}
		case "login", "inherit", "nocreatedb", "nocreaterole", "noreplication", "nobypassrls", "encrypted", "connection limit":
		default:
			return dberr.New(dberr.FeatureNotSupported, "role option %s is not supported", o.Name)
		}
	}
	return nil
}

// What a client's own verifier may have: frontends do its iterations when they are sent a password.
const maxIterations, maxSalt = 100_000, 256

// verifier returns what is kept of a password. Clients may have made that themselves, as psql does.
func (x *execution) verifier(password string) (string, error) {
	switch v, made := security.ParseVerifier(password); {
	case password == "":
		x.res.Notices = append(x.res.Notices, rpcclient.Notice{
			Severity: "NOTICE", SQLState: dberr.SuccessfulCompletion.SQLState(), Message: "empty string is not a valid password, clearing password",
		})
		return "", nil
	case !made:
		return security.ScramVerifier(password)
	case v.Iterations > maxIterations || len(v.Salt) > maxSalt:
		return "", dberr.New(dberr.ProgramLimitExceeded, "a password has at most %d iterations and %d bytes of salt", maxIterations, maxSalt)
	}
	return password, nil
}
