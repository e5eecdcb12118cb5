// Package indexkind adds a new kind of index to a complete database, with the single line of
// registration that this requires, and tests it from CREATE INDEX to lookups.
package indexkind

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/schema/index"
)

func TestAnotherKindOfIndex(t *testing.T) {
	index.Kinds = append(index.Kinds, reverse{})

	db, err := embedded.Start(embedded.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Stop(t.Context())
	conn, err := pgx.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	exec := func(text string) {
		t.Helper()
		if _, err := conn.Exec(t.Context(), text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	texts := func(query string) string {
		t.Helper()
		rows, err := conn.Query(t.Context(), query)
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		all, err := pgx.CollectRows(rows, pgx.RowTo[string])
		if err != nil {
			t.Fatalf("%s: %v", query, err)
		}
		return strings.Join(all, "\n")
	}
	refused := func(text, state string) {
		t.Helper()
		var e *pgconn.PgError
		if _, err := conn.Exec(t.Context(), text); !errors.As(err, &e) || e.Code != state {
			t.Errorf("%s: %v, want %s", text, err, state)
		}
	}

	exec(`CREATE TABLE words (id int PRIMARY KEY, word text, n int)`)
	exec(`INSERT INTO words SELECT i, 'word ' || i % 50, i FROM generate_series(1, 500) i`)
	refused(`CREATE INDEX ON words USING reverse (n)`, "42704")
	refused(`CREATE INDEX ON words USING reverse (word) WITH (nope = 1)`, "22023")
	refused(`CREATE INDEX ON words USING nope (word)`, "0A000")
	// Half of the rows exist before the index is created, and half are inserted later.
	exec(`CREATE INDEX mirror ON words USING reverse (word mirror_ops, lower(word)) WITH (mark = 'm')`)
	exec(`INSERT INTO words SELECT i, 'word ' || i % 50, i FROM generate_series(501, 1000) i`)
	exec(`UPDATE words SET word = 'other' WHERE id = 7`)
	exec(`DELETE FROM words WHERE id = 57`)

	const found = `FROM words WHERE word = 'word 7' AND lower(word) = 'word 7'`
	if got := texts(`SELECT count(*)::text || ' ' || min(id) ` + found); got != "18 107" {
		t.Errorf("the index finds %s, want 18 rows from 107 on", got)
	}
	if plan := texts(`EXPLAIN SELECT id ` + found); !strings.Contains(plan, "index lookup") || !strings.Contains(plan, "mirror") || !strings.Contains(plan, "reverse") {
		t.Errorf("the index is not used:\n%s", plan)
	}
	for _, other := range []string{
		`SELECT id FROM words WHERE word > 'word 7'`, `SELECT id FROM words ORDER BY word LIMIT 3`, `SELECT id FROM words WHERE word = 'word 7'`,
	} {
		if plan := texts(`EXPLAIN ` + other); strings.Contains(plan, "mirror") {
			t.Errorf("%s: the index does not serve that:\n%s", other, plan)
		}
	}
	exec(`UPDATE words SET n = -1 WHERE word = 'other' AND lower(word) = 'other'`)
	if got := texts(`SELECT id::text FROM words WHERE n = -1`); got != "7" {
		t.Errorf("an update by the index changes %q, want 7", got)
	}

	def := `CREATE INDEX mirror ON public.words USING reverse (word mirror_ops, lower(word)) WITH (mark='m')`
	if got := texts(`SELECT indexdef FROM pg_indexes WHERE indexname = 'mirror'`); got != def {
		t.Errorf("pg_indexes has %s, want %s", got, def)
	}
	if got := texts(`SELECT a.amname || ' ' || o.opcname FROM pg_class c JOIN pg_am a ON a.oid = c.relam
		JOIN pg_index i ON i.indexrelid = c.oid JOIN pg_opclass o ON o.oid = i.indclass[1] WHERE c.relname = 'mirror'`); got != "reverse mirror_ops" {
		t.Errorf("pg_am and pg_opclass say %q", got)
	}
}
