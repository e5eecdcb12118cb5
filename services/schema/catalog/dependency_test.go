package catalog

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// macro is a kind that exists only in these tests. It shows what a new kind gets by declaring its
// header and its references.
type macro struct {
	ID                  ID
	Version             uint32
	Schema, Name, Owner string
	Reads               ID
}

func defineMacros(t *testing.T) *Kind[macro] {
	t.Cleanup(func() { delete(kinds, "macro") })
	return defineKind(Kind[macro]{
		name: "macro", key: func(r *macro) string { return r.ID.Key() },
		header: func(r *macro) header {
			return header{id: r.ID, typ: "function", name: r.Name, owner: &r.Owner, schema: &r.Schema, version: &r.Version}
		},
		references: func(r *macro, w walker) { w.reportEntity(&r.Reads, WholeDependency, "table") },
	})
}

func snapshotOf(records ...Record) *Snapshot {
	b := Edit(nil)
	for _, r := range records {
		b.Put(r)
	}
	return b.Snapshot(1)
}

func viewOver(id ID, name string, source ID) *Collection {
	c := descriptor(id, 1, name)
	c.View = &View{Sources: []ViewSource{{ID: source}}}
	return c
}

func places(records []Record) (all []string) {
	for _, r := range records {
		all = append(all, r.Place())
	}
	return all
}

