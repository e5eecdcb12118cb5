package search

import (
	"fmt"
	"testing"
)

func testFusion(t *testing.T, s session) {
	s.do(`CREATE EXTENSION vector`, `CREATE TABLE chunks (id int PRIMARY KEY, body text, embedding vector(2))`, fillPassages("chunks", 1, 1500),
		`UPDATE chunks SET embedding = ARRAY[id, 0] WHERE id % 5 > 0`, `CREATE INDEX chunks_body ON chunks USING search (body)`,
		`CREATE INDEX chunks_embedding ON chunks USING hnsw (embedding vector_l2_ops)`, `ANALYZE chunks`)
	const text, distance = `search(body, 'paxos')`, `embedding <-> '[40.25,0]'`
	const fusion = `rrf(` + text + `, ` + distance + `)`
	s.wantIndex(`SELECT id FROM chunks ORDER BY `+fusion+` DESC LIMIT 5`, "chunks_body")
	s.wantIndex(`SELECT id FROM chunks ORDER BY `+fusion+` DESC LIMIT 5`, "chunks_embedding")

	// Fewer than 100 rows have the word, and no two distances are equal, so the candidates are determined.
	for _, from := range []string{
		`chunks`,
		`chunks WHERE id % 2 = 0`,
		`(SELECT id, body, embedding FROM chunks WHERE id > 30) c`,
		`chunks JOIN generate_series(1, 900, 3) g (n) ON n = id`,
	} {
		want := s.do(fmt.Sprintf(`WITH r AS MATERIALIZED (SELECT id, %s AS score, %s AS distance FROM %s)
			SELECT id, sum(1 / (60 + rank)::float8) AS total FROM (
				SELECT id, rank() OVER (ORDER BY score DESC) FROM r WHERE score > 0 UNION ALL
				(SELECT id, rank() OVER (ORDER BY distance) FROM r WHERE distance IS NOT NULL ORDER BY distance LIMIT 100)) u
			GROUP BY id ORDER BY total DESC, id LIMIT 8 OFFSET 1`, text, distance, from))
		s.want(fmt.Sprintf(`SELECT id, %s AS total FROM %s ORDER BY total DESC, id LIMIT 8 OFFSET 1`, fusion, from), want)
	}
	s.want(`SELECT id FROM chunks ORDER BY rrf(search(body, 'missing')) DESC LIMIT 5`, "")
	s.want(`SELECT count(*) FROM (SELECT id FROM chunks ORDER BY `+fusion+` DESC LIMIT 300) c`, "300")
	s.do(`PREPARE fused (text, vector, int) AS SELECT id FROM chunks ORDER BY rrf(search(body, $1), embedding <-> $2) DESC LIMIT $3`)
	s.want(`EXECUTE fused ('missing', '[7.25,0]', 2)`, "7; 8")
	s.want(`EXECUTE fused ('+paxos +w17', NULL, 1)`, s.do(`SELECT id FROM chunks ORDER BY search(body, '+paxos +w17') DESC LIMIT 1`))

	// Without a primary key, identical rows stay apart.
	s.do(`CREATE TABLE twins (body text, embedding vector(1))`, `CREATE INDEX ON twins USING search (body)`,
		`INSERT INTO twins VALUES ('raft', '[1]'), ('raft', '[1]'), ('paxos', '[2]'), (NULL, NULL)`)
	s.want(`SELECT body, round(61 * rrf(search(body, 'raft'), embedding <-> '[0]')::numeric, 2) FROM twins
		ORDER BY rrf(search(body, 'raft'), embedding <-> '[0]') DESC LIMIT 9`, "raft|2.00; raft|2.00; paxos|0.97")

	for statement, want := range map[string]string{
		`SELECT id FROM chunks ORDER BY ` + fusion + ` DESC`:                        "0A000",
		`SELECT id FROM chunks ORDER BY ` + fusion + ` LIMIT 5`:                     "0A000",
		`SELECT id FROM chunks WHERE ` + fusion + ` > 0 LIMIT 5`:                    "0A000",
		`SELECT rrf(` + text + `) FROM chunks ORDER BY ` + fusion + ` DESC LIMIT 5`: "0A000",
		`SELECT id FROM chunks ORDER BY ` + fusion + ` DESC LIMIT 5 FOR UPDATE`:     "0A000",
		`SELECT id FROM chunks ORDER BY rrf(id, ` + text + `) DESC LIMIT 5`:         "22023",
		`SELECT id FROM chunks ORDER BY ` + fusion + ` DESC LIMIT -1`:               "2201W",
	} {
		s.want(statement, want)
	}
}
