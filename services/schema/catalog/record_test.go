package catalog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// samples holds one record of each kind.
var samples = map[string]Record{
	"collection":    Collections.Put(descriptor(16384, 2, "a")),
	"previous":      Previous.Put(descriptor(16384, 1, "a")),
	"user":          Users.Put(&User{ID: 10, Name: "Grüße", Superuser: true, SCRAM: "s"}),
	"setting":       Settings.Put(&Setting{Name: "gc_window", Value: "1h"}),
	"shards":        ShardMap.Put(new(EvenShards(2, "n1"))),
	"node":          Nodes.Put(&Node{Name: "n1", Role: RoleAll, Epoch: 3}),
	"type":          Types.Put(&Type{ID: TypeID(16390), Name: "mood", Form: Enum, Labels: NewLabels([]string{"sad", "ok"})}),
	"routine":       Routines.Put(&Routine{ID: RoutineID(16393), Name: "f", Kind: Function, Params: []Param{{Name: "a", Mode: In}}}),
	"schema":        Schemas.Put(&Schema{ID: 16391, Name: "pg_temp_1", PID: 1001}),
	"extension":     Extensions.Put(&Extension{ID: 16392, Name: "pgcrypto", Schema: "public"}),
	"schedule":      Schedules.Put(&Schedule{ID: 16420, Version: 1, Name: "nightly", Expression: "@daily", Command: "SELECT 1"}),
	"draft":         Drafts.Put(&Draft{ID: DraftID{1}, Savepoints: []int{2}}),
	"hold":          RecordLocks.Put(&RecordLock{Draft: DraftID{1}, Before: []Before{{1, Collections.Put(descriptor(16384, 1, "a"))}}}),
	"membership":    Memberships.Put(&Membership{Member: 16393, Role: 16394, Grantor: FirstUser, Admin: true}),
	"acl":           ACLs.Put(&ACL{Object: Database, Grants: []Grant{{Grantee: 16393, Grantor: FirstUser, Privileges: CreatePrivilege}}}),
	"default acl":   DefaultACLs.Put(&DefaultACL{Role: FirstUser, Kind: TableObject}),
	"api_key":       APIKeys.Put(&APIKey{Name: "ci", Role: 16393, SCRAM: "s"}),
	"denial":        Denials.Put(&Denial{Denied: Denied{APIKey: "ci"}, By: "nodedb"}),
	"login_rules":   LoginRules.Put(&RuleList{Version: 1, Rules: []LoginRule{{Number: 1, Methods: ByKey}}}),
	"change stream": Streams.Put(&Stream{ID: 16395, Name: "s", Tables: []StreamTable{{Table: 16384}}, Operations: AllEvents}),
	"change log":    ChangeLogs.Put(&ChangeLog{ID: 16396, Table: 16384, Markers: []Marker{{Kind: StartMarker, Collection: 16384}}, Layouts: []*Collection{descriptor(0, 0, "a")}}),
	"consumer":      Groups.Put(&Group{ID: 16397, Name: "g", Source: 16384, Partitions: 2, Start: StartAtEarliest}),
	"unheard of":    {Kind: "unheard of", Key: "k", Value: json.RawMessage(`{"a":[1,2]}`)}, // a kind from a newer release
}

func descriptor(id ID, version uint32, name string) *Collection {
	return &Collection{
		ID: id, Version: version, Schema: "public", Name: name, Owner: "nodedb", Engine: Document,
		Columns:    []Column{{ID: 1, Name: "id", Type: value.Of(value.Int8), NotNull: true, State: Public}, {ID: 2, Name: "name", Type: value.Of(value.Text), State: Public}},
		NextColumn: 3, PrimaryKey: []uint32{1}, PrimaryKeyName: name + "_pkey", PrimaryKeyID: id + 1,
	}
}

