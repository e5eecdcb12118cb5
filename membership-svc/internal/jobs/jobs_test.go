package jobs

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"testing"

	"go.uber.org/goleak"

	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/sequence"
	"nodedb.internal/services/sql/value"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func int4(id uint32, name string) catalog.Column {
	return catalog.Column{ID: id, Name: name, Type: value.Of(value.Int4)}
}

// withTable makes table t with columns a (unique, not NULL) and b, an index over
// b, no primary key, and rows.
func (w *world) withTable() {
	w.live(func(ctx context.Context, e *Engine) {
		_, err := e.Change(ctx, &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: catalog.Collection{
			Schema: "public", Name: "t", Owner: "nodedb", Engine: catalog.Document,
			Columns: []catalog.Column{int4(1, "a"), int4(2, "b")},
			Indexes: []catalog.Index{{Name: "t_b", Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Int4)}}}},
		}}})
		if err != nil {
			w.t.Fatal(err)
		}
	})
	for range 20 {
		w.write()
	}
	w.points = 0
}

// story is a schema change to be interrupted.
type story struct {
	name   string
	change func(t *catalog.Collection) *catalog.Change
	// made reports whether the change took effect; it must have, or nothing.
	made func(w *world, before, after *catalog.Collection) bool
	// fails: gateways that write NULLs may make it fail.
	fails bool
}

func alter(t *catalog.Collection, actions ...catalog.Action) *catalog.Change {
	return &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: t.ID, Version: t.Version, Actions: actions}}
}

