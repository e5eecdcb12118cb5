package search

import (
	"net/url"
	"os"
	"os/exec"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

func TestDjangoSearches(t *testing.T) {
	length.Long(t)
	for _, module := range []string{"django", "psycopg2"} {
		if _, err := os.Stat("/usr/lib/python3/dist-packages/" + module); err != nil {
			peer.Missing(t, module)
		}
	}
	n := start(t)
	dsn, err := url.Parse(n.DSN())
	if err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(bounded(t), "/usr/bin/python3", "testdata/django_search.py")
	c.Env = []string{"LC_ALL=C.UTF-8", "PGHOST=" + dsn.Hostname(), "PGPORT=" + dsn.Port(), "PGDATABASE=" + dsn.Path[1:], "PGUSER=" + n.User(), "PGPASSWORD=" + password}
	if out, err := c.CombinedOutput(); err != nil || string(out) != "ok\n" {
		t.Fatalf("%v\n%s", err, out)
	}
}

// These statements have the shapes of those that LlamaIndex's PGVectorStore sends for a hybrid
// search. The library itself is not in Debian.
func TestLlamaIndexStatements(t *testing.T) {
	s := start(t).sql(t)
	s.do("CREATE EXTENSION IF NOT EXISTS vector",
		`CREATE TABLE public.data_chunks (id BIGSERIAL NOT NULL, text VARCHAR NOT NULL, metadata_ JSON, node_id VARCHAR, embedding VECTOR(3),
			text_search_tsv TSVECTOR GENERATED ALWAYS AS (to_tsvector('english', text)) STORED, PRIMARY KEY (id))`,
		"CREATE INDEX chunks_idx ON public.data_chunks USING gin (text_search_tsv)",
		"CREATE INDEX chunks_idx_1 ON public.data_chunks USING btree ((metadata_ ->> 'ref_doc_id'))")
	for range 2 {
		s.do("CREATE INDEX IF NOT EXISTS data_chunks_embedding_idx ON public.data_chunks USING hnsw (embedding vector_cosine_ops) WITH (m = 16, ef_construction = 64)")
	}
	s.do(`INSERT INTO public.data_chunks (text, metadata_, node_id, embedding) VALUES
			('Raft replicates logs', '{"ref_doc_id": "x", "year": 2014}', 'a', '[1,0,0]'),
			('Paxos came before Raft', '{"ref_doc_id": "x", "year": 1998, "tags": ["old"]}', 'b', '[0.9,0.3,0]'),
			('Logs of wood', '{"ref_doc_id": "y", "year": 2020}', 'c', '[0,0,1]')`,
		`INSERT INTO public.data_chunks (text, metadata_, node_id, embedding) SELECT 'filler ' || n, '{}', n, ARRAY[-1, n, -1] FROM generate_series(1, 500) n`,
		"ANALYZE", "SET hnsw.ef_search = 40", "SET ivfflat.probes = 10")
	s.want("SELECT schema_name FROM information_schema.schemata WHERE schema_name = 'public'", "public")

	dense := func(where string) string {
		return `SELECT node_id FROM (SELECT public.data_chunks.node_id, public.data_chunks.embedding <=> '[1.0,0.1,0.0]' AS distance
			FROM public.data_chunks ` + where + ` ORDER BY distance asc LIMIT 2) hits`
	}
	s.want(dense(""), "a; b")
	s.want(dense("WHERE metadata_->>'ref_doc_id' = 'y'"), "c")
	s.want(dense("WHERE (metadata_->>'year')::float > 2000"), "a; c")
	s.want(dense("WHERE metadata_->>'ref_doc_id' IN ('y', 'z')"), "c")
	s.want(dense(`WHERE metadata_::jsonb->'tags' @> '["old"]'`), "b")

	const query = `to_tsquery(replace(text(plainto_tsquery('english', 'replicated logs')), '&', '|'))`
	const sparse = `SELECT public.data_chunks.node_id, ts_rank(public.data_chunks.text_search_tsv, ` + query + `) AS rank
		FROM public.data_chunks WHERE public.data_chunks.text_search_tsv @@ ` + query + ` ORDER BY rank desc LIMIT 5`
	s.want(sparse, "a|0.06079271; c|0.030396355")
	s.wantIndex(sparse, "chunks_idx")

	s.want("DELETE FROM public.data_chunks WHERE (public.data_chunks.metadata_ ->> 'ref_doc_id') = 'x'", "DELETE 2")
	s.want(sparse, "c|0.030396355")
}
