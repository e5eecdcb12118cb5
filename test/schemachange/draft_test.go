package schemachange_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"nodedb.internal/services/schema/plan"
)

func (s session) fails(code, sql string) {
	s.t.Helper()
	if got := s.try(sql); !strings.HasPrefix(got, code) {
		s.t.Errorf("%s: got %q, want %s", sql, got, code)
	}
}

func TestLabelsOfADraftAreItsOwn(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	a.must("CREATE TYPE e AS ENUM ('old')",
		"CREATE TABLE t (x e, s text)", "INSERT INTO t VALUES ('old', 'added')",
		"CREATE TABLE u (x e, n int, CHECK (x::text <> 'old' OR n > 0))", "INSERT INTO u VALUES ('old', 1)",
		"BEGIN", "ALTER TYPE e ADD VALUE 'added'", "ALTER TYPE e RENAME VALUE 'old' TO 'new'")
	b.fails("22P02", "ALTER TABLE t ALTER s TYPE e USING s::e")
	b.fails("23514", "UPDATE u SET n = 0")
	b.fails("23514", "ALTER TABLE t ADD CHECK (x::text <> 'old')")
	b.must("ALTER TABLE t ALTER x TYPE text")
	a.must("ALTER TABLE u ADD CHECK (x::text = 'new')", "UPDATE u SET n = 0", "ROLLBACK")
	if n := b.number("SELECT count(*) FROM t WHERE x = 'old'"); n != 1 {
		t.Errorf("got %d rows with the committed label, want 1", n)
	}
}

func TestWhoWaitsForATypePlansAnew(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	a.must("CREATE TYPE x AS (a text)", "CREATE TABLE t AS SELECT 1 AS n",
		"BEGIN", "ALTER TYPE x DROP ATTRIBUTE a", "ALTER TYPE x ADD ATTRIBUTE b int")
	var asked atomic.Int32
	committed := make(chan struct{})
	d.on(func(_ context.Context, op plan.Op, _ func() error) {
		// b inquires about the uncommitted DDL when it plans, and again when it waits.
		if q, ok := op.(*plan.Inquire); ok && !q.Wait && asked.Add(1) == 2 {
			a.must("COMMIT")
			close(committed)
		}
	})
	b.fails("22P02", "ALTER TABLE t ADD v x DEFAULT ROW('a')")
	<-committed
}

func TestDeadlockOfADraftAndAChangeOfItsOwn(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	b.must("SET statement_timeout = '1min'", "SELECT pg_advisory_lock(1)")
	a.must("BEGIN", "CREATE TABLE t (n int)")
	var wg sync.WaitGroup
	wg.Go(func() { a.must("SELECT pg_advisory_xact_lock(1)", "COMMIT") })
	b.fails("40P01", "CREATE TABLE t (n int)")
	b.must("SELECT pg_advisory_unlock(1)")
	wg.Wait()
}

func TestWriterDoesNotWaitForTheBuildThatWaitsForIt(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	b.must("SET statement_timeout = '1min'", "CREATE TABLE t AS SELECT 1 AS n")
	var once sync.Once
	d.on(func(_ context.Context, op plan.Op, _ func() error) {
		if op.Kind() == plan.KindBackfillIndex {
			once.Do(func() {
				b.must("BEGIN", "UPDATE t SET n = 2")
				b.fails("40001", "LOCK t")
			})
		}
	})
	a.must("CREATE INDEX ON t (n)")
}

func TestWhatADraftCannotDoIsRefused(t *testing.T) {
	s := startDatabase(t).session(t)
	s.must("CREATE SEQUENCE s", "CREATE TABLE p (id int PRIMARY KEY, n int)", "CREATE TABLE c (p int REFERENCES p)", "INSERT INTO p VALUES (1, 1)")
	s.must("BEGIN", "ALTER SEQUENCE s RESTART")
	s.fails("0A000", "ALTER TABLE p ADD m int DEFAULT nextval('s')")
	s.must("ROLLBACK", "BEGIN ISOLATION LEVEL REPEATABLE READ", "TABLE c", "ALTER TABLE p ALTER n TYPE text")
	s.fails("0A000", "INSERT INTO c VALUES (1)")
}

func TestANewTypeKeepsWhatWasDeferred(t *testing.T) {
	s := startDatabase(t).session(t)
	s.must("CREATE TABLE p (id int PRIMARY KEY)", "CREATE TABLE c (p int)",
		"ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p INITIALLY DEFERRED NOT VALID", "BEGIN", "INSERT INTO c VALUES (1)")
	s.fails("23503", "ALTER TABLE c ALTER p TYPE bigint")
	s.must("ROLLBACK", "BEGIN", "INSERT INTO c VALUES (1)", "INSERT INTO p VALUES (1)", "ALTER TABLE c ALTER p TYPE bigint", "COMMIT")
	s.fails("0A000", "ALTER TABLE c ADD CONSTRAINT k CHECK (p > 1) NOT VALID, VALIDATE CONSTRAINT k")
}

func TestEmptyingLeavesNoRowsBehindASnapshot(t *testing.T) {
	d := startDatabase(t)
	a, b := d.session(t), d.session(t)
	a.must("CREATE TABLE p (id int PRIMARY KEY)", "CREATE TABLE c (p int REFERENCES p)", "CREATE MATERIALIZED VIEW m AS TABLE c", "INSERT INTO p VALUES (1)")
	for _, empty := range []string{"REFRESH MATERIALIZED VIEW m", "TRUNCATE p, c"} {
		a.must("BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT 1")
		b.must("INSERT INTO c VALUES (1)", "REFRESH MATERIALIZED VIEW m")
		a.fails("40001", empty)
		a.must("ROLLBACK")
	}
	a.must("BEGIN ISOLATION LEVEL REPEATABLE READ", "INSERT INTO p VALUES (2)", "ALTER TABLE p ADD n int", "TRUNCATE p, c", "COMMIT")
	if n := b.number("SELECT (SELECT count(*) FROM p) + (SELECT count(*) FROM c)"); n != 0 {
		t.Errorf("%d rows are left", n)
	}
}