var stories = []story{
	{
		name: "create index",
		change: func(t *catalog.Collection) *catalog.Change {
			return &catalog.Change{CreateIndex: &catalog.CreateIndex{
				Collection: t.ID, Version: t.Version,
				Index: catalog.Index{Parts: []catalog.IndexPart{{Column: 1, Type: value.Of(value.Int4)}}},
			}}
		},
		made: func(_ *world, _, after *catalog.Collection) bool { return len(after.Indexes) == 2 },
	},
	{
		name: "create unique index",
		change: func(t *catalog.Collection) *catalog.Change {
			return &catalog.Change{CreateIndex: &catalog.CreateIndex{
				Collection: t.ID, Version: t.Version,
				Index: catalog.Index{Unique: true, Parts: []catalog.IndexPart{{Column: 1, Type: value.Of(value.Int4)}}},
			}}
		},
		made: func(_ *world, _, after *catalog.Collection) bool { return len(after.Indexes) == 2 },
	},
	{
		name: "drop index",
		change: func(t *catalog.Collection) *catalog.Change {
			return &catalog.Change{DropIndexes: &catalog.DropIndexes{Indexes: []catalog.ID{t.Indexes[0].ID}}}
		},
		made: func(_ *world, _, after *catalog.Collection) bool { return len(after.Indexes) == 0 },
	},
	{
		name: "add column with a default",
		change: func(t *catalog.Collection) *catalog.Change {
			c := int4(0, "c")
			c.NotNull = true
			c.Missing = value.AppendTuple(nil, []uint32{1}, []value.Value{value.NewInt(value.Int4, 42)})
			return alter(t, catalog.Action{AddColumn: &c})
		},
		made: func(_ *world, _, after *catalog.Collection) bool { return after.ColumnNamed("c") != nil },
	},
	{
		name: "add column that is not null to a table with rows",
		change: func(t *catalog.Collection) *catalog.Change {
			c := int4(0, "c")
			c.NotNull = true
			return alter(t, catalog.Action{AddColumn: &c})
		},
		made:  func(_ *world, _, after *catalog.Collection) bool { return after.ColumnNamed("c") != nil },
		fails: true,
	},
	{
		name:   "drop column",
		change: func(t *catalog.Collection) *catalog.Change { return alter(t, catalog.Action{DropColumn: 2}) },
		made: func(_ *world, _, after *catalog.Collection) bool {
			return after.Column(2) == nil && len(after.Indexes) == 0
		},
	},
	{
		name: "set not null, and more",
		change: func(t *catalog.Collection) *catalog.Change {
			return alter(t, catalog.Action{SetNotNull: 2}, catalog.Action{SetDefault: &catalog.SetDefault{Column: 2, Default: &catalog.Expr{SQL: "1"}}})
		},
		made: func(_ *world, _, after *catalog.Collection) bool {
			return after.Column(2).NotNull && after.Column(2).Default != nil
		},
		fails: true,
	},
	{
		name: "add check", // that b is not NULL: in every state gateways obey it
		change: func(t *catalog.Collection) *catalog.Change {
			x := &expr.IsNull{X: &expr.Column{Index: 2, Typ: value.Of(value.Int4)}, Negate: true}
			return alter(t, catalog.Action{AddCheck: &catalog.Check{Expr: catalog.Expr{SQL: "b IS NOT NULL", Bound: expr.Append(nil, x)}}})
		},
		made: func(_ *world, _, after *catalog.Collection) bool {
			return len(after.Checks) == 1 && after.Checks[0].State == ""
		},
		fails: true,
	},
	{
		name: "add primary key",
		change: func(t *catalog.Collection) *catalog.Change {
			return alter(t, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{1}}})
		},
		made: func(w *world, before, after *catalog.Collection) bool {
			return !after.HiddenKey && after.ID != before.ID && after.PrimaryKeyName == "t_pkey" && after.Column(1).NotNull
		},
	},
	{
		name: "add a serial primary key",
		change: func(t *catalog.Collection) *catalog.Change {
			c := int4(0, "id")
			c.New = &catalog.NewSequence{Options: sequence.Options{Type: value.Int4, Start: 1, Increment: 1, Min: 1, Max: 1 << 30, Cache: 1}}
			return alter(t, catalog.Action{AddColumn: &c}, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{3}}})
		},
		made: func(w *world, _, after *catalog.Collection) bool {
			rows := len(w.shards[1].rows[after.ID]) + len(w.shards[2].rows[after.ID])
			return after.IsKey(3) && w.table("t_id_seq").OwnedBy.Collection == after.ID && rows == len(w.rowsOf(after))
		},
	},
	{
		name: "drop table",
		change: func(t *catalog.Collection) *catalog.Change {
			return &catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{t.ID}}}
		},
		made: func(_ *world, _, after *catalog.Collection) bool { return after == nil },
	},
	{
		name: "truncate",
		change: func(t *catalog.Collection) *catalog.Change {
			return &catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: []catalog.ID{t.ID, t.ID}}}
		},
		made: func(w *world, before, after *catalog.Collection) bool {
			return after.ID != before.ID && after.Since > 0 && len(after.Indexes) == 1 && w.fsm.State().Catalog.Collection(before.ID) == nil
		},
	},
	{
		name: "rename",
		change: func(t *catalog.Collection) *catalog.Change {
			return alter(t, catalog.Action{RenameColumn: &catalog.Rename{ID: 2, To: "z"}})
		},
		made: func(_ *world, _, after *catalog.Collection) bool { return after.ColumnNamed("z") != nil },
	},
}

func storyNamed(name string) *story {
	for i := range stories {
		if stories[i].name == name {
			return &stories[i]
		}
	}
	panic(name)
}

// attempt runs the story with a crash at one of its points, restarts, and reports
// what is wrong; more is false once the point lies behind the end.
func attempt(t *testing.T, s *story, crashAt int, plant func(*world)) (more bool, err error) {
	w := newWorld(t, uint64(crashAt))
	defer func() { w.fsm.Close() }()
	w.crashAt = -1 // for nulls
	w.withTable()
	if plant != nil {
		plant(w)
	}
	w.crashAt = crashAt
	before := w.table("t")
	var result error
	w.live(func(ctx context.Context, e *Engine) { _, result = e.Change(ctx, s.change(before)) })
	crashed := w.dead
	if crashed {
		w.restart()
		w.live(func(context.Context, *Engine) {})
	}
	for range 20 { // gateways that still sleep wake up now
		w.mu.Lock()
		w.write()
		w.mu.Unlock()
	}
	if err := w.sound(); err != nil {
		return crashed, err
	}
	after := w.table("t")
	made := s.made(w, before, after)
	switch {
	case result == nil && !made:
		return crashed, errors.New("the change was reported as made, and is not there")
	case !crashed && result != nil && made:
		return crashed, errors.New("the change was reported as failed, and is there")
	case !crashed && result != nil && !s.fails:
		return crashed, result
	case !made && after == nil:
		return crashed, errors.New("the table is gone")
	}
	return crashed, nil
}

