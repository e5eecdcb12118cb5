package schemachange_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"nodedb.internal/services/schema/plan"
)

// A new serial column numbers the existing rows in key order, across all shards and several
// batches. A concurrent INSERT waits and gets the next value.
func TestOldRowsCountInOrder(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	const n = 20_000
	a.must("CREATE TABLE t (id int PRIMARY KEY)", fmt.Sprintf("INSERT INTO t SELECT generate_series(1, %d)", n))
	var draws atomic.Int64
	var writer sync.WaitGroup
	d.on(func(_ context.Context, op plan.Op, _ func() error) {
		if op.Kind() == plan.KindDrawValues && draws.Add(1) == 1 {
			writer.Go(func() { b.must(fmt.Sprintf("INSERT INTO t VALUES (%d)", n+1)) })
		}
	})
	a.must("ALTER TABLE t ADD n serial")
	writer.Wait()
	if got := a.number("SELECT count(*) FROM t WHERE n = id"); got != n+1 || draws.Load() != 3 {
		t.Errorf("%d rows of %d have their number, by %d draws", got, n+1, draws.Load())
	}
}

// A table gets a new schema version when a table that it references is rewritten. Its own running
// job must continue with that version.
func TestParentsAreRewrittenBesideTheJobOfAChild(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	for change, at := range map[string]plan.Kind{
		"CREATE UNIQUE INDEX ON c (p)": plan.KindBackfillKeys, "ALTER TABLE c ADD n serial": plan.KindBatchInsert,
		"ALTER TABLE c ALTER p SET NOT NULL": plan.KindRangeScan,
	} {
		a.must("CREATE TABLE p (id int PRIMARY KEY)", "CREATE TABLE c (p int REFERENCES p)", "INSERT INTO p VALUES (1)", "INSERT INTO c VALUES (1)")
		var came atomic.Bool
		d.on(func(_ context.Context, op plan.Op, _ func() error) {
			if op.Kind() == at && !came.Swap(true) {
				b.must("ALTER TABLE p ADD x serial", "ALTER TABLE p ADD y serial")
			}
		})
		a.must(change, "SELECT x, y FROM p")
		if got, want := a.try("DELETE FROM p"), `23503 Key (id)=(1) is still referenced from table "c".`; got != want {
			t.Errorf("%s: got %q, want %q", change, got, want)
		}
		a.must("DROP TABLE c, p")
	}
}

// Other sessions do not see that an uncommitted transaction has restarted a sequence. After the
// commit, the sequence is beyond that transaction's rows, even if the gateway fails before it sets
// the final value.
func TestRestartIdentityIsTheBlocksOwn(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	a.must("CREATE TABLE t (id serial PRIMARY KEY)", "INSERT INTO t DEFAULT VALUES",
		"BEGIN", "TRUNCATE t RESTART IDENTITY", "INSERT INTO t SELECT FROM generate_series(1, 500)")
	during := b.number("SELECT nextval('t_id_seq')")
	var unset atomic.Int64
	d.on(func(_ context.Context, op plan.Op, _ func() error) {
		if set, ok := op.(*plan.SetSequence); ok && !set.Keep {
			unset.Store(int64(b.number("SELECT nextval('t_id_seq')")))
		}
	})
	a.must("COMMIT")
	if after := b.number("SELECT nextval('t_id_seq')"); during != 2 || unset.Load() <= 500 || after != 501 {
		t.Errorf("the sequence is at %d, %d, %d; want 2, above 500, 501", during, unset.Load(), after)
	}
}
