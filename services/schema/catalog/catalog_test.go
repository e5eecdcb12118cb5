package catalog_test

import (
	"bytes"
	"errors"
	"testing"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

func table(id catalog.ID, version uint32, name string) *catalog.Collection {
	return &catalog.Collection{
		ID: id, Version: version, Schema: "public", Name: name, Owner: "nodedb", Engine: catalog.Document,
		Columns: []catalog.Column{
			{ID: 1, Name: "a", Type: value.Of(value.Int4), NotNull: true, State: catalog.Public},
			{ID: 2, Name: "b", Type: value.Of(value.Varchar).WithMod(14), State: catalog.Public},
		},
		NextColumn: 3, PrimaryKey: []uint32{1}, PrimaryKeyName: name + "_pkey", PrimaryKeyID: id + 1,
	}
}

func TestEditSharesWhatStays(t *testing.T) {
	a, b := table(16384, 1, "a"), table(16390, 1, "b")
	old := catalog.Build(a, b)
	renamed := table(16384, 2, "c")
	s := catalog.Edit(old).PutCollection(renamed).Snapshot(2)

	if old.Lookup("public", "a") != a || old.Lookup("public", "c") != nil || old.Version != 1 {
		t.Error("the base changed")
	}
	if s.Lookup("public", "a") != nil || s.Lookup("public", "c") != renamed {
		t.Error("the name did not move")
	}
	if s.Previous(16384) != a || s.At(16384, 1) != a || s.At(16384, 2) != renamed || s.At(16384, 3) != nil {
		t.Error("current and previous descriptor are not the two that were put")
	}
	if s.Collection(16390) != b {
		t.Error("an unchanged descriptor is not shared")
	}
	third := table(16384, 3, "c")
	third.Life = catalog.Dropping
	s = catalog.Edit(s).PutCollection(third).Snapshot(3)
	if s.Lookup("public", "c") != nil || s.Collection(16384) != third || len(s.Collections()) != 1 || len(s.AllCollections()) != 2 {
		t.Error("a collection that is being dropped is reached by ID only")
	}
	s = catalog.Edit(s).DropCollection(16384).Snapshot(4)
	if s.Collection(16384) != nil || s.Previous(16384) != nil {
		t.Error("a dropped collection is still there")
	}
}

func TestADroppedNameMayBeTakenBeforeTheDropIsFinished(t *testing.T) {
	gone := table(16384, 2, "t")
	gone.Life = catalog.Dropping
	fresh := table(16400, 1, "t")
	s := catalog.Edit(catalog.Build(gone, fresh)).DropCollection(16384).Snapshot(2)
	if s.Lookup("public", "t") != fresh {
		t.Error("dropping the old collection took the new one's name")
	}
}

func TestSnapshotSurvivesJSON(t *testing.T) {
	s := catalog.Edit(catalog.Build(table(16384, 1, "a"), table(16390, 1, "b"))).
		PutCollection(table(16384, 2, "a")).
		PutUser(&catalog.User{ID: 10, Name: "nodedb", Superuser: true}).
		PutSetting("gc_window", "1h").
		PutNode(&catalog.Node{Name: "n1", Role: catalog.RoleStorage, Control: "n1:7500", Transport: "n1:7501", Epoch: 4, State: catalog.Draining}).
		SetShards(catalog.EvenShards(8, "n1", "n2")).
		Snapshot(77)
	b, err := s.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := catalog.Decode(b)
	if err != nil {
		t.Fatal(err)
	}
	again, err := got.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(b, again) {
		t.Errorf("decoded and encoded again:\n got %s\nwant %s", again, b)
	}
	if got.Version != 77 || got.Previous(16384).Version != 1 || got.User("nodedb") == nil || len(got.Shards()) != 8 ||
		*got.Node("n1") != *s.Node("n1") {
		t.Errorf("lost something: %s", again)
	}
}

func TestDecodeRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		in   string
		code dberr.Code
	}{
		"a newer format":                     {`{"format":3}`, dberr.FeatureNotSupported},
		"no format":                          {`{}`, dberr.DataCorrupted},
		"no JSON":                            {`catalog`, dberr.DataCorrupted},
		"an empty collection":                {`{"format":1,"collections":[null]}`, dberr.DataCorrupted},
		"a collection twice":                 {`{"format":1,"collections":[{"id":1,"name":"a"},{"id":1,"name":"b"}]}`, dberr.DataCorrupted},
		"a name twice":                       {`{"format":1,"collections":[{"id":1,"name":"a"},{"id":2,"name":"a"}]}`, dberr.DataCorrupted},
		"an orphaned predecessor":            {`{"format":1,"previous":[{"id":1}]}`, dberr.DataCorrupted},
		"a shard map with a hole":            {`{"format":1,"shards":[{"id":1,"first":0,"last":1},{"id":2,"first":3,"last":1023}]}`, dberr.DataCorrupted},
		"a shard map with no end":            {`{"format":1,"shards":[{"id":1,"first":0,"last":1}]}`, dberr.DataCorrupted},
		"a shard map with a twin":            {`{"format":1,"shards":[{"id":1,"first":0,"last":1},{"id":1,"first":2,"last":1023}]}`, dberr.DataCorrupted},
		"an empty user":                      {`{"format":1,"users":[null]}`, dberr.DataCorrupted},
		"something of wrong types":           {`{"format":1,"users":7}`, dberr.DataCorrupted},
		"a record without a key":             {`{"format":2,"records":[{"kind":"user","value":{}}]}`, dberr.DataCorrupted},
		"a record of another key":            {`{"format":2,"records":[{"kind":"user","key":"a","value":{"name":"b"}}]}`, dberr.DataCorrupted},
		"a record without a value":           {`{"format":2,"records":[{"kind":"user","key":"a"}]}`, dberr.DataCorrupted},
		"a record twice":                     {`{"format":2,"records":[{"kind":"x","key":"a","value":1},{"kind":"x","key":"a","value":1}]}`, dberr.DataCorrupted},
		"records of a shard map with a hole": {`{"format":2,"records":[{"kind":"shards","key":"map","value":[{"id":1,"first":0,"last":1}]}]}`, dberr.DataCorrupted},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := catalog.Decode([]byte(c.in)); !errors.Is(err, c.code) {
				t.Errorf("got %v, want %v", err, c.code)
			}
		})
	}
}

