package api

import "nodedb.internal/services/security"

// User returns the current user, whose rights count.
func (v *sessionView) User() string { return v.x.req.Session.User }

// SessionUser returns the session's user.
func (v *sessionView) SessionUser() string { return v.x.req.Session.User }

// rights returns who may do what, as the statement sees it.
func (x *execution) rights() *security.Rights { return x.g.deps.Registries.For(x.view.snap) }

// role returns the current user; nil, who may do nothing, if that is gone.
func (x *execution) role() *security.Role { return x.rights().Role(x.view.User()) }
