package search

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// vectorCall runs a statement with parameters in text form through the extended protocol, and
// compares its answer with want.
func vectorCall(s session, want, text string, params ...string) {
	s.t.Helper()
	var values [][]byte
	for _, p := range params {
		values = append(values, []byte(p))
	}
	if got, failed := formatResult(s.conn.ExecParams(bounded(s.t), text, values, nil, nil, nil).Read()); got != want {
		s.t.Errorf("%s\ngot  %s (%v)\nwant %s", text, got, failed, want)
	}
}

// These are the queries by which pgvector's clients for Go and Python find the types, and the binary
// values that they then exchange.
func TestVectorClientsFindTheirTypes(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	s.do("CREATE EXTENSION IF NOT EXISTS vector")
	vectorCall(s, "16385|16386|16387|16388||", `SELECT to_regtype('vector')::oid, to_regtype('_vector')::oid, to_regtype('halfvec')::oid,
		to_regtype('_halfvec')::oid, to_regtype('sparsevec')::oid, to_regtype('_sparsevec')::oid`)
	s.want(`SELECT typname, oid FROM pg_type WHERE oid IN (to_regtype('vector'), to_regtype('_vector'), to_regtype('halfvec'),
		to_regtype('_halfvec'), to_regtype('sparsevec'), to_regtype('_sparsevec'))`, "vector|16385; _vector|16386; halfvec|16387; _halfvec|16388")
	for name, want := range map[string]string{"vector": "vector|16385|16386|vector|,", "bit": "bit|1560|1561|bit|,", "sparsevec": ""} {
		vectorCall(s, want, `SELECT typname AS name, oid, typarray AS array_oid, oid::regtype::text AS regtype, typdelim AS delimiter
			FROM pg_type t WHERE t.oid = to_regtype($1) ORDER BY t.oid`, name) // psycopg 3
	}
	for name, want := range map[string]string{"vector": "16385|0|b", "halfvec": "16387|0|b", "sparsevec": ""} {
		vectorCall(s, want, `SELECT t.oid, t.typelem AS elemtype, t.typtype AS kind FROM pg_catalog.pg_type AS t
			INNER JOIN pg_catalog.pg_namespace ns ON (ns.oid = t.typnamespace) WHERE t.typname = $1 AND ns.nspname = $2`, name, "public") // asyncpg
	}

	s.do("CREATE TABLE items (id bigserial PRIMARY KEY, v vector(2), h halfvec(2))", "CREATE INDEX ON items USING hnsw (v vector_l2_ops)")
	const insert = "INSERT INTO items (v, h) VALUES ($1, $2)"
	v, h, binary := "\x00\x02\x00\x00\x3f\x80\x00\x00\xc0\x00\x00\x00", "\x00\x02\x00\x00\x3c\x00\xc0\x00", []int16{1}
	for _, c := range []struct{ v, h, want string }{
		{v, h, "INSERT 0 1"},
		{"\x00\x01\x00\x00\x3f\x80\x00\x00", h, "22000"}, // one dimension
		{v, "\x00\x02\x00\x00\x3c\x00\x7e\x00", "22000"}, // NaN
		{"\x00\x00\x00\x00", h, "22000"},                 // no dimensions
		{"\x3e\x81\x00\x00" + strings.Repeat("\x00", 4*16001), h, "54000"},
	} {
		if got, failed := formatResult(s.conn.ExecParams(bounded(t), insert, [][]byte{[]byte(c.v), []byte(c.h)}, nil, binary, nil).Read()); got != c.want {
			t.Errorf("inserting %.20q and %q: got %s (%v), want %s", c.v, c.h, got, failed, c.want)
		}
	}
	r := s.conn.ExecParams(bounded(t), "SELECT v, h FROM items ORDER BY v <-> $1 LIMIT 5", [][]byte{[]byte(v)}, nil, binary, binary).Read()
	if r.Err != nil || len(r.Rows) != 1 || !slices.EqualFunc(r.Rows[0], [][]byte{[]byte(v), []byte(h)}, bytes.Equal) {
		t.Errorf("got %q, %v", r.Rows, r.Err)
	}
	s.want("SELECT v, h FROM items", "[1,-2]|[1,-2]")
}

