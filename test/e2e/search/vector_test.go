package search

import (
	"strings"
	"testing"
)

// vectorScript runs statements, each of which is followed by " => " and its answer, one per line.
func vectorScript(s session, script string) {
	s.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		if statement, want, checked := strings.Cut(strings.TrimSpace(line), " => "); checked {
			s.want(statement, want)
		} else {
			s.do(statement)
		}
	}
}

func TestVectorFunctions(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	for _, typ := range []string{"vector", "halfvec"} {
		vectorScript(s, strings.ReplaceAll(`
			SELECT ' [1, 2.5,-3] '::T, pg_typeof('[1]'::T), '{"[1,2]",NULL}'::T(2)[] => [1,2.5,-3]|`+typ+`|{"[1,2]",NULL}
			SELECT '[1,1]'::T <-> '[4,5]', '[1,2]'::T <#> '[3,4]', '[1,0]'::T <=> '[0,7]', '[1,1]'::T <+> '[4,5]' => 5|-11|1|7
			SELECT l2_distance(v, v * v), inner_product(v, v), cosine_distance(v, v + v), l1_distance(v, v - v) FROM (SELECT '[1,1,1,1,1,1,1,1,2,-1]'::T(10) v) x => 2.8284271247461903|13|0|11
			SELECT '[1,2]'::T <=> '[0,0]', '[1]'::T <-> NULL => NaN|
			SELECT '[1,2]'::T || '[3]', vector_dims('[1,2]'::T), l2_normalize('[0,-3]'::T), l2_normalize('[0]'::T) => [1,2,3]|2|[0,-1]|[0]
			SELECT subvector(v, 2, 2), subvector(v, -1, 3), subvector(v, 3, 2147483647) FROM (SELECT '[1,2,3,4]'::T v) x => [2,3]|[1]|[3,4]
			SELECT binary_quantize('[1,0,-1,2,2,2,2,-2,2]'::T), '[1,2]'::T < '[1,2,0]', '[0]'::T = '[-0]' => 100111101|t|t
			SELECT avg(v), sum(v), count(DISTINCT v) FROM unnest(ARRAY['[1,2]'::T, '[2,6]', NULL]) v => [1.5,4]|[3,8]|2
			SELECT ARRAY[1,2]::T, ARRAY[1.5]::T(1), '{2}'::float8[]::T, '[1,2]'::T::real[] => [1,2]|[1.5]|[2]|{1,2}
			SELECT '{1e-46,1}'::float8[]::T => [0,1]
			SELECT '{1e39}'::float8[]::T => 22003
			SELECT '[]'::T => 22000
			SELECT '[1,]'::T => 22P02
			SELECT '[NaN]'::T => 22000
			SELECT '[-Infinity]'::T => 22000
			SELECT '[4e38]'::T => 22003
			SELECT '[1,2]'::T(3) => 22000
			SELECT '[1]'::T(0) => 22023
			SELECT '[1]'::T(16001) => 22023
			SELECT '[1]'::T <-> '[1,2]' => 22000
			SELECT '{NaN}'::real[]::T => 22000
			SELECT '{1,NULL}'::real[]::T => 22004
			SELECT array_fill(1, ARRAY[16001])::T => 54000
			SELECT array_fill(1, ARRAY[16000])::T || '[1]' => 54000
			SELECT subvector('[1]'::T, 2, 1) => 22000
			SELECT avg(v) FROM unnest(ARRAY['[1,2]'::T, '[3]']) v => 22000`, "::T", "::"+typ))
	}
	vectorScript(s, `
		SELECT l2_distance('[0,3]', '[4,0]'), vector_norm('[3,4]'), l2_norm('[3,4]'), vector_cmp('[3]', '[1,2]'), halfvec_cmp('[1]', '[1]') => 5|5|5|1|0
		SELECT '[0.1,65519,1e-8]'::halfvec, '[0.1]'::vector::halfvec::vector, '[1]'::vector <-> '[3]'::halfvec => [0.099975586,65504,0]|[0.099975586]|2
		SELECT vector_send('[1]'), halfvec_send('[1]') => \x000100003f800000|\x000100003c00
		SELECT B'1100' <~> B'1010', B'1100' <%> B'1110', jaccard_distance(B'0', B'0') => 2|0.33333333333333337|1
		SELECT B'1' <~> B'10' => 22000
		SELECT '[65520]'::halfvec => 22003
		SELECT '[65520]'::vector::halfvec => 22003
		SELECT '[65504]'::halfvec + '[65504]' => 22003
		SELECT '[1e-30]'::vector * '[1e-30]' => 22003
		SELECT '{1:1}/2'::sparsevec => 0A000`)
}

