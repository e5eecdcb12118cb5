package api

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/internal/shard"
)

// below returns the condition v < n.
func below(n int64) expr.Expr {
	r, err := expr.ResolveOperator("<", value.Of(value.Int8), value.Of(value.Int8))
	if err != nil {
		panic(err)
	}
	return &expr.Call{Func: r.Func.ID, Typ: value.Of(value.Bool), Args: []expr.Expr{
		&expr.Column{Index: 1, Typ: value.Of(value.Int8)}, &expr.Const{Value: value.NewInt(value.Int8, n), Typ: value.Of(value.Int8)},
	}}
}

// everywhere runs op on every shard and returns all rows and the total affected count.
func (n *node) everywhere(op plan.Op, more ...func(*wire.ExecuteRequest)) (rows [][]value.Value, affected int64) {
	n.t.Helper()
	for _, d := range n.catalog.Current().Shards() {
		reply, got, err := n.do(d.First, op, more...)
		if err != nil {
			n.t.Fatalf("%T: %v", op, err)
		}
		rows, affected = append(rows, got...), affected+reply.Affected
	}
	return rows, affected
}

// indexed returns the values of v, and checks that the index and the rows agree.
func (n *node) indexed() []int64 {
	n.t.Helper()
	var byIndex, byRow []int64
	got, _ := n.everywhere(&plan.IndexLookup{Source: source(nil), Index: 20001})
	for _, r := range got {
		byIndex = append(byIndex, r[1].Int())
	}
	got, _ = n.everywhere(&plan.Scan{Source: source(nil)})
	for _, r := range got {
		byRow = append(byRow, r[1].Int())
	}
	slices.Sort(byIndex)
	slices.Sort(byRow)
	if !slices.Equal(byIndex, byRow) {
		n.t.Fatalf("the index has %v, the rows %v", byIndex, byRow)
	}
	return byRow
}

func TestBulkWrites(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	for id := range int64(600) {
		if err := n.insert(id, id); err != nil {
			t.Fatal(err)
		}
	}
	if _, affected := n.everywhere(&plan.BulkUpdate{Update: plan.Update{Source: source(below(300)), Set: plus(1000)}}); affected != 300 {
		t.Fatalf("updated %d rows, want 300", affected)
	}
	vs := n.indexed()
	if len(vs) != 600 || vs[0] != 300 || vs[599] != 1299 {
		t.Fatalf("%d rows from %d to %d", len(vs), vs[0], vs[len(vs)-1])
	}
	// An update that scans an index does not see the rows that it has moved within that index.
	lo := value.AppendKey(nil, value.NewInt(value.Int8, 0), false, false)
	op := &plan.BulkUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}, Access: plan.Access{Index: 20001, Span: plan.Span{Lower: lo}}}
	if _, affected := n.everywhere(op); affected != 600 {
		t.Fatalf("updated %d rows, want 600", affected)
	}
	if vs = n.indexed(); vs[0] != 301 || vs[599] != 1300 {
		t.Fatalf("from %d to %d", vs[0], vs[599])
	}
	if _, affected := n.everywhere(&plan.BulkDelete{Source: source(below(1000))}); affected != 300 {
		t.Fatalf("deleted %d rows, want 300", affected)
	}
	if vs = n.indexed(); len(vs) != 300 {
		t.Fatalf("%d rows are left", len(vs))
	}
	n.everywhere(&plan.Truncate{Table: table})
	if vs = n.indexed(); len(vs) != 0 {
		t.Fatalf("%d rows are left after truncate", len(vs))
	}
}

// At REPEATABLE READ, a transaction does not see a change that was made after its snapshot, and
// cannot write the changed row.
func TestRepeatableRead(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	if err := n.insert(1, 10); err != nil {
		t.Fatal(err)
	}
	tx := begin(1)
	tx.Snapshot, _ = n.oracle.Fetch(context.Background())
	if err := n.add(1, 5); err != nil {
		t.Fatal(err)
	}
	if v, _ := n.get(1, at(tx.Snapshot)); v != 10 {
		t.Fatalf("the snapshot has %d, want 10", v)
	}
	wantCode(t, n.add(1, 1, in(tx)), dberr.SerializationFailure)
}