// A schema change is interrupted at every entry and at every request to a shard,
// before and after it takes effect, while gateways write with old descriptors.
// The next member completes it or undoes it; what shards hold fits the result.
func TestACrashAtAnyStepLeavesNothingHalfDone(t *testing.T) {
	for i := range stories {
		s := &stories[i]
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			for at := 1; ; at++ {
				more, err := attempt(t, s, at, nil)
				if err != nil {
					t.Fatalf("crash at point %d: %v", at, err)
				}
				if !more {
					t.Logf("%d points", at-1)
					break
				}
			}
			for seed := 1000; seed < 1020; seed++ { // without a crash
				if _, err := attempt(t, s, seed, nil); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		})
	}
}

// Floors are what keeps a process that slept from writing by an old schema:
// without them the worlds above break.
func TestWithoutFloorsTheyBreak(t *testing.T) {
	for i := range stories {
		s := &stories[i]
		if s.name == "rename" || s.name == "add column that is not null to a table with rows" {
			continue // the one needs none, the other is undone
		}
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			for seed := 1000; seed < 1200; seed++ {
				if _, err := attempt(t, s, seed, func(w *world) { w.forgetsFloors = true }); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("nobody noticed")
		})
	}
}

func TestAnIndexThatCannotBeFilledIsTakenBack(t *testing.T) {
	w := newWorld(t, 1)
	defer func() { w.fsm.Close() }()
	w.withTable()
	w.refuse = func(op plan.Op) error {
		if b, ok := op.(*plan.BackfillIndex); ok && len(b.After) > 0 {
			return dberr.New(dberr.DivisionByZero, "division by zero")
		}
		return nil
	}
	before := w.table("t")
	w.live(func(ctx context.Context, e *Engine) {
		_, err := e.Change(ctx, storyNamed("create index").change(before))
		if !errors.Is(err, dberr.DivisionByZero) {
			t.Errorf("got %v, want the backfill's error", err)
		}
	})
	if err := w.sound(); err != nil {
		t.Error(err)
	}
	if got := w.table("t"); len(got.Indexes) != 1 || got.Version <= before.Version {
		t.Errorf("got %+v", got)
	}
}

