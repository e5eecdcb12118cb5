package executor

import (
	"cmp"
	"strings"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// These settings determine the identity of a session. They are authorized again for each statement.
// A session that may no longer assume the role has no privileges at all, and does not fall back to
// the more powerful role that it had before.
const (
	authorizationSetting = "session_authorization"
	roleSetting          = "role"
	superuserSetting     = "is_superuser" // reported to the client by the frontend
	noRole               = "none"
)

// privileges returns the privileges of all roles in the statement's catalog snapshot.
func (x *execution) privileges() *security.Snapshot { return x.g.deps.Registries.For(x.view.snap) }

// currentRole returns the current user. It returns nil, which has no privileges, if that role is no longer
// valid.
func (x *execution) currentRole() *security.Role {
	rights := x.privileges()
	if x.view.as != "" {
		return rights.Role(x.view.as)
	}
	session := x.sessionRole(rights)
	name, set := x.view.current[roleSetting]
	if !set || name == noRole {
		return session
	}
	if role := rights.Role(name); role != nil && session.MemberOf(role.ID) {
		return role
	}
	return nil
}

// loginRole returns the role that logged in.
func (x *execution) loginRole(rights *security.Snapshot) *security.Role {
	return rights.Known(x.req.Session.User, catalog.ID(x.req.Session.UserID))
}

func (x *execution) sessionRole(rights *security.Snapshot) *security.Role {
	login := x.loginRole(rights)
	name, set := x.view.current[authorizationSetting]
	switch {
	case login == nil || !set || name == login.Name:
		return login
	case login.Superuser:
		return rights.Role(name)
	}
	return nil
}

func nameOf(role *security.Role) string {
	if role == nil {
		return ""
	}
	return role.Name
}

// User returns the name of the current user, whose privileges apply. It is empty if that role is no
// longer valid.
func (v *sessionView) User() string { return nameOf(v.x.currentRole()) }

// SessionUser returns the name of the session user. It is empty if that role is no longer valid.
func (v *sessionView) SessionUser() string { return nameOf(v.x.sessionRole(v.x.privileges())) }

// requireRole fails if the session's current role was dropped, or is no longer granted to it.
func (x *execution) requireRole() error {
	name, hint := x.view.current[roleSetting], "Run SET ROLE NONE."
	switch rights := x.privileges(); {
	case x.currentRole() != nil, x.req.Session.User == "": // A frontend that cleans up temporary schemas has no user.
		return nil
	case x.loginRole(rights) == nil:
		return dberr.New(dberr.InsufficientPrivilege, "permission denied: role \"%s\" was dropped", x.req.Session.User)
	case x.sessionRole(rights) == nil:
		name, hint = x.view.current[authorizationSetting], "Run RESET SESSION AUTHORIZATION."
	}
	return dberr.New(dberr.InsufficientPrivilege, "permission denied: the session cannot be role \"%s\" any more", name).WithHint("%s", hint)
}

func (x *execution) requireSuperuser(what string) error {
	if u := x.currentRole(); u == nil || !u.Superuser {
		return dberr.New(dberr.InsufficientPrivilege, "permission denied to %s", what)
	}
	return nil
}

// isIdentity reports whether name is one of the settings that setIdentity changes.
func isIdentity(name string) bool {
	return strings.EqualFold(name, roleSetting) || strings.EqualFold(name, authorizationSetting)
}

// setIdentity runs SET ROLE or SET SESSION AUTHORIZATION. If user is nil, it runs the corresponding
// RESET.
func (x *execution) setIdentity(setting string, user *string, local bool) error {
	if x.view.as != "" {
		return x.identityIsFixed(setting)
	}
	if user != nil && (setting != roleSetting || *user != noRole) {
		rights := x.privileges()
		switch role, login := rights.Role(*user), x.loginRole(rights); {
		case role == nil:
			return dberr.New(dberr.InvalidParameterValue, "role \"%s\" does not exist", *user)
		case setting == roleSetting && !x.sessionRole(rights).MemberOf(role.ID):
			return dberr.New(dberr.InsufficientPrivilege, "permission denied to set role \"%s\"", *user)
		case setting != roleSetting && (login == nil || !login.Superuser && login.ID != role.ID):
			return dberr.New(dberr.InsufficientPrivilege, "permission denied to set session authorization \"%s\"", *user)
		}
	}
	v := &x.view
	if _, other := v.current[authorizationSetting]; other && setting == roleSetting {
		user = cmp.Or(user, new(noRole)) // The session's initial role belonged to a different session user.
	}
	v.assignSetting(setting, user, local)
	if user == nil { // The frontend knows the session's initial values.
		v.assignSetting(roleSetting, nil, local)
		v.assignSetting(superuserSetting, nil, local)
		return nil
	}
	if setting == authorizationSetting {
		v.assignSetting(roleSetting, new(noRole), local)
	}
	is, _ := v.Setting(superuserSetting)
	v.assignSetting(superuserSetting, &is, local)
	return nil
}