func TestReadInTheFutureIsRefused(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	k := key(1)
	_, _, err := n.do(k.VShard, &plan.PointGet{Source: source(nil), Keys: []plan.Key{k}}, at(1<<60))
	wantCode(t, err, dberr.InvalidParameterValue)
}

// A read below the minCommit of a prepared write does not see that write. A read above it waits for
// the transaction's outcome (tikv#8589).
func TestReadersOfIntents(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	if err := n.insert(1, 10); err != nil {
		t.Fatal(err)
	}
	before, _ := n.oracle.Fetch(context.Background())
	tx := begin(1)
	if err := n.add(1, 5, in(tx)); err != nil {
		t.Fatal(err)
	}
	k := key(1)
	if _, _, err := n.do(k.VShard, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
		t.Fatal(err)
	}
	if v, _ := n.get(1, at(before)); v != 10 {
		t.Fatalf("below minCommit: %d, want 10", v)
	}
	if v, _ := n.get(1); v != 10 {
		t.Fatalf("undecided: %d, want 10", v)
	}
	after, _ := n.oracle.Fetch(context.Background())
	seen := make(chan int64, 1)
	go func() {
		v, _ := n.get(1, at(after))
		seen <- v
	}()
	c, _ := n.oracle.Fetch(context.Background()) // This is above the reader's timestamp, so the reader must not see it.
	if _, _, err := n.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: c, Participants: []uint16{k.VShard}}); err != nil {
		t.Fatal(err)
	}
	if v := <-seen; v != 10 {
		t.Fatalf("a reader below the commit sees %d, want 10", v)
	}
	if v, _ := n.get(1); v != 15 {
		t.Fatalf("after the commit: %d, want 15", v)
	}
}

// A statement that uses a descriptor below the minimum schema version is rejected, and so is the
// commit of a transaction that has used one.
func TestFloors(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, func(c *shard.Config) { c.SchemaChangeWait = 10 * time.Millisecond })
	defer n.stop()
	if err := n.insert(1, 1); err != nil {
		t.Fatal(err)
	}
	tx := begin(1)
	if err := n.add(1, 1, in(tx)); err != nil {
		t.Fatal(err)
	}
	next := accounts()
	next.Version = 2
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(next).Snapshot(3))
	if err := n.insert(2, 1); err != nil {
		t.Fatalf("a plan for the previous version must work until the minimum version is raised: %v", err)
	}
	n.everywhere(&plan.Floor{Collection: 20000, Version: 2})
	wantCode(t, n.insert(3, 1), dberr.SchemaChanged)
	_, _, err := n.do(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
	wantCode(t, err, dberr.SchemaChanged)
}

// Raising the minimum schema version does not wait forever for a prepared transaction whose gateway
// is gone.
func TestAFloorEndsWhatWasAbandoned(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, func(c *shard.Config) { c.RecoverAfter = 10 * time.Millisecond })
	defer n.stop()
	here, there := int64(1), n.elsewhere(1)
	tx := begin(here)
	for _, id := range []int64{here, there} {
		if err := n.insert(id, 1); err != nil {
			t.Fatal(err)
		}
		if err := n.add(id, 1, in(tx)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := n.do(key(id).VShard, &plan.Prepare{Txn: tx.ID, Primary: tx.Primary, Statements: 1}); err != nil {
			t.Fatal(err)
		}
	}
	n.everywhere(&plan.Floor{Collection: 20000, Version: 2})
	commit, _ := n.oracle.Fetch(t.Context())
	reply, _, err := n.do(tx.Primary, &plan.Decide{Txn: tx.ID, Primary: tx.Primary, Commit: commit})
	if err != nil || reply.Outcome != wire.Aborted {
		t.Errorf("a transaction below the minimum schema version was still undecided: %+v, %v", reply, err)
	}
}

