package membership_test

import (
	"errors"
	"testing"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// The leader trusts a gateway only for the client's identity, and authorizes the change itself.
func TestTheLeaderJudgesChangesItself(t *testing.T) {
	m, stop := run(t, t.TempDir(), membership.Config{Password: "x"})
	defer stop()
	table := func(schema, name, owner string) *catalog.Change {
		c := create(name)
		c.CreateCollection.Collection.Schema, c.CreateCollection.Collection.Owner = schema, owner
		return c
	}
	schema := func(name, owner string) *catalog.Change {
		return &catalog.Change{CreateSchema: &catalog.CreateSchema{Schema: catalog.Schema{Name: name, Owner: owner}}}
	}
	var version uint64
	for _, c := range []*catalog.Change{
		{PutUser: &catalog.PutUser{User: catalog.User{Name: "ann"}}}, {PutUser: &catalog.PutUser{User: catalog.User{Name: "bob"}}},
		schema("a", "ann"), schema("b", "bob"), schema("pg_temp_1", ""), table("a", "t", "ann"), table("pg_temp_1", "t", "ann"),
	} {
		var err error
		if version, err = m.Change(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	snap := snapshot(t, m, version)
	anns, temporary := snap.Lookup("a", "t").ID, snap.Lookup("pg_temp_1", "t").ID
	drop := func(id catalog.ID) *catalog.Change {
		return &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{id}}}
	}
	alter := func(a catalog.Action) *catalog.Change {
		return &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: anns, Actions: []catalog.Action{a}}}
	}
	record := func(r catalog.Record) *catalog.Change { return &catalog.Change{Record: &r} }
	ann, bob, tidier := catalog.Client{User: "ann"}, catalog.Client{User: "bob", Temp: "pg_temp_2"}, catalog.Client{}
	for _, x := range []struct {
		what   string
		by     catalog.Client
		change *catalog.Change
		may    bool
	}{
		{"a superuser is made", bob, &catalog.Change{PutUser: &catalog.PutUser{User: catalog.User{Name: "bob", Superuser: true}}}, false},
		{"a setting is put", bob, &catalog.Change{PutSetting: &catalog.PutSetting{Name: "gc_window", Value: "2h"}}, false},
		{"a schema is put whole", bob, record(catalog.Schemas.Put(&catalog.Schema{Name: "a", Owner: "bob"})), false},
		{"a table gets a forged owner", bob, table("b", "t", "ann"), false},
		{"a table gets no owner, which means the superuser", bob, table("b", "t", ""), false},
		{"a type gets a forged owner", bob, record(catalog.Types.Put(&catalog.Type{Schema: "b", Name: "e", Form: catalog.Enum, Owner: "ann"})), false},
		{"a table is given away", ann, alter(catalog.Action{SetOwner: "bob"}), false},
		{"another's table is taken", bob, alter(catalog.Action{SetOwner: "bob"}), false},
		{"another's table is renamed", bob, alter(catalog.Action{RenameTo: "u"}), false},
		{"another's table is emptied", bob, &catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: []catalog.ID{anns}}}, false},
		{"another's table is dropped", bob, drop(anns), false},
		{"another session's schema is used", bob, table("pg_temp_1", "u", "bob"), false},
		{"another session's schema is made", bob, schema("pg_temp_3", ""), false},
		{"one's own temporary schema is made", bob, schema("pg_temp_2", ""), true},
		{"a table of one's own is made", bob, table("b", "t", "bob"), true},
		{"a role that is gone drops", catalog.Client{SessionUser: "eve"}, drop(temporary), false},
		{"a frontend drops a lasting table", tidier, drop(anns), false},
		{"a frontend drops a temporary table", tidier, drop(temporary), true},
		{"the owner drops", ann, drop(anns), true},
	} {
		_, err := m.Change(t.Context(), &catalog.Change{Drafted: &catalog.Drafted{By: &x.by, Change: x.change}})
		if x.may && err != nil || !x.may && !errors.Is(err, dberr.InsufficientPrivilege) {
			t.Errorf("%s: %v", x.what, err)
		}
	}
}

// A change that waited for DROP ROLE is resubmitted as it was planned, so it may name the dropped
// role.
func TestARoleThatIsGoneIsGivenNothing(t *testing.T) {
	m, stop := run(t, t.TempDir(), membership.Config{Password: "x"})
	defer stop()
	version, err := m.Change(t.Context(), create("t"))
	if err != nil {
		t.Fatal(err)
	}
	snap := snapshot(t, m, version)
	by := &catalog.Client{User: snap.RoleByID(catalog.FirstUser).Name}
	for what, c := range map[string]*catalog.Change{
		"a table":      {AlterCollection: &catalog.AlterCollection{ID: snap.Collections()[0].ID, Actions: []catalog.Action{{SetOwner: "gone"}}}},
		"a schema":     {AlterSchema: &catalog.AlterSchema{Name: catalog.PublicSchema, Owner: "gone"}},
		"a new schema": {CreateSchema: &catalog.CreateSchema{Schema: catalog.Schema{Name: "s", Owner: "gone"}}},
	} {
		if _, err := m.Change(t.Context(), &catalog.Change{Drafted: &catalog.Drafted{By: by, Change: c}}); !errors.Is(err, dberr.UndefinedObject) {
			t.Errorf("%s: got %v", what, err)
		}
	}
}