// However many rows there are, no request looks at more than a shard has time for.
func TestManyRowsAreCheckedInPieces(t *testing.T) {
	for _, name := range []string{"set not null, and more", "add check"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			defer func() { w.fsm.Close() }()
			w.withTable()
			before, sh := w.table("t"), w.shards[1]
			const first, many = 100, 2*rowsAtOnce + 10
			put := func(key int64, b *int64) {
				a := 2 * key
				sh.rows[before.ID][key] = map[uint32]*int64{1: &a, 2: b}
				entry(sh, before.ID, before.Indexes[0].ID, key)
			}
			for key := range int64(many) {
				put(first+key, &key)
			}
			put(first+many, nil)
			w.live(func(ctx context.Context, e *Engine) {
				_, err := e.Change(ctx, storyNamed(name).change(before))
				if !errors.Is(err, dberr.NotNullViolation) && !errors.Is(err, dberr.CheckViolation) {
					t.Errorf("got %v, want that the last row is in the way", err)
				}
			})
			put(first+many, new(int64))
			w.live(func(ctx context.Context, e *Engine) {
				if _, err := e.Change(ctx, storyNamed(name).change(w.table("t"))); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// However long a change reads at a timestamp, the oracle hears of it with every piece: old
// versions stay so long.
func TestWhatIsReadInPiecesIsKept(t *testing.T) {
	parent := catalog.Collection{
		Schema: "public", Name: "p", Owner: "nodedb", Engine: catalog.Document,
		Columns: []catalog.Column{int4(1, "a")}, PrimaryKey: []uint32{1},
	}
	for _, name := range []string{"set not null, and more", "create unique index", "add foreign key"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			defer func() { w.fsm.Close() }()
			w.withTable()
			w.live(func(ctx context.Context, e *Engine) {
				if _, err := e.Change(ctx, &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: parent}}); err != nil {
					t.Error(err)
				}
			})
			c, pieces, clock := w.table("t"), 0, uint64(0)
			w.refuse = func(op plan.Op) error {
				scan, ok := op.(*plan.RangeScan)
				if !ok {
					return nil
				}
				clear(w.shards[2].rows)
				rows := map[int64]map[uint32]*int64{}
				for key := range int64(2*rowsAtOnce + 10) {
					rows[key] = map[uint32]*int64{1: &key}
					if name == "set not null, and more" {
						rows[key][2] = &key
					}
				}
				w.shards[1].rows[c.ID] = rows
				if len(scan.Span.Lower) > 0 {
					fresh := name == "create unique index" && w.clock > clock // it has one for each
					clock = w.clock
					if pieces++; w.kept < pieces && !fresh {
						t.Errorf("piece %d is read at a timestamp that was reported %d times", pieces+1, w.kept)
					}
				}
				return nil
			}
			change := alter(c, catalog.Action{AddForeignKey: &catalog.ForeignKey{Name: "t_b_fkey", Columns: []uint32{2}, Parent: w.table("p").ID}})
			if name != "add foreign key" {
				change = storyNamed(name).change(c)
			}
			w.live(func(ctx context.Context, e *Engine) {
				if _, err := e.Change(ctx, change); err != nil {
					t.Error(err)
				}
			})
			if pieces < 2 {
				t.Errorf("rows were read in %d pieces", pieces+1)
			}
		})
	}
}

func TestAddPrimaryKeyCopiesEveryRow(t *testing.T) {
	w := newWorld(t, 3)
	defer func() { w.fsm.Close() }()
	w.withTable()
	before := w.table("t")
	var copied map[int64]map[uint32]int64
	w.refuse = func(op plan.Op) error { // the last look at the old rows, none is written any more
		if _, ok := op.(*plan.BatchInsert); ok {
			copied = w.rowsOf(before)
		}
		return nil
	}
	w.live(func(ctx context.Context, e *Engine) {
		if _, err := e.Change(ctx, storyNamed("add primary key").change(before)); err != nil {
			t.Fatal(err)
		}
	})
	after := w.table("t")
	got := w.rowsOf(after)
	if len(copied) == 0 || len(got) != len(copied) {
		t.Fatalf("got %d rows, want %d", len(got), len(copied))
	}
	for k, row := range copied {
		if got[k][2] != row[2] {
			t.Errorf("row %d: got %v, want %v", k, got[k], row)
		}
	}
	for _, sh := range w.shards {
		for k := range sh.rows[after.ID] {
			v := after.VShardOf([]value.Value{value.NewInt(value.Int4, k)})
			if owner := w.fsm.State().Catalog.ShardOf(v); owner.ID != sh.id {
				t.Errorf("row %d lies in shard %d, want %d", k, sh.id, owner.ID)
			}
		}
	}
}

