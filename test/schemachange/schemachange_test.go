// Package schemachange_test runs the membership and storage services in one process and tests
// schema changes on rows in real shards.
package schemachange_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/storage"
)

// cluster runs the membership and storage services in one process, without the SQL layer.
type cluster struct {
	t *testing.T
	p *process.Process
	m *membership.Service
	d rpcclient.Directory
	g prometheus.Gatherer
}

// probe is a service that exposes the process's environment to the test.
type probe struct{ to chan *process.Env }

func (p probe) Name() string { return "probe" }
func (p probe) Build(env *process.Env) error {
	p.to <- env
	return nil
}

func startCluster(t *testing.T, dir string) *cluster {
	t.Helper()
	c := &cluster{t: t, m: membership.New(membership.Config{InitialShards: 4, Password: "x"})}
	pr := probe{make(chan *process.Env, 1)}
	p, err := process.Start(process.Options{Name: "test", DataDir: dir}, c.m, storage.New(storage.DefaultConfig()), pr)
	if err != nil {
		t.Fatal(err)
	}
	env := <-pr.to
	c.p, c.d, c.g = p, env.Directory(), env.Metrics().(prometheus.Gatherer)
	if err := p.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *cluster) stop() {
	c.t.Helper()
	if err := c.p.Stop(context.Background()); err != nil {
		c.t.Error(err)
	}
}

func (c *cluster) change(ch *catalog.Change) (*catalog.Snapshot, error) {
	v, err := c.m.Change(c.t.Context(), ch)
	return c.snapshot(v), err
}

func (c *cluster) must(ch *catalog.Change) *catalog.Snapshot {
	c.t.Helper()
	s, err := c.change(ch)
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

var errSeen = errors.New("seen")

func (c *cluster) snapshot(version uint64) *catalog.Snapshot {
	var got *catalog.Snapshot
	_ = c.m.Watch(c.t.Context(), func(s *catalog.Snapshot) error {
		if s.Version < version {
			return nil
		}
		got = s
		return errSeen
	})
	return got
}

func (c *cluster) execute(sh *catalog.Shard, op plan.Op, sink func(*value.Batch) error) error {
	_, err := c.d.Storage("n1").Execute(c.t.Context(), &wire.ExecuteRequest{Shard: sh.ID, Epoch: sh.Epoch, Op: op, TimeoutMS: 5000, By: wire.Principal{Job: true}}, sink)
	return err
}

// insert adds n rows. The table's key must be its first column or a hidden key.
func (c *cluster) insert(t *catalog.Collection, n int, val func(i int) []value.Value) {
	c.t.Helper()
	s := c.snapshot(0)
	for i := range n {
		vals := val(i)
		key := []value.Value{vals[0]}
		if t.HiddenKey {
			key[0] = value.NewInt(value.Int8, int64(i)<<10|int64(i*37%1024))
		}
		v := t.VShardOf(key)
		var ids []uint32
		for _, col := range t.Columns {
			ids = append(ids, col.ID)
		}
		op := &plan.BatchInsert{Write: plan.Write{Table: plan.Table{ID: t.ID, Version: t.Version}, Rows: []plan.Row{{
			VShard: v, Key: t.AppendKey(nil, key), Tuple: value.AppendTuple(nil, ids, vals),
		}}}}
		if err := c.execute(s.ShardOf(v), op, nil); err != nil {
			c.t.Fatalf("row %d: %v", i, err)
		}
	}
}

// count returns the number of rows that op returns on all shards together.
func (c *cluster) count(op func() plan.Op) (n int) {
	c.t.Helper()
	for _, sh := range c.snapshot(0).Shards() {
		if err := c.execute(&sh, op(), func(b *value.Batch) error { n += b.Len(); return nil }); err != nil {
			c.t.Fatal(err)
		}
	}
	return n
}

func source(t *catalog.Collection) plan.Source {
	src := plan.Source{Table: plan.Table{ID: t.ID, Version: t.Version}}
	for _, col := range t.Columns {
		src.Columns = append(src.Columns, col.ID)
		src.Types = append(src.Types, col.Type)
	}
	return src
}

func (c *cluster) rows(t *catalog.Collection) int {
	c.t.Helper()
	return c.count(func() plan.Op { return &plan.Scan{Source: source(t)} })
}

func hidden(name string) *catalog.Change {
	return &catalog.Change{CreateCollection: &catalog.CreateCollection{Collection: catalog.Collection{
		Schema: "public", Name: name, Owner: "nodedb", Engine: catalog.Document,
		Columns: []catalog.Column{
			{ID: 1, Name: "a", Type: value.Of(value.Int4)},
			{ID: 2, Name: "b", Type: value.Of(value.Int4)},
		},
	}}}
}

func pair(i int) []value.Value {
	return []value.Value{value.NewInt(value.Int4, int64(i)), value.NewInt(value.Int4, int64(i%7))}
}

func alter(t *catalog.Collection, a ...catalog.Action) *catalog.Change {
	return &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: t.ID, Version: t.Version, Actions: a}}
}

