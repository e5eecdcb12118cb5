package schema

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// captureFixture is the state of fixture, with helpers that change table t in transactions.
type captureFixture struct {
	t     *testing.T
	s     *metagroup.State
	table catalog.ID // the Object ID of t
}

func newCaptureFixture(t *testing.T) *captureFixture {
	s, c, _ := fixture(t)
	return &captureFixture{t: t, s: s, table: c.ID}
}

func inDraft(id byte, c *catalog.Change) *catalog.Change {
	return &catalog.Change{Drafted: &catalog.Drafted{Draft: catalog.Draft{ID: catalog.DraftID{id}}, Number: 1, Change: c}}
}

func (f *captureFixture) collection() *catalog.Collection { return f.s.Catalog.TableByObject(f.table) }
func (f *captureFixture) log() *catalog.ChangeLog         { return f.s.Catalog.ChangeLogOf(f.table) }

func (f *captureFixture) createStream(name string) *catalog.Change {
	s := &catalog.Stream{Schema: "public", Name: name, Tables: []catalog.StreamTable{{Table: f.table}}, Operations: catalog.AllEvents, Retention: 60}
	return &catalog.Change{Record: new(catalog.Streams.Put(s))}
}

func (f *captureFixture) dropStream(name string) *catalog.Change {
	return &catalog.Change{Record: new(catalog.Streams.Drop(f.s.Catalog.StreamNamed("public", name).ID.Key()))}
}

func (f *captureFixture) truncate() *catalog.Change {
	return &catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: []catalog.ID{f.collection().ID}}}
}

// end ends draft 1, and finishes the cleanup jobs. A timestamp of 0 aborts it.
func (f *captureFixture) end(commit uint64) {
	f.t.Helper()
	records, err := End(f.s, catalog.DraftID{1}, commit, time.Unix(1, 0))
	if err != nil {
		f.t.Fatal(err)
	}
	f.s = f.s.After(records)
	for _, j := range f.s.JobList() {
		for _, step := range sweepSteps(j) {
			f.s = f.s.After(step.Records(f.s, 0))
		}
		f.s = f.s.After([]metagroup.Record{metagroup.EndJob(j.ID)})
	}
}

// commit runs a change in a transaction that commits at the given timestamp.
func (f *captureFixture) commit(at uint64, c *catalog.Change) {
	f.t.Helper()
	f.s = finish(f.t, f.s, inDraft(1, c))
	f.end(at)
}

func (f *captureFixture) trim(upTo uint64) {
	f.s = finish(f.t, f.s, &catalog.Change{TrimChangeLog: &catalog.TrimChangeLog{Table: f.table, UpTo: upTo}})
}

func (f *captureFixture) wantHistory(want string) {
	f.t.Helper()
	var got []string
	for i := 0; f.log() != nil && i < len(f.log().Markers); i++ {
		got = append(got, fmt.Sprintf("%s@%d", f.log().Markers[i].Kind, f.log().Markers[i].At))
	}
	if strings.Join(got, " ") != want {
		f.t.Errorf("got the history %v, want %q", got, want)
	}
}

func TestCaptureLastsWhileARecordNeedsIt(t *testing.T) {
	f := newCaptureFixture(t)
	f.commit(10, f.createStream("a"))
	f.commit(20, f.createStream("b"))
	if a, b := f.s.Catalog.StreamNamed("public", "a"), f.s.Catalog.StreamNamed("public", "b"); a.Start != 10 || b.Start != 20 || b.Tables[0].Start != 20 {
		t.Errorf("the streams do not start at their commits: %+v, %+v", a, b)
	}
	f.commit(30, alter(f.collection(), catalog.Action{SetChanges: new(true)}))
	f.commit(40, f.dropStream("a"))
	f.commit(50, f.dropStream("b"))
	log := f.log().ID
	if f.collection().Log != log {
		t.Error("capture has ended although the table has changes = on")
	}
	f.commit(60, alter(f.collection(), catalog.Action{SetChanges: new(false)}))
	if f.collection().Log != 0 {
		t.Error("capture has outlived its last user")
	}
	f.commit(70, f.createStream("c"))
	if f.wantHistory("start@10 stop@60 start@70"); f.collection().Log != log || f.log().StartedAt() != 70 {
		t.Errorf("capture has not resumed in the same log: %+v", f.log())
	}
}