// A shard whose rows are copied is split, and so are the two that it was split into, before
// anybody looks: no row is copied twice, nor taken for a duplicate.
func TestAddPrimaryKeyBesideSplitsInARow(t *testing.T) {
	w := newWorld(t, 3)
	defer func() { w.fsm.Close() }()
	w.withTable()
	before := w.table("t")
	delete(w.shards[2].rows, before.ID)
	delete(w.shards[2].index, indexKey{before.ID, before.Indexes[0].ID})
	clear(w.acked)
	for key := range int64(40) { // enough for both shards of the copy
		a := 100 + key
		w.shards[1].rows[before.ID][a] = map[uint32]*int64{1: &a}
		entry(w.shards[1], before.ID, before.Indexes[0].ID, a)
	}
	var want map[int64]map[uint32]int64
	inserts := 0
	w.refuse = func(op plan.Op) error {
		if _, ok := op.(*plan.BatchInsert); ok {
			if inserts++; inserts == 2 {
				want = w.rowsOf(before) // nobody writes to it any more
				w.split(1, 3, 4)
				w.split(3, 5, 6)
				w.split(4, 7, 8)
			}
		}
		return nil
	}
	w.live(func(ctx context.Context, e *Engine) {
		if _, err := e.Change(ctx, storyNamed("add primary key").change(before)); err != nil {
			t.Error(err)
		}
	})
	if got := w.rowsOf(w.table("t")); len(want) < 40 || !maps.EqualFunc(got, want, maps.Equal) {
		t.Errorf("got rows %v, want %v", got, want)
	}
}

// deposed is a member that stops in the midst of its work, while another one is
// elected. It believes that it leads until the others, or a shard, tell it.
type deposed struct {
	*world
	stopsAt  func(plan.Op) bool
	then     error // what such requests end with; nil: they are carried out
	stop     sync.Once
	stopped  chan struct{}
	goesOn   chan struct{}
	knows    atomic.Bool
	believer *Engine
}

func (d *deposed) told() error {
	d.knows.Store(true)
	d.believer.Wake()
	return dberr.New(dberr.NoLeader, "another member leads")
}

func (d *deposed) isDeposed() bool {
	select {
	case <-d.stopped:
		return true
	default:
		return false
	}
}

func (d *deposed) Leadership() (bool, uint64, string) { return !d.knows.Load(), 1, "" }

func (d *deposed) Propose(ctx context.Context, data []byte) (any, error) {
	if d.isDeposed() {
		return nil, d.told()
	}
	return d.world.Propose(ctx, data)
}

func (d *deposed) timestamp(ctx context.Context, oldest uint64) (uint64, error) {
	if d.isDeposed() {
		return 0, d.told()
	}
	return d.world.timestamp(ctx, oldest)
}

func (d *deposed) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	such := d.stopsAt(req.Op)
	if such {
		d.stop.Do(func() { close(d.stopped) })
	}
	if d.isDeposed() {
		<-d.goesOn
	}
	if such && d.then != nil {
		return nil, d.then
	}
	reply, err := d.world.Execute(ctx, req, sink)
	if errors.Is(err, dberr.SchemaChanged) {
		d.told()
	}
	return reply, err
}

// watched are shards that call seen before they carry something out.
type watched struct {
	*world
	seen func(plan.Op)
}

func (s watched) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s.seen(req.Op)
	return s.world.Execute(ctx, req, sink)
}

// A member that copies a table stops, another one is elected and copies the table;
// then the first goes on. Whatever it still does, no row is lost.
func TestADeposedMemberDoesNotSpoilTheCopy(t *testing.T) {
	for name, d := range map[string]*deposed{
		"it empties the copy": {stopsAt: func(op plan.Op) bool { _, ok := op.(*plan.Truncate); return ok }},
		"it begins anew": {
			stopsAt: func(op plan.Op) bool { _, ok := op.(*plan.BatchInsert); return ok },
			then:    dberr.New(dberr.ShardMoved, "the shard is at another epoch"),
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			defer func() { w.fsm.Close() }()
			w.withTable()
			before := w.table("t")
			d.world, d.stopped, d.goesOn = w, make(chan struct{}), make(chan struct{})
			d.believer = w.member(d, d, d.timestamp)
			ctx, cancel := context.WithCancel(t.Context())
			var members sync.WaitGroup
			defer members.Wait()
			defer cancel()
			members.Go(func() { d.believer.Run(ctx) })
			gone := make(chan struct{})
			go func() {
				defer close(gone)
				// It may learn that the other member has made the change, or not.
				_, err := d.believer.Change(ctx, storyNamed("add primary key").change(before))
				t.Logf("the deposed member answers: %v", err)
			}()
			<-d.stopped
			w.mu.Lock()
			want := w.rowsOf(before) // nobody writes to it any more
			w.mu.Unlock()

			// The copy is whole when it gets the floor with which it takes the name.
			var whole sync.Once
			next := w.member(w, watched{w, func(op plan.Op) {
				if f, ok := op.(*plan.Floor); ok && f.Collection != before.ID {
					whole.Do(func() {
						close(d.goesOn)
						<-gone
					})
				}
			}}, w.timestamp)
			members.Go(func() { next.Run(ctx) })
			for state, changed := w.fsm.Watch(); len(state.Jobs) > 0; state, changed = w.fsm.Watch() {
				<-changed
			}
			if got := w.rowsOf(w.table("t")); len(want) == 0 || !maps.EqualFunc(got, want, maps.Equal) {
				t.Errorf("got rows %v, want %v", got, want)
			}
			if err := w.sound(); err != nil {
				t.Error(err)
			}
		})
	}
}

