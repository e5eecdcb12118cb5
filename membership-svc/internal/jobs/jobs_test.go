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

// withTable creates and populates table t. It has columns a (unique, never NULL) and b, an index on
// b, and no primary key.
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

// scenario is a schema change that a test interrupts.
type scenario struct {
	name   string
	change func(t *catalog.Collection) *catalog.Change
	// made reports whether the change took effect. A change must take effect completely or not at
	// all.
	made func(w *world, before, after *catalog.Collection) bool
	// fails is true if concurrent writes of NULL may make the change fail.
	fails bool
}

func alter(t *catalog.Collection, actions ...catalog.Action) *catalog.Change {
	return &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: t.ID, Version: t.Version, Actions: actions}}
}

var scenarios = []scenario{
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
		name: "add check", // b IS NOT NULL, which gateways enforce in every state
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

func scenarioNamed(name string) *scenario {
	for i := range scenarios {
		if scenarios[i].name == name {
			return &scenarios[i]
		}
	}
	panic(name)
}

// attempt runs the change with a crash at one crash point, restarts the member, and returns any
// inconsistency. more is false if the change ended before that point.
func attempt(t *testing.T, s *scenario, crashAt int, plant func(*world)) (more bool, err error) {
	w := newWorld(t, uint64(crashAt))
	defer func() { w.fsm.Close() }()
	w.crashAt = -1 // No crash and no NULLs during setup.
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
	for range 20 { // Stale gateways write now.
		w.mu.Lock()
		w.write()
		w.mu.Unlock()
	}
	if err := w.checkInvariants(); err != nil {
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

// A schema change is interrupted before and after every Raft entry and every shard request, while
// gateways write with old descriptors. The next leader must complete it or roll it back, and the
// data in the shards must match the result.
func TestACrashAtAnyStepLeavesNothingHalfDone(t *testing.T) {
	for i := range scenarios {
		s := &scenarios[i]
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
			for seed := 1000; seed < 1020; seed++ { // These attempts run without a crash.
				if _, err := attempt(t, s, seed, nil); err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
			}
		})
	}
}

// Minimum schema versions are what stops a stale process from writing with an old schema. Without
// them, the scenarios above must fail.
func TestWithoutFloorsTheyBreak(t *testing.T) {
	for i := range scenarios {
		s := &scenarios[i]
		if s.name == "rename" || s.name == "add column that is not null to a table with rows" {
			continue // The first needs no minimum version, and the second is rolled back.
		}
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			for seed := 1000; seed < 1200; seed++ {
				if _, err := attempt(t, s, seed, func(w *world) { w.forgetsFloors = true }); err != nil {
					t.Logf("seed %d: %v", seed, err)
					return
				}
			}
			t.Error("the injected bug was not detected")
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
		_, err := e.Change(ctx, scenarioNamed("create index").change(before))
		if !errors.Is(err, dberr.DivisionByZero) {
			t.Errorf("got %v, want the backfill's error", err)
		}
	})
	if err := w.checkInvariants(); err != nil {
		t.Error(err)
	}
	if got := w.table("t"); len(got.Indexes) != 1 || got.Version <= before.Version {
		t.Errorf("got %+v", got)
	}
}

// Regardless of the table's size, each request reads a bounded number of rows.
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
				_, err := e.Change(ctx, scenarioNamed(name).change(before))
				if !errors.Is(err, dberr.NotNullViolation) && !errors.Is(err, dberr.CheckViolation) {
					t.Errorf("got %v, want a constraint violation in the last row", err)
				}
			})
			put(first+many, new(int64))
			w.live(func(ctx context.Context, e *Engine) {
				if _, err := e.Change(ctx, scenarioNamed(name).change(w.table("t"))); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// A change that reads at one timestamp reports it to the oracle with every request, so that old row
// versions are retained.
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
					fresh := name == "create unique index" && w.clock > clock // It uses a new timestamp for each request.
					clock = w.clock
					if pieces++; w.kept < pieces && !fresh {
						t.Errorf("piece %d is read at a timestamp that was reported %d times", pieces+1, w.kept)
					}
				}
				return nil
			}
			change := alter(c, catalog.Action{AddForeignKey: &catalog.ForeignKey{Name: "t_b_fkey", Columns: []uint32{2}, Parent: w.table("p").ID}})
			if name != "add foreign key" {
				change = scenarioNamed(name).change(c)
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
	w.refuse = func(op plan.Op) error { // Capture the old rows, which no longer change.
		if _, ok := op.(*plan.BatchInsert); ok {
			copied = w.rowsOf(before)
		}
		return nil
	}
	w.live(func(ctx context.Context, e *Engine) {
		if _, err := e.Change(ctx, scenarioNamed("add primary key").change(before)); err != nil {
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
				t.Errorf("row %d is in shard %d, want %d", k, sh.id, owner.ID)
			}
		}
	}
}