// A record of every kind survives a round trip through JSON, a snapshot document and Restore.
func TestEveryKindGoesRound(t *testing.T) {
	all := Edit(nil)
	for name := range kinds {
		if _, ok := samples[name]; !ok {
			t.Errorf("kind %q has no sample here", name)
		}
	}
	for name, r := range samples {
		all.Put(r)
		b, err := json.Marshal(&r)
		if err != nil {
			t.Fatal(err)
		}
		var read Record
		if err := json.Unmarshal(b, &read); err != nil || !reflect.DeepEqual(read, r) {
			t.Errorf("%s: read as %+v, %v", b, read, err)
		}
		if r.Kind != name || r.Key == "" {
			t.Errorf("%s: the sample is %+v", name, r)
		}
	}
	s := all.Snapshot(7)
	doc, err := s.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	sent, err := Decode(doc)
	if err != nil {
		t.Fatal(err)
	}
	restored, err := Restore(7, 7, Changes(nil, s))
	if err != nil {
		t.Fatal(err)
	}
	for what, other := range map[string]*Snapshot{"sent": sent, "restored": restored} {
		records := Changes(nil, other)
		if len(records) != len(samples) || other.Version != 7 || other.Schema != 7 {
			t.Errorf("%s: %d records at version %d, %d", what, len(records), other.Version, other.Schema)
		}
		for _, r := range records {
			if !reflect.DeepEqual(r, samples[r.Kind]) {
				t.Errorf("%s: got %+v, want %+v", what, r, samples[r.Kind])
			}
		}
	}
	for _, r := range samples {
		if r.Kind == "collection" {
			continue // Dropping it also drops its previous version.
		}
		r.Value = nil
		next := Edit(sent).Put(r).Snapshot(8)
		if gone := Changes(sent, next); !reflect.DeepEqual(gone, []Record{r}) {
			t.Errorf("dropped %s: got %+v", r.Kind, gone)
		}
	}
}

func TestTheFirstFormatIsRead(t *testing.T) {
	b, err := os.ReadFile("testdata/format1.json")
	if err != nil {
		t.Fatal(err)
	}
	s, err := Decode(b)
	if err != nil {
		t.Fatal(err)
	}
	if len(Changes(nil, s)) != 6 || s.Version != 4 || s.Schema != 4 || s.Lookup("public", "t16384").Comment != "Grüße" || s.Previous(16384).Version != 1 ||
		s.User("nodedb").ID != 10 || s.Settings()["gc_window"] != "1h" || len(s.Shards()) != 2 || s.Node("n1").Epoch != 3 {
		t.Errorf("got %+v", Changes(nil, s))
	}
}

// A receiver of incremental changes ends up with the same catalog as a receiver of a full snapshot,
// even if versions are skipped.
func TestChangesAddUp(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		var to Sender
		var from Receiver
		s := Edit(nil).Snapshot(1)
		for range rapid.IntRange(1, 10).Draw(rt, "sent") {
			for range rapid.IntRange(1, 3).Draw(rt, "versions") {
				b := Edit(s)
				for range rapid.IntRange(1, 4).Draw(rt, "records") {
					id := ID(rapid.IntRange(1, 3).Draw(rt, "id"))
					name := fmt.Sprint("n", rapid.IntRange(0, 2).Draw(rt, "name"))
					switch rapid.IntRange(0, 6).Draw(rt, "what") {
					case 0, 1:
						c := descriptor(id, 1, fmt.Sprint("t", id))
						if old := s.Collection(id); old != nil {
							c.Version = old.Version + uint32(rapid.IntRange(0, 1).Draw(rt, "newer"))
						}
						c.Life = rapid.SampledFrom([]Life{InUse, Dropping}).Draw(rt, "life")
						b.PutCollection(c)
					case 2:
						if s.Collection(id) != nil {
							b.DropCollection(id)
						}
					case 3:
						b.PutSetting(name, fmt.Sprint(id))
					case 4:
						b.Put(Settings.Drop(name))
					case 5:
						b.SetShards(EvenShards(int(id), name))
					case 6:
						b.Put(Record{Kind: "unheard of", Key: name, Value: json.RawMessage(fmt.Sprint(id))})
					}
				}
				s = b.Snapshot(s.Version + 1)
			}
			doc, err := to.Append(nil, s)
			if err != nil {
				rt.Fatal(err)
			}
			got, err := from.Decode(doc)
			if err != nil {
				rt.Fatal(err)
			}
			want, err := s.Append(nil)
			if err != nil {
				rt.Fatal(err)
			}
			if have, err := got.Append(nil); err != nil || !bytes.Equal(have, want) {
				rt.Fatalf("got  %s, %v\nwant %s", have, err, want)
			}
			if !maps.Equal(got.Settings(), s.Settings()) || !reflect.DeepEqual(got.Shards(), s.Shards()) || got.checkConsistency() != nil {
				rt.Fatal("what follows from the records differs")
			}
		}
	})
}