// A member that builds a unique index stops, another one is elected and builds it; then
// the first goes on. What shards make of its keys, test/schemachange shows.
func TestADeposedMemberDoesNotSpoilTheIndex(t *testing.T) {
	w := newWorld(t, 3)
	defer func() { w.fsm.Close() }()
	w.withTable()
	before := w.table("t")
	d := &deposed{
		world: w, stopped: make(chan struct{}), goesOn: make(chan struct{}),
		stopsAt: func(op plan.Op) bool { _, ok := op.(*plan.BackfillKeys); return ok },
	}
	d.believer = w.member(d, d, d.timestamp)
	ctx, cancel := context.WithCancel(t.Context())
	var members sync.WaitGroup
	defer members.Wait()
	defer cancel()
	members.Go(func() { d.believer.Run(ctx) })
	gone := make(chan struct{})
	go func() {
		defer close(gone)
		_, err := d.believer.Change(ctx, storyNamed("create unique index").change(before))
		t.Logf("the deposed member answers: %v", err)
	}()
	<-d.stopped
	var open sync.Once
	next := w.member(w, watched{w, func(op plan.Op) {
		if _, ok := op.(*plan.Floor); ok && w.table("t").Indexes[1].Enforced() {
			open.Do(func() {
				close(d.goesOn)
				<-gone
			})
		}
	}}, w.timestamp)
	members.Go(func() { next.Run(ctx) })
	for state, changed := w.fsm.Watch(); len(state.Jobs) > 0; state, changed = w.fsm.Watch() {
		<-changed
	}
	if err := w.sound(); err != nil {
		t.Error(err)
	}
}

