package metagroup

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	hraft "github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"nodedb.internal/services/schema/catalog"
)

// testdata/format1 holds one state in format 1, in three forms: a log of entries, the resulting
// file, and a Raft snapshot.
func TestTheFirstFormatIsRead(t *testing.T) {
	released := func(name string) []byte {
		t.Helper()
		b, err := os.ReadFile(filepath.Join("testdata", "format1", name))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	second := collection(16384, 2)
	second.Comment = "Grüße"
	check := func(t *testing.T, f *FSM) {
		t.Helper()
		s := f.State()
		if s.Revision != 4 || s.Bound != 8192 || s.Catalog.Version != 4 || s.Catalog.Schema != 4 || s.Counters != (Counters{NextID: 16400, NextJob: 9}) {
			t.Errorf("got revision %d, bound %d, version %d and %d, %+v", s.Revision, s.Bound, s.Catalog.Version, s.Catalog.Schema, s.Counters)
		}
		job := &Job{
			ID: 7, Collection: 16384, Step: 1, Before: collection(16384, 1),
			Change: catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{5}}},
		}
		for _, x := range []struct{ got, want any }{
			{s.Catalog.AllCollections(), []*catalog.Collection{second}},
			{s.Catalog.Previous(16384), collection(16384, 1)},
			{s.Catalog.Users(), []*catalog.User{{ID: 10, Name: "nodedb", Superuser: true, SCRAM: "s"}}},
			{s.Catalog.Settings(), map[string]string{"gc_window": "1h"}},
			{s.Catalog.Shards(), catalog.EvenShards(2, "n1")},
			{s.Catalog.Nodes(), []*catalog.Node{{Name: "n1", Role: catalog.RoleAll, Epoch: 3}}},
			{s.JobList(), []*Job{job}},
			{s.Cluster, &Cluster{ID: "c", Created: 7, Shards: 2, Tokens: []Token{{Hash: []byte{1, 2}, Created: 3, Expires: 4}}}},
		} {
			if !reflect.DeepEqual(x.got, x.want) {
				t.Errorf("got  %+v\nwant %+v", x.got, x.want)
			}
		}
		if err := f.Verify(); err != nil {
			t.Error(err)
		}
	}
	again := func(t *testing.T, dir string, f *FSM) {
		t.Helper()
		check(t, f)
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		f = mustOpen(t, dir)
		defer f.Close()
		check(t, f)
	}

	t.Run("log", func(t *testing.T) {
		dir := t.TempDir()
		f := mustOpen(t, dir)
		for i, line := range bytes.Split(bytes.TrimSpace(released("entries.jsonl")), []byte("\n")) {
			if a := f.ApplyBatch([]*hraft.Log{{Index: uint64(i + 1), Term: 1, Type: hraft.LogCommand, Data: line}}); reflect.TypeOf(a[0]) != reflect.TypeFor[*State]() {
				t.Fatalf("entry %d: got %v", i+1, a[0])
			}
		}
		again(t, dir, f)
	})
	t.Run("file", func(t *testing.T) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, FileName), released(FileName), 0o600); err != nil {
			t.Fatal(err)
		}
		f := mustOpen(t, dir)
		if index, term, err := f.Persisted(t.Context()); index != 5 || term != 1 || err != nil {
			t.Errorf("got entry %d of term %d, %v", index, term, err)
		}
		again(t, dir, f)
	})
	t.Run("image", func(t *testing.T) {
		dir := t.TempDir()
		f := mustOpen(t, dir)
		if err := f.Restore(bytes.NewReader(released("image.json"))); err != nil {
			t.Fatal(err)
		}
		again(t, dir, f)
	})
}

// A release that knows only format 1 reports corruption if one of its buckets is missing. Otherwise
// it reads the counters, and reports that their format is too new.
func TestTheFirstFormatsReadersAreToldOfANewerFile(t *testing.T) {
	for _, from := range []string{"a new file", "a file of the first format"} {
		dir := t.TempDir()
		if from != "a new file" {
			old, err := os.ReadFile(filepath.Join("testdata", "format1", FileName))
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(dir, FileName), old, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		f := mustOpen(t, dir)
		err := f.store.db.View(func(tx *bbolt.Tx) error {
			for _, name := range []string{"meta", "collections", "previous", "users", "settings", "shards", "nodes", "jobs"} {
				if tx.Bucket([]byte(name)) == nil {
					t.Errorf("%s: there is no bucket %s", from, name)
				}
			}
			v := tx.Bucket([]byte("meta")).Get([]byte("counters"))
			if len(v) < 5 || binary.LittleEndian.Uint32(v) != computeChecksum([]byte("meta"), []byte("counters"), v[4:]) || v[4] <= 1 {
				t.Errorf("%s: the counters are %x, want a valid record of a newer format", from, v)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	}
}
