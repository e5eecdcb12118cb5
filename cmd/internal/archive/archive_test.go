package archive

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
)

// database is a standalone server and a connection to it.
type database struct {
	t    *testing.T
	dsn  string
	http string // address of the HTTP listener
	conn *pgx.Conn
}

func start(t *testing.T) *database {
	t.Helper()
	return startWithShards(t, 0)
}

// startWithShards starts a database with that many shards; 0 is the default.
func startWithShards(t *testing.T, shards int) *database {
	t.Helper()
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Password: "sesame", Shards: shards})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Stop(context.Background()) })
	d := &database{t: t, dsn: db.DSN(), http: db.Addr("http")}
	d.conn = d.connect()
	return d
}

func (d *database) connect() *pgx.Conn {
	d.t.Helper()
	c, err := pgx.Connect(d.t.Context(), d.dsn)
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

func (d *database) exec(statements ...string) {
	d.t.Helper()
	for _, sql := range statements {
		if _, err := d.conn.Exec(d.t.Context(), sql); err != nil {
			d.t.Fatalf("%s: %v", sql, err)
		}
	}
}

// rows returns the result of a query, one row per line.
func (d *database) rows(sql string) string {
	d.t.Helper()
	rows, err := d.conn.Query(d.t.Context(), sql)
	if err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
	lines, err := pgx.CollectRows(rows, func(r pgx.CollectableRow) (string, error) {
		v, err := r.Values()
		return strings.TrimSpace(fmt.Sprintln(v...)), err
	})
	if err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
	return strings.Join(lines, "\n")
}

func (d *database) server() *Server {
	d.t.Helper()
	s, err := Connect(d.t.Context(), d.dsn)
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(s.Close)
	return s
}

func quiet(Progress) {}

// save makes a backup with small chunks.
func (d *database) save(ctx context.Context, s Store, average int, report func(Progress)) (*Manifest, Progress, error) {
	b := &saver{store: s, server: d.server(), report: report, average: average, every: saveEvery}
	m, err := b.run(ctx)
	return m, b.now, err
}

func (d *database) restore(s Store, name string) error {
	m, err := Load(d.t.Context(), s, name)
	if err != nil {
		d.t.Fatal(err)
	}
	return Restore(d.t.Context(), s, m, d.server(), quiet)
}

// A backup is complete and consistent as of one timestamp, despite concurrent writes.
func TestBackupAndRestoreUnderWriters(t *testing.T) {
	length.Long(t)
	d := start(t)
	d.exec(
		`CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL, pad text)`,
		`INSERT INTO accounts SELECT i, 100, repeat(i::text, 200) FROM generate_series(1, 20000) i`,
		`CREATE TABLE moves (a int, b int)`, // has a hidden key
		`CREATE TABLE made (n int PRIMARY KEY, moves int)`, `INSERT INTO made VALUES (1, 0)`,

		`CREATE TABLE people (a text, b numeric(10,2) DEFAULT 1.50, c int, dropped int, late timestamptz,
			twice int GENERATED ALWAYS AS (c * 2) STORED, CONSTRAINT small CHECK (c < 100), PRIMARY KEY (c, a))`,
		`ALTER TABLE people DROP COLUMN dropped`, `INSERT INTO people VALUES ('x', NULL, 7, '2024-02-03 04:05:06+07')`,
		`ALTER TABLE people ADD COLUMN tags text[] DEFAULT '{a,NULL}'`, `INSERT INTO people (a, c, tags) VALUES (E'\n\\"', 8, NULL)`,
		`CREATE INDEX by_a ON people (lower(a) DESC, c) WHERE c > 1`, `ALTER TABLE people RENAME COLUMN c TO "C"`,
		`COMMENT ON TABLE people IS 'it''s them'`, `COMMENT ON COLUMN people.a IS 'first'`,
		`CREATE COLLECTION docs`, `INSERT INTO docs { id: 'ada', tags: ['math', null] }`, `CREATE INDEX ON docs ((doc->>'tags'))`,
		`CREATE COLLECTION plain TYPE KEY_VALUE (k text PRIMARY KEY, v text)`, `INSERT INTO plain VALUES ('k', 'v')`,
		`CREATE COLLECTION wide TYPE KEY_VALUE (k int PRIMARY KEY, v int, w text)`, `INSERT INTO wide VALUES (1, 2, 'w')`,
		`CREATE TABLE nothing ()`, `CREATE USER bob PASSWORD 'builder'`,
	)
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	var moved atomic.Int64
	begun := make(chan struct{})
	for w := range 3 {
		conn := d.connect()
		writers.Go(func() {
			for i := w; ctx.Err() == nil; i++ {
				a, b := i*7919%20000+1, (i*104729+w)%20000+1
				conn.Exec(ctx, fmt.Sprintf(`BEGIN; UPDATE accounts SET balance = balance - 1 WHERE id = %d;
					UPDATE accounts SET balance = balance + 1 WHERE id = %d; INSERT INTO moves VALUES (%[1]d, %[2]d);
					UPDATE made SET moves = moves + 1; COMMIT`, a, b)) // Errors are ignored because the transaction may deadlock.
				if moved.Add(1) == 50 {
					close(begun)
				}
			}
		})
	}
	<-begun
	store := directory(filepath.Join(t.TempDir(), "backups"))
	before, seen := moved.Load(), false
	m, _, err := d.save(t.Context(), store, 256<<10, func(Progress) { seen = seen || moved.Load() > before+10 })
	stop()
	writers.Wait()
	if err != nil {
		t.Fatal(err)
	}
	if !seen {
		t.Error("no writes happened during the backup, so the test proves nothing")
	}

	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	if got := to.rows(`SELECT count(*), sum(balance), (SELECT count(*) FROM moves) = (SELECT moves FROM made) FROM accounts`); got != "20000 2000000 true" {
		t.Errorf("accounts: %s", got)
	}
	if got := to.rows(`SELECT count(*) FROM accounts WHERE pad <> repeat(id::text, 200)`); got != "0" {
		t.Errorf("%s rows have another text", got)
	}
	for _, q := range []string{
		`SELECT * FROM people ORDER BY a`, `SELECT a FROM people WHERE lower(a) = 'x' AND "C" > 1`, `SELECT * FROM docs`,
		`SELECT * FROM plain WHERE k = 'k'`, `SELECT * FROM wide WHERE k = 1`, `SELECT count(*) FROM nothing`,
		`SELECT table_name, column_name, data_type, is_nullable, column_default FROM information_schema.columns
			WHERE table_schema = 'public' ORDER BY table_name, ordinal_position`,
		`SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint ORDER BY conname`,
		`SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY indexname`,
		`SELECT relname, obj_description(oid), col_description(oid, 1) FROM pg_class WHERE relkind = 'r' AND relnamespace = 2200 ORDER BY relname`,
		`SELECT rolname, rolsuper FROM pg_roles ORDER BY rolname`,
	} {
		if want, got := d.rows(q), to.rows(q); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", q, got, want)
		}
	}
	bob, err := pgx.Connect(t.Context(), strings.Replace(to.dsn, "nodedb:sesame@", "bob:builder@", 1))
	if err != nil {
		t.Fatal(err)
	}
	bob.Close(t.Context())
	to.exec(`INSERT INTO moves VALUES (1, 2)`, `INSERT INTO people (a, "C") VALUES ('new', 9)`)
	if _, err := to.conn.Exec(t.Context(), `INSERT INTO people (a, "C") VALUES ('new', 100)`); err == nil {
		t.Error("the check is not in force")
	}
	if err := to.restore(store, ""); err == nil || !strings.Contains(err.Error(), "has 8 tables and sequences") {
		t.Errorf("a restore over tables: %v", err)
	}
}

