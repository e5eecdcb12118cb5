package security

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"nodedb.internal/services/schema/catalog"
)

// withAll returns a catalog in which each registry has n additional entries.
func withAll(n int) *catalog.Snapshot {
	b := catalog.Edit(nil)
	for i := range catalog.ID(n) {
		id, name := catalog.FirstID+10*i, fmt.Sprint("r", i)
		table := &catalog.Collection{ID: id + 1, Version: 1, Name: name, Owner: name, RowSecurity: true, Retention: &catalog.RetentionPolicy{DropAfter: 60}}
		table.Triggers = []catalog.Trigger{{Events: catalog.InsertEvent, Mode: catalog.FiresOnOrigin}}
		b.PutUser(&catalog.User{ID: id, Name: name, SCRAM: "verifier"}).PutCollection(table)
		b.Put(catalog.ACLs.Put(&catalog.ACL{Object: table.Object(), Grants: []catalog.Grant{{Grantee: id, Privileges: catalog.SelectPrivilege}}}))
		b.Put(catalog.Streams.Put(&catalog.Stream{ID: id + 2, Name: name})).Put(catalog.Groups.Put(&catalog.Group{ID: id + 3, Name: name}))
		b.Put(catalog.Schedules.Put(&catalog.Schedule{ID: id + 4, Name: name}))
		b.PutCollection(&catalog.Collection{ID: id + 5, Version: 1, Name: name + "_view", View: &catalog.View{Streaming: &catalog.Streaming{}}})
		b.PutCollection(&catalog.Collection{ID: id + 6, Version: 1, Name: name + "_alert", View: &catalog.View{Alert: &catalog.Alert{}}})
		b.Put(catalog.APIKeys.Put(&catalog.APIKey{Name: name, Role: id}))
		b.Put(catalog.Denials.Put(&catalog.Denial{Denied: catalog.Denied{Role: id}}))
	}
	b.Put(catalog.Memberships.Put(&catalog.Membership{Member: catalog.FirstID, Role: catalog.ReadAllStats}))
	b.Put(catalog.LoginRules.Put(&catalog.RuleList{Rules: []catalog.LoginRule{{Number: 1}}}))
	return b.Snapshot(1)
}

// spoilable is a registry whose entries a test can corrupt.
type spoilable interface {
	// spoil corrupts an entry that catalog more has and few lacks, and returns the expected finding.
	spoil(how string, few, more *catalog.Snapshot) Drift
	identity() uintptr
	ClearAndInstallFrom(*catalog.Snapshot)
}

func (g *Registry[K, V]) spoil(how string, few, more *catalog.Snapshot) Drift {
	entries, extra, common := *g.entries(g.in.now.Load()), g.load(more), g.load(few)
	maps.DeleteFunc(extra, func(k K, _ V) bool { _, ok := common[k]; return ok })
	for key, v := range extra {
		switch how {
		case "it was missing":
			delete(entries, key)
		case "it differed from the catalog":
			entry := entries[key]
			reflect.Indirect(reflect.ValueOf(&entry).Elem()).SetZero() // the entry, or what it points to
			entries[key] = entry
		default:
			entries[key] = v
		}
		return Drift{g.Name, fmt.Sprint(key), how}
	}
	return Drift{Registry: g.Name, Problem: "withAll has nothing for it"}
}

func (g *Registry[K, V]) identity() uintptr {
	return reflect.ValueOf(*g.entries(g.in.now.Load())).Pointer()
}

func TestEachRegistryIsRepaired(t *testing.T) {
	for i := range NewRegistries().all {
		for how, n := range map[string]int{"it was missing": 2, "it differed from the catalog": 2, "it was not in the catalog": 1} {
			rs, store := NewRegistries(), withAll(n)
			newest := func() *catalog.Snapshot { return store }
			if found := rs.Repair(newest); found != nil {
				t.Fatalf("findings in intact registries: %v", found)
			}
			want := rs.all[i].(spoilable).spoil(how, withAll(1), withAll(2))
			if found := rs.Repair(newest); len(found) != 1 || found[0] != want {
				t.Errorf("found %v, want %v", found, want)
			}
			if got := rs.For(store); !reflect.DeepEqual(got, NewRegistries().For(withAll(n))) {
				t.Errorf("%v: it is not repaired", want)
			}
		}
	}
}

func TestEachRegistryCanBeReinstalledAlone(t *testing.T) {
	for i := range NewRegistries().all {
		rs, store := NewRegistries(), withAll(2)
		rs.For(store)
		registry := rs.all[i].(spoilable)
		damage := registry.spoil("it was missing", withAll(1), withAll(2))
		registry.ClearAndInstallFrom(store)
		if found := rs.Repair(func() *catalog.Snapshot { return store }); found != nil {
			t.Errorf("after %v was reinstalled: found %v", damage, found)
		}
	}
}

func TestAtShowsAnOlderCatalogAsItWas(t *testing.T) {
	rs, old := NewRegistries(), withAll(1)
	now := catalog.Edit(old).Put(catalog.Schedules.Put(&catalog.Schedule{ID: catalog.FirstID + 100})).Snapshot(2)
	if got := len(rs.At(now).Schedules()); got != 2 {
		t.Errorf("got %d schedules now, want 2", got)
	}
	if got := len(rs.At(old).Schedules()); got != 1 {
		t.Errorf("got %d schedules in the older catalog, want 1", got)
	}
	if got := len(rs.For(old).Schedules()); got != 2 {
		t.Errorf("At has set the registries back to %d schedules", got)
	}
}

