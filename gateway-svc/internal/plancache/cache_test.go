package plancache

import (
	"fmt"
	"testing"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

func coll(id catalog.ID, version uint32, name string) *catalog.Collection {
	return &catalog.Collection{ID: id, Version: version, Schema: "public", Name: name}
}

func on(tables ...plan.Table) *physical.Prepared { return &physical.Prepared{Tables: tables} }

func TestLeastRecentlyUsedGoes(t *testing.T) {
	c := New(2)
	snap := catalog.Build()
	k := func(i int) Key { return Key{SQL: fmt.Sprint(i)} }
	c.Put(k(1), NewEntry(on(), snap))
	c.Put(k(2), NewEntry(on(), snap))
	c.Get(k(1), snap)
	c.Put(k(3), NewEntry(on(), snap))
	if c.Get(k(2), snap) != nil || c.Get(k(1), snap) == nil || c.Get(k(3), snap) == nil || c.Len() != 2 {
		t.Error("the evicted plan was not the least recently used one")
	}
}

func TestMemoryOfPlansIsLimited(t *testing.T) {
	c, snap := New(100), catalog.Build()
	for i := range 20 {
		c.Put(Key{SQL: fmt.Sprint(i)}, NewEntry(on(), snap).Sized(maxBytes/8-100))
	}
	c.Put(Key{SQL: "too large"}, NewEntry(on(), snap).Sized(maxEntryBytes))
	if c.Len() != 8 || c.Get(Key{SQL: "12"}, snap) == nil {
		t.Errorf("%d plans are cached, want the newest 8 that fit", c.Len())
	}
}

func TestSecondOfferIsKept(t *testing.T) {
	c := New(10)
	snap := catalog.Build()
	k := Key{SQL: "SELECT 1"}
	c.Offer(k, NewEntry(on(), snap))
	if c.Len() != 0 {
		t.Error("the first offer was kept")
	}
	c.Offer(k, NewEntry(on(), snap))
	if c.Get(k, snap) == nil {
		t.Error("the second offer was not kept")
	}
}

// A catalog change invalidates exactly the plans that depend on the changed collection.
func TestChangesInvalidatePrecisely(t *testing.T) {
	const a, b = catalog.FirstID, catalog.FirstID + 1
	old := catalog.Build(coll(a, 1, "a"), coll(b, 1, "b"))
	next := catalog.Edit(old).PutCollection(coll(a, 2, "a")).Snapshot(2)
	c := New(10)
	for name, p := range map[string]*physical.Prepared{
		"a":    on(plan.Table{ID: a, Version: 1}),
		"b":    on(plan.Table{ID: b, Version: 1}),
		"both": on(plan.Table{ID: a, Version: 1}, plan.Table{ID: b, Version: 1}),
		"none": on(),
	} {
		c.Put(Key{SQL: name}, NewEntry(p, old))
	}
	for _, id := range changedCollections(old, next) {
		c.Drop(id)
	}
	for name, want := range map[string]bool{"a": false, "b": true, "both": false, "none": true} {
		if got := c.Get(Key{SQL: name}, next) != nil; got != want {
			t.Errorf("plan on %s: kept %v, want %v", name, got, want)
		}
	}
}

// A stale plan is refused even before it has been evicted, and so is a plan whose names now resolve
// differently.
func TestValid(t *testing.T) {
	const a = catalog.FirstID
	old := catalog.Build(coll(a, 1, "a"))
	p := on(plan.Table{ID: a, Version: 1})
	p.Names = []physical.NameRef{{Schema: "mine", Name: "a"}, {Schema: "public", Name: "a", ID: a}}
	for _, c := range [...]struct {
		name string
		next *catalog.Snapshot
		want bool
	}{
		{"an unrelated change", catalog.Edit(old).PutCollection(coll(a+1, 1, "b")).Snapshot(2), true},
		{"a new version", catalog.Edit(old).PutCollection(coll(a, 2, "a")).Snapshot(2), false},
		{"dropped", catalog.Edit(old).DropCollection(a).Snapshot(2), false},
		{"hidden by another", catalog.Edit(old).PutCollection(&catalog.Collection{
			ID: a + 1, Version: 1, Schema: "mine", Name: "a",
		}).Snapshot(2), false},
	} {
		e := NewEntry(p, old)
		if got := e.Valid(c.next); got != c.want {
			t.Errorf("%s: valid %v, want %v", c.name, got, c.want)
		}
	}
}

func BenchmarkGet(b *testing.B) {
	c := New(1000)
	snap := catalog.Build()
	k := Key{SQL: "SELECT v FROM t WHERE id = $1", SearchPath: `"$user", public`, User: "u", Database: "d"}
	c.Put(k, NewEntry(on(), snap))
	b.ReportAllocs()
	for b.Loop() {
		if c.Get(k, snap) == nil {
			b.Fatal("lost")
		}
	}
}
