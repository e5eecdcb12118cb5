package orms

import (
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/test/cluster"
)

// Debian's paths. Other interpreters in PATH do not see Debian's packages.
const (
	python   = "/usr/bin/python3"
	packages = "/usr/lib/python3/dist-packages/"
	ruby     = "/usr/bin/ruby"
	gems     = "/usr/share/rubygems-integration/*/specifications/"
	driver   = "/usr/share/java/postgresql.jar"
)

var mode = os.Getenv("NODEDB_TEST_ORMS")

func TestDjango(t *testing.T) {
	length.Long(t)
	need(t, packages+"django", packages+"psycopg2")
	run(t, "django", python, "main.py")
}

func TestSQLAlchemy(t *testing.T) {
	need(t, packages+"sqlalchemy", packages+"alembic", packages+"psycopg2")
	run(t, "sqlalchemy", python, "main.py")
}

func TestActiveRecord(t *testing.T) {
	length.Long(t)
	need(t, ruby, gems+"activerecord-[0-9]*", gems+"pg-[0-9]*")
	run(t, "activerecord", ruby, "--backtrace-limit=5", "main.rb")
}

func TestJDBC(t *testing.T) {
	length.Long(t)
	need(t, driver, "/usr/bin/javac")
	run(t, "jdbc", "/usr/bin/java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", driver, "Main.java")
}

// need skips or fails the test, as peer.Missing does, unless each pattern matches a file.
func need(t *testing.T, patterns ...string) {
	t.Helper()
	for _, p := range patterns {
		if found, err := filepath.Glob(p); err != nil || len(found) == 0 {
			peer.Missing(t, p)
		}
	}
}

// start starts an empty database, and returns its URL.
func start(t *testing.T) string {
	switch mode {
	case "":
		return cluster.Open(t, embedded.Config{Shards: 4, Password: "secret"}).DSN()
	case "postgres", "rewrite":
		return peer.StartPostgres(t, "fsync=off", "timezone=UTC").DSN()
	}
	t.Fatalf("NODEDB_TEST_ORMS is %q, want postgres or rewrite", mode)
	return ""
}

// run runs a program in a copy of its folder, with libpq's environment variables set for a new
// database.
func run(t *testing.T, folder, program string, args ...string) {
	t.Parallel()
	db, err := url.Parse(start(t))
	if err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), program, args...)
	c.Dir = t.TempDir()
	if err := os.CopyFS(c.Dir, os.DirFS(filepath.Join("testdata", folder))); err != nil {
		t.Fatal(err)
	}
	password, _ := db.User.Password()
	c.Env = []string{
		"HOME=" + c.Dir, "PATH=/usr/bin", "LC_ALL=C.UTF-8", "TZ=UTC",
		"PGHOST=" + db.Hostname(), "PGPORT=" + db.Port(), "PGDATABASE=" + db.Path[1:],
		"PGUSER=" + db.User.Username(), "PGPASSWORD=" + password,
	}
	var errors strings.Builder
	c.Stderr = &errors
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%v\n%s%s", err, out, &errors)
	}
	compare(t, folder, string(out))
}

// compare checks a program's output against its output with PostgreSQL.
func compare(t *testing.T, folder, out string) {
	t.Helper()
	path := filepath.Join("testdata", folder, "output.txt")
	if mode == "rewrite" {
		if err := os.WriteFile(path, []byte(out), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	kept, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if want := string(kept); out != want {
		t.Errorf("the output is not %s; got only:\n%s\nwant only:\n%s", path, without(out, want), without(want, out))
	}
}

// without returns the lines of a that are not in b, or all lines if only their order differs.
func without(a, b string) string {
	lines := strings.Split(a, "\n")
	for line := range strings.SplitSeq(b, "\n") {
		if i := slices.Index(lines, line); i >= 0 {
			lines = slices.Delete(lines, i, i+1)
		}
	}
	if len(lines) == 0 && len(a) == len(b) {
		return a
	}
	return strings.Join(lines, "\n")
}