// After a restore, sequences continue after the values that rows use, and unique indexes and
// foreign keys are enforced.
func TestSequencesAndKeys(t *testing.T) {
	d := start(t)
	d.exec(
		`CREATE SEQUENCE odd AS int INCREMENT BY 2 START 101 MINVALUE 1 MAXVALUE 9999 CACHE 5`, `CREATE SEQUENCE unused START 7`,
		`CREATE SEQUENCE down INCREMENT BY -3 START -1`, `SELECT nextval('down'), nextval('down')`, `SELECT setval('unused', 40, false)`,
		`CREATE TABLE filler (id int PRIMARY KEY)`, `DROP TABLE filler`, // makes the IDs differ from those in a new cluster
		`CREATE TABLE lines (o int, mail text)`, // references a table that is created later
		`CREATE TABLE orders (id serial PRIMARY KEY, code text, note text, state text, no int DEFAULT nextval('odd'),
			CONSTRAINT one_code UNIQUE (code))`,
		`CREATE UNIQUE INDEX one_open ON orders (lower(note) DESC) WHERE state = 'open'`, `CREATE INDEX by_state ON orders (state)`,
		`COMMENT ON INDEX one_code IS 'an index'`, `COMMENT ON SEQUENCE odd IS 'not even'`,
		`CREATE TABLE people (id bigint GENERATED ALWAYS AS IDENTITY (START WITH 500) PRIMARY KEY, mail text UNIQUE)`,
		`CREATE TABLE counted (n int, v int)`, `CREATE SEQUENCE mine OWNED BY counted.n`, `ALTER TABLE counted ALTER n SET DEFAULT nextval('mine')`,
		`CREATE TABLE of (t oid DEFAULT 'people'::regclass)`,
		`INSERT INTO orders (code, note, state) SELECT 'c' || i, 'n' || i % 10, CASE WHEN i <= 10 THEN 'open' ELSE 'done' END FROM generate_series(1, 3000) i`,
		`INSERT INTO people (mail) SELECT 'm' || i FROM generate_series(1, 2000) i`, `INSERT INTO counted (v) VALUES (1), (2)`,
		`INSERT INTO lines SELECT i FROM generate_series(1, 50) i`, `ALTER TABLE lines ADD CONSTRAINT of_order FOREIGN KEY (o) REFERENCES orders ON DELETE CASCADE`,
		`UPDATE lines SET mail = 'm' || o + 10`, `ALTER TABLE lines ADD FOREIGN KEY (mail) REFERENCES people (mail), ADD UNIQUE (o) DEFERRABLE`,
	)
	store := &interrupted{directory: directory(t.TempDir())}
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	to.exec(`CREATE TABLE a (id serial)`, `DROP TABLE a`)
	store.most = 12
	if err := to.restore(store, m.Name()); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	store.most = 0
	// Interrupt the restore again once some unique indexes exist. Then drop a table, so that the
	// next attempt restarts from the first chunk.
	ctx, cancel := context.WithCancel(t.Context())
	err = Restore(ctx, store, m, to.server(), func(p Progress) {
		if p.Table == "people" && to.rows(`SELECT count(*) FROM pg_indexes WHERE indexname IN ('one_code', 'one_open')`) == "2" {
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	to.exec(`DROP TABLE counted`)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	for _, q := range []string{
		`SELECT count(*), sum(id), sum(no), max(code) FROM orders`, `SELECT count(*), sum(id) FROM people`, `SELECT * FROM counted ORDER BY n`,
		`SELECT * FROM pg_sequences ORDER BY sequencename`,
		`SELECT relname, relkind, obj_description(oid) FROM pg_class WHERE relnamespace = 2200 ORDER BY relname`,
		`SELECT table_name, column_name, column_default, is_identity, identity_start FROM information_schema.columns
			WHERE table_schema = 'public' ORDER BY table_name, ordinal_position`,
		`SELECT conname, pg_get_constraintdef(oid), obj_description(oid, 'pg_constraint') FROM pg_constraint ORDER BY conname`,
		`SELECT indexdef FROM pg_indexes WHERE schemaname = 'public' ORDER BY indexname`,
		`SELECT pg_get_serial_sequence('orders', 'id'), pg_get_serial_sequence('people', 'id'), pg_get_serial_sequence('counted', 'n')`,
	} {
		if want, got := d.rows(q), to.rows(q); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", q, got, want)
		}
	}
	for _, sql := range []string{
		`INSERT INTO orders (code) VALUES ('c77')`, `INSERT INTO orders (code, note, state) VALUES ('new', 'N3', 'open')`,
		`INSERT INTO people (mail) VALUES ('m1')`, `UPDATE people SET mail = 'm1' WHERE mail = 'm2'`,
	} {
		var refused *pgconn.PgError
		if _, err := to.conn.Exec(t.Context(), sql); !errors.As(err, &refused) || refused.Code != "23505" {
			t.Errorf("%s: %v", sql, err)
		}
	}
	var refused *pgconn.PgError
	if _, err := to.conn.Exec(t.Context(), `INSERT INTO lines VALUES (-1)`); !errors.As(err, &refused) || refused.Code != "23503" {
		t.Errorf("a line without an order: %v", err)
	}
	to.exec(`DELETE FROM orders WHERE id = 7`)
	for sql, want := range map[string]string{
		`SELECT count(*) FROM lines`: "49",
		`INSERT INTO orders (code, note, state) VALUES ('new', 'N3', 'done') RETURNING id > 3000 AND id < 3100, no > 6099 AND no % 2 = 1`: "true true",
		`INSERT INTO people (mail) VALUES ('new') RETURNING id > 2499 AND id < 2600`:                                                      "true",
		`INSERT INTO counted (v) VALUES (3) RETURNING n`:                                                                                  "3",
		`SELECT nextval('unused'), nextval('down')`:                                                                                       "40 -7",
		`INSERT INTO of DEFAULT VALUES RETURNING t::regclass::text`:                                                                       "people",
	} {
		if got := to.rows(sql); got != want {
			t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
	to.exec(`DROP TABLE lines, orders, people, counted`)
	if got := to.rows(`SELECT sequencename FROM pg_sequences ORDER BY 1`); got != "down\nodd\nunused" {
		t.Errorf("without their tables there are the sequences %s", got)
	}
}

// Key-value collections are unversioned, so their backup may contain keys that were allocated while
// it ran.
func TestKeysDrawnDuringABackup(t *testing.T) {
	d := start(t)
	d.exec(`CREATE TABLE first (id int)`, `INSERT INTO first VALUES (1)`, `CREATE COLLECTION kv TYPE KEY_VALUE (k serial PRIMARY KEY, v text)`)
	once := sync.OnceFunc(func() { d.exec(`INSERT INTO kv (v) VALUES ('a'), ('b'), ('c')`) })
	store := directory(t.TempDir())
	if _, _, err := d.save(t.Context(), store, 256<<10, func(Progress) { once() }); err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, ""); err != nil {
		t.Fatal(err)
	}
	if got := to.rows(`SELECT v, nextval('kv_k_seq') FROM kv WHERE k = 3`); got != "c 4" {
		t.Errorf("got %s", got)
	}
}

// interrupted is a store that fails after a given number of chunk reads or writes.
type interrupted struct {
	directory
	puts, gets atomic.Int64
	most       int64 // 0 means never fail
}

var errInterrupted = errors.New("interrupted")

func (s *interrupted) Put(ctx context.Context, name string, content []byte) error {
	if strings.HasPrefix(name, "chunks/") && s.puts.Add(1) > s.most && s.most > 0 {
		return errInterrupted
	}
	return s.directory.Put(ctx, name, content)
}

func (s *interrupted) Get(ctx context.Context, name string) ([]byte, error) {
	if strings.HasPrefix(name, "chunks/") && s.gets.Add(1) > s.most && s.most > 0 {
		return nil, errInterrupted
	}
	return s.directory.Get(ctx, name)
}

// An interrupted backup is not listed, and resumes where it stopped. The next backup writes only
// the changes, and both can be restored.
func TestInterruptedAndIncremental(t *testing.T) {
	d := start(t)
	d.exec(`CREATE TABLE t (id int PRIMARY KEY, s text)`, `CREATE TABLE u (id int, s text)`,
		`INSERT INTO t SELECT i, repeat(i::text, 100) FROM generate_series(1, 5000) i`,
		`INSERT INTO u SELECT i, repeat(i::text, 100) FROM generate_series(1, 1000) i`)
	store := &interrupted{directory: directory(t.TempDir()), most: 40}
	if _, _, err := d.save(t.Context(), store, 16<<10, quiet); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	if names, err := List(t.Context(), store); err != nil || len(names) != 0 {
		t.Fatalf("an interrupted backup is listed: %v, %v", names, err)
	}
	d.exec(`UPDATE t SET s = 'later' WHERE id = 1`)
	store.most = 0
	first, p, err := d.save(t.Context(), store, 16<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	chunks := 0
	for _, t := range first.Tables {
		chunks += len(t.Chunks)
	}
	if n := int(store.puts.Load()); n != chunks+1 || chunks < 50 || p.Rows != 6000 { // The failed chunk was written twice.
		t.Errorf("%d chunks took %d writes, for %d rows", chunks, n, p.Rows)
	}

	d.exec(`UPDATE t SET s = 'x' WHERE id = 2500`, `DELETE FROM t WHERE id = 100`, `INSERT INTO t VALUES (0, 'new')`)
	store.puts.Store(0)
	second, _, err := d.save(t.Context(), store, 16<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	if n := store.puts.Load(); n == 0 || n > 12 {
		t.Errorf("three rows and one of before have changed %d chunks", n)
	}

	store.most = 20
	to := start(t)
	store.gets.Store(0)
	l := &loader{m: first, store: store, server: to.server(), report: quiet, every: saveEvery}
	if err := l.run(t.Context()); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	if _, err := Backup(t.Context(), directory(t.TempDir()), to.server(), quiet); err == nil || !strings.Contains(err.Error(), "a partially restored backup") {
		t.Errorf("backup of a part: %v", err)
	}
	store.most = 0
	if err := to.restore(store, second.Name()); err == nil || !strings.Contains(err.Error(), "partial restore of backup "+first.Name()) {
		t.Errorf("another backup over a part of one: %v", err)
	}
	store.gets.Store(0)
	if err := to.restore(store, first.Name()); err != nil {
		t.Fatal(err)
	}
	if n := int(store.gets.Load()); n > chunks-20+restorers {
		t.Errorf("%d of %d chunks were read after 20 were there", n, chunks)
	}
	const sums = `SELECT count(*), sum(id), sum(length(s)), (SELECT sum(id) FROM u), min(s) FILTER (WHERE id = 1), min(s) FILTER (WHERE id = 0) FROM t`
	if got := to.rows(sums); !strings.HasPrefix(got, "5000 ") || strings.Contains(got, "later") || strings.Contains(got, "new") {
		t.Errorf("the first backup has %s", got)
	}
	last := start(t)
	if err := last.restore(store, ""); err != nil {
		t.Fatal(err)
	}
	if want, got := d.rows(sums), last.rows(sums); got != want {
		t.Errorf("the second backup has %s, want %s", got, want)
	}
}

// Resuming a restore recreates tables that were dropped in between. After all tables are dropped, a
// different backup can be restored.
func TestTablesDroppedInARestore(t *testing.T) {
	d := start(t)
	d.exec(`CREATE TABLE t (id int PRIMARY KEY, s text)`, `CREATE TABLE u (id int PRIMARY KEY)`, `INSERT INTO u VALUES (1)`,
		`INSERT INTO t SELECT i, repeat(i::text, 100) FROM generate_series(1, 2000) i`)
	store := &interrupted{directory: directory(t.TempDir())}
	var names []string
	for i := range 2 {
		m, _, err := d.save(t.Context(), store, 16<<10, quiet)
		if err != nil {
			t.Fatal(err)
		}
		names = append(names, m.Name())
		d.exec(fmt.Sprintf(`INSERT INTO t VALUES (%d, 'new')`, -i))
	}
	to := start(t)
	for _, c := range []struct{ drop, name, want string }{
		{`DROP TABLE t`, names[0], "2000 1"},
		{`DROP TABLE t, u`, names[1], "2001 1"},
	} {
		store.most = 10
		store.gets.Store(0)
		if err := to.restore(store, names[0]); !errors.Is(err, errInterrupted) {
			t.Fatal(err)
		}
		to.exec(c.drop)
		store.most = 0
		if err := to.restore(store, c.name); err != nil {
			t.Fatalf("after %s: %v", c.drop, err)
		}
		if got := to.rows(`SELECT count(*), (SELECT count(*) FROM u) FROM t`); got != c.want {
			t.Errorf("after %s there are %s rows, want %s", c.drop, got, c.want)
		}
		to.exec(`DROP TABLE t, u`)
	}
}

// paused is a store that blocks the first chunk read until the test releases it.
type paused struct {
	directory
	once     sync.Once
	held, on chan struct{}
}

func (s *paused) Get(ctx context.Context, name string) ([]byte, error) {
	if strings.HasPrefix(name, "chunks/") {
		s.once.Do(func() { close(s.held); <-s.on })
	}
	return s.directory.Get(ctx, name)
}

// When two restores run, the later one takes over. The earlier one must not overwrite later writes
// or mark the cluster as partially restored.
func TestTwoRestores(t *testing.T) {
	length.Long(t)
	d := start(t)
	d.exec(`CREATE TABLE t (id int PRIMARY KEY, s text)`, `INSERT INTO t VALUES (1, 'then')`)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 16<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	slow := &paused{directory: store, held: make(chan struct{}), on: make(chan struct{})}
	first, server := make(chan error), to.server()
	go func() { first <- Restore(t.Context(), slow, m, server, quiet) }()
	<-slow.held
	if err := to.restore(store, ""); err != nil {
		t.Error(err)
	}
	to.exec(`UPDATE t SET s = 'now'`)
	close(slow.on)
	if err := <-first; err == nil || !strings.Contains(err.Error(), "another restore has taken over") {
		t.Errorf("the first restore says %v", err)
	}
	if got := to.rows(`SELECT s FROM t`); got != "now" {
		t.Errorf("the row is of %q", got)
	}
	if _, _, err := to.save(t.Context(), store, 16<<10, quiet); err != nil {
		t.Error(err)
	}
}

// A cluster does not resume another cluster's backup, however similar they are, and it does not
// resume a complete backup.
func TestClustersShareADirectory(t *testing.T) {
	store := &interrupted{directory: directory(t.TempDir()), most: 1}
	for i := range 2 {
		d := start(t)
		d.exec(`CREATE TABLE t (id int PRIMARY KEY, s text)`,
			fmt.Sprintf(`INSERT INTO t SELECT i, repeat('%d', 1000) FROM generate_series(1, 100) i`, i))
		if _, _, err := d.save(t.Context(), store, 16<<10, quiet); i == 0 && !errors.Is(err, errInterrupted) {
			t.Fatal(err)
		} else if i == 0 {
			store.most = 0
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		m, err := Load(t.Context(), store, "")
		if err != nil {
			t.Fatal(err)
		}
		if err := m.save(t.Context(), store, unfinished); err != nil { // as if it had not been removed
			t.Fatal(err)
		}
		if again, _, err := d.save(t.Context(), store, 16<<10, quiet); err != nil || again.Time == m.Time {
			t.Errorf("a complete backup was resumed: %v", err)
		}
	}
	to := start(t)
	if err := to.restore(store, ""); err != nil {
		t.Fatal(err)
	}
	if got := to.rows(`SELECT count(*), min(left(s, 1)), max(left(s, 1)) FROM t`); got != "100 1 1" {
		t.Errorf("got %s", got)
	}
}

// A schema change during a backup does not make the backup inconsistent.
func TestSchemaChangesDuringABackup(t *testing.T) {
	d := start(t)
	d.exec(`CREATE TABLE a (id int PRIMARY KEY)`, `CREATE TABLE b (id int PRIMARY KEY, v int)`, `CREATE TABLE c (id int PRIMARY KEY)`,
		`INSERT INTO a VALUES (1)`, `INSERT INTO b VALUES (1, 1)`, `INSERT INTO c VALUES (1)`)
	store := directory(t.TempDir())
	once := sync.OnceFunc(func() {
		d.exec(`ALTER TABLE b DROP COLUMN v`, `ALTER TABLE b ADD COLUMN w text DEFAULT 'w'`, `TRUNCATE c`, `INSERT INTO c VALUES (2)`, `DROP TABLE a`)
	})
	if _, _, err := d.save(t.Context(), store, 256<<10, func(Progress) { once() }); err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, ""); err != nil {
		t.Fatal(err)
	}
	if got := to.rows(`SELECT b.*, c.*, (SELECT count(*) FROM pg_class WHERE relname = 'a') FROM b, c`); got != "1 w 2 0" {
		t.Errorf("got %s", got)
	}
}

// A corrupt backup is not restored.
func TestDamagedBackups(t *testing.T) {
	d := start(t)
	d.exec(`CREATE TABLE t (id int PRIMARY KEY)`, `INSERT INTO t VALUES (1)`)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 16<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	again, err := Load(t.Context(), store, "")
	if err != nil || !reflect.DeepEqual(again.Tables[0].Chunks, m.Tables[0].Chunks) {
		t.Fatalf("%+v, %v", again, err)
	}
	to := start(t)
	for _, name := range []string{m.Tables[0].Chunks[0].fileName(), manifests + "/" + m.Name()} {
		path := store.path(name)
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		content[len(content)/2] ^= 1
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if m, err = Load(t.Context(), store, ""); err == nil {
			err = Restore(t.Context(), store, m, to.server(), quiet)
		}
		if err == nil || !strings.Contains(err.Error(), name+" is corrupt") {
			t.Errorf("%s is damaged, and the restore says %v", name, err)
		}
	}
	if err := os.Truncate(store.path(again.Tables[0].Chunks[0].fileName()), 3); err != nil {
		t.Fatal(err)
	}
	if m, _, err = d.save(t.Context(), store, 16<<10, quiet); err != nil {
		t.Fatal(err)
	}
	to.exec(`DROP TABLE t`)
	if err := to.restore(store, m.Name()); err != nil {
		t.Errorf("a backup after a chunk was cut off: %v", err)
	}
	if _, err := Load(t.Context(), store, "other"); err == nil || err.Error() != `there is no backup "other"` {
		t.Errorf("got %v", err)
	}
}
