package schema

import (
	"slices"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// changePrivileges executes a statement that changes roles or privileges.
func (b *changeBuilder) changePrivileges(x *catalog.PrivilegeChange) error {
	if c := b.s.Cluster; c != nil && !c.HasPrivileges { // The upgrade would mistake a new role for an existing user.
		return dberr.New(dberr.CannotConnectNow, "the upgrade has not yet granted privileges to the existing users")
	}
	out, err := grant.Apply(b.s.Catalog, x, b.allocateID)
	if err != nil {
		return err
	}
	for _, r := range out.Records {
		switch v := r.Value.(type) {
		case *catalog.Collection:
			_, err = b.idleCollection(v.ID)
		case *catalog.User:
			err = checkName("role", v.Name)
		case nil:
			if r.Kind == catalog.Users.Name() {
				err = b.checkNoPendingOwnerChange(r.Key)
			}
		}
		if err != nil {
			return err
		}
		b.putRecord(r)
	}
	return nil
}

// checkNoPendingOwnerChange returns a *BusyError while a job is about to make a role the owner of something.
func (b *changeBuilder) checkNoPendingOwnerChange(role string) error {
	for _, j := range b.s.JobList() {
		if a := j.Change.AlterCollection; a != nil && slices.ContainsFunc(a.Actions, func(a catalog.Action) bool { return a.SetOwner == role }) {
			return &BusyError{Job: j.ID}
		}
	}
	return nil
}

// withACLs returns records together with the ACL changes that they imply.
func withACLs(s *metagroup.State, records []metagroup.Record) []metagroup.Record {
	return append(records, grant.ImpliedChanges(s.Catalog, s.After(records).Catalog, records)...)
}

// checkOwnersNotDropped rejects an owner that uncommitted DDL has dropped or renamed, which makes the change
// wait for that transaction. It accepts a name that the change itself gives to a role. Other owners
// need not exist, because a restore creates roles last.
func (b *changeBuilder) checkOwnersNotDropped() error {
	check := func(owner string) error {
		named := func(r catalog.Record) bool { return r.Kind == catalog.Users.Name() && r.Key == owner && r.Value != nil }
		if b.s.Catalog.User(owner) == nil && b.s.Catalog.Committed().User(owner) != nil && !slices.ContainsFunc(b.Records, named) {
			return dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", owner)
		}
		return nil
	}
	for _, r := range b.Records {
		if e, ok := r.Entity(); ok {
			if err := check(e.Owner); err != nil {
				return err
			}
		}
	}
	return nil
}

// The following rules validate records from a restore: the roles that they mention must exist.

func (b *changeBuilder) putMembership(m *catalog.Membership) error {
	return b.checkRolesExist(nil, m.Member, m.Role)
}
func (b *changeBuilder) putDefaultACL(d *catalog.DefaultACL) error {
	return b.checkRolesExist(d.Grants, d.Role)
}

func (b *changeBuilder) putACL(a *catalog.ACL) error {
	if a.Object.Column != 0 {
		for _, c := range b.s.Catalog.Collections() {
			if c.Object().ID != a.Object.ID {
				continue
			}
			if err := c.CheckFeature(catalog.FeatureColumnPrivileges); err != nil {
				return err
			}
		}
	}
	return b.checkRolesExist(a.Grants)
}

func (b *changeBuilder) checkRolesExist(grants []catalog.Grant, ids ...catalog.ID) error {
	for _, g := range grants {
		if ids = append(ids, g.Grantor); g.Grantee != catalog.Everybody {
			ids = append(ids, g.Grantee)
		}
	}
	for _, id := range ids {
		if b.s.Catalog.RoleByID(id) == nil {
			return dberr.New(dberr.UndefinedObject, "role with OID %d does not exist", id)
		}
	}
	return nil
}