func TestAnAbortLeavesATableUncaptured(t *testing.T) {
	f := newCaptureFixture(t)
	f.commit(0, f.createStream("a"))
	if f.collection().Log != 0 || f.log() != nil || f.s.Catalog.StreamNamed("public", "a") != nil {
		t.Errorf("got log %d and %+v", f.collection().Log, f.log())
	}
}

// If the second stream could commit while the first one still waits for the minimum schema version, a
// write with the old descriptor could follow its start.
func TestAStreamWaitsForAnotherThatIsTurningCaptureOn(t *testing.T) {
	f := newCaptureFixture(t)
	first, err := Begin(f.s, inDraft(1, f.createStream("a")), time.Unix(1, 0))
	if err != nil || len(first.Jobs) != 1 {
		t.Fatalf("got %+v, %v", first, err)
	}
	f.s = f.s.After(first.Records)
	if steps, _ := Steps(f.s.Jobs[first.Jobs[0]]); len(steps[0].RaiseMinVersion) != 1 || steps[0].RaiseMinVersion[0] != f.table || f.collection().Log == 0 {
		t.Errorf("the version with the log does not become the minimum: %+v", steps)
	}
	if _, err := Begin(f.s, inDraft(2, f.createStream("b")), time.Unix(1, 0)); !errors.As(err, new(*BusyError)) {
		t.Errorf("during the job: got %v", err)
	}
	f.s = f.s.After([]metagroup.Record{metagroup.EndJob(first.Jobs[0])})
	if _, err := Begin(f.s, inDraft(2, f.createStream("b")), time.Unix(1, 0)); !isHeldByFirstDraft(err) {
		t.Errorf("before the commit: got %v", err)
	}
}

func TestTheLastStreamIsNotDroppedConcurrentlyWithANewOne(t *testing.T) {
	f := newCaptureFixture(t)
	f.commit(10, f.createStream("a"))
	drop, create := f.dropStream("a"), f.createStream("b")
	for _, order := range [][2]*catalog.Change{{drop, create}, {create, drop}} {
		s := finish(t, f.s, inDraft(1, order[0]))
		if _, err := Begin(s, inDraft(2, order[1]), time.Unix(1, 0)); !isHeldByFirstDraft(err) {
			t.Errorf("got %v", err)
		}
	}
}

func isHeldByFirstDraft(err error) bool {
	id, held := catalog.HeldBy(err)
	return held && id == catalog.DraftID{1}
}

func TestDDLOnACapturedTableNeedsATransactionOnlyForAMarker(t *testing.T) {
	action := func(a catalog.Action) func(*captureFixture) *catalog.Change {
		return func(f *captureFixture) *catalog.Change { return alter(f.collection(), a) }
	}
	for name, x := range map[string]struct {
		change func(*captureFixture) *catalog.Change
		marker catalog.MarkerKind
	}{
		"a new column":      {action(catalog.Action{AddColumn: new(int4(0, "d"))}), catalog.SchemaMarker},
		"a dropped column":  {action(catalog.Action{DropColumn: 2}), catalog.SchemaMarker},
		"a renamed column":  {action(catalog.Action{RenameColumn: &catalog.Rename{ID: 2, To: "x"}}), catalog.SchemaMarker},
		"a wider type":      {action(catalog.Action{SetType: &catalog.SetType{Column: 3, Type: value.Of(value.Text)}}), catalog.SchemaMarker},
		"a new name":        {action(catalog.Action{RenameTo: "u"}), catalog.SchemaMarker},
		"a dropped key":     {action(catalog.Action{DropPrimaryKey: true}), catalog.RewriteMarker},
		"a truncation":      {(*captureFixture).truncate, catalog.TruncateMarker},
		"a dropped check":   {action(catalog.Action{DropCheck: "t_check"}), ""},
		"a NOT NULL column": {action(catalog.Action{SetNotNull: 2}), ""},
		"a new owner":       {action(catalog.Action{SetOwner: "ada"}), ""},
		"a renamed schema": {func(*captureFixture) *catalog.Change {
			return &catalog.Change{AlterSchema: &catalog.AlterSchema{Name: "public", RenameTo: "other"}}
		}, catalog.SchemaMarker},
		"a drop": {func(f *captureFixture) *catalog.Change {
			return &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{f.table}}}
		}, catalog.DropMarker},
	} {
		t.Run(name, func(t *testing.T) {
			f := newCaptureFixture(t)
			f.commit(10, f.createStream("s"))
			if _, err := Begin(f.s, x.change(f), time.Unix(1, 0)); catalog.NeedsTransaction(err) != (x.marker != "") {
				t.Errorf("outside a transaction: got %v", err)
			}
			f.commit(20, x.change(f))
			if x.marker == "" {
				f.wantHistory("start@10")
				return
			}
			f.wantHistory(fmt.Sprintf("start@10 %s@20", x.marker))
			if c := f.collection(); c != nil && (c.Log != f.log().ID || c.ID != f.log().Last().Collection) {
				t.Errorf("collection %d has log %d, but the log is %+v", c.ID, c.Log, f.log())
			}
			if old := f.log().LayoutAt(f.table, 19); old == nil || old.Name != "t" || len(old.Columns) != 3 || old.Column(2).Name != "b" {
				t.Errorf("the earlier layout is %+v", old)
			}
		})
	}
}

