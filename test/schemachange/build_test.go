package schemachange_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"nodedb.internal/services/schema/plan"
)

// checkUniqueKeys checks the unique keys from 0 to n in table t. No two rows may share a key, a key that
// a row has must be taken, and every other key must be free.
func (s session) checkUniqueKeys(n int) {
	s.t.Helper()
	for k := range n + 1 {
		rows := s.number(fmt.Sprintf("SELECT count(*) FROM t WHERE k + 0 = %d", k))
		want := ""
		if rows > 0 {
			want = fmt.Sprintf("23505 Key (k)=(%d) already exists.", k)
		}
		s.must("BEGIN")
		if got := s.try(fmt.Sprintf("INSERT INTO t VALUES (-1, %d)", k)); rows > 1 || got != want {
			s.t.Errorf("%d rows have key %d, and another gets %q", rows, k, got)
		}
		s.must("ROLLBACK")
	}
}

// Row 1 has key 7 when the index build scans it. Another session writes before the build creates
// the unique-key entry.
func TestWritersBetweenScanAndClaim(t *testing.T) {
	d := startDatabase(t)
	const second = "INSERT INTO t VALUES (2, 7)"
	for name, x := range map[string]struct {
		between []string
		want    string
	}{
		"the row leaves its key":              {between: []string{"UPDATE t SET k = 8"}},
		"the row goes":                        {between: []string{"DELETE FROM t"}},
		"the row comes back to its key":       {between: []string{"UPDATE t SET k = 8", "UPDATE t SET k = 7"}},
		"the row gets another primary key":    {between: []string{"UPDATE t SET id = 2"}},
		"a new row has the key, the old goes": {between: []string{second, "DELETE FROM t WHERE id = 1"}},
		"a new row has the key and goes":      {between: []string{second, "DELETE FROM t WHERE id = 2"}},
		"both go at once, the new one last":   {between: []string{second, "DELETE FROM t"}},
		"both go at once, the old one last":   {between: []string{"INSERT INTO t VALUES (0, 7)", "DELETE FROM t"}},
		"a conflict is done nothing about":    {between: []string{"INSERT INTO t VALUES (2, 8), (3, 8) ON CONFLICT DO NOTHING"}},
		"both stay":                           {[]string{second}, "23505 Key (k)=(7) is duplicated."},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := d.session(t), d.session(t)
			// Use one shard, so that no other part of the table is scanned meanwhile and rows are
			// deleted in order.
			a.must("CREATE COLLECTION t (id int, k int, p int DEFAULT 0, PRIMARY KEY (p, id)) PARTITION BY (p)", "INSERT INTO t VALUES (1, 7)")
			defer a.must("DROP TABLE t")
			var came atomic.Bool
			d.on(func(_ context.Context, op plan.Op, _ func() error) {
				if op.Kind() == plan.KindBackfillKeys && !came.Swap(true) {
					b.must(x.between...)
				}
			})
			if got := a.try("ALTER TABLE t ADD UNIQUE (k)"); got != x.want || !came.Load() {
				t.Fatalf("got %q, want %q; keys were claimed: %v", got, x.want, came.Load())
			}
			if x.want == "" {
				a.checkUniqueKeys(8)
			} else {
				a.must("INSERT INTO t VALUES (3, 7)")
			}
		})
	}
}

// If the older of two rows with the same key is deleted after both were scanned, they no longer
// count as duplicates.
func TestADuplicateThatGoesInTime(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	a.must("CREATE TABLE t (id int PRIMARY KEY, k int)", "INSERT INTO t VALUES (1, 7)")
	var comes, goes sync.Once
	d.on(func(_ context.Context, op plan.Op, _ func() error) {
		switch op.Kind() {
		case plan.KindBackfillIndex:
			comes.Do(func() { b.must("INSERT INTO t VALUES (2, 7)") })
		case plan.KindBackfillKeys:
			goes.Do(func() { b.must("DELETE FROM t WHERE id = 1") })
		}
	})
	a.must("CREATE UNIQUE INDEX ON t (k)")
	a.checkUniqueKeys(8)
}