func TestVectorTypesAreInTheSchemaOfTheirExtension(t *testing.T) {
	t.Parallel()
	const schema = "SELECT DISTINCT typnamespace::regnamespace FROM pg_type WHERE typname IN ('vector', '_halfvec')"
	vectorScript(start(t).sql(t), schema+` => pg_catalog
		SELECT '[1]'::public.vector => 42704
		CREATE SCHEMA ext; CREATE EXTENSION vector SCHEMA ext
		`+schema+` => ext
		CREATE TABLE items (id int PRIMARY KEY, v ext.vector(2) DEFAULT '[1,2]', h halfvec(2) GENERATED ALWAYS AS (v) STORED)
		CREATE VIEW near AS SELECT id, ext.l2_distance(v, '[1,5]'::ext.vector) AS d FROM items
		INSERT INTO items (id) VALUES (1)
		SELECT d, v OPERATOR(ext.<->) '[1,2]', h FROM near JOIN items USING (id) => 3|0|[1,2]
		SELECT format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 'items'::regclass AND attnum > 1 ORDER BY attnum => ext.vector(2); ext.halfvec(2)
		SELECT data_type, udt_schema, udt_name FROM information_schema.columns WHERE table_name = 'items' AND column_name = 'v' => USER-DEFINED|ext|vector
		SET search_path = public, ext
		SELECT 'ext.vector[]'::regtype, pg_type_is_visible('vector'::regtype) => vector[]|t
		DROP EXTENSION vector => 2BP01
		DROP EXTENSION vector CASCADE
		SELECT * FROM items => 1
		SELECT * FROM near => 42P01
		SELECT '[1]'::vector <-> '[3]' => 2`)
}

