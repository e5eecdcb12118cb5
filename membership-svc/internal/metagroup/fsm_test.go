package metagroup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	hraft "github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
)

func mustOpen(t interface {
	Helper()
	Fatal(...any)
	Fatalf(string, ...any)
}, dir string) *FSM {
	t.Helper()
	f, err := Open(dir, func(err error) { t.Fatalf("fatal: %v", err) })
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func bytesOf(t interface {
	Helper()
	Fatal(...any)
}, s *State) []byte {
	t.Helper()
	b, err := s.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func logOf(t interface {
	Helper()
	Fatal(...any)
}, index uint64, e *Entry) *hraft.Log {
	t.Helper()
	data, err := e.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &hraft.Log{Index: index, Term: 1 + index/10, Type: hraft.LogCommand, Data: data}
}

func collection(id catalog.ID, version uint32) *catalog.Collection {
	return &catalog.Collection{
		ID: id, Version: version, Schema: "public", Name: fmt.Sprint("t", id), Engine: catalog.Document,
		Columns:    []catalog.Column{{ID: 1, Name: "a", Type: value.Of(value.Int4), State: catalog.Public}},
		NextColumn: 2, PrimaryKey: []uint32{1}, PrimaryKeyID: id + 1,
	}
}

// drawEntry generates a random entry for state s. Some entries deliberately conflict with it.
func drawEntry(rt *rapid.T, s *State) *Entry {
	e := &Entry{Expect: s.Revision, Time: rapid.Int64Range(0, 1<<50).Draw(rt, "time")}
	if rapid.IntRange(0, 9).Draw(rt, "conflict") == 0 {
		e.Expect += rapid.Uint64Range(1, 3).Draw(rt, "off")
	}
	if rapid.Bool().Draw(rt, "bound") {
		e.Bound = rapid.Uint64Range(0, 1000).Draw(rt, "to")
	}
	for range rapid.IntRange(0, 4).Draw(rt, "records") {
		id := catalog.ID(16384 + 10*rapid.IntRange(0, 5).Draw(rt, "id"))
		name := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "name")
		var r Record
		switch rapid.IntRange(0, 12).Draw(rt, "what") {
		case 0, 1:
			version := uint32(1)
			if c := s.Catalog.Collection(id); c != nil {
				version = c.Version + 1
			}
			c := collection(id, version)
			c.Life = rapid.SampledFrom([]catalog.Life{catalog.InUse, catalog.Dropping}).Draw(rt, "life")
			r = catalog.Collections.Put(c)
		case 2:
			r = catalog.Collections.Drop(id.Key())
		case 3:
			r = catalog.Users.Put(&catalog.User{ID: id, Name: name})
		case 4:
			r = catalog.Users.Drop(name)
		case 5:
			r = catalog.Settings.Put(&catalog.Setting{Name: name, Value: fmt.Sprint(id)})
		case 6:
			r = catalog.ShardMap.Put(new(catalog.EvenShards(rapid.IntRange(1, 5).Draw(rt, "shards"), name)))
		case 7:
			r = catalog.Nodes.Put(&catalog.Node{Name: name, Role: catalog.RoleStorage, Epoch: uint64(id)})
		case 8:
			r = Jobs.Put(&Job{ID: uint64(id), Collection: id, Step: 1, Before: collection(id, 1)})
		case 9:
			r = EndJob(uint64(id))
		case 10:
			r = IDs.Put(&Counters{NextID: id, NextJob: uint64(id)})
		case 11:
			r = catalog.Nodes.Drop(name)
		case 12: // a kind from a newer release
			r = Record{Kind: "unheard of", Key: name, Value: json.RawMessage(fmt.Sprint(id))}
		}
		e.Records = append(e.Records, r)
	}
	return e
}

// The state depends only on the entries, regardless of batching, restarts and redelivery.
func TestReplicasAgree(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir, err := os.MkdirTemp(t.TempDir(), "fsm")
		if err != nil {
			rt.Fatal(err)
		}
		f := mustOpen(rt, dir)
		defer func() { f.Close() }()
		want := emptyState()
		var logs []*hraft.Log
		for i := range rapid.IntRange(1, 12).Draw(rt, "entries") {
			e := drawEntry(rt, want)
			if next, err := want.withEntry(e); err == nil {
				want = next
			}
			logs = append(logs, logOf(rt, uint64(i+1), e))
		}
		for done := 0; done < len(logs); {
			from := rapid.IntRange(0, done).Draw(rt, "from")
			to := rapid.IntRange(done+1, len(logs)).Draw(rt, "to")
			for i, a := range f.ApplyBatch(logs[from:to]) {
				if err, ok := a.(error); ok && !errors.Is(err, error(ErrConflict)) {
					rt.Fatalf("entry %d: %v", from+i+1, err)
				}
			}
			done = to
			if rapid.Bool().Draw(rt, "restart") {
				if err := f.Close(); err != nil {
					rt.Fatal(err)
				}
				f = mustOpen(rt, dir)
			}
		}
		if got := bytesOf(rt, f.State()); !bytes.Equal(got, bytesOf(rt, want)) {
			rt.Fatalf("got  %s\nwant %s", got, bytesOf(rt, want))
		}
		index, term, err := f.Persisted(t.Context())
		if last := logs[len(logs)-1]; err != nil || index != last.Index || term != last.Term {
			rt.Fatalf("persisted %d, %d, %v; want %d, %d", index, term, err, last.Index, last.Term)
		}

		// Another replica receives the same state as a Raft snapshot.
		if err := f.Verify(); err != nil {
			rt.Fatal(err)
		}
		image, err := f.Stream(t.Context(), index)
		if err != nil || image.Index != index || image.Term != term {
			rt.Fatalf("streamed %+v, %v", image, err)
		}
		if _, err := f.Stream(t.Context(), index+1); !errors.Is(err, dberr.NoLeader) {
			rt.Fatalf("a state to come: got %v", err)
		}
		odir, err := os.MkdirTemp(t.TempDir(), "other")
		if err != nil {
			rt.Fatal(err)
		}
		other := mustOpen(rt, odir)
		other.ApplyBatch([]*hraft.Log{logOf(rt, 1, &Entry{Records: []Record{catalog.Nodes.Put(&catalog.Node{Name: "stale"})}})})
		if err := other.Restore(image.Data); err != nil {
			rt.Fatal(err)
		}
		if err := other.Close(); err != nil {
			rt.Fatal(err)
		}
		other = mustOpen(rt, odir)
		defer other.Close()
		if got := bytesOf(rt, other.State()); !bytes.Equal(got, bytesOf(rt, want)) {
			rt.Fatalf("restored %s\nwant %s", got, bytesOf(rt, want))
		}
	})
}