// The hash determines where rows are stored, so these values must never change.
func TestVShardIsForEver(t *testing.T) {
	for _, c := range []struct {
		id   catalog.ID
		key  string
		want uint16
	}{
		{16384, "", 668}, {16384, "a", 841}, {16385, "a", 176}, {16384, "\x80\x00\x00\x01", 799},
	} {
		if got := catalog.VShard(c.id, []byte(c.key)); got != c.want {
			t.Errorf("VShard(%d, %q) = %d, want %d", c.id, c.key, got, c.want)
		}
	}
}

func TestEvenShardsCoverAll(t *testing.T) {
	for _, n := range []int{1, 3, 4, 8, 1000, 1024} {
		shards := catalog.EvenShards(n, "n1")
		if len(shards) != n {
			t.Fatalf("%d shards: got %d", n, len(shards))
		}
		if err := catalog.CheckShards(shards); err != nil {
			t.Errorf("%d shards: %v", n, err)
		}
		s := catalog.Edit(nil).SetShards(shards).Snapshot(1)
		for v := range uint16(catalog.VShards) {
			if sh := s.ShardOf(v); sh == nil || v < sh.First || v > sh.Last {
				t.Fatalf("%d shards: ShardOf(%d) = %v", n, v, sh)
			}
		}
	}
}

func TestHiddenKeysNameTheirVShard(t *testing.T) {
	c := &catalog.Collection{ID: 16384, HiddenKey: true, PrimaryKey: []uint32{catalog.RowID}}
	if got := c.VShardOf([]value.Value{value.NewInt(value.Int8, 7<<10|513)}); got != 513 {
		t.Errorf("got %d, want 513", got)
	}
}

func FuzzDecode(f *testing.F) {
	b, err := catalog.Build(table(16384, 1, "a")).Append(nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := catalog.Decode(b)
		if err != nil {
			return
		}
		if _, err := s.Append(nil); err != nil {
			t.Fatalf("decoded but cannot be encoded: %v", err)
		}
	})
}
