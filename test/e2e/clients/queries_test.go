package clients

import (
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/peer"
)

// schema creates the objects that the scripts inspect.
var schema = []string{
	`CREATE TABLE author (id bigint PRIMARY KEY, name text NOT NULL, email varchar(100), tags text[], meta jsonb,
	 rating numeric(5,2) DEFAULT 0, joined timestamptz DEFAULT now(), CONSTRAINT author_id_check CHECK (id > 0))`,
	`CREATE TABLE book (author_id bigint NOT NULL, no int, title varchar(200) DEFAULT 'untitled' NOT NULL, pages int,
	 CONSTRAINT book_key PRIMARY KEY (author_id, no))`,
	"CREATE INDEX book_title_idx ON book (title)",
	"CREATE INDEX book_pages_idx ON book (pages DESC, title)",
	"COMMENT ON TABLE author IS 'people'",
	"COMMENT ON COLUMN author.name IS 'as printed'",
}

// TestQueries runs the scripts on NodeDB.
func TestQueries(t *testing.T) { queries(t, connect(t, start(t))) }

// TestQueriesOnPostgres validates the scripts by checking that PostgreSQL returns their expected
// results.
func TestQueriesOnPostgres(t *testing.T) {
	c, err := pgconn.Connect(t.Context(), peer.StartPostgres(t, "fsync=off").DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	queries(t, c)
}

func queries(t *testing.T, c *pgconn.PgConn) {
	for _, sql := range schema {
		if _, err := c.Exec(t.Context(), sql).ReadAll(); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	datadriven.Walk(t, "testdata/queries", func(t *testing.T, path string) { script(t, c, path) })
	script(t, c, "testdata/expressions")
}

// script runs one file, which contains queries with their expected rows and statements that must
// succeed.
func script(t *testing.T, c *pgconn.PgConn, path string) {
	datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
		rs, err := run(t.Context(), c, d.Input)
		switch {
		case err != nil:
			return err.Error() + "\n"
		case d.Cmd == "exec":
			return "ok\n"
		}
		return table(rs)
	})
}