func TestEntitiesAreOrderedAndExcludeHiddenRecords(t *testing.T) {
	macros, dropping := defineMacros(t), descriptor(16400, 1, "dropping")
	dropping.Life = Dropping
	s := snapshotOf(
		Collections.Put(descriptor(100000, 1, "b")), Collections.Put(descriptor(20000, 1, "a")), Collections.Put(dropping),
		samples["type"], samples["extension"], samples["user"], macros.Put(&macro{ID: 16500, Name: "f"}),
	)
	var got []string
	for _, e := range s.Entities() {
		got = append(got, e.Type+" "+e.Name)
	}
	if want := []string{"table a", "table b", "extension pgcrypto", "function f", "schema public", "type mood"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if e, ok := snapshotOf(Schemas.Put(&Schema{Name: PublicSchema, Dropped: true})).EntityAt(Schemas.Drop(PublicSchema)); ok {
		t.Errorf("the dropped public schema is still an entity: %+v", e)
	}
}

func TestChangingAnEntityMakesItsNextVersion(t *testing.T) {
	f := macro{ID: 16500, Version: 3, Schema: "public", Name: "f", Owner: "ada"}
	original := f
	e, _ := defineMacros(t).Put(&f).Entity()
	e, _ = e.WithOwner("bob").Entity()
	got, want := *e.WithSchema("app").Value.(*macro), macro{ID: 16500, Version: 5, Schema: "app", Name: "f", Owner: "bob"}
	if got != want || f != original {
		t.Errorf("got %+v, want %+v; the original is now %+v", got, want, f)
	}
}

func TestDependentsCrossKinds(t *testing.T) {
	macros, child := defineMacros(t), descriptor(16410, 1, "child")
	child.ForeignKeys = []ForeignKey{{Name: "k", Parent: 16400}} // Only a part of the child needs the table.
	s := snapshotOf(
		Collections.Put(descriptor(16400, 1, "t")), Collections.Put(child), Collections.Put(viewOver(16420, "v", 16400)),
		macros.Put(&macro{ID: 16430, Name: "f", Reads: 16420}), Collections.Put(viewOver(16440, "w", 16430)),
	)
	var got []string
	for _, d := range s.Dependents(16400) {
		got = append(got, d.Name+" on "+d.On.Name)
	}
	if want := []string{"v on t", "f on v", "w on f"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := s.Dependents(16430, 16440); got != nil {
		t.Errorf("an entity that was named is repeated: %+v", got)
	}
}

func TestAutoDrops(t *testing.T) {
	const ada, app ID = 16393, 16395
	s := snapshotOf(
		Users.Put(&User{ID: ada, Name: "ada"}), Schemas.Put(&Schema{ID: app, Name: "app"}),
		samples["membership"], samples["api_key"], samples["denial"], samples["acl"],
		Denials.Put(&Denial{Denied: Denied{Role: ada}}),
		Memberships.Put(&Membership{Member: 16394, Role: Monitor, Grantor: ada}),
		DefaultACLs.Put(&DefaultACL{Role: FirstUser, Schema: app, Kind: TableObject}),
		DefaultACLs.Put(&DefaultACL{Role: FirstUser, Schema: publicID, Kind: TableObject}),
	)
	for _, c := range []struct {
		name    string
		changes []Record
		want    []string
	}{
		{"a dropped role", []Record{Users.Drop("ada")}, []string{"api_key ci", "denial key ci", "denial user 16393", "membership 16393 16394"}},
		{"a renamed role", []Record{Users.Drop("ada"), Users.Put(&User{ID: ada, Name: "eve"})}, nil},
		{"a dropped key", []Record{APIKeys.Drop("ci")}, []string{"denial key ci"}},
		{"a key that is dropped with its denial", []Record{APIKeys.Drop("ci"), Denials.Drop("key ci")}, nil},
		{"a dropped schema", []Record{Schemas.Drop("app")}, []string{"default acl 10 16395 table"}},
		{"the dropped public schema", []Record{Schemas.Put(&Schema{Name: PublicSchema, Dropped: true})}, []string{"default acl 10 2200 table"}},
		{"an unknown kind", []Record{samples["unheard of"]}, nil},
	} {
		if got := places(s.AutoDrops(c.changes)); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestDanglingDependencies(t *testing.T) {
	const missing ID = 17000
	macros, existing := defineMacros(t), snapshotOf(samples["collection"]).Targets()
	child, dropping := descriptor(16410, 1, "child"), viewOver(16420, "v", missing)
	child.ForeignKeys, dropping.Life = []ForeignKey{{Name: "k", Parent: missing}}, Dropping
	for _, c := range []struct {
		name   string
		record Record
		want   int
	}{
		{"an existing target", macros.Put(&macro{ID: 16430, Reads: 16384}), 0},
		{"a missing target", macros.Put(&macro{ID: 16430, Reads: missing}), 1},
		{"a missing parent table", Collections.Put(child), 1},
		{"a table that is being dropped", Collections.Put(dropping), 0},
		{"a missing grantor", Memberships.Put(&Membership{Member: FirstUser, Role: Monitor, Grantor: missing}), 0},
		{"a missing API key", samples["denial"], 1},
		{"a built-in function", ACLs.Put(&ACL{Object: Object{Kind: FunctionObject, ID: resetStatementsID}}), 0},
	} {
		if got := c.record.Dangling(existing); len(got) != c.want {
			t.Errorf("%s: got %+v, want %d", c.name, got, c.want)
		}
	}
}

func TestARemappedRecordStartsAgain(t *testing.T) {
	saved := Streams.Put(&Stream{ID: FirstID, Start: 7, Tables: []StreamTable{{Table: FirstID + 1, Start: 8}}})
	r, err := saved.Remap(func(d Dependency) (ID, error) { return d.On.ID, nil }, nil)
	if err != nil || saved.AwaitsStart() || !r.AwaitsStart() {
		t.Fatalf("got %+v, %v", r.Value, err)
	}
	if r, err = r.Started(20); err != nil || r.Value.(*Stream).Start != 20 || r.Value.(*Stream).Tables[0].Start != 20 {
		t.Errorf("got %+v, %v", r.Value, err)
	}
}

func TestRemapChangesOnlyACopy(t *testing.T) {
	keep := func(*Expr) error { return nil }
	for name, r := range samples {
		got, err := r.Remap(func(d Dependency) (ID, error) { return d.On.ID, nil }, keep)
		if err != nil || !reflect.DeepEqual(got, r) {
			t.Errorf("%s: keeping all IDs gives %+v, %v", name, got, err)
		}
	}
	acl := ACLs.Put(&ACL{Object: Object{Kind: TableObject, ID: 16400, Column: 2}, Grants: []Grant{{Grantee: Everybody, Grantor: 16393}}})
	before := fmt.Sprint(acl.Value)
	got, err := acl.Remap(func(d Dependency) (ID, error) { return d.On.ID + 100, nil }, keep)
	want := ACLs.Put(&ACL{Object: Object{Kind: TableObject, ID: 16500, Column: 2}, Grants: []Grant{{Grantee: Everybody, Grantor: 16493}}})
	if err != nil || !reflect.DeepEqual(got, want) || fmt.Sprint(acl.Value) != before {
		t.Errorf("got %s %+v, %v; the original is now %+v", got.Key, got.Value, err, acl.Value)
	}
	unknown := errors.New("unknown target")
	if _, err := acl.Remap(func(Dependency) (ID, error) { return 0, unknown }, keep); !errors.Is(err, unknown) {
		t.Errorf("got error %v, want %v", err, unknown)
	}
}