// These are the statements that SQLAlchemy generates for LangChain's class PGVector.
func TestVectorStatementsOfLangChainPGVector(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	s.do(`SELECT pg_advisory_xact_lock(1573678846307946496); CREATE EXTENSION IF NOT EXISTS vector;`,
		`CREATE TABLE langchain_pg_collection (uuid UUID NOT NULL, name VARCHAR NOT NULL, cmetadata JSON, PRIMARY KEY (uuid), UNIQUE (name))`,
		`CREATE TABLE langchain_pg_embedding (id VARCHAR NOT NULL, collection_id UUID, embedding VECTOR, document VARCHAR, cmetadata JSONB,
			PRIMARY KEY (id), FOREIGN KEY(collection_id) REFERENCES langchain_pg_collection (uuid) ON DELETE CASCADE)`,
		`CREATE INDEX ix_cmetadata_gin ON langchain_pg_embedding USING gin (cmetadata jsonb_path_ops)`)
	const collection = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	vectorCall(s, "INSERT 0 1", `INSERT INTO langchain_pg_collection (uuid, name, cmetadata) VALUES ($1::UUID, $2::VARCHAR, $3::JSON)`, collection, "docs", "null")
	for _, d := range [][]string{
		{"1", "[0.0,9.0]", "old", `{}`}, {"1", "[1.0,0.0]", "cats", `{"year": 2020, "topic": "pets"}`},
		{"2", "[1.0,1.0]", "dogs", `{"year": 2024, "topic": "pets"}`}, {"3", "[0.0,1.0]", "ponds", `{"year": 2025}`},
	} {
		vectorCall(s, "INSERT 0 1", `INSERT INTO langchain_pg_embedding (id, collection_id, embedding, document, cmetadata)
			VALUES ($1::VARCHAR, $2::UUID, $3, $4::VARCHAR, $5::JSONB) ON CONFLICT (id)
			DO UPDATE SET embedding = excluded.embedding, document = excluded.document, cmetadata = excluded.cmetadata`, d[0], collection, d[1], d[2], d[3])
	}
	search := func(want, filter string, params ...string) {
		t.Helper()
		vectorCall(s, want, `SELECT langchain_pg_embedding.document AS langchain_pg_embedding_document, langchain_pg_embedding.embedding <=> $1 AS distance
			FROM langchain_pg_embedding JOIN langchain_pg_collection ON langchain_pg_embedding.collection_id = langchain_pg_collection.uuid
			WHERE langchain_pg_embedding.collection_id = $2::UUID `+filter+` ORDER BY distance ASC LIMIT $3::INTEGER`,
			append([]string{"[1.0,0.0]", collection, "2"}, params...)...)
	}
	const cats, dogs, ponds = "cats|0", "dogs|0.29289321881345254", "ponds|1"
	searchAll := func() {
		t.Helper()
		search(cats+"; "+dogs, "")
		search(dogs+"; "+ponds, "AND jsonb_path_match(langchain_pg_embedding.cmetadata, CAST($4 AS JSONPATH), CAST($5::JSONB AS JSONB))", "$.year > $value", `{"value": 2021}`)
		search(ponds, "AND NOT jsonb_exists(langchain_pg_embedding.cmetadata, $4::VARCHAR)", "topic")
		search(cats, "AND (langchain_pg_embedding.cmetadata ->> $4::TEXT) IN ($5::VARCHAR)", "year", "2020")
	}
	searchAll()
	s.do("ALTER TABLE langchain_pg_embedding ALTER embedding TYPE vector(2)", "CREATE INDEX ON langchain_pg_embedding USING hnsw (embedding vector_cosine_ops)")
	searchAll()
	vectorCall(s, "DELETE 1", `DELETE FROM langchain_pg_collection WHERE langchain_pg_collection.uuid = $1::UUID`, collection)
	search("", "")
}

// These are the statements of LangChain's class PGVectorStore.
func TestVectorStatementsOfLangChainPGVectorStore(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	s.do(`CREATE EXTENSION IF NOT EXISTS vector`,
		`CREATE TABLE "public"."docs"("langchain_id" UUID PRIMARY KEY, "content" TEXT NOT NULL, "embedding" vector(2) NOT NULL,
			"content_tsv" TSVECTOR NOT NULL, "langchain_metadata" JSON);`)
	vectorCall(s, "USER-DEFINED", `SELECT data_type FROM information_schema.columns WHERE table_name = $1 AND table_schema = $2 AND column_name = 'embedding'`, "docs", "public")
	for i, d := range [][2]string{{"black cats", "[1.0, 0.0]"}, {"brown dogs", "[0.0, 1.0]"}} {
		vectorCall(s, "INSERT 0 1", `INSERT INTO "public"."docs"("langchain_id", "content", "embedding", "content_tsv", "langchain_metadata")
			VALUES ($1, $2, $3, to_tsvector('pg_catalog.english', $4), $5) ON CONFLICT ("langchain_id")
			DO UPDATE SET "content" = EXCLUDED."content", "embedding" = EXCLUDED."embedding";`, strings.Repeat("12"[i:i+1], 32), d[0], d[1], d[0], "{}")
	}
	s.do(`CREATE INDEX "docslangchainvectorindex" ON "public"."docs" USING hnsw (embedding vector_cosine_ops) WITH (m = 16, ef_construction = 64) ;`,
		`REINDEX INDEX "docslangchainvectorindex";`, "BEGIN", "SET LOCAL hnsw.ef_search = 100;")
	vectorCall(s, "brown dogs|0; black cats|1", `SELECT "content", cosine_distance("embedding", $1) as distance
		FROM "public"."docs" ORDER BY "embedding" <=> $1 LIMIT $2;`, "[0.0, 2.0]", "4")
	vectorCall(s, "black cats|0.1", `SELECT "content", ts_rank_cd("content_tsv", plainto_tsquery('pg_catalog.english', $1)) as distance
		FROM "public"."docs" WHERE "content_tsv" @@ plainto_tsquery('pg_catalog.english', $1) ORDER BY distance desc LIMIT 4;`, "cat")
	s.do("COMMIT")
	s.want("SHOW hnsw.ef_search", "40")
}
