package recovery

import (
	"errors"
	"strings"
	"testing"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

func sound() (*metagroup.State, *catalog.Collection) {
	c := &catalog.Collection{
		ID: 16384, Version: 3, Schema: "public", Name: "t", Owner: "nodedb", Engine: catalog.Document,
		Columns:    []catalog.Column{{ID: 1, Name: "a", Type: value.Of(value.Int4)}},
		NextColumn: 2, PrimaryKey: []uint32{1}, PrimaryKeyID: 16385,
		Indexes: []catalog.Index{{ID: 16386, Name: "i", Parts: []catalog.IndexPart{{Column: 1}}}},
	}
	q := &catalog.Collection{ID: 16390, Version: 1, Schema: "public", Name: "q", Owner: "nodedb", Engine: catalog.Sequence, HiddenKey: true}
	s := &metagroup.State{
		Catalog: catalog.Edit(nil).PutCollection(c).PutCollection(q).PutUser(&catalog.User{ID: 10, Name: "nodedb"}).
			SetShards(catalog.EvenShards(2, "n1")).PutNode(&catalog.Node{Name: "n1"}).Snapshot(1),
		Kept:     new(catalog.Snapshot),
		Counters: metagroup.Counters{NextID: 16400, NextJob: 5},
		Jobs:     map[uint64]*metagroup.Job{1: {ID: 1, Collection: 16384}},
	}
	return s, c
}

func TestASoundCatalogHasNoFindings(t *testing.T) {
	s, _ := sound()
	if r := Check(s); len(r.Fatal)+len(r.Dangling) != 0 || r.Err() != nil {
		t.Errorf("got %+v", r)
	}
}

func TestContradictionsAreFound(t *testing.T) {
	for _, x := range []struct {
		name  string
		spoil func(s *metagroup.State, c *catalog.Collection)
		fatal bool
		want  string
	}{
		{"an ID to come", func(s *metagroup.State, _ *catalog.Collection) { s.Counters.NextID = 16384 }, true, "was never allocated"},
		{"two of one ID", func(s *metagroup.State, c *catalog.Collection) { c.PrimaryKeyID = c.ID }, true, "same ID"},
		{"a key over nothing", func(_ *metagroup.State, c *catalog.Collection) { c.PrimaryKey = []uint32{7} }, true, "key names column 7"},
		{"no key", func(_ *metagroup.State, c *catalog.Collection) { c.PrimaryKey = nil }, true, "has no key"},
		{"an index over nothing", func(_ *metagroup.State, c *catalog.Collection) { c.Indexes[0].Parts[0].Column = 7 }, true, "index \"i\" names column 7"},
		{"a column ID to come", func(_ *metagroup.State, c *catalog.Collection) { c.NextColumn = 1 }, true, "duplicate or unallocated"},
		{"a partition outside of the key", func(_ *metagroup.State, c *catalog.Collection) { c.PartitionBy = []uint32{9} }, true, "not in its key"},
		{"a younger predecessor", func(s *metagroup.State, c *catalog.Collection) {
			old := *c
			old.Version = 9
			s.Catalog = catalog.Edit(s.Catalog).Put(catalog.Previous.Put(&old)).Snapshot(2)
		}, true, "version 3 after version 9"},
		{"a job to come", func(s *metagroup.State, _ *catalog.Collection) { s.Counters.NextJob = 1 }, true, "was never allocated"},
		{"a node that nobody knows", func(s *metagroup.State, _ *catalog.Collection) {
			s.Catalog = catalog.Edit(s.Catalog).DropNode("n1").Snapshot(2)
		}, false, "not registered"},
		{"an owner that nobody knows", func(s *metagroup.State, c *catalog.Collection) { c.Owner = "x" }, false, "which does not exist"},
		{"a policy for nobody", func(_ *metagroup.State, c *catalog.Collection) {
			c.Policies = []catalog.Policy{{Name: "p", Roles: []catalog.ID{16399}}}
		}, false, "role 16399 does not exist"},
		{"a schedule of nobody", func(s *metagroup.State, _ *catalog.Collection) {
			s.Catalog = catalog.Edit(s.Catalog).Put(catalog.Schedules.Put(&catalog.Schedule{ID: 16398, Name: "j", Owner: "x"})).Snapshot(2)
		}, false, `schedule "j" (16398) belongs to "x"`},
		{"a stream of nothing", func(s *metagroup.State, _ *catalog.Collection) {
			stream := &catalog.Stream{ID: 16398, Name: "s", Tables: []catalog.StreamTable{{Table: 16399}}}
			s.Catalog = catalog.Edit(s.Catalog).Put(catalog.Streams.Put(stream)).Snapshot(2)
		}, false, "neither the table nor its change log exists"},
		{"changes that are needed but not logged", func(_ *metagroup.State, c *catalog.Collection) { c.Changes = true }, false, "are not captured"},
		{"a log without a record", func(_ *metagroup.State, c *catalog.Collection) { c.Log = 16397 }, false, "change log 16397 does not exist"},
		{"a job over nothing", func(s *metagroup.State, _ *catalog.Collection) { s.Jobs[1].Collection = 99 }, false, "which no longer exists"},
	} {
		t.Run(x.name, func(t *testing.T) {
			s, c := sound()
			x.spoil(s, c)
			r := Check(s)
			found := strings.Join(append(append([]string{}, r.Fatal...), r.Dangling...), "\n")
			if !strings.Contains(found, x.want) || (len(r.Fatal) > 0) != x.fatal {
				t.Errorf("got %+v, want %q", r, x.want)
			}
			if err := r.Err(); x.fatal != errors.Is(err, dberr.DataCorrupted) {
				t.Errorf("got error %v", err)
			}
		})
	}
}

func TestACatalogAheadOfItsLogIsDamage(t *testing.T) {
	for _, x := range []struct {
		applied, last uint64
		sound         bool
	}{{0, 0, true}, {5, 0, true}, {5, 5, true}, {5, 9, true}, {6, 5, false}} {
		if err := Position(x.applied, x.last); (err == nil) != x.sound || err != nil && !errors.Is(err, dberr.DataCorrupted) {
			t.Errorf("applied %d, log to %d: got %v", x.applied, x.last, err)
		}
	}
}
