package panics

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// paused receives a value when reverse is called with the argument 'pause'.
var paused = make(chan struct{}, 1)

// TestMain makes reverse(text) panic for the argument 'boom', and wait for its cancellation for 'pause'.
// It uses reflection, so that the product needs no hook for replacing a function.
func TestMain(m *testing.M) {
	const reverseOID = 3062
	field := reflect.ValueOf(expr.Lookup(reverseOID)).Elem().FieldByName("impl")
	impl := (*any)(field.Addr().UnsafePointer())
	original := (*impl).(fn.Pure1)
	*impl = func(c *fn.Ctx, v value.Value) (value.Value, error) {
		switch v.Str() {
		case "boom":
			panic("planted")
		case "pause":
			paused <- struct{}{}
			<-c.Context.Done()
			return value.Value{}, c.Context.Err()
		}
		return original(v), nil
	}
	os.Exit(m.Run())
}

// database is a running database with one connection and its log.
type database struct {
	*embedded.DB
	conn *pgx.Conn

	mu  sync.Mutex // guards log
	log strings.Builder
}

func start(t *testing.T) *database {
	db := &database{}
	var err error
	if db.DB, err = embedded.Start(embedded.Config{Dir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(db, nil))}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	db.conn = db.connect(t)
	db.exec(t, `CREATE TABLE words (id int PRIMARY KEY, word text);
		INSERT INTO words SELECT g, CASE g WHEN 7 THEN 'boom' ELSE 'w' || g END FROM generate_series(1, 2000) g`)
	return db
}

func (db *database) connect(t *testing.T) *pgx.Conn {
	conn, err := pgx.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func (db *database) Write(p []byte) (int, error) {
	db.mu.Lock()
	defer db.mu.Unlock()
	return db.log.Write(p)
}

func (db *database) exec(t *testing.T, sql string) {
	t.Helper()
	if _, err := db.conn.Exec(t.Context(), sql); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
}

func (db *database) wantCount(t *testing.T, sql string, want int) {
	t.Helper()
	var got int
	if err := db.conn.QueryRow(t.Context(), sql).Scan(&got); err != nil || got != want {
		t.Fatalf("%s: got %d, %v, want %d", sql, got, err, want)
	}
}

// wantPanic checks that err reports the planted panic, and that its stack trace is in the log only.
func (db *database) wantPanic(t *testing.T, err error) {
	t.Helper()
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.Code != "XX000" || e.Severity != "ERROR" || !strings.Contains(e.Message, "planted") || strings.Contains(e.Message+e.Detail, "goroutine") {
		t.Fatalf("got %#v, want the planted panic as XX000 without a stack trace", err)
	}
	db.mu.Lock()
	defer db.mu.Unlock()
	if log := db.log.String(); !strings.Contains(log, " panicked") || !strings.Contains(log, "panics_test.go") {
		t.Errorf("got log %q, want the stack trace", log)
	}
	db.log.Reset()
}

// wantUnchanged checks that the table is as start has made it, and that nothing holds a lock on its rows.
func (db *database) wantUnchanged(t *testing.T) {
	t.Helper()
	db.wantCount(t, `SELECT count(*) FROM (SELECT * FROM words FOR UPDATE NOWAIT) w WHERE word = CASE id WHEN 7 THEN 'boom' ELSE 'w' || id END`, 2000)
	db.wantCount(t, `SELECT count(*) FROM words`, 2000)
	db.wantCount(t, `SELECT count(*) FROM pg_class WHERE relnamespace = 'public'::regnamespace`, 2)
	db.wantCount(t, `SELECT count(*) FROM pg_constraint WHERE conrelid = 'words'::regclass`, 1)
	db.wantCount(t, `SELECT count(*) FROM information_schema.columns WHERE table_name = 'words'`, 2)
}

func TestPanicFailsOnlyItsStatement(t *testing.T) {
	db := start(t)
	for _, c := range []struct{ name, sql string }{
		{"constant folding", `SELECT reverse('boom')`},
		{"an operator in the gateway", `SELECT reverse(max(word)) FROM words GROUP BY id % 1000, word`},
		{"a point read", `SELECT reverse(word) FROM words WHERE id = 7`},
		{"a scan of all shards", `SELECT count(*) FROM words WHERE reverse(word) <> ''`},
		{"a locking read", `SELECT id FROM words WHERE reverse(word) <> '' FOR UPDATE`},
		{"a write to one shard", `UPDATE words SET word = reverse(word) WHERE id = 7`},
		{"a write to all shards", `UPDATE words SET word = reverse(word)`},
		{"RETURNING", `DELETE FROM words RETURNING reverse(word)`},
		{"the input of an insert", `INSERT INTO words SELECT -g, reverse(CASE g WHEN 5000 THEN 'boom' END) FROM generate_series(1, 5000) g`},
		{"CREATE TABLE AS", `CREATE TABLE reversed AS SELECT reverse(word) FROM words`},
		{"an index backfill", `CREATE INDEX ON words (reverse(word))`},
		{"the validation of a check", `ALTER TABLE words ADD CHECK (reverse(word) <> '')`},
		{"a table rewrite", `ALTER TABLE words ALTER word TYPE text USING reverse(word)`},
		{"a new generated column", `ALTER TABLE words ADD reversed text GENERATED ALWAYS AS (reverse(word)) STORED`},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := db.conn.Exec(t.Context(), c.sql)
			db.wantPanic(t, err)
			db.wantUnchanged(t)

			db.exec(t, `BEGIN; INSERT INTO words VALUES (0, 'lost'); SAVEPOINT s`)
			_, err = db.conn.Exec(t.Context(), c.sql)
			db.wantPanic(t, err)
			if _, err := db.conn.Exec(t.Context(), `ROLLBACK TO s`); err == nil {
				t.Error("the transaction continues after a panic")
			}
			db.exec(t, `COMMIT`)
			db.wantUnchanged(t)
		})
	}
}

func TestPanicInCopyFailsTheCopy(t *testing.T) {
	db := start(t)
	db.exec(t, `CREATE DOMAIN reversible AS text CHECK (reverse(VALUE) <> ''); CREATE TABLE copied (word reversible)`)
	_, err := db.conn.PgConn().CopyFrom(t.Context(), strings.NewReader("fine\nboom\n"), `COPY copied FROM STDIN`)
	db.wantPanic(t, err)
	db.wantCount(t, `SELECT count(*) FROM copied`, 0)
}

func TestPanicInForeignKeyActionFailsTheStatement(t *testing.T) {
	db := start(t)
	db.exec(t, `CREATE TABLE parent (word text PRIMARY KEY);
		CREATE TABLE child (word text PRIMARY KEY REFERENCES parent ON UPDATE CASCADE CHECK (reverse(word) <> ''));
		INSERT INTO parent VALUES ('fine'); INSERT INTO child VALUES ('fine')`)
	_, err := db.conn.Exec(t.Context(), `UPDATE parent SET word = 'boom'`)
	db.wantPanic(t, err)
	db.wantCount(t, `SELECT count(*) FROM parent JOIN child USING (word) WHERE word = 'fine'`, 1)
}

func TestPanicWhilePreparingKeepsTheConnection(t *testing.T) {
	db := start(t)
	_, err := db.conn.Prepare(t.Context(), "planted", `SELECT id FROM words WHERE word = reverse('boom')`)
	db.wantPanic(t, err)
	db.wantUnchanged(t)
}