// The build skips keys that an open transaction has deleted and locked, and retries them after all
// other keys.
func TestKeysThatABlockHasLocked(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	for _, end := range []string{"COMMIT", "ROLLBACK"} {
		a.must("CREATE TABLE t (id int PRIMARY KEY, k int)", "INSERT INTO t SELECT i, i FROM generate_series(1, 100) i")
		var begins, ends sync.Once
		d.on(func(_ context.Context, op plan.Op, _ func() error) {
			if op, ok := op.(*plan.BackfillKeys); ok {
				begins.Do(func() { b.must("BEGIN", "DELETE FROM t WHERE k <= 10") })
				if len(op.Keys) == 1 {
					ends.Do(func() { b.must(end) })
				}
			}
		})
		a.must("CREATE UNIQUE INDEX ON t (k)")
		a.checkUniqueKeys(20)
		a.must("DROP TABLE t")
	}
}

// A delayed backfill request from a paused leader arrives after the index is public and the row has
// been deleted.
func TestClaimsThatComeLate(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	a.must("CREATE TABLE t (id int PRIMARY KEY, k int)", "INSERT INTO t VALUES (1, 7)")
	var late atomic.Pointer[func() error]
	var once sync.Once
	d.on(func(_ context.Context, op plan.Op, resend func() error) {
		if op.Kind() == plan.KindBackfillKeys {
			late.Store(&resend)
		} else if op.Kind() == plan.KindFloor && late.Load() != nil { // the new minimum schema version would reject the request
			once.Do(func() {
				b.must("DELETE FROM t")
				if err := (*late.Load())(); err != nil {
					t.Error(err)
				}
			})
		}
	})
	a.must("CREATE UNIQUE INDEX ON t (k)")
	a.checkUniqueKeys(8)
}

// Writers move keys between rows without ever creating a duplicate. Neither they nor the index
// build may fail.
func TestUniqueIndexesBesideWriters(t *testing.T) {
	d := startDatabase(t)
	a := d.session(t)
	const writers, each = 4, 10
	a.must("CREATE TABLE t (id int PRIMARY KEY, k int)", "INSERT INTO t SELECT i, i FROM generate_series(0, 400, 2) i")
	for round := range 2 {
		var over atomic.Bool
		var all sync.WaitGroup
		for w := range writers {
			b, rng := d.session(t), rand.New(rand.NewPCG(uint64(round), uint64(w)))
			all.Go(func() {
				for !over.Load() {
					k, l := w*each+rng.IntN(each), w*each+rng.IntN(each)
					b.must(fmt.Sprintf("UPDATE t SET k = %d - k WHERE id / %d = %d AND k IN (%d, %d)", k+l, each, w, k, l))
				}
			})
		}
		a.must("CREATE UNIQUE INDEX u ON t (k)")
		over.Store(true)
		all.Wait()
		a.checkUniqueKeys(writers * each)
		a.must("DROP INDEX u")
	}
}

// A table that was truncated or copied gets its own unique-key entries.
func TestKeysAreFreeAfterTruncate(t *testing.T) {
	a := startDatabase(t).session(t)
	a.must("CREATE TABLE t (id int, k int UNIQUE)")
	for i, change := range []string{"TRUNCATE t", "BEGIN; TRUNCATE t; COMMIT", "ALTER TABLE t ADD PRIMARY KEY (id)"} {
		a.must(fmt.Sprintf("INSERT INTO t SELECT %d + i, i FROM generate_series(1, 5) i", 10*i), change)
		a.checkUniqueKeys(6)
	}
}

// A transaction that started before a foreign key was added creates an orphan, from either side. It
// commits either just before the minimum schema version is raised or after the change has finished.
// The transaction or the ALTER TABLE must fail.
func TestForeignKeysBesideOlderBlocks(t *testing.T) {
	for _, write := range []string{"DELETE FROM p", "INSERT INTO c VALUES (2)"} {
		for _, early := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, early: %v", write, early), func(t *testing.T) {
				t.Parallel() // raising the minimum schema version waits for the transaction
				d := startDatabase(t)
				a, b := d.session(t), d.session(t)
				a.must("CREATE TABLE p (id int PRIMARY KEY)", "CREATE TABLE c (p int)", "INSERT INTO p VALUES (1)", "INSERT INTO c VALUES (1)")
				b.must("BEGIN", write)
				commit := sync.OnceValue(func() string { return b.try("COMMIT") })
				d.on(func(_ context.Context, op plan.Op, _ func() error) {
					if early && op.Kind() == plan.KindFloor {
						commit()
					}
				})
				added := a.try("ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p")
				found, refused := strings.HasPrefix(added, "23503") && commit() == "", added == "" && strings.HasPrefix(commit(), "40001")
				if found != early || refused == early {
					t.Errorf("ALTER TABLE: %q, COMMIT: %q", added, commit())
				}
			})
		}
	}
}
