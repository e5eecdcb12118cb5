package shadow

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// list is a shadow that only stores one text per number, and reuses numbers. It is also its own kind.
type list struct {
	kind.Shadowed
	Texts []string // empty for a free number
}

func (*list) NewShadow(*catalog.Index) (kind.Shadow, error) { return &list{}, nil }

func (*list) LoadShadow(_ *catalog.Index, r io.Reader) (kind.Shadow, error) {
	l := &list{}
	return l, json.NewDecoder(r).Decode(&l.Texts)
}

func (l *list) Add(parts []value.Value) kind.RowNumber {
	n := slices.Index(l.Texts, "")
	if n < 0 {
		n, l.Texts = len(l.Texts), append(l.Texts, "")
	}
	l.Texts[n] = parts[0].Str()
	return kind.RowNumber(n)
}

func (l *list) Remove(rows []kind.RowNumber) {
	for _, n := range rows {
		l.Texts[n] = ""
	}
}

func (l *list) Save(w io.Writer) error                       { return json.NewEncoder(w).Encode(l.Texts) }
func (*list) Maintain() bool                                 { return false }
func (*list) Memory() int64                                  { return 0 }
func (*list) Backlog() int                                   { return 0 }
func (*list) Prepare([]plan.SearchTerm) (kind.Search, error) { return nil, nil }

const (
	testTable, testIndex = 20000, 20001
	testKeys             = 32
	// A row with the text unindexed is not in the index, and one with the text deleted is a tombstone.
	unindexed, deleted = "-", ""
	// tick is so long that a pass covers only the last few writes.
	tick = passHistory / 4
)

// world is a process with one shadow, whose worker runs only when the test says so.
type world struct {
	t        *testing.T
	r        *rand.Rand
	db       *state.Store
	set      *Set
	x        *index
	w        *worker
	feeds    []*Feed
	now      uint64
	versions [testKeys]map[uint64]string // the model: texts by timestamp
	views    []*View                     // searches that are still running
	served   int
}

