package main

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/peer"
)

// TestAKillLosesNothingAcknowledged kills the real binary while clients insert rows, and then looks
// for every acknowledged row. SIGKILL preserves the page cache, so other tests check syncing, using
// a filesystem that drops unsynced writes.
func TestAKillLosesNothingAcknowledged(t *testing.T) {
	const rounds, clients = 3, 4
	dir := filepath.Join(t.TempDir(), "data")
	in := start(t, dir)
	dsn := func() string {
		p, err := embedded.Password(dir)
		if err != nil {
			t.Fatal(err)
		}
		return embedded.DSN(in.addr, p)
	}
	if _, err := query(t, dsn(), "CREATE TABLE t (id int PRIMARY KEY, s text)"); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	acknowledged := map[int]bool{}
	for round := range rounds {
		var wg sync.WaitGroup
		enough := make(chan struct{})
		var once sync.Once
		for c := range clients {
			wg.Go(func() {
				conn, err := pgx.Connect(t.Context(), dsn())
				if err != nil {
					t.Error(err)
					return
				}
				defer conn.Close(context.Background())
				for i := 0; ; i++ {
					id := (round*clients+c)*1_000_000 + i
					if _, err := conn.Exec(t.Context(), "INSERT INTO t VALUES ($1, $2)", id, fmt.Sprint(id)); err != nil {
						return // The server was killed.
					}
					mu.Lock()
					acknowledged[id] = true
					if len(acknowledged) >= (round+1)*200 {
						once.Do(func() { close(enough) })
					}
					mu.Unlock()
				}
			})
		}
		<-enough
		in.cmd.Process.Kill()
		wg.Wait()
		in.cmd.Wait()

		in = start(t, dir)
		rows, err := query(t, dsn(), "SELECT id, s FROM t")
		if err != nil {
			t.Fatal(err)
		}
		found := map[int]bool{}
		for _, r := range rows {
			id := int(r[0].(int32))
			found[id] = true
			if r[1] != fmt.Sprint(id) {
				t.Errorf("row %d has %v", id, r[1])
			}
		}
		for id := range acknowledged {
			if !found[id] {
				t.Fatalf("round %d: row %d was acknowledged and is lost; %d of %d are there", round, id, len(found), len(acknowledged))
			}
		}
	}
	in.stop(t)
}

// query runs one statement on a connection of its own.
func query(t *testing.T, dsn, sql string) ([][]any, error) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		return nil, err
	}
	defer conn.Close(t.Context())
	rows, err := conn.Query(t.Context(), sql)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, func(r pgx.CollectableRow) ([]any, error) { return r.Values() })
}

// TestSQLPrintsWhatTheServerYields runs `nodedb sql` against `nodedb start`.
func TestSQLPrintsWhatTheServerYields(t *testing.T) {
	dir := t.TempDir()
	in := start(t, dir)
	sql := func(args ...string) (string, string, int) {
		return run(t, append([]string{"sql", "--addr", in.addr, "--data", dir}, args...)...)
	}
	out, errs, code := sql("-c", "CREATE TABLE t (id int PRIMARY KEY, s text)", "-c", "INSERT INTO t VALUES (1, 'x'), (2, NULL)", "-c", "SELECT * FROM t ORDER BY id")
	if want := "CREATE TABLE\nINSERT 0 2\n id | s \n----+---\n  1 | x\n  2 | \n(2 rows)\n\n"; out != want || code != 0 {
		t.Errorf("aligned: %q, %q, exit code %d; want %q", out, errs, code, want)
	}
	if out, _, _ := sql("-o", "csv", "-c", "SELECT * FROM t ORDER BY id"); out != "id,s\n1,x\n2,\n" {
		t.Errorf("csv: %q", out)
	}
	if out, _, _ := sql("-o", "json", "-c", "SELECT * FROM t ORDER BY id"); out != "[\n{\"id\":1,\"s\":\"x\"},\n{\"id\":2,\"s\":null}\n]\n" {
		t.Errorf("json: %q", out)
	}
	out, errs, code = sql("-c", "SELECT nope FROM t")
	if code != 1 || !strings.HasPrefix(errs, "ERROR:  column \"nope\" does not exist\nLINE 1: SELECT nope FROM t\n               ^\n") {
		t.Errorf("an error: %q, %q, exit code %d", out, errs, code)
	}
	in.stop(t)
}

// TestAlignedOutputEqualsPsqls checks that the aligned format matches what psql prints for the same
// results.
func TestAlignedOutputEqualsPsqls(t *testing.T) {
	psql := peer.Find(t, "psql")
	dir := t.TempDir()
	in := start(t, dir)
	host, port, _ := strings.Cut(in.addr, ":")
	password, err := embedded.Password(dir)
	if err != nil {
		t.Fatal(err)
	}
	ours := func(statement string) string {
		out, errs, code := run(t, "sql", "--addr", in.addr, "--data", dir, "-c", statement)
		if code != 0 {
			t.Errorf("%s: %s", statement, errs)
		}
		return out
	}
	ours("CREATE TABLE t (id int PRIMARY KEY)")
	for _, statement := range []string{
		"SELECT 1 AS a, 'hello' AS name, true AS ok, NULL AS nothing, 1.50 AS price",
		"SELECT i, repeat('x', i) AS xs FROM generate_series(0, 12) i",
		"SELECT 'two' || chr(10) || 'lines' AS a, 7 AS b, 'x' || chr(10) || chr(10) || 'y' AS c",
		"SELECT '東京' AS \"名前\", 'é' AS \"longer name\"",
		"SELECT chr(9) || 'tab' AS t, chr(27) || '[31m' AS esc, 'a' || chr(13) AS cr",
		"SELECT 1 WHERE false",
		"SELECT",
		"SELECT 1 AS \"a\nb\", 2 AS c",
		"DELETE FROM t",
		"UPDATE t SET id = id WHERE false RETURNING id",
	} {
		cmd := exec.Command(psql, "-X", "-w", "-h", host, "-p", port, "-U", "nodedb", "-d", "nodedb", "-c", statement)
		cmd.Env = append(command(t).Env, "PGPASSWORD="+password, "PGCLIENTENCODING=UTF8", "LC_ALL=C.UTF-8")
		theirs, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("psql: %s: %v %s", statement, err, theirs)
			continue
		}
		if got := ours(statement); got != string(theirs) {
			t.Errorf("%s\nours:\n%q\npsql's:\n%q", statement, got, theirs)
		}
	}
	in.stop(t)
}