func TestVectorIndexesRejectBadDefinitionsAndValues(t *testing.T) {
	t.Parallel()
	vectorScript(start(t).sql(t), `
		CREATE EXTENSION vector
		CREATE TABLE items (id int PRIMARY KEY, v vector(3), any_size vector, b bit(64001))
		CREATE INDEX ON items USING hnsw (v) => 42704
		CREATE INDEX ON items USING hnsw (v text_ops) => 42704
		CREATE INDEX ON items USING hnsw (v halfvec_l2_ops) => 42804
		CREATE INDEX ON items USING hnsw (any_size vector_l2_ops) => 22023
		CREATE INDEX ON items USING hnsw (b bit_hamming_ops) => 54000
		CREATE INDEX ON items USING hnsw (v vector_l2_ops, v vector_ip_ops) => 0A000
		CREATE UNIQUE INDEX ON items USING hnsw (v vector_l2_ops) => 0A000
		CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 1) => 22023
		CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (m = 40) => 22023
		CREATE INDEX ON items USING hnsw (v vector_l2_ops) WITH (lists = 10) => 22023
		CREATE INDEX ON items USING hnsw (v vector_l1_ops) WITH (quantization = int8) => 22023
		SET hnsw.ef_search = 1001 => 22023
		SET hnsw.ef_search = 100
		RESET hnsw.ef_search
		SHOW hnsw.ef_search => 40
		SET hnsw.iterative_scan = relaxed_order; SET ivfflat.probes = 10
		CREATE INDEX ON items USING hnsw (v vector_cosine_ops)
		INSERT INTO items VALUES (1, '[1,2]') => 22000
		INSERT INTO items VALUES (1, '[1,2,NaN]') => 22000
		INSERT INTO items VALUES (1, NULL), (2, '[0,0,0]'), (3, '[1,0,0]'), (4, '[1,1,0]')
		SELECT id FROM items ORDER BY v <=> '[1,2,0]' LIMIT 9 => 4; 3; 2; 1
		SELECT id FROM items ORDER BY v <=> '[1,2]' LIMIT 9 => 22000
		SELECT id FROM items ORDER BY v <=> '[0,0,0]' LIMIT 9 => 22000
		SELECT id FROM items ORDER BY v <=> array_fill(1, ARRAY[16001])::vector LIMIT 9 => 54000
		SELECT id FROM items ORDER BY v <=> '[1,2,0]' LIMIT 9223372036854775807 OFFSET 3 => 1
		SELECT id FROM items ORDER BY v <=> '[1,2,0]' LIMIT -1 => 2201W
		SELECT id FROM items ORDER BY v <=> NULL, id LIMIT 2 => 1; 2
		ALTER TABLE items ALTER v TYPE vector => 22023
		ALTER TABLE items ALTER v TYPE vector(4) USING v || '[0]'
		SELECT id FROM items ORDER BY v <=> '[1,2,0,0]' LIMIT 2 => 4; 3`)
}