func TestTrimmingDiscardsOnlyHistoryThatNoChangeNeeds(t *testing.T) {
	f := newCaptureFixture(t)
	f.commit(10, f.createStream("s"))
	f.commit(20, alter(f.collection(), catalog.Action{DropColumn: 2}))
	f.commit(30, &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{f.table}}})
	f.trim(19)
	f.wantHistory("start@10 schema@20 drop@30")
	f.trim(25)
	if f.wantHistory("schema@20 drop@30"); f.log().Forgotten != 20 || len(f.log().Layouts) != 1 || f.log().LayoutAt(f.table, 26).Column(2) != nil {
		t.Errorf("got %+v", f.log())
	}
	f.trim(99)
	f.wantHistory("drop@30") // Without the record, a consumer of the stream would silently miss the table's events.
	f.s = finish(t, f.s, f.dropStream("s"))
	f.trim(99)
	f.wantHistory("")
}

// A consumer group of a table that never changes stays just before the start of its stream.
func TestTrimmingAnEarlierCaptureKeepsTheStartOfTheNext(t *testing.T) {
	f := newCaptureFixture(t)
	f.commit(10, f.createStream("s"))
	f.commit(20, f.dropStream("s"))
	f.commit(30, f.createStream("s"))
	f.trim(99)
	if f.wantHistory("start@30"); f.log().Forgotten != 29 {
		t.Errorf("the history is forgotten up to %d, want 29", f.log().Forgotten)
	}
}

func TestTheHistoryOfALogIsLimited(t *testing.T) {
	f := newCaptureFixture(t)
	f.commit(1, f.createStream("s"))
	full := *f.log()
	for at := uint64(2); at <= maxMarkers; at++ {
		full.Markers = append(full.Markers, catalog.Marker{At: at, Kind: catalog.SchemaMarker, Collection: f.table})
	}
	f.s = f.s.After([]metagroup.Record{catalog.ChangeLogs.Put(&full)})
	f.commit(5000, f.truncate())
	if l := f.log(); len(l.Markers) != maxMarkers || l.Forgotten != 2 || l.Last().At != 5000 {
		t.Errorf("got %d markers, of which those up to %d are forgotten", len(l.Markers), l.Forgotten)
	}

	var wide []catalog.Action
	for i := range 600 {
		wide = append(wide, catalog.Action{AddColumn: new(int4(0, fmt.Sprintf("%060d", i)))})
	}
	f.commit(5001, alter(f.collection(), wide...))
	f.commit(5002, alter(f.collection(), catalog.Action{RenameTo: "u"}))
	f.wantHistory("schema@5001 schema@5002") // The newest committed marker is always kept.
}

func TestOnlyTablesAreCaptured(t *testing.T) {
	f := newCaptureFixture(t)
	kv := tableOf("kv")
	kv.Engine, kv.PrimaryKey = catalog.KeyValue, []uint32{1}
	f.s = finish(t, f.s, create(kv))
	f.table = f.s.Catalog.Lookup("public", "kv").ID
	for _, c := range []*catalog.Change{f.createStream("s"), alter(f.collection(), catalog.Action{SetChanges: new(true)})} {
		if _, err := Begin(f.s, inDraft(1, c), time.Unix(1, 0)); dberr.CodeOf(err) != dberr.FeatureNotSupported {
			t.Errorf("got %v", err)
		}
	}
}