// Changes that arrive out of order are rejected and have no effect. A new Sender starts with a full
// snapshot.
func TestChangesThatDoNotFollowAreRefused(t *testing.T) {
	var to Sender
	var docs [][]byte
	s := Edit(nil).PutSetting("a", "0").Snapshot(1)
	for i := range 4 {
		doc, err := to.Append(nil, s)
		if err != nil {
			t.Fatal(err)
		}
		docs = append(docs, doc)
		s = Edit(s).PutSetting("a", fmt.Sprint(i+1)).Snapshot(s.Version + 1)
	}
	for _, x := range []struct {
		name  string
		order []int
	}{
		{"the whole is lost", []int{1}},
		{"one is lost", []int{0, 2}},
		{"two change places", []int{0, 2, 1}},
		{"one comes twice", []int{0, 1, 1}},
		{"an old one comes late", []int{0, 1, 2, 1}},
	} {
		t.Run(x.name, func(t *testing.T) {
			var from Receiver
			refused := false
			for _, i := range x.order {
				got, err := from.Decode(docs[i])
				if err != nil {
					refused = refused || errors.Is(err, dberr.ProtocolViolation)
					continue
				}
				if v, _ := got.Setting("a"); v != fmt.Sprint(i) || got.Version != uint64(i+1) {
					t.Errorf("document %d: got %q at version %d", i, v, got.Version)
				}
			}
			if !refused {
				t.Error("nothing was refused")
			}
			again, err := s.Append(nil)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := from.Decode(again); err != nil || got.Version != 5 {
				t.Errorf("the whole again: %v", err)
			}
		})
	}
}

// many returns a catalog of 2,000 tables, and the same catalog after one table has changed.
func many() (before, after *Snapshot) {
	b := Edit(nil).SetShards(EvenShards(8, "n1", "n2", "n3"))
	for i := range ID(2000) {
		b.PutCollection(descriptor(FirstID+2*i, 1, fmt.Sprint("table_", i)))
	}
	before = b.Snapshot(1)
	return before, Edit(before).PutCollection(descriptor(FirstID, 2, "renamed")).Snapshot(2)
}

func TestAChangeSendsWhatChanged(t *testing.T) {
	before, after := many()
	var to Sender
	whole, err := to.Append(nil, before)
	if err != nil {
		t.Fatal(err)
	}
	change, err := to.Append(nil, after)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("of 2,000 tables: all are %d bytes, a change of one %d", len(whole), len(change))
	if len(change) > 2000 {
		t.Errorf("a change of one table has %d bytes", len(change))
	}
	if n := testing.AllocsPerRun(100, func() { after.At(FirstID+2, 1) }); n > 0 {
		t.Errorf("a look at a table allocates %v times", n)
	}
}

func BenchmarkSendChange(b *testing.B) {
	before, after := many()
	b.ReportAllocs()
	for b.Loop() {
		to := Sender{last: before}
		doc, err := to.Append(nil, after)
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(float64(len(doc)), "bytes/change")
	}
}

func BenchmarkReceiveChange(b *testing.B) {
	before, after := many()
	to := Sender{last: before}
	doc, err := to.Append(nil, after)
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		from := Receiver{last: before}
		if _, err := from.Decode(doc); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkCollection(b *testing.B) {
	s, _ := many()
	for b.Loop() {
		s.Collection(FirstID + 2)
	}
}