// A table that is being built is truncated regardless of row locks, and only once per version.
// Writes under an earlier version cannot follow the truncation.
func TestATableThatIsBuiltIsEmptiedOnceAVersion(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	version := func(v uint32) plan.Table {
		next := accounts()
		next.Version, next.Life = v, catalog.Building
		n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(next).Snapshot(uint64(v) + 1))
		return plan.Table{ID: next.ID, Version: v}
	}
	insert := func(in plan.Table, id int64) error {
		r := row(id, id, "")
		_, _, err := n.do(r.VShard, &plan.BatchInsert{Write: plan.Write{Table: in, Rows: []plan.Row{r}}})
		return err
	}
	rows := func(of plan.Table) int {
		src := source(nil)
		src.Table = of
		found, _ := n.everywhere(&plan.Scan{Source: src})
		entries, _ := n.everywhere(&plan.IndexLookup{Source: src, Index: 20001})
		if len(found) != len(entries) {
			t.Errorf("%d rows have %d entries", len(found), len(entries))
		}
		return len(found)
	}
	for id := range int64(20) {
		if err := insert(table, id); err != nil {
			t.Fatal(err)
		}
	}
	tx := begin(1)
	if err := n.add(1, 1, in(tx)); err != nil {
		t.Fatal(err)
	}

	second := version(2)
	n.everywhere(&plan.Truncate{Table: second}, func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 100 })
	if got := rows(second); got != 0 {
		t.Errorf("%d rows are left", got)
	}
	wantCode(t, insert(table, 30), dberr.SchemaChanged)
	_, _, err := n.do(tx.Primary, &plan.Commit{Txn: tx.ID, Primary: tx.Primary, Statements: 1})
	wantCode(t, err, dberr.SchemaChanged)

	if err := insert(second, 1); err != nil {
		t.Fatal(err)
	}
	n.everywhere(&plan.Truncate{Table: second}) // a delayed duplicate
	if got := rows(second); got != 1 {
		t.Errorf("got %d rows after a truncation that came late, want 1", got)
	}
	third := version(3)
	n.everywhere(&plan.Truncate{Table: third})
	if got := rows(third); got != 0 {
		t.Errorf("%d rows are left to the third version", got)
	}
	_, _, err = n.do(0, &plan.Truncate{Table: second})
	wantCode(t, err, dberr.SchemaChanged)
}

func TestBackfill(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	for id := range int64(200) {
		if err := n.insert(id, id); err != nil {
			t.Fatal(err)
		}
	}
	building := accounts()
	building.Indexes[0].State = catalog.WriteOnly
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(building).Snapshot(3))
	n.everywhere(&plan.DropIndex{Collection: 20000, Index: 20001})
	n.catalog.Put(catalog.Edit(n.catalog.Current()).PutCollection(accounts()).Snapshot(4))
	if rows, _ := n.everywhere(&plan.IndexLookup{Source: source(nil), Index: 20001}); len(rows) != 0 {
		t.Fatalf("%d entries are left", len(rows))
	}
	seen := int64(0)
	for _, d := range n.catalog.Current().Shards() {
		var after []byte
		for {
			_, rows, err := n.do(d.First, &plan.BackfillIndex{Table: table, Index: 20001, After: after, Rows: 7})
			if err != nil {
				t.Fatal(err)
			}
			seen += rows[0][1].Int()
			if rows[0][0].IsNull() {
				break
			}
			after = []byte(rows[0][0].Str())
		}
	}
	if seen != 200 {
		t.Fatalf("saw %d rows, want 200", seen)
	}
	if vs := n.indexed(); len(vs) != 200 {
		t.Fatalf("%d rows", len(vs))
	}
}

