package grant

import (
	"fmt"
	"slices"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Outcome is the result of a statement.
type Outcome struct {
	// Records does not yet include the ACL changes that ImpliedChanges adds.
	Records []catalog.Record
	Notices []Notice
}

// Notice is a message for the client. It is a warning unless its code is SuccessfulCompletion.
type Notice struct {
	Code    dberr.Code
	Message string
}

// maxNotices is the maximum number of notices per statement.
const maxNotices = 1000

// Apply executes a statement against a catalog. newID allocates the ID of a new role.
func Apply(over *catalog.Snapshot, c *catalog.PrivilegeChange, newID func() catalog.ID) (*Outcome, error) {
	e := &edit{snap: over, session: c.Session, database: c.Database}
	u := over.User(c.As)
	if u == nil {
		return nil, permissionError("permission denied: role \"%s\" does not exist", c.As)
	}
	e.me = e.hierarchy().Role(u.ID)
	if err := e.applyChange(c, newID); err != nil {
		return nil, err
	}
	if err := keepsSuperuser(over, e.snap); err != nil {
		return nil, err
	}
	records := slices.DeleteFunc(catalog.Changes(over, e.snap), func(r catalog.Record) bool { return r.Kind == catalog.Previous.Name() })
	return &Outcome{Records: records, Notices: e.notices}, nil
}

func (e *edit) applyChange(c *catalog.PrivilegeChange, newID func() catalog.ID) error {
	switch {
	case c.CreateRole != nil:
		return e.createRole(c.CreateRole, newID)
	case c.AlterRole != nil:
		return e.alterRole(c.AlterRole)
	case c.RenameRole != nil:
		return e.renameRole(c.RenameRole)
	case c.CommentOnRole != nil:
		return e.commentOnRole(c.CommentOnRole)
	case c.SetForRole != nil:
		return e.setForRole(c.SetForRole)
	case c.GrantRoles != nil:
		return e.grantRoles(c.GrantRoles)
	case c.Grant != nil:
		return e.grantPrivileges(c.Grant)
	case c.Defaults != nil:
		return e.alterDefaults(c.Defaults)
	case c.Reassign != nil:
		return e.reassignOwned(c.Reassign)
	case c.Disown != nil:
		return e.revokeAllFromRoles(c.Disown)
	case c.DatabaseOwner != "":
		return e.giveDatabase(c.DatabaseOwner)
	}
	return e.dropRoles(c.DropRoles)
}

// keepsSuperuser returns an error if a change removes the last superuser that can log in.
func keepsSuperuser(before, after *catalog.Snapshot) error {
	is := func(u *catalog.User) bool { return u.Superuser && !u.NoLogin }
	wasSuperuser := func(r catalog.Record) bool { u := before.User(r.Key); return u != nil && is(u) }
	if !slices.ContainsFunc(catalog.ChangesOf(before, after, catalog.Users.Name()), wasSuperuser) {
		return nil
	}
	was := before.Users()
	if i := slices.IndexFunc(was, is); i >= 0 && !slices.ContainsFunc(after.Users(), is) {
		return dberr.New(dberr.ObjectInUse, "role \"%s\" is the last superuser that can log in", was[i].Name).WithHint("Create another one first.")
	}
	return nil
}

// edit is the state of a statement that is being executed.
type edit struct {
	snap     *catalog.Snapshot // includes the statement's changes so far
	me       *security.Role    // the current user at the start of the statement
	session  string
	database string
	notices  []Notice
	roles    *security.Hierarchy // cached from snap; nil until needed
}

func (e *edit) putRecords(records ...catalog.Record) {
	b := catalog.Edit(e.snap)
	for _, r := range records {
		if b.Put(r); r.Kind == catalog.Users.Name() || r.Kind == catalog.Memberships.Name() {
			e.roles = nil
		}
	}
	e.snap = b.Snapshot(e.snap.Version)
}

func (e *edit) hierarchy() *security.Hierarchy {
	if e.roles == nil {
		e.roles = security.HierarchyOf(e.snap)
	}
	return e.roles
}

func (e *edit) addNotice(code dberr.Code, format string, args ...any) {
	if len(e.notices) < maxNotices {
		e.notices = append(e.notices, Notice{code, fmt.Sprintf(format, args...)})
	}
}

func (e *edit) lookupUser(name string) (*catalog.User, error) {
	if u := e.snap.User(name); u != nil {
		return u, nil
	}
	return nil, dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", name)
}

func (e *edit) lookupUsers(names []string) (all []*catalog.User, _ error) {
	for _, name := range names {
		u, err := e.lookupUser(name)
		if err != nil {
			return nil, err
		}
		all = append(all, u)
	}
	return all, nil
}

func permissionError(format string, args ...any) error {
	return dberr.New(dberr.InsufficientPrivilege, format, args...)
}

func invalidGrantError(format string, args ...any) error {
	return dberr.New(dberr.InvalidGrantOperation, format, args...)
}
