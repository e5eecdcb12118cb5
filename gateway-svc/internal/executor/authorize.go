package executor

import (
	"cmp"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/lock"
)

// authorize fails unless the current user has the required privileges. It returns the authorization
// that storage checks again. It does not allocate.
func (x *execution) authorize(needs []plan.RequiredPrivilege) (wire.Principal, error) {
	rights, role, snap := x.privileges(), x.currentRole(), x.view.snap
	if n := rights.FirstMissing(snap, role, needs); n != nil {
		return wire.Principal{}, security.Refusal(snap, n)
	}
	by := wire.Principal{User: nameOf(role), Catalog: max(rights.Version(), snap.Schema)}
	if by.User != x.req.Session.User {
		by.Login, by.TemporaryRole = nameOf(x.loginRole(rights)), x.view.as != ""
	}
	if role == nil || !role.Superuser || slices.ContainsFunc(needs, func(n plan.RequiredPrivilege) bool { return n.As != "" }) {
		by.RequiredPrivileges = needs
	}
	if x.addDefiner(&by); snap.Viewer() != "" {
		by.Draft = x.openTxn().DraftID()
	}
	return by, nil
}

// authorizePlan makes p the execution's plan and checks that the current user may run it. The check is
// repeated on every execution, because plans are shared and outlive grants.
func (x *execution) authorizePlan(p *physical.Prepared) (err error) {
	x.plan = p
	if (x.req.Own || x.view.internal) && usesRoutines(p) {
		return errOwnRoutine
	}
	if x.by, err = x.authorize(p.RequiredPrivileges); x.by.User == "" && p.Root != nil {
		return cmp.Or(x.requireRole(), err)
	}
	return err
}

// requirePrivilege fails unless the current user has one required privilege.
func (x *execution) requirePrivilege(n plan.RequiredPrivilege) error {
	if x.privileges().FirstMissing(x.view.snap, x.currentRole(), []plan.RequiredPrivilege{n}) != nil {
		return security.Refusal(x.view.snap, &n)
	}
	return nil
}

// hasPredefinedRole reports whether the current user has the privileges of a predefined role. Members of
// OwnAllObjects also pass, because users of releases without privileges could run the commands that
// are checked this way.
func (x *execution) hasPredefinedRole(predefined catalog.ID) bool {
	role := x.currentRole()
	return role.Inherits(predefined) || role.Inherits(catalog.OwnAllObjects)
}

// maySet fails if the setting is reserved for superusers and the current user may not change it.
func (x *execution) maySet(name string) error {
	if name = strings.ToLower(name); !grant.MaySet(x.currentRole(), name) {
		return dberr.New(dberr.InsufficientPrivilege, "permission denied to set parameter \"%s\"", name)
	}
	return nil
}

func (x *execution) runCheckpoint() error {
	if !x.hasPredefinedRole(catalog.Checkpoint) {
		return dberr.New(dberr.InsufficientPrivilege, "must be superuser or have privileges of pg_checkpoint to do CHECKPOINT")
	}
	return x.setTag("CHECKPOINT")
}

// needOn returns the requirement to hold one of the given privileges on a whole relation. With no
// privileges, it requires ownership.
func needOn(c *catalog.Collection, privileges catalog.Privileges) plan.RequiredPrivilege {
	return plan.RequiredPrivilege{Table: plan.Table{ID: c.ID, Version: c.Version}, Privileges: privileges}
}

// mayUse reports whether the current user may look up names in a schema.
func (v *sessionView) mayUse(schema string) bool {
	return v.x.privileges().MayUse(v.snap, v.x.currentRole(), schema)
}

// mayLock checks that the role as may run LOCK TABLE on a table, or on a view and all relations
// that it reads. An empty role means the current user.
func (x *execution) mayLock(c *catalog.Collection, m lock.Mode, as string, seen map[[2]string]bool) error {
	n := needOn(c, catalog.UpdatePrivilege|catalog.DeletePrivilege|catalog.TruncatePrivilege)
	switch n.As = as; m {
	case lock.AccessShare:
		n.Privileges = catalog.SelectPrivilege
	case lock.RowExclusive:
		n.Privileges |= catalog.InsertPrivilege
	}
	key := [2]string{c.ID.Key(), as}
	if seen[key] {
		return nil
	}
	seen[key] = true
	err := x.requirePrivilege(n)
	for i := 0; err == nil && c.IsView() && i < len(c.View.Sources); i++ {
		s := &c.View.Sources[i]
		if source := x.view.snap.Collection(s.ID); source != nil && s.Alias != "" && isLockable(source) {
			err = x.mayLock(source, m, viewdef.RunsAs(x.view.snap, c), seen)
		}
	}
	return err
}

// mayKnow fails if the current user has no privilege on a relation and so may not describe it.
func (x *execution) mayKnow(c *catalog.Collection) error {
	if !x.privileges().HasAnyPrivilege(x.view.snap, x.currentRole(), c) {
		return security.Refusal(x.view.snap, new(needOn(c, catalog.SelectPrivilege)))
	}
	return nil
}

// visibleCollections returns the collections that SHOW lists.
func (x *execution) visibleCollections() []*catalog.Collection {
	return slices.DeleteFunc(x.view.collections(), func(c *catalog.Collection) bool { return x.mayKnow(c) != nil })
}

// AsOwner runs do with the relation's owner as the current user. It fails if the owner lacks the
// required privileges.
func (x *execution) AsOwner(c *catalog.Collection, needs []plan.RequiredPrivilege, do func() error) error {
	v, before := &x.view, x.view.as
	v.as, v.path = viewdef.Owner(v.snap, c), nil
	defer func() { v.as, v.path = before, nil }()
	if n := x.privileges().FirstMissing(v.snap, x.currentRole(), needs); n != nil {
		return security.Refusal(v.snap, n)
	}
	return do()
}

// asOwnerInBlock is like AsOwner, but also undoes the settings that do changes, because the session does
// not belong to the owner. For the same reason, do cannot create temporary objects, and cannot defer or
// fire deferred triggers. It must be called in a block.
func (x *execution) asOwnerInBlock(c *catalog.Collection, do func() error) error {
	b := x.block
	b.mu.Lock()
	changes := len(b.changes)
	b.mu.Unlock()
	defer x.view.undoSettings(b, changes)
	defer func(outer bool) { x.view.restricted = outer }(x.view.restricted)
	x.view.restricted = true
	return x.AsOwner(c, nil, do)
}