// Old versions are removed once the horizon has passed them. Versions that reads above the horizon
// need are kept.
func TestOldVersionsAreCollected(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	for id := range int64(50) {
		if err := n.insert(id, 0); err != nil {
			t.Fatal(err)
		}
	}
	for range 10 {
		n.everywhere(&plan.BulkUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}})
	}
	early, _ := n.oracle.Fetch(context.Background())
	n.everywhere(&plan.BulkUpdate{Update: plan.Update{Source: source(nil), Set: plus(1)}})
	n.everywhere(&plan.BulkDelete{Source: source(below(0))})
	horizon, _ := n.oracle.Fetch(context.Background())
	for _, s := range n.api.Shards() {
		h, err := s.RaiseHorizon(t.Context(), horizon)
		if err != nil || h != horizon {
			t.Fatalf("horizon %d, %v; want %d", h, err, horizon)
		}
		if err := s.Collect(t.Context(), h); err != nil {
			t.Fatal(err)
		}
	}
	left := 0
	it, err := n.state.NewIter(nil)
	if err != nil {
		t.Fatal(err)
	}
	for ok := it.First(); ok; ok = it.Next() {
		left++
	}
	it.Close()
	// Expect 50 rows, 50 entries in each index, and a few system keys per shard.
	if left > 150+8*shardCount {
		t.Fatalf("%d keys are left", left)
	}
	for _, v := range n.indexed() {
		if v != 11 {
			t.Fatalf("v = %d, want 11", v)
		}
	}
	k := key(1)
	_, _, err = n.do(k.VShard, &plan.PointGet{Source: source(nil), Keys: []plan.Key{k}}, at(early))
	wantCode(t, err, dberr.SnapshotTooOld)
}

func TestLockTimeoutAndNoWait(t *testing.T) {
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	for id := range int64(2) {
		if err := n.insert(id, 1); err != nil {
			t.Fatal(err)
		}
	}
	tx := begin(1)
	if err := n.add(1, 1, in(tx)); err != nil {
		t.Fatal(err)
	}
	err := n.add(1, 1, func(r *wire.ExecuteRequest) { r.LockTimeoutMS = 10 })
	wantCode(t, err, dberr.LockNotAvailable)
	src := source(nil)
	src.Lock, src.LockWait = plan.ForUpdate, plan.NoWait
	k := key(1)
	_, _, err = n.do(k.VShard, &plan.PointGet{Source: src, Keys: []plan.Key{k}}, in(begin(1)))
	wantCode(t, err, dberr.LockNotAvailable)
	src.LockWait = plan.SkipLocked
	_, rows, err := n.do(k.VShard, &plan.PointGet{Source: src, Keys: []plan.Key{k}}, in(begin(1)))
	if err != nil || len(rows) != 0 {
		t.Fatalf("SKIP LOCKED returns %d rows, %v", len(rows), err)
	}
	// Waiters are served in order, and a deadline ends a wait.
	err = n.add(1, 1, func(r *wire.ExecuteRequest) { r.TimeoutMS = 20 })
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("got %v, want the deadline's error", err)
	}
}

// A transaction that is not renewed loses its locks, and its next statement fails.
func TestForgottenTransactionIsDropped(t *testing.T) {
	length.Long(t)
	n := start(t, vfs.NewMem(), &oracle{}, nil)
	defer n.stop()
	if err := n.insert(1, 1); err != nil {
		t.Fatal(err)
	}
	tx := begin(1)
	if err := n.add(1, 1, in(tx)); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	if err := n.add(1, 1); err != nil { // This waits until the transaction is dropped.
		t.Fatal(err)
	}
	if waited := time.Since(began); waited < 4*time.Second {
		t.Fatalf("dropped after %v already", waited)
	}
	tx.Statement = 2
	wantCode(t, n.add(1, 1, in(tx)), dberr.SerializationFailure)
}
