package dumps

import (
	"strings"
	"testing"
)

// Debian's PostgreSQL has no pgvector, so the test checks that a dump names the extension's objects as
// pgvector needs them, and restores it into NodeDB.
func TestVectors(t *testing.T) {
	from := nodedb(t)
	psql(t, from, `
		CREATE EXTENSION vector;
		CREATE TABLE items (
			id int PRIMARY KEY, v vector(3) DEFAULT '[1,2,3]' CHECK (vector_norm(v) < 100), h halfvec, many vector(1)[],
			far float8 GENERATED ALWAYS AS (v <-> '[0,0,0]') STORED);
		INSERT INTO items VALUES (1, '[0.1,1e-30,-3]', '[0.1]', '{[1]}'), (2, DEFAULT, NULL, NULL), (3, NULL, '[1,2]', '{}');
		CREATE INDEX by_cosine ON items USING hnsw (v vector_cosine_ops) WITH (m = 8);
		CREATE INDEX by_lists ON items USING ivfflat (v) WITH (lists = 10);
		CREATE INDEX by_bits ON items USING hnsw ((binary_quantize(v)::bit(3)) bit_hamming_ops) WHERE id > 0;
		CREATE VIEW near AS SELECT id FROM items ORDER BY cosine_distance(v, '[1,1,1]'::vector) LIMIT 2;`)
	dump, warnings := run(t, "", "pg_dump", from)
	same(t, warnings, "")
	for _, want := range []string{
		"CREATE EXTENSION IF NOT EXISTS vector WITH SCHEMA public;",
		"v public.vector(3) DEFAULT '[1,2,3]'::public.vector",
		"many public.vector(1)[]",
		"(v OPERATOR(public.<->) '[0,0,0]'::public.vector)",
		"public.vector_norm(v)",
		"USING hnsw (v public.vector_cosine_ops) WITH (m='8');",
		"((public.binary_quantize(v))::bit(3)) public.bit_hamming_ops",
		"public.cosine_distance(",
	} {
		if !strings.Contains(dump, want) {
			t.Errorf("the dump lacks %s:\n%s", want, dump)
		}
	}
	if strings.Contains(dump, "CREATE TYPE") || strings.Contains(dump, "CREATE ACCESS METHOD") {
		t.Errorf("the dump defines objects of the extension:\n%s", dump)
	}
	const look = `SELECT * FROM items ORDER BY id; TABLE near; SELECT indexdef FROM pg_indexes WHERE tablename = 'items' ORDER BY 1;
		\d items`
	for _, format := range []string{plain, custom} {
		to := nodedb(t)
		copyDatabase(t, from, to, format)
		same(t, psql(t, to, look), psql(t, from, look))
	}
}
