package grant

import (
	"cmp"
	"math/bits"
	"slices"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// maxGrants is the maximum number of grants in one ACL.
const maxGrants = 2048

// list is an ACL that is being edited.
type list struct {
	grants []catalog.Grant // a private copy
	owner  catalog.ID
	roles  *security.Hierarchy
}

func (e *edit) newGrantList(grants []catalog.Grant, owner catalog.ID) *list {
	return &list{grants: slices.Clone(grants), owner: owner, roles: e.hierarchy()}
}

// grantOrRevoke grants privileges to each of grantees, or revokes them.
func (l *list) grantOrRevoke(x *catalog.Granting, grantees []catalog.ID, grantor catalog.ID, privileges catalog.Privileges) error {
	for _, grantee := range grantees {
		g := catalog.Grant{Grantee: grantee, Grantor: grantor, Privileges: privileges, Grantable: privileges}
		var err error
		switch {
		case x.Revoke && x.Option:
			g.Privileges = 0
			err = l.remove(g, x.Cascade)
		case x.Revoke:
			err = l.remove(g, x.Cascade)
		case !x.Option:
			g.Grantable = 0
			l.add(g)
		case grantee == catalog.Everybody:
			err = invalidGrantError("grant options can only be granted to roles")
		case l.isCircular(g):
			err = invalidGrantError("grant options cannot be granted back to your own grantor")
		default:
			l.add(g)
		}
		if err != nil {
			return err
		}
		if len(l.grants) > maxGrants {
			return dberr.New(dberr.ProgramLimitExceeded, "an object can have at most %d grants", maxGrants).
				WithHint("Grant the privileges to one role, and that role to the others.")
		}
	}
	return nil
}

func (l *list) find(g catalog.Grant) int {
	return slices.IndexFunc(l.grants, func(o catalog.Grant) bool { return o.Grantee == g.Grantee && o.Grantor == g.Grantor })
}

func (l *list) add(g catalog.Grant) {
	if i := l.find(g); i >= 0 {
		l.grants[i].Privileges |= g.Privileges
		l.grants[i].Grantable |= g.Grantable
	} else if g.Privileges != 0 {
		l.grants = append(l.grants, g)
	}
}

// remove revokes the privileges and grant options in g. With cascade, it also revokes the grants
// that depended on those options.
func (l *list) remove(g catalog.Grant, cascade bool) error {
	i := l.find(g)
	if i < 0 {
		return nil
	}
	lost := l.grants[i].Grantable & g.Grantable
	l.grants[i].Grantable &^= lost
	if l.grants[i].Privileges &^= g.Privileges; l.grants[i].Privileges == 0 {
		l.grants = slices.Delete(l.grants, i, i+1)
	}
	if lost != 0 {
		lost &^= l.grantablePrivileges(g.Grantee)
	}
	for {
		i := slices.IndexFunc(l.grants, func(o catalog.Grant) bool { return o.Grantor == g.Grantee && o.Privileges&lost != 0 })
		if i < 0 {
			return nil
		}
		if !cascade {
			return dberr.New(dberr.DependentObjectsStillExist, "dependent privileges exist").WithHint("Use CASCADE to revoke them too.")
		}
		if err := l.remove(catalog.Grant{Grantee: l.grants[i].Grantee, Grantor: g.Grantee, Privileges: lost, Grantable: lost}, true); err != nil {
			return err
		}
	}
}

// grantablePrivileges returns the privileges for which a role has the grant option.
func (l *list) grantablePrivileges(id catalog.ID) catalog.Privileges {
	role := l.roles.Role(id)
	if role.Inherits(l.owner) {
		return ^catalog.Privileges(0)
	}
	_, grantable := role.Granted(l.grants)
	return grantable
}

// isCircular reports whether g's grantor holds the grant options only through g's grantee.
func (l *list) isCircular(g catalog.Grant) bool {
	without := &list{slices.Clone(l.grants), l.owner, l.roles}
	for _, o := range l.grants {
		if o.Grantee == g.Grantee && o.Grantable != 0 {
			_ = without.remove(o, true) // A cascading revoke cannot fail.
		}
	}
	return g.Grantable&^without.grantablePrivileges(g.Grantor) != 0
}

// chooseGrantor returns the role on whose behalf a GRANT or REVOKE runs, and the privileges that it can
// grant. Among the roles whose privileges the current role has, it picks the one with the most of
// the wanted grant options.
func (l *list) chooseGrantor(role *security.Role, kind catalog.ObjectKind, wanted catalog.Privileges) (best catalog.ID, can catalog.Privileges) {
	if role.ID == l.owner || role.OwnsAll(kind) {
		return l.owner, wanted
	}
	best = role.ID
	for _, id := range append([]catalog.ID{role.ID}, role.Inherited()...) {
		var has catalog.Privileges
		for _, g := range l.grants {
			if g.Grantee == id {
				has |= g.Grantable & wanted
			}
		}
		if id == l.owner {
			has = wanted
		}
		if bits.OnesCount16(uint16(has)) > bits.OnesCount16(uint16(can)) {
			best, can = id, has
		}
	}
	return best, can
}

// withOwner returns a copy of grants in which role from is replaced by role to.
func withOwner(grants []catalog.Grant, from, to catalog.ID) []catalog.Grant {
	var l list
	for _, g := range grants {
		if g.Grantee == from {
			g.Grantee = to
		}
		if g.Grantor == from {
			g.Grantor = to
		}
		l.add(g)
	}
	return l.grants
}

func sortedGrants(grants []catalog.Grant) []catalog.Grant {
	return slices.SortedFunc(slices.Values(grants), func(a, b catalog.Grant) int {
		return cmp.Or(cmp.Compare(a.Grantee, b.Grantee), cmp.Compare(a.Grantor, b.Grantor))
	})
}

func mentionsRole(grants []catalog.Grant, role catalog.ID) bool {
	return slices.ContainsFunc(grants, func(g catalog.Grant) bool { return g.Grantee == role || g.Grantor == role })
}
