package schema

import (
	"errors"
	"testing"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// withRoles returns the fixture, extended with the superusers root and admin and the ordinary user
// u.
func withRoles(t *testing.T) (*metagroup.State, *catalog.Collection) {
	s, c, _ := fixture(t)
	for _, u := range []catalog.User{{Name: "root", Superuser: true}, {Name: "admin", Superuser: true}, {Name: "u"}} {
		s = finish(t, s, &catalog.Change{PutUser: &catalog.PutUser{User: u}})
	}
	return s, c
}

func asRoot(c catalog.PrivilegeChange) *catalog.Change {
	c.As = "root"
	return &catalog.Change{Rights: &c}
}

func TestTheLastSuperuserThatCanLogInStays(t *testing.T) {
	s, _ := withRoles(t)
	s = finish(t, s, asRoot(catalog.PrivilegeChange{AlterRole: &catalog.AlterRole{Name: "root", Options: catalog.RoleOptions{Login: new(false)}}}))
	for name, c := range map[string]catalog.PrivilegeChange{
		"dropped":      {DropRoles: []string{"u", "admin"}},
		"no superuser": {AlterRole: &catalog.AlterRole{Name: "admin", Options: catalog.RoleOptions{Superuser: new(false)}}},
		"no login":     {AlterRole: &catalog.AlterRole{Name: "admin", Options: catalog.RoleOptions{Login: new(false)}}},
	} {
		if _, err := Begin(s, asRoot(c), time.Now()); !errors.Is(err, dberr.ObjectInUse) {
			t.Errorf("%s: got %v, want object_in_use", name, err)
		}
	}
}

func TestACLsGoWithTheirObjects(t *testing.T) {
	s, c := withRoles(t)
	s = finish(t, s, asRoot(catalog.PrivilegeChange{Grant: &catalog.GrantPrivileges{
		Granting: catalog.Granting{All: true, Grantees: []string{"u"}},
		Objects:  []catalog.Object{c.Object()}, Columns: map[string]catalog.Privileges{c.Columns[0].Name: catalog.SelectPrivilege},
	}}))
	s = finish(t, s, &catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: []catalog.ID{c.ID}}})
	if got := len(catalog.ACLs.All(s.Catalog)); got != 2 {
		t.Errorf("after TRUNCATE there are %d ACLs, want 2", got)
	}
	s = finish(t, s, &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{s.Catalog.Lookup(c.Schema, c.Name).ID}}})
	if got := catalog.ACLs.All(s.Catalog); len(got) != 0 {
		t.Errorf("after DROP there is %+v", got[0])
	}
}

// A change that involves a role waits for another transaction's uncommitted change of that role.
func TestChangesWaitForDraftedRoles(t *testing.T) {
	s, c := withRoles(t)
	draft := catalog.Draft{ID: catalog.DraftID{1}}
	started, err := Begin(s, &catalog.Change{Drafted: &catalog.Drafted{Draft: draft, Number: 1, Change: asRoot(catalog.PrivilegeChange{DropRoles: []string{"u"}})}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	s = s.After(started.Records)
	for name, change := range map[string]*catalog.Change{
		"a grant": asRoot(catalog.PrivilegeChange{Grant: &catalog.GrantPrivileges{
			Granting: catalog.Granting{All: true, Grantees: []string{"u"}}, Objects: []catalog.Object{c.Object()},
		}}),
		"a membership": asRoot(catalog.PrivilegeChange{GrantRoles: &catalog.GrantRoles{Roles: []string{"u"}, Members: []string{"admin"}}}),
		"its schema":   {CreateSchema: &catalog.CreateSchema{Schema: catalog.Schema{Name: "s", Owner: "u"}}},
		"its name":     asRoot(catalog.PrivilegeChange{CreateRole: &catalog.CreateRole{Name: "u"}}),
	} {
		_, err := Begin(s, change, time.Now())
		if by, _ := catalog.HeldBy(err); by != draft.ID {
			t.Errorf("%s: got %v, want to wait", name, err)
		}
	}
}
