package clients

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/test/cluster"
)

// clientsInOrder lists the clients in the order in which they must run, because later ones use
// objects that earlier ones create.
var clientsInOrder = []string{
	"psql", "pgbench_init", "pgbench_run", "pgbench_prep", "psycopg3", "jdbc", "pgx", "sequelize", "typeorm",
}

// instead lists replacements for unsupported statements that later statements depend on. They do as
// much of the work as NodeDB supports.
var instead = map[string][]string{
	"psql 0": {
		"DROP TABLE IF EXISTS users, orders",
		`CREATE TABLE users (id bigserial PRIMARY KEY, name text NOT NULL, email varchar(100) UNIQUE,
		 tags text[], meta jsonb, bal numeric(10,2) DEFAULT 0, created_at timestamptz DEFAULT now())`,
		"CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, user_id bigint, total numeric CHECK (total > 0))",
		"CREATE INDEX ON orders (user_id)",
		"COMMENT ON TABLE users IS 'x'",
	},
}

// TestCaptured runs the statements of real clients.
func TestCaptured(t *testing.T) {
	all := captured(t)
	gaps := readGaps(t, "testdata/gaps.txt")
	db := start(t)
	for _, client := range clientsInOrder {
		c := connect(t, db)
		for i, sql := range all[client] {
			name := fmt.Sprintf("%s %d", client, i)
			_, err := run(t.Context(), c, withOIDs(t, db, sql))
			lacks, listed := gaps[name]
			delete(gaps, name)
			switch {
			case err == nil && listed:
				t.Errorf("%s works: take it off the list of gaps", name)
			case err != nil && !listed:
				t.Errorf("%s: %v\n%s", name, err, sql)
			case err != nil:
				t.Logf("%s lacks %s: %v", name, lacks, err)
			}
			if err != nil {
				recoverFrom(t, c, instead[name])
			}
		}
		c.Close(context.Background())
	}
	for name := range gaps {
		t.Errorf("gap %s names no statement", name)
	}
}

// recoverFrom continues after a failed statement. It starts a new transaction if one was open, and
// runs the replacement statements.
func recoverFrom(t *testing.T, c *pgconn.PgConn, replacement []string) {
	t.Helper()
	if c.TxStatus() == 'E' {
		replacement = append([]string{"ROLLBACK", "BEGIN"}, replacement...)
	}
	for _, sql := range replacement {
		if _, err := c.Exec(t.Context(), sql).ReadAll(); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
}

// The OIDs of users and orders on the server where the statements were captured.
const (
	capturedUsers  = "16385"
	capturedOrders = "16398"
)

// withOIDs replaces the captured table OIDs with the OIDs in this database.
func withOIDs(t *testing.T, db *cluster.Database, sql string) string {
	for old, name := range map[string]string{capturedUsers: "users", capturedOrders: "orders"} {
		if !strings.Contains(sql, old) {
			continue
		}
		rs, err := connect(t, db).Exec(t.Context(), "SELECT '"+name+"'::regclass::oid").ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		sql = strings.ReplaceAll(sql, old, string(rs[0].Rows[0][0]))
	}
	return sql
}

// captured reads the statements, or skips the test if the file is missing.
func captured(t *testing.T) map[string][]string {
	folder := os.Getenv("NODEDB_TEST_DATA")
	if folder == "" {
		folder = filepath.Join("..", "..", "..", "..", "shared", "data")
	}
	b, err := os.ReadFile(filepath.Join(folder, "pg-clients.json"))
	if err != nil {
		fmt.Fprintln(os.Stderr, "skipped TestCaptured: no pg-clients.json; NODEDB_TEST_DATA names its folder")
		t.SkipNow()
	}
	var all map[string][]string
	if err := json.Unmarshal(b, &all); err != nil {
		t.Fatal(err)
	}
	for name := range all {
		if !contains(clientsInOrder, name) {
			t.Errorf("pg-clients.json has a client that the test does not know: %s", name)
		}
	}
	return all
}

func contains(list []string, s string) bool {
	for _, x := range list {
		if x == s {
			return true
		}
	}
	return false
}

// readGaps reads a file of known gaps. Each line has the form "client number: what is missing", and
// # starts a comment.
func readGaps(t *testing.T, path string) map[string]string {
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	gaps := map[string]string{}
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		line := strings.TrimSpace(lines.Text())
		if line == "" || line[0] == '#' {
			continue
		}
		name, lacks, ok := strings.Cut(line, ": ")
		if !ok || lacks == "" {
			t.Fatalf("%s: %q does not say what it lacks", path, line)
		}
		gaps[name] = lacks
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
	return gaps
}