func newWorld(t *testing.T, seed uint64) *world {
	db, err := state.Open("state", state.Options{FS: vfs.NewMem(), CacheBytes: 1 << 20, MemTable: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	set := NewSet(Config{
		Dir: t.TempDir(), Memory: 1 << 30, Logger: slog.New(slog.DiscardHandler),
		NewIndexer: func(*catalog.Collection, catalog.ID) (Indexer, error) {
			return func(_ []byte, v mvcc.Version) ([]value.Value, bool, error) {
				return []value.Value{value.NewText(string(v.Payload()))}, string(v.Payload()) != unindexed, nil
			}, nil
		},
	})
	x := newIndex(set, indexID{testTable, testIndex}, &list{})
	x.table.Store(&catalog.Collection{ID: testTable, Indexes: []catalog.Index{{ID: testIndex, State: catalog.Public}}})
	set.db, set.indexes[x.id] = db, x
	set.watched.Store(&map[catalog.ID][]*index{testTable: {x}})
	w := &world{t: t, r: rand.New(rand.NewPCG(seed, 0)), db: db, set: set, x: x, now: 100 * tick}
	for key := range w.versions {
		w.versions[key] = map[uint64]string{}
	}
	w.feeds = []*Feed{set.Attach(1, 0, catalog.VShards-1)}
	w.restart()
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func vshardOf(key int) uint16 { return uint16(key * catalog.VShards / testKeys) }

func (w *world) feedOf(key int) *Feed {
	return w.feeds[slices.IndexFunc(w.feeds, func(f *Feed) bool { return f.has(vshardOf(key)) })]
}

// store writes a version, through the feed unless noted is false.
func (w *world) store(key int, ts uint64, text string, noted bool) {
	f, b := w.feedOf(key), w.db.NewBatch()
	defer b.Close()
	val := mvcc.AppendValue(nil, vshardOf(key), []byte(text))
	if text == deleted {
		val = mvcc.AppendTombstone(nil, vshardOf(key))
	}
	w.must(b.Set(mvcc.AppendVersion(nil, mvcc.AppendRow(nil, f.shard, testTable, []byte{byte(key)}), ts), val, nil))
	applied := state.Applied{Index: 1, Term: 1, MaxTS: w.now}
	w.must(b.Set(mvcc.AppendBare(nil, mvcc.AppendSystem(nil, f.shard, mvcc.SysApplied)), applied.Append(nil), nil))
	if w.versions[key][ts] = text; noted {
		w.must(f.Write(w.db.DB, b))
	} else {
		w.must(w.db.Apply(b, pebble.NoSync))
	}
}

// write stores a random version and returns its key. Some versions are older than earlier ones, as those
// of a large transaction are, but none is visible to a running search.
func (w *world) write(noted bool) int {
	w.now += tick
	key, ts := w.r.IntN(testKeys), w.now
	if w.r.IntN(4) == 0 {
		ts -= w.r.Uint64N(60 * tick)
	}
	if slices.ContainsFunc(w.views, func(v *View) bool { return ts <= v.at }) {
		ts = w.now
	}
	w.store(key, ts, []string{"a", "a", "b", "c", unindexed, deleted}[w.r.IntN(6)], noted)
	return key
}

// purge removes all rows of a shard.
func (w *world) purge(f *Feed) {
	w.closeViews(0)
	b := w.db.NewBatch()
	defer b.Close()
	lower, upper := mvcc.CollectionSpan(f.shard, testTable)
	w.must(b.DeleteRange(mvcc.AppendBare(nil, lower), mvcc.AppendBare(nil, upper), nil))
	w.must(f.Write(w.db.DB, b))
	for key := range w.versions {
		if f.has(vshardOf(key)) {
			clear(w.versions[key])
		}
	}
}

// split replaces the first shard by two.
func (w *world) split() {
	parent, id := w.feeds[0], uint32(2*len(w.feeds))
	if len(w.feeds) > 3 {
		return
	}
	middle := (parent.first + parent.last) / 2
	w.feeds = append(w.feeds[1:], w.set.Attach(id, parent.first, middle), w.set.Attach(id+1, middle+1, parent.last))
	for key := range w.versions {
		for _, ts := range slices.Sorted(maps.Keys(w.versions[key])) {
			if parent.has(vshardOf(key)) {
				w.store(key, ts, w.versions[key][ts], false)
			}
		}
	}
}

// restart replaces the worker by one that loads whatever was saved last.
func (w *world) restart() {
	w.closeViews(0)
	w.w = &worker{index: w.x, log: w.set.cfg.Logger, passes: map[*source]*pass{}}
	w.must(w.w.start())
}

func (w *world) step() {
	_, err := w.w.step(w.t.Context())
	w.must(err)
}

func (w *world) closeViews(keep int) {
	for ; len(w.views) > keep; w.views = w.views[1:] {
		w.views[0].Close()
	}
}

// search begins a search of some shards at a recent timestamp.
func (w *world) search() {
	for !w.x.isCaughtUp() || len(w.x.notes) > fewNotes {
		w.step()
	}
	at := w.now - w.r.Uint64N(1+uint64(w.r.IntN(2))*30*tick)
	var shards []Shard
	for _, f := range w.feeds[w.r.IntN(len(w.feeds)):] {
		shards = append(shards, Shard{f, mvcc.NewView(w.db, at)})
	}
	v, err := Open(w.t.Context(), testTable, testIndex, shards)
	w.must(err)
	if v == nil && at == w.now && len(w.views) == 0 {
		w.t.Fatal("the shadow does not serve a search of the present")
	}
	if v != nil {
		w.views, w.served = append(w.views, v), w.served+1
	}
	w.closeViews(w.r.IntN(4))
}

// compare returns an error unless a search sees exactly the rows of the model.
func (w *world) compare(v *View) error {
	var got, want []string
	for n, text := range v.Shadow.(*list).Texts {
		if v.Accept(kind.RowNumber(n)) {
			key, _ := v.Row(kind.RowNumber(n))
			got = append(got, fmt.Sprintf("%02d=%s", key[0], text))
		}
	}
	for key, versions := range w.versions {
		newest := uint64(0)
		for ts := range versions {
			if ts <= v.at {
				newest = max(newest, ts)
			}
		}
		_, skipped := v.Unindexed[string([]byte{byte(key)})]
		searched := slices.ContainsFunc(v.sources, func(s *source) bool { return s.feed.has(vshardOf(key)) })
		if text := versions[newest]; searched && !skipped && text != deleted && text != unindexed {
			want = append(want, fmt.Sprintf("%02d=%s", key, text))
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		return fmt.Errorf("a search %d ticks ago sees\n%v, want\n%v", (w.now-v.at)/tick, got, want)
	}
	return nil
}

// run performs random actions, and compares the running searches with the model after each.
func (w *world) run(actions int, loseNotes bool) error {
	for range actions {
		switch n := w.r.IntN(200); {
		case n < 100:
			w.write(!loseNotes || n > 5)
		case n < 130:
			w.step()
		case n < 180:
			w.search()
		case n < 188:
			w.w.removeEnded(w.now - w.r.Uint64N(40*tick))
		case n < 192: // A Raft snapshot arrives.
			w.feedOf(w.write(false)).Replaced()
		case n < 195:
			w.w.save()
		case n < 198:
			w.restart()
		case n < 199:
			w.split()
		default:
			w.purge(w.feeds[0])
		}
		for _, v := range w.views {
			if err := w.compare(v); err != nil {
				return err
			}
		}
	}
	return nil
}

func TestSearchesSeeTheStoredVersions(t *testing.T) {
	for s := range seed.Each(t, seed.First(length.Of(10, 40, 2000))...) {
		w := newWorld(t, s)
		w.must(w.run(1500, false))
		if w.served < 100 {
			t.Errorf("the shadow has served only %d searches", w.served)
		}
	}
}

func TestTheModelNoticesLostNotes(t *testing.T) {
	if newWorld(t, 1).run(1500, true) == nil {
		t.Error("searches agree with the model although the shadow has missed writes")
	}
}

func TestOnlyNewValuesAreAdded(t *testing.T) {
	w := newWorld(t, 1)
	for _, text := range []string{"a", "a", "b", "b", unindexed, "b"} {
		w.now += tick
		w.store(0, w.now, text, true)
		w.step()
	}
	w.w.save()
	w.restart()
	w.step()
	if got := w.w.shadow.(*list).Texts; !slices.Equal(got, []string{"a", "b", "b"}) || w.w.changes != 0 {
		t.Errorf("the shadow has %q, and %d changes since it was loaded", got, w.w.changes)
	}
}

func TestRowsOfAReplicaThatLeftAreRemoved(t *testing.T) {
	w := newWorld(t, 1)
	w.split()
	for key := range testKeys {
		w.store(key, w.now, "a", true)
	}
	w.step()
	w.step()
	w.feeds[0].Close()
	w.step()
	w.w.changedAt = time.Now().Add(-keepOrphans)
	w.step()
	w.w.removeEnded(w.now)
	if rows, bytes := w.w.rows.count.Load(), w.set.memory.used.Load(); rows != testKeys/2 || bytes != rows*(RowOverhead+1) {
		t.Errorf("the shadow has %d rows in %d bytes, want %d rows", rows, bytes, testKeys/2)
	}
}

func TestTooManyNotesBecomeAPass(t *testing.T) {
	w := newWorld(t, 1)
	w.step()
	w.x.note(w.feeds[0], slices.Repeat([]written{{coll: testTable, key: "\x00", ts: w.now}}, maxNotes))
	w.store(1, w.now, "a", true)
	if len(w.x.notes) != maxNotes {
		t.Errorf("there are %d notes", len(w.x.notes))
	}
	w.step()
	if got := w.w.shadow.(*list).Texts; !slices.Equal(got, []string{"a"}) {
		t.Errorf("the shadow has %q", got)
	}
}

func TestAPassReadsTheVersionsOfAHotRowOnce(t *testing.T) {
	w := newWorld(t, 1)
	w.step()
	reads, indexer := 0, w.w.indexer
	w.w.indexer = func(prefix []byte, v mvcc.Version) ([]value.Value, bool, error) {
		reads++
		return indexer(prefix, v)
	}
	w.feeds[0].Replaced()
	w.must(w.w.beginPasses())
	const updates = 200
	for i := range updates {
		w.now++
		w.store(0, w.now, []string{"a", "b"}[i/50%2], true)
		_, err := w.w.handleNotes(t.Context())
		w.must(err)
	}
	if reads > 2*updates {
		t.Errorf("the worker has read %d versions for %d updates", reads, updates)
	}
	w.step()
	for _, at := range []uint64{w.now - 120, w.now - 70, w.now} {
		v, err := Open(t.Context(), testTable, testIndex, []Shard{{w.feeds[0], mvcc.NewView(w.db, at)}})
		w.must(err)
		w.must(w.compare(v))
	}
}

func TestStoredRowsCountBeforeTheyAreAdded(t *testing.T) {
	w := newWorld(t, 1)
	w.step()
	write := func(rows int, letters ...string) {
		for i := range rows {
			w.now++
			w.store(0, w.now, strings.Repeat(letters[i%len(letters)], 1000), true)
		}
	}
	const rowBytes = RowOverhead + 1
	m := &w.set.memory
	m.limit = 400 * rowBytes
	write(100, "a", "b")
	w.step()
	write(200, "a", "b")
	w.must(w.feeds[0].Admit("x", 50*rowBytes))
	if err := w.feeds[0].Admit("x", 70*rowBytes); dberr.CodeOf(err) != dberr.OutOfMemory {
		t.Errorf("70 rows are admitted with 100 added, 200 stored and room for 360: %v", err)
	}
	if w.step(); m.expected.Load() != 0 || m.used.Load() != 300*rowBytes {
		t.Errorf("the shadow uses %d bytes and expects %d more", m.used.Load(), m.expected.Load())
	}

	// Updates that change no indexed value soon stop counting.
	for range 10 {
		write(500, "b")
		w.step()
	}
	write(500, "b")
	w.must(w.feeds[0].Admit("x", 40*rowBytes))
}

func TestASearchScansIfTheShadowStaysBehind(t *testing.T) {
	w := newWorld(t, 1)
	w.set.maxWait = time.Millisecond
	if v, err := Open(t.Context(), testTable, testIndex, []Shard{{w.feeds[0], mvcc.NewView(w.db, w.now)}}); v != nil || err != nil {
		t.Errorf("a search before the first pass gets the view %v and the error %v", v, err)
	}
}