// A shard is split during its copy, and both halves are split again before the job notices. No row
// may be copied twice or mistaken for a duplicate.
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
				want = w.rowsOf(before) // The table no longer accepts writes.
				w.split(1, 3, 4)
				w.split(3, 5, 6)
				w.split(4, 7, 8)
			}
		}
		return nil
	}
	w.live(func(ctx context.Context, e *Engine) {
		if _, err := e.Change(ctx, scenarioNamed("add primary key").change(before)); err != nil {
			t.Error(err)
		}
	})
	if got := w.rowsOf(w.table("t")); len(want) < 40 || !maps.EqualFunc(got, want, maps.Equal) {
		t.Errorf("got rows %v, want %v", got, want)
	}
}

// deposed is a leader that pauses in the middle of its work while another member is elected. It
// believes that it is the leader until the group or a shard rejects a request.
type deposed struct {
	*world
	stopsAt  func(plan.Op) bool
	then     error // result of the requests that stopsAt matches; nil executes them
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

// watched wraps the shards and calls seen before each operation.
type watched struct {
	*world
	seen func(plan.Op)
}

func (s watched) Execute(ctx context.Context, req *wire.ExecuteRequest, sink func(*value.Batch) error) (*wire.ExecuteReply, error) {
	s.seen(req.Op)
	return s.world.Execute(ctx, req, sink)
}

// A leader pauses while it copies a table, and a new leader copies the table. The old leader then
// resumes. Nothing that it does may lose a row.
func TestADeposedMemberDoesNotSpoilTheCopy(t *testing.T) {
	for name, d := range map[string]*deposed{
		"it empties the copy": {stopsAt: func(op plan.Op) bool { _, ok := op.(*plan.Truncate); return ok }},
		"it restarts the copy": {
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
				// It may or may not learn that the new leader has completed the change.
				_, err := d.believer.Change(ctx, scenarioNamed("add primary key").change(before))
				t.Logf("the deposed member answers: %v", err)
			}()
			<-d.stopped
			w.mu.Lock()
			want := w.rowsOf(before) // The table no longer accepts writes.
			w.mu.Unlock()

			// The copy is complete when its minimum schema version is raised for the swap.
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
			if err := w.checkInvariants(); err != nil {
				t.Error(err)
			}
		})
	}
}

// A leader pauses while it builds a unique index, and a new leader builds the index. The old leader
// then resumes. The tests in test/schemachange check how real shards handle its keys.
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
		_, err := d.believer.Change(ctx, scenarioNamed("create unique index").change(before))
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
	if err := w.checkInvariants(); err != nil {
		t.Error(err)
	}
}

// Earlier releases closed a table to writes while they built a unique index, with three steps and
// two rollback steps. Such a job must finish from any of these steps and leave the table open.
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
			j := &metagroup.Job{ID: 99, Collection: before.ID, Before: before, Step: x.step, Change: *scenarioNamed("create unique index").change(before)}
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
			if err := w.checkInvariants(); err != nil {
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
		_, err := e.Change(ctx, scenarioNamed("add primary key").change(before))
		de, _ := dberr.As(err)
		if !errors.Is(err, dberr.UniqueViolation) || de.Message != `could not create unique index "t_pkey"` || de.Detail != "Key (a)=(7) is duplicated." {
			t.Errorf("got %v, %+v", err, de)
		}
	})
	if got := w.table("t"); got == nil || got.ID != before.ID || !got.HiddenKey {
		t.Errorf("got %+v", got)
	}
	if err := w.checkInvariants(); err != nil {
		t.Error(err)
	}
}

// The error reports the actual cause, because a caller can disappear without having canceled the
// change.
func TestAChangeThatIsGivenUpIsUndone(t *testing.T) {
	for name, x := range map[string]struct {
		cause   error
		code    dberr.Code
		message string
	}{
		"without a reason":         {nil, dberr.QueryCanceled, "the schema change was interrupted"},
		"by its user":              {dberr.New(dberr.QueryCanceled, "canceling statement due to user request"), dberr.QueryCanceled, "canceling statement due to user request"},
		"its connection is broken": {dberr.New(dberr.ConnectionFailure, "the connection ended"), dberr.ConnectionFailure, "the connection ended"},
		"its time is over":         {context.DeadlineExceeded, dberr.StatementTimeout, "the schema change was interrupted"},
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
				_, err := e.Change(ctx, scenarioNamed("create index").change(w.table("t")))
				if de, _ := dberr.As(err); de == nil || de.Code != x.code || de.Message != x.message {
					t.Errorf("got %v, want %v, %q", err, x.code, x.message)
				}
			})
			if err := w.checkInvariants(); err != nil {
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
			_, err := e.Change(ctx, scenarioNamed("create index").change(before))
			first <- err
		}()
		<-begun
		// This change is based on the version before the first change, so it waits and then fails.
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