// A record of every kind passes unchanged through the log, the file and a Raft snapshot.
func TestEveryKindIsKept(t *testing.T) {
	samples := []Record{ // in the order in which changes returns them
		catalog.ACLs.Put(&catalog.ACL{Object: catalog.Database}),
		catalog.APIKeys.Put(&catalog.APIKey{Name: "ci", Role: 10, SCRAM: "v"}),
		catalog.ChangeLogs.Put(&catalog.ChangeLog{ID: 16396, Table: 16384, Markers: []catalog.Marker{{Kind: catalog.StartMarker}}, Layouts: []*catalog.Collection{collection(0, 0)}}),
		catalog.Streams.Put(&catalog.Stream{ID: 16395, Name: "s", Tables: []catalog.StreamTable{{Table: 16384}}}),
		catalog.Collections.Put(collection(16384, 2)),
		catalog.Groups.Put(&catalog.Group{ID: 16397, Name: "g", Source: 16384, Partitions: 1}),
		catalog.DefaultACLs.Put(&catalog.DefaultACL{Role: 10, Kind: catalog.TableObject}),
		catalog.Denials.Put(&catalog.Denial{Denied: catalog.Denied{APIKey: "ci"}, By: "nodedb"}),
		catalog.Drafts.Put(&catalog.Draft{ID: catalog.DraftID{1}, Savepoints: []int{2}}),
		catalog.Extensions.Put(&catalog.Extension{ID: 16386, Name: "pgcrypto", Schema: "s"}),
		catalog.RecordLocks.Put(&catalog.RecordLock{Draft: catalog.DraftID{1}, Before: []catalog.Before{{Change: 1, Record: catalog.Collections.Put(collection(16384, 1))}}}),
		catalog.LoginRules.Put(&catalog.RuleList{Version: 1, Rules: []catalog.LoginRule{{Number: 1, Methods: catalog.ByKey}}}),
		catalog.Memberships.Put(&catalog.Membership{Member: 10, Role: 11}),
		catalog.Nodes.Put(&catalog.Node{Name: "n1", Role: catalog.RoleAll}),
		catalog.Previous.Put(collection(16384, 1)),
		catalog.Routines.Put(&catalog.Routine{ID: catalog.RoutineID(16393), Name: "f", Kind: catalog.Function}),
		catalog.Schedules.Put(&catalog.Schedule{ID: 16420, Name: "nightly"}),
		catalog.Schemas.Put(&catalog.Schema{ID: 16385, Name: "s"}),
		catalog.Settings.Put(&catalog.Setting{Name: "a", Value: "b"}),
		catalog.ShardMap.Put(new(catalog.EvenShards(2, "n1"))),
		catalog.Types.Put(&catalog.Type{ID: catalog.TypeID(16390), Name: "mood", Form: catalog.Enum}),
		{Kind: "unheard of", Key: "k", Value: json.RawMessage(`{"of":"a newer version"}`)},
		catalog.Users.Put(&catalog.User{ID: 10, Name: "nodedb"}),
		AuditEntries.Put(&audit.Entry{Number: 1, Text: "{}"}),
		AuditExtents.Put(&AuditExtent{First: 1, Last: 1}),
		Quarantine.Put(&rpcclient.Quarantined{Number: 1, Value: json.RawMessage("{}")}),
		IDs.Put(&Counters{NextID: 20000, NextJob: 9}),
		Identity.Put(&Cluster{ID: "c"}),
		Jobs.Put(&Job{ID: 7, Step: 1}),
	}
	for _, name := range append(catalog.KindNames(), slices.Collect(maps.Keys(own))...) {
		if !slices.ContainsFunc(samples, func(r Record) bool { return r.Kind == name }) {
			t.Errorf("kind %q has no sample here", name)
		}
	}
	dir, odir := t.TempDir(), t.TempDir()
	f, other := mustOpen(t, dir), mustOpen(t, odir)
	if a := f.ApplyBatch([]*hraft.Log{logOf(t, 1, &Entry{Records: samples})}); a[0] != any(f.State()) {
		t.Fatal(a)
	}
	image, err := f.Stream(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := other.Restore(image.Data); err != nil {
		t.Fatal(err)
	}
	for what, x := range map[string]struct {
		f   *FSM
		dir string
	}{"file": {f, dir}, "image": {other, odir}} {
		if err := x.f.Close(); err != nil {
			t.Fatal(err)
		}
		again := mustOpen(t, x.dir)
		defer again.Close()
		if got := diffStates(nil, again.State()); !reflect.DeepEqual(got, samples) {
			t.Errorf("%s: got  %+v\nwant %+v", what, got, samples)
		}
	}
}

func TestAnEntryOverAnotherStateDoesNothing(t *testing.T) {
	f := mustOpen(t, t.TempDir())
	defer f.Close()
	put := func(name string) *Entry {
		return &Entry{Records: []Record{catalog.Nodes.Put(&catalog.Node{Name: name})}}
	}
	answers := f.ApplyBatch([]*hraft.Log{logOf(t, 1, put("a")), logOf(t, 2, put("b"))})
	if _, ok := answers[0].(*State); !ok {
		t.Fatalf("first entry: got %v", answers[0])
	}
	if answers[1] != error(ErrConflict) {
		t.Errorf("second entry: got %v, want a conflict", answers[1])
	}
	if s := f.State(); s.Catalog.Node("a") == nil || s.Catalog.Node("b") != nil {
		t.Errorf("got nodes %v", s.Catalog.Nodes())
	}
}

func TestOnlyWhatServicesSeeRaisesTheCatalogsVersion(t *testing.T) {
	s := emptyState()
	for _, c := range []struct {
		r    Record
		want uint64
	}{
		{catalog.Nodes.Put(&catalog.Node{Name: "n1"}), 1},
		{catalog.Collections.Put(collection(16384, 1)), 2},
		{Jobs.Put(&Job{ID: 1}), 2},
		{catalog.Settings.Put(&catalog.Setting{Name: "a", Value: "b"}), 3},
	} {
		next, err := s.withEntry(&Entry{Expect: s.Revision, Records: []Record{c.r}})
		if err != nil {
			t.Fatal(err)
		}
		if next.Catalog.Version != c.want || next.Revision != s.Revision+1 {
			t.Errorf("%+v: got version %d, want %d", c.r, next.Catalog.Version, c.want)
		}
		s = next
	}
}

func TestAnUnreadableEntryStopsTheReplica(t *testing.T) {
	var fatal error
	f, err := Open(t.TempDir(), func(err error) { fatal = err })
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	good := logOf(t, 1, &Entry{Records: []Record{catalog.Nodes.Put(&catalog.Node{Name: "a"})}})
	newer := &hraft.Log{Index: 2, Term: 1, Type: hraft.LogCommand, Data: []byte(`{"format":3}`)}
	f.ApplyBatch([]*hraft.Log{good, newer})
	if !errors.Is(fatal, dberr.FeatureNotSupported) {
		t.Errorf("got %v, want an error about a newer format", fatal)
	}
	if index, _, _ := f.Persisted(t.Context()); index != 0 || f.State().Catalog.Node("a") != nil {
		t.Error("half of a batch was applied")
	}
	if a := f.ApplyBatch([]*hraft.Log{good}); a[0] == nil || f.State().Catalog.Node("a") != nil {
		t.Error("entries are applied after a failure")
	}
}

func TestAFileThatCannotBeWrittenStopsTheReplica(t *testing.T) {
	var fatal error
	f, err := Open(t.TempDir(), func(err error) { fatal = err })
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	f.ApplyBatch([]*hraft.Log{logOf(t, 1, &Entry{Records: []Record{catalog.Nodes.Put(&catalog.Node{Name: "a"})}})})
	if !errors.Is(fatal, dberr.IOError) || f.State().Catalog.Node("a") != nil {
		t.Errorf("got %v, want an IOError and the state as it was", fatal)
	}
}

// Corruption is either detected when the file is opened or affects only unused bytes. It never
// changes the data that is read.
func TestDamageIsFound(t *testing.T) {
	length.Long(t)
	dir := t.TempDir()
	f := mustOpen(t, dir)
	want := [][]byte{bytesOf(t, f.State())} // the encoded state at each log index
	for i := range 20 {
		e := &Entry{Expect: f.State().Revision, Bound: uint64(i), Records: []Record{
			catalog.Collections.Put(collection(catalog.ID(16384+10*i), 1)), catalog.Nodes.Put(&catalog.Node{Name: "n1"}),
			IDs.Put(&Counters{NextID: 20000, NextJob: 7}), catalog.ShardMap.Put(new(catalog.EvenShards(8, "n1"))),
		}}
		if a := f.ApplyBatch([]*hraft.Log{logOf(t, uint64(i+1), e)}); a[0].(*State) == nil {
			t.Fatal(a)
		}
		want = append(want, bytesOf(t, f.State()))
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	sound, err := os.ReadFile(filepath.Join(dir, FileName))
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(1, 2))
	try := func(what string, content []byte) (found bool) {
		t.Helper()
		// Use a separate directory, because bbolt may reject a file without unlocking it.
		dir, err := os.MkdirTemp(t.TempDir(), "damaged")
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, FileName), content, 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := Open(dir, func(error) {})
		if err != nil {
			if c := dberr.CodeOf(err); c != dberr.DataCorrupted && c != dberr.FeatureNotSupported {
				t.Errorf("%s: got %v", what, err)
			}
			return true
		}
		defer f.Close()
		// A corrupt meta page loses the last batch. The reported position reflects that, so Raft
		// replays the batch.
		index, _, err := f.Persisted(t.Context())
		if got := bytesOf(t, f.State()); err != nil || index < 19 || !bytes.Equal(got, want[index]) {
			t.Errorf("%s: index %d, %v, and a state that never was", what, index, err)
		}
		return false
	}
	found := 0
	const flips = 1500
	for range flips {
		at := rng.IntN(len(sound))
		content := bytes.Clone(sound)
		content[at] ^= 1 << rng.IntN(8)
		if try(fmt.Sprintf("bit of byte %d flipped", at), content) {
			found++
		}
	}
	if found == 0 {
		t.Errorf("none of %d flips was found", flips)
	}
	for _, n := range []int{1, 100, 4096, 5000, len(sound) / 2, len(sound) - 4096} {
		try(fmt.Sprintf("cut to %d bytes", n), sound[:n])
	}
}

