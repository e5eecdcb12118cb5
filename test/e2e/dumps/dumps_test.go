package dumps

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

// run runs a PostgreSQL program and returns its output and its warnings.
func run(t *testing.T, input, program, dsn string, args ...string) (out, warnings string) {
	t.Helper()
	if program != "psql" {
		peer.SkipUnlessLivePostgres(t) // point releases change what the dump tools send and write
	}
	path := filepath.Join("/usr/lib/postgresql/15/bin", program)
	if _, err := os.Stat(path); err != nil {
		path = peer.Find(t, program)
	}
	var stdout, stderr bytes.Buffer
	c := exec.CommandContext(t.Context(), path, append(args, "-d", dsn)...)
	c.Stdin, c.Stdout, c.Stderr = strings.NewReader(input), &stdout, &stderr
	c.Env = append(os.Environ(), "PGTZ=UTC", "PGCLIENTENCODING=UTF8")
	if err := c.Run(); err != nil {
		t.Fatalf("%s %v: %v\n%s", program, args, err, &stderr)
	}
	return stdout.String(), stderr.String()
}

func psql(t *testing.T, dsn, script string) string {
	t.Helper()
	out, _ := run(t, script, "psql", dsn, "-XqAtb", "-v", "ON_ERROR_STOP=1")
	return out
}

func file(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// The dump formats. A plain dump is restored statement by statement, and a custom dump in one
// transaction.
const (
	plain  = "plain"
	custom = "custom"
)

// copyDatabase dumps one database and restores it into another. It returns pg_dump's warnings.
func copyDatabase(t *testing.T, from, to, format string) string {
	t.Helper()
	dump, warnings := run(t, "", "pg_dump", from, "--format", format)
	if format == plain {
		psql(t, to, dump)
	} else {
		run(t, dump, "pg_restore", to, "--single-transaction")
	}
	return warnings
}

func nodedb(t *testing.T) string { return cluster.Open(t, embedded.Config{Shards: 2}).DSN() }

// same compares two texts and reports the lines that appear in only one of them.
func same(t *testing.T, got, want string) {
	t.Helper()
	if got == want {
		return
	}
	only := func(a, b string) string {
		others := strings.Split(b, "\n")
		return strings.Join(slices.DeleteFunc(strings.Split(a, "\n"), func(l string) bool { return slices.Contains(others, l) }), "\n")
	}
	t.Errorf("got\n%s\nwant\n%s", only(got, want), only(want, got))
}

func TestDumps(t *testing.T) {
	server := peer.StartPostgres(t, "fsync=off")
	postgres := func(t *testing.T) string {
		another := *server
		another.Database = strings.ToLower(filepath.Base(t.Name()))
		psql(t, server.DSN(), "CREATE DATABASE "+another.Database)
		return another.DSN()
	}
	t.Run("collections", func(t *testing.T) { collections(t, postgres(t)) })

	theirs, ours := server.DSN(), nodedb(t)
	psql(t, theirs, file(t, "shop.sql"))
	psql(t, ours, file(t, "shop.sql"))
	// Check the contents first, and then the behavior.
	look := file(t, "checksums.sql") + file(t, "use.sql")
	want := ""
	t.Run("as it should be", func(t *testing.T) {
		to := postgres(t)
		copyDatabase(t, theirs, to, plain)
		want = psql(t, to, look)
	})
	for _, format := range []string{plain, custom} {
		for _, way := range []struct {
			name, from string
			to         func(*testing.T) string
		}{{"out", ours, postgres}, {"in", theirs, nodedb}, {"across", ours, nodedb}} {
			t.Run(format+" "+way.name, func(t *testing.T) {
				to := way.to(t)
				same(t, copyDatabase(t, way.from, to, format), "")
				same(t, psql(t, to, look), want)
			})
		}
	}
}

// collections checks that collections become tables in PostgreSQL, and become collections again
// when they are restored into NodeDB.
func collections(t *testing.T, postgres string) {
	from, to := nodedb(t), nodedb(t)
	psql(t, from, `
		CREATE COLLECTION persons;
		ALTER COLLECTION persons RENAME TO people;
		CREATE INDEX ON people (name);
		INSERT INTO people (id, name, age) VALUES ('a', 'Ada', 36), ('b', 'Bob', 7);
		CREATE COLLECTION blobs TYPE KEY_VALUE;
		INSERT INTO blobs SELECT 'k' || g, int4send(g) FROM generate_series(1, 20) g;
		CREATE COLLECTION visits TYPE KEY_VALUE (who text, day int, n int, PRIMARY KEY (day, who)) WITH (ttl = '1 day');
		INSERT INTO visits VALUES ('a', 1, NULL), ('b', 1, 2);`)
	copyDatabase(t, from, postgres, custom)
	if _, said := run(t, "", "pg_dump", from, "--verbose"); !strings.Contains(said, `entries of "visits" are copied without their expiration times`) {
		t.Errorf("pg_dump said %q, and nothing of expiry", said)
	}
	same(t, psql(t, postgres, "SELECT count(*) FROM people, blobs, visits"), "80\n")
	copyDatabase(t, postgres, to, plain)
	const look = `
		SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint ORDER BY 1;
		SELECT indexdef FROM pg_indexes ORDER BY 1;
		SELECT id, age FROM people WHERE name = 'Ada';
		COPY blobs TO STDOUT;
		COPY visits TO STDOUT;`
	same(t, psql(t, to, look), psql(t, from, look))
	same(t, psql(t, to, "SHOW COLLECTIONS"), "public|blobs|key_value|nodedb\npublic|people|document|nodedb\npublic|visits|key_value|nodedb\n")
}