// Real shards execute the steps that schema change jobs request.
func TestSchemaChangesOverRealShards(t *testing.T) {
	c := startCluster(t, t.TempDir())
	defer c.stop()
	tab := c.must(hidden("t")).Lookup("public", "t")
	const n = 200
	c.insert(tab, n, pair)
	if got := c.rows(tab); got != n {
		t.Fatalf("got %d rows, want %d", got, n)
	}

	// CREATE INDEX on existing rows.
	s := c.must(&catalog.Change{CreateIndex: &catalog.CreateIndex{
		Collection: tab.ID, Version: tab.Version,
		Index: catalog.Index{Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Int4)}}},
	}})
	old := tab
	tab = s.Lookup("public", "t")
	if len(tab.Indexes) != 1 || tab.Indexes[0].Name != "t_b_idx" || tab.Indexes[0].State != catalog.Public {
		t.Fatalf("got %+v", tab.Indexes)
	}
	three := value.AppendKey(nil, value.NewInt(value.Int4, 3), false, false)
	found := c.count(func() plan.Op {
		return &plan.IndexLookup{Source: source(tab), Index: tab.Indexes[0].ID, Span: plan.Span{Lower: three, Upper: value.PrefixEnd(three)}}
	})
	if want := (n - 3 + 6) / 7; found != want {
		t.Errorf("by index: got %d rows, want %d", found, want)
	}
	// A writer that still uses the old schema version is rejected.
	sh := c.snapshot(0).Shards()[0]
	stale := &plan.BatchInsert{Write: plan.Write{Table: plan.Table{ID: old.ID, Version: old.Version}, Rows: []plan.Row{{
		VShard: 1, Key: tab.AppendKey(nil, []value.Value{value.NewInt(value.Int8, 1<<40|1)}), Tuple: value.AppendTuple(nil, []uint32{1, 2}, pair(1)),
	}}}}
	if err := c.execute(&sh, stale, nil); !errors.Is(err, dberr.SchemaChanged) {
		t.Errorf("a write by the old version: got %v, want SchemaChanged", err)
	}

	// Test ADD COLUMN with a default, SET NOT NULL and ADD CHECK.
	col := catalog.Column{Name: "c", Type: value.Of(value.Int4), NotNull: true,
		Missing: value.AppendTuple(nil, []uint32{1}, []value.Value{value.NewInt(value.Int4, 42)})}
	notNull := &expr.IsNull{X: &expr.Column{Index: 2, Typ: value.Of(value.Int4)}, Negate: true}
	tab = c.must(alter(tab, catalog.Action{AddColumn: &col}, catalog.Action{SetNotNull: 2},
		catalog.Action{AddCheck: &catalog.Check{Name: "k", Expr: catalog.Expr{SQL: "b IS NOT NULL", Bound: expr.Append(nil, notNull)}}},
	)).Lookup("public", "t")
	if !tab.Column(2).NotNull || tab.ColumnNamed("c") == nil || len(tab.Checks) != 1 || tab.Checks[0].State != "" {
		t.Fatalf("got %+v", tab)
	}
	isNull := &expr.IsNull{X: &expr.Column{Index: 2, Typ: value.Of(value.Int4)}}
	_, err := c.change(alter(tab, catalog.Action{AddCheck: &catalog.Check{Name: "never", Expr: catalog.Expr{Bound: expr.Append(nil, isNull)}}}))
	if !errors.Is(err, dberr.CheckViolation) || err.Error() != `check constraint "never" of relation "t" is violated by some row` {
		t.Errorf("a check that rows break: got %v", err)
	}
	tab = c.snapshot(0).Lookup("public", "t")
	if len(tab.Checks) != 1 {
		t.Errorf("the check was not taken back: %+v", tab.Checks)
	}

	// ADD PRIMARY KEY copies the table.
	tab = c.must(alter(tab, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{1}}})).Lookup("public", "t")
	if tab.HiddenKey || tab.ID == old.ID {
		t.Fatalf("got %+v", tab)
	}
	sum := 0
	for _, sh := range c.snapshot(0).Shards() {
		if err := c.execute(&sh, &plan.Scan{Source: source(tab)}, func(b *value.Batch) error {
			for i := range b.Len() {
				sum += int(b.Cols[0].At(i).Int())
				if got := b.Cols[2].At(i).Int(); got != 42 {
					t.Errorf("c is %d", got)
				}
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	if want := n * (n - 1) / 2; sum != want {
		t.Errorf("after the copy: got sum %d, want %d", sum, want)
	}
	found = c.count(func() plan.Op {
		return &plan.IndexLookup{Source: source(tab), Index: tab.Indexes[0].ID, Span: plan.Span{Lower: three, Upper: value.PrefixEnd(three)}}
	})
	if want := (n - 3 + 6) / 7; found != want {
		t.Errorf("by the copy's index: got %d rows, want %d", found, want)
	}

	// DROP COLUMN also drops the column's index, and DROP TABLE drops everything.
	tab = c.must(alter(tab, catalog.Action{DropColumn: 2})).Lookup("public", "t")
	if len(tab.Indexes) != 0 || len(tab.Checks) != 0 || len(tab.Columns) != 2 {
		t.Errorf("got %+v", tab)
	}
	if got := c.rows(tab); got != n {
		t.Errorf("got %d rows, want %d", got, n)
	}
	if c.must(&catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{tab.ID}}}).Lookup("public", "t") != nil {
		t.Error("t is still there")
	}
	if tab = c.must(hidden("t")).Lookup("public", "t"); c.rows(tab) != 0 {
		t.Error("a new table is not empty")
	}
}

func TestAddPrimaryKeyOverDuplicates(t *testing.T) {
	c := startCluster(t, t.TempDir())
	defer c.stop()
	tab := c.must(hidden("d")).Lookup("public", "d")
	c.insert(tab, 20, func(i int) []value.Value { return pair(i / 2) })
	_, err := c.change(alter(tab, catalog.Action{AddPrimaryKey: &catalog.AddPrimaryKey{Columns: []uint32{1}}}))
	e, _ := dberr.As(err)
	if !errors.Is(err, dberr.UniqueViolation) || e.Message != `could not create unique index "d_pkey"` {
		t.Fatalf("got %v", err)
	}
	if !strings.HasPrefix(e.Detail, "Key (a)=(") || !strings.HasSuffix(e.Detail, ") is duplicated.") {
		t.Errorf("got detail %q", e.Detail)
	}
	tab = c.snapshot(0).Lookup("public", "d")
	if tab == nil || c.rows(tab) != 20 {
		t.Errorf("after it was undone: %+v", tab)
	}
}

// work returns the number of entries that shards have proposed and the bytes written to the log
// since startup.
func (c *cluster) work() (entries, bytes float64) {
	c.t.Helper()
	families, err := c.g.Gather()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, f := range families {
		switch f.GetName() {
		case "nodedb_shard_entries_total":
			entries = f.Metric[0].GetCounter().GetValue()
		case "nodedb_log_written_bytes":
			bytes = f.Metric[0].GetGauge().GetValue()
		}
	}
	return entries, bytes
}

// fill adds n rows (i, i%7) in batches to a table with a primary key.
func (c *cluster) fill(t *catalog.Collection, n int) {
	c.t.Helper()
	s := c.snapshot(0)
	rows := map[uint32][]plan.Row{}
	flush := func(sh *catalog.Shard) {
		op := &plan.BatchInsert{Write: plan.Write{Table: plan.Table{ID: t.ID, Version: t.Version}, Rows: rows[sh.ID]}}
		if err := c.execute(sh, op, nil); err != nil {
			c.t.Fatal(err)
		}
		delete(rows, sh.ID)
	}
	for i := range n {
		vals := pair(i)
		var key []value.Value
		for _, id := range t.PrimaryKey {
			key = append(key, vals[id-1])
		}
		v := t.VShardOf(key)
		sh := s.ShardOf(v)
		rows[sh.ID] = append(rows[sh.ID], plan.Row{VShard: v, Key: t.AppendKey(nil, key), Tuple: value.AppendTuple(nil, []uint32{1, 2}, vals)})
		if len(rows[sh.ID]) == 5000 {
			flush(sh)
		}
	}
	for _, sh := range s.Shards() {
		if len(rows[sh.ID]) > 0 {
			flush(&sh)
		}
	}
}

// Existing rows are validated in batches, in key order, and no row is skipped.
func TestEveryOldRowIsChecked(t *testing.T) {
	c := startCluster(t, t.TempDir())
	defer c.stop()
	ch := hidden("t")
	ch.CreateCollection.Collection.PrimaryKey = []uint32{2, 1}
	tab := c.must(ch).Lookup("public", "t")
	const n = 40_000 // several batches per shard
	c.fill(tab, n)
	not := func(a int64) *catalog.Change {
		ne, err := expr.ResolveOperator("<>", value.Of(value.Int4), value.Of(value.Int4))
		if err != nil {
			t.Fatal(err)
		}
		x := &expr.Call{Func: ne.Func.ID, Typ: value.Of(value.Bool), Args: []expr.Expr{
			&expr.Column{Index: 1, Typ: value.Of(value.Int4)}, &expr.Const{Value: value.NewInt(value.Int4, a), Typ: value.Of(value.Int4)},
		}}
		return alter(c.snapshot(0).Lookup("public", "t"), catalog.Action{AddCheck: &catalog.Check{Expr: catalog.Expr{Bound: expr.Append(nil, x)}}})
	}
	for _, a := range []int64{0, 6, n / 2, n - 1} {
		if _, err := c.change(not(a)); !errors.Is(err, dberr.CheckViolation) {
			t.Errorf("row %d: got %v, want CheckViolation", a, err)
		}
	}
	c.must(not(n))
}

// TRUNCATE writes two entries per shard, however many rows and index entries there are: one raises
// the minimum schema version and one deletes the key range.
func TestTruncateIsNotWorkPerRow(t *testing.T) {
	c := startCluster(t, t.TempDir())
	defer c.stop()
	for _, n := range []int{100, 200_000} {
		ch := hidden("t")
		ch.CreateCollection.Collection.PrimaryKey = []uint32{1}
		ch.CreateCollection.Collection.Indexes = []catalog.Index{{Parts: []catalog.IndexPart{{Column: 2, Type: value.Of(value.Int4)}}}}
		old := c.must(ch).Lookup("public", "t")
		c.fill(old, n)
		if got := c.rows(old); got != n {
			t.Fatalf("got %d rows, want %d", got, n)
		}
		entries, bytes := c.work()
		now := c.must(&catalog.Change{EmptyCollections: &catalog.EmptyCollections{IDs: []catalog.ID{old.ID}}}).Lookup("public", "t")
		if now == nil || now.ID == old.ID || len(now.Indexes) != 1 || now.PrimaryKeyName != old.PrimaryKeyName {
			t.Fatalf("got %+v", now)
		}
		if err := c.m.Watch(t.Context(), func(s *catalog.Snapshot) error { // wait until the old rows are removed
			if s.Collection(old.ID) == nil {
				return errSeen
			}
			return nil
		}); !errors.Is(err, errSeen) {
			t.Fatal(err)
		}
		after, written := c.work()
		shards := len(c.snapshot(0).Shards())
		t.Logf("%d rows: %v entries, %v bytes of log", n, after-entries, written-bytes)
		if got, most := after-entries, float64(2*shards); got != most {
			t.Errorf("%d rows: %v entries, want %v", n, got, most)
		}
		if got, most := written-bytes, float64(64<<10); got > most {
			t.Errorf("%d rows: %v bytes of log, want at most %v", n, got, most)
		}
		if got := c.rows(now); got != 0 {
			t.Errorf("%d rows are left", got)
		}
		stale := &plan.Scan{Source: source(old)}
		if err := c.execute(&c.snapshot(0).Shards()[0], stale, func(*value.Batch) error { return nil }); !errors.Is(err, dberr.SchemaChanged) {
			t.Errorf("a read of the old table got %v, want SchemaChanged", err)
		}
		c.fill(now, 50)
		three := value.AppendKey(nil, value.NewInt(value.Int4, 3), false, false)
		if found := c.count(func() plan.Op {
			return &plan.IndexLookup{Source: source(now), Index: now.Indexes[0].ID, Span: plan.Span{Lower: three, Upper: value.PrefixEnd(three)}}
		}); found != 7 {
			t.Errorf("by index: got %d rows, want 7", found)
		}
		c.must(&catalog.Change{DropCollections: &catalog.DropCollections{IDs: []catalog.ID{now.ID}}})
	}
}