// Each query must use the index that is named, and return the same rows as without any index. The
// table is small enough for the search to be exact.
func TestVectorQueriesUseTheirIndex(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	s.do(`CREATE EXTENSION vector`,
		`CREATE TABLE items (id int PRIMARY KEY, kind int, v vector(3), h halfvec(3), any_size vector)`,
		`INSERT INTO items SELECT g, g % 3, v, v, v FROM generate_series(1, 900) g,
			LATERAL (SELECT ARRAY[sin(g), cos(g * 7), sin(g * 13)]::vector v) x`,
		`CREATE TABLE kinds (kind int PRIMARY KEY, name text)`, `INSERT INTO kinds VALUES (0, 'a'), (1, 'b')`,
		`CREATE VIEW odd AS SELECT id, v FROM items WHERE id % 2 <> 0`)
	const q = `'[0.3,-0.2,0.5]'`
	queries := map[string]string{
		`SELECT id FROM items ORDER BY v <-> Q LIMIT 5`:                                                                            "by_l2",
		`SELECT id, Q <-> v AS d FROM items ORDER BY d, id DESC LIMIT 3 OFFSET 4`:                                                  "by_l2",
		`SELECT id, current_user || kind FROM items ORDER BY l2_distance(v, Q) LIMIT 5`:                                            "by_l2",
		`SELECT id FROM items WHERE id > 100 AND kind <> 1 ORDER BY v <-> Q LIMIT 5`:                                               "by_l2",
		`SELECT id FROM odd ORDER BY v <-> Q LIMIT 5`:                                                                              "by_l2",
		`SELECT id FROM items WHERE id <> 7 ORDER BY v <-> (SELECT v FROM items WHERE id = 7) LIMIT 5`:                             "by_l2",
		`SELECT id FROM items WHERE id % 2 = 0 OR kind IN (SELECT kind FROM kinds) ORDER BY v <-> Q LIMIT 5`:                       "by_l2",
		`SELECT id, name FROM items JOIN kinds USING (kind) ORDER BY v <-> Q LIMIT 5 OFFSET 1`:                                     "by_l2",
		`SELECT id, name FROM items LEFT JOIN kinds USING (kind) ORDER BY v <-> Q LIMIT 5`:                                         "by_l2",
		`SELECT id FROM items WHERE kind IN (SELECT kind FROM kinds) ORDER BY v <-> Q LIMIT 5`:                                     "by_l2",
		`SELECT a.id, b.id FROM items a, LATERAL (SELECT id FROM items ORDER BY v <-> a.v LIMIT 2) b WHERE a.id < 3 ORDER BY 1, 2`: "by_l2",
		`WITH near AS (SELECT id, v <-> Q AS d FROM items ORDER BY d LIMIT 20) SELECT id FROM near WHERE d < 0.2 ORDER BY d`:       "by_l2",
		`SELECT id FROM items ORDER BY v <#> Q LIMIT 5`:                                                                            "by_product",
		`SELECT id FROM items ORDER BY v <+> Q LIMIT 5`:                                                                            "by_l1",
		`SELECT id FROM items ORDER BY h <=> Q LIMIT 5`:                                                                            "by_cosine",
		`SELECT id FROM items ORDER BY any_size::halfvec(3) <-> Q LIMIT 5`:                                                         "by_cast",
		`SELECT id FROM items ORDER BY subvector(v, 1, 2)::vector(2) <-> '[0.1,0.2]' LIMIT 5`:                                      "by_prefix",
		`SELECT d FROM (SELECT binary_quantize(v)::bit(3) <~> binary_quantize(Q) AS d FROM items ORDER BY d LIMIT 3) x`:            "by_bits",
		`SELECT id FROM items WHERE kind = 2 ORDER BY v <=> Q LIMIT 5`:                                                             "by_partial",
		`SELECT id FROM items WHERE kind = 1 ORDER BY v <=> Q LIMIT 5`:                                                             "",
		`SELECT id FROM items ORDER BY v <-> Q DESC LIMIT 5`:                                                                       "",
		`SELECT id FROM items ORDER BY v <-> Q NULLS FIRST LIMIT 5`:                                                                "",
		`SELECT id FROM items ORDER BY v <-> Q`:                                                                                    "",
		`SELECT id FROM items ORDER BY v <-> Q LIMIT 5 FOR UPDATE`:                                                                 "",
	}
	exact := map[string]string{}
	for query := range queries {
		exact[query] = s.do(strings.ReplaceAll(query, "Q", q))
	}
	s.do(`CREATE INDEX by_l2 ON items USING hnsw (v vector_l2_ops) WITH (m = 8, ef_construction = 32)`,
		`CREATE INDEX by_product ON items USING ivfflat (v vector_ip_ops) WITH (lists = 10)`,
		`CREATE INDEX by_l1 ON items USING hnsw (v vector_l1_ops)`,
		`CREATE INDEX by_cosine ON items USING hnsw (h halfvec_cosine_ops)`,
		`CREATE INDEX by_cast ON items USING hnsw ((any_size::halfvec(3)) halfvec_l2_ops)`,
		`CREATE INDEX by_prefix ON items USING hnsw ((subvector(v, 1, 2)::vector(2)) vector_l2_ops)`,
		`CREATE INDEX by_bits ON items USING hnsw ((binary_quantize(v)::bit(3)) bit_hamming_ops)`,
		`CREATE INDEX by_partial ON items USING hnsw (v vector_cosine_ops) WHERE kind = 2`,
		`ANALYZE items`)
	for query, index := range queries {
		text := strings.ReplaceAll(query, "Q", q)
		if s.want(text, exact[query]); index != "" {
			s.wantIndex(text, index)
		} else if plan := s.do("EXPLAIN " + text); strings.Contains(plan, "index search") {
			t.Errorf("%s must not search an index:\n%s", text, plan)
		}
	}
	s.do(`PREPARE near(vector, int) AS SELECT id FROM items ORDER BY v <-> $1 LIMIT $2`)
	s.want(`EXECUTE near(`+q+`, 5)`, exact[`SELECT id FROM items ORDER BY v <-> Q LIMIT 5`])
	s.want(`EXECUTE near(`+q+`, NULL)`, exact[`SELECT id FROM items ORDER BY v <-> Q`])
}