func TestVerifyFindsADifference(t *testing.T) {
	f := mustOpen(t, t.TempDir())
	defer f.Close()
	f.ApplyBatch([]*hraft.Log{logOf(t, 1, &Entry{Records: []Record{catalog.Nodes.Put(&catalog.Node{Name: "a"})}})})
	if err := f.Verify(); err != nil {
		t.Fatal(err)
	}
	other := *f.State()
	other.Catalog = catalog.Edit(other.Catalog).PutNode(&catalog.Node{Name: "b"}).Snapshot(other.Catalog.Version)
	f.publishState(&other)
	if err := f.Verify(); !errors.Is(err, dberr.DataCorrupted) {
		t.Errorf("another node: got %v", err)
	}
	other = *f.State()
	other.Revision++
	f.publishState(&other)
	if err := f.Verify(); !errors.Is(err, dberr.DataCorrupted) {
		t.Errorf("another revision: got %v", err)
	}
}

func TestRecordsCannotSwapPlaces(t *testing.T) {
	v := sealValue(recordBucket, []byte("a"), []byte("{}"))
	if _, err := unsealValue(recordBucket, []byte("a"), v); err != nil {
		t.Error(err)
	}
	if _, err := unsealValue(recordBucket, []byte("b"), v); err == nil {
		t.Error("a record is accepted under another key")
	}
	if _, err := unsealValue(metaBucket, []byte("a"), v); err == nil {
		t.Error("a record is accepted in another bucket")
	}
}

func FuzzDecodeEntry(f *testing.F) {
	for _, e := range []*Entry{
		{Bound: 1},
		{Expect: 1, Records: []Record{catalog.Collections.Put(collection(16384, 1)), EndJob(4), catalog.ShardMap.Put(new(catalog.EvenShards(2, "n1")))}},
		{Records: []Record{Jobs.Put(&Job{ID: 1, Before: collection(16384, 1), Change: catalog.Change{DropIndexes: &catalog.DropIndexes{}}})}},
	} {
		b, err := e.Append(nil)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Add([]byte(`{"format":1,"records":[{}]}`))
	f.Add([]byte(`{"format":1,"records":[{"node":{"name":"a"}},{"drop_user":"b"}]}`))
	f.Add([]byte(`{"format":2,"records":[{"kind":"unheard of","key":"a","value":[1, 2]}]}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := DecodeEntry(b)
		if err != nil {
			if c := dberr.CodeOf(err); c != dberr.DataCorrupted && c != dberr.FeatureNotSupported {
				t.Fatalf("got %v", err)
			}
			return
		}
		e.Expect = 0
		s, err := emptyState().withEntry(e)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Append(nil); err != nil {
			t.Fatal(err)
		}
	})
}