func TestAChangeRebuildsWhatItConcerns(t *testing.T) {
	rs, store := NewRegistries(), withAll(2)
	rs.For(store)
	rebuilt := func(b *catalog.Builder) (which []spoilable) {
		kept, before := rs.For(store), map[spoilable]uintptr{}
		for _, g := range rs.all {
			before[g.(spoilable)] = g.(spoilable).identity()
		}
		store = b.Snapshot(store.Version + 1)
		if rs.For(store) == kept {
			t.Error("the rights are the old ones")
		}
		for g, id := range before {
			if g.identity() != id {
				which = append(which, g)
			}
		}
		if found := rs.Repair(func() *catalog.Snapshot { return store }); found != nil {
			t.Errorf("what was kept has drifted: %v", found)
		}
		return which
	}
	if got := rebuilt(catalog.Edit(store).PutSetting("a", "b")); got != nil {
		t.Errorf("a setting rebuilds %d registries", len(got))
	}
	if got := rebuilt(catalog.Edit(store).Put(catalog.ACLs.Put(&catalog.ACL{Object: catalog.Database}))); len(got) != 1 || got[0] != rs.Permissions {
		t.Errorf("an ACL rebuilds %d registries", len(got))
	}
	// Dropping each record detects a registry that reads a kind without declaring it.
	for _, r := range catalog.Changes(nil, store) {
		rebuilt(catalog.Edit(store).Put(catalog.Record{Kind: r.Kind, Key: r.Key}))
	}
}

func TestWhatNarrows(t *testing.T) {
	store := withAll(1)
	table := func(edit func(*catalog.Collection)) catalog.Record {
		c := *store.Collections()[0]
		c.Version++
		edit(&c)
		return catalog.Collections.Put(&c)
	}
	for name, x := range map[string]struct {
		catalog.Record
		want bool
	}{
		"a new role":        {catalog.Users.Put(&catalog.User{Name: "x"}), false},
		"a comment":         {table(func(c *catalog.Collection) { c.Comment = "x" }), false},
		"a node":            {catalog.Nodes.Put(&catalog.Node{Name: "x"}), false},
		"a dropped role":    {catalog.Users.Drop("r0"), true},
		"an altered role":   {catalog.Users.Put(&catalog.User{Name: "r0", NoLogin: true}), true},
		"a first ACL":       {catalog.ACLs.Put(&catalog.ACL{Object: catalog.Database}), true},
		"another owner":     {table(func(c *catalog.Collection) { c.Owner = "x" }), true},
		"a policy":          {table(func(c *catalog.Collection) { c.Policies = []catalog.Policy{{Restrictive: true}} }), true},
		"a dropped trigger": {table(func(c *catalog.Collection) { c.Triggers = nil }), true},
		"a membership":      {catalog.Memberships.Put(&catalog.Membership{Member: catalog.FirstID, Role: catalog.Checkpoint}), true},
		"another schema":    {table(func(c *catalog.Collection) { c.Schema = "x" }), true},
		"another view":      {table(func(c *catalog.Collection) { c.View = &catalog.View{} }), true},
		"some other thing":  {catalog.Record{Kind: "unheard of", Key: "x", Value: new(int)}, true},
	} {
		if got := Narrows(store, catalog.Edit(store).Put(x.Record).Snapshot(2)); got != x.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestALeaseCountsFromTheQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, asked := NewLease(3*time.Second), time.Now()
		if !errors.Is(l.Check(), error(ErrLeaseOver)) || (*Lease)(nil).Check() != nil {
			t.Error("a new lease is valid, or a nil lease is not")
		}
		time.Sleep(2 * time.Second)
		if l.Renew(asked); l.Check() != nil {
			t.Error("the lease is not valid after a renewal")
		}
		if time.Sleep(time.Second); l.Check() == nil {
			t.Error("the lease is still valid after its duration")
		}
	})
}

func TestANewRoleLeavesTheOtherRolesAlone(t *testing.T) {
	rs, store := NewRegistries(), withAll(2)
	name := store.Users()[0].Name
	before := rs.For(store).Role(name)
	store = catalog.Edit(store).PutUser(&catalog.User{ID: catalog.FirstID + 1000, Name: "newcomer"}).Snapshot(store.Version + 1)
	if after := rs.For(store); after.Role(name) != before || after.Role("newcomer") == nil {
		t.Error("CREATE ROLE builds all roles again, or misses the new one")
	}
	if found := rs.Repair(func() *catalog.Snapshot { return store }); found != nil {
		t.Errorf("the result differs from a full load: %v", found)
	}
}

func TestTheFirstUserOwnsTheDatabaseAtOnce(t *testing.T) {
	rs := NewRegistries()
	store := catalog.Edit(nil).PutUser(&catalog.User{ID: catalog.FirstUser, Name: "first"}).Snapshot(1)
	if !rs.For(store).Role("first").Inherits(catalog.DatabaseOwner) {
		t.Error("the first user is not a member of pg_database_owner")
	}
}