// Earlier versions closed a table for a unique index, in three steps and two back. A job of
// theirs ends from each of them, and the table is open.
func TestUniqueIndexesThatAnEarlierVersionBegan(t *testing.T) {
	for name, x := range map[string]struct {
		step  int
		state catalog.State
	}{
		"closed": {1, catalog.Backfilling}, "claimed": {2, catalog.Backfilling}, "public": {3, catalog.Public},
		"gone": {1, ""}, "remove the entries": {2, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			defer func() { w.fsm.Close() }()
			w.withTable()
			before := w.table("t")
			j := &metagroup.Job{ID: 99, Collection: before.ID, Before: before, Step: x.step, Change: *storyNamed("create unique index").change(before)}
			ix := &j.Change.CreateIndex.Index
			ix.ID, ix.Keys, ix.Name, ix.State = 20000, 20001, "u", x.state
			now := *before
			now.Version, now.Closed = now.Version+1, x.state == catalog.Backfilling
			if x.state == "" {
				j.Undo, j.UndoFrom = true, 1
			} else {
				now.Indexes = []catalog.Index{before.Indexes[0], *ix}
			}
			w.agree(&metagroup.Entry{Expect: w.fsm.State().Revision, Records: []metagroup.Record{catalog.Collections.Put(&now), metagroup.Jobs.Put(j)}})
			w.live(func(context.Context, *Engine) {})
			if got := w.table("t"); got.Closed || (got.Index(ix.ID) == nil) != j.Undo {
				t.Errorf("got %+v", got)
			}
			if err := w.sound(); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestAddPrimaryKeyOverDuplicatesSaysWhich(t *testing.T) {
	w := newWorld(t, 3)
	defer func() { w.fsm.Close() }()
	w.withTable()
	before := w.table("t")
	one := int64(7)
	for key := range int64(2) {
		w.shards[1].rows[before.ID][100+key] = map[uint32]*int64{1: &one}
		entry(w.shards[1], before.ID, before.Indexes[0].ID, 100+key)
	}
	w.live(func(ctx context.Context, e *Engine) {
		_, err := e.Change(ctx, storyNamed("add primary key").change(before))
		de, _ := dberr.As(err)
		if !errors.Is(err, dberr.UniqueViolation) || de.Message != `could not create unique index "t_pkey"` || de.Detail != "Key (a)=(7) is duplicated." {
			t.Errorf("got %v, %+v", err, de)
		}
	})
	if got := w.table("t"); got == nil || got.ID != before.ID || !got.HiddenKey {
		t.Errorf("got %+v", got)
	}
	if err := w.sound(); err != nil {
		t.Error(err)
	}
}

// What is answered is why it was given up: not every caller that is gone has canceled it.
func TestAChangeThatIsGivenUpIsUndone(t *testing.T) {
	for name, x := range map[string]struct {
		cause   error
		code    dberr.Code
		message string
	}{
		"without a reason":         {nil, dberr.QueryCanceled, "the schema change was given up"},
		"by its user":              {dberr.New(dberr.QueryCanceled, "canceling statement due to user request"), dberr.QueryCanceled, "canceling statement due to user request"},
		"its connection is broken": {dberr.New(dberr.ConnectionFailure, "the connection ended"), dberr.ConnectionFailure, "the connection ended"},
		"its time is over":         {context.DeadlineExceeded, dberr.StatementTimeout, "the schema change was given up"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			defer func() { w.fsm.Close() }()
			w.withTable()
			ctx, cancel := context.WithCancelCause(t.Context())
			w.refuse = func(op plan.Op) error {
				if _, ok := op.(*plan.BackfillIndex); ok {
					cancel(x.cause)
					return dberr.New(dberr.NoLeader, "not now")
				}
				return nil
			}
			w.live(func(_ context.Context, e *Engine) {
				_, err := e.Change(ctx, storyNamed("create index").change(w.table("t")))
				if de, _ := dberr.As(err); de == nil || de.Code != x.code || de.Message != x.message {
					t.Errorf("got %v, want %v, %q", err, x.code, x.message)
				}
			})
			if err := w.sound(); err != nil {
				t.Error(err)
			}
			if got := len(w.table("t").Indexes); got != 1 {
				t.Errorf("got %d indexes, want 1", got)
			}
		})
	}
}

func TestChangesOfOneTableFollowEachOther(t *testing.T) {
	w := newWorld(t, 1)
	defer func() { w.fsm.Close() }()
	w.withTable()
	before := w.table("t")
	first := make(chan error, 1)
	w.live(func(ctx context.Context, e *Engine) {
		begun := make(chan struct{})
		w.mu.Lock()
		w.refuse = func(plan.Op) error {
			select {
			case <-begun:
			default:
				close(begun)
			}
			return nil
		}
		w.mu.Unlock()
		go func() {
			_, err := e.Change(ctx, storyNamed("create index").change(before))
			first <- err
		}()
		<-begun
		// Made over the version before the first change: it waits, then is refused.
		_, err := e.Change(ctx, alter(before, catalog.Action{DropColumn: 2}))
		if !errors.Is(err, dberr.SchemaChanged) {
			t.Errorf("second change: got %v, want SchemaChanged", err)
		}
		if err := <-first; err != nil {
			t.Errorf("first change: %v", err)
		}
	})
	if got := len(w.table("t").Indexes); got != 2 {
		t.Errorf("got %d indexes, want 2", got)
	}
}
