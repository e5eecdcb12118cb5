package archive

import "testing"

func TestPropertyGraphsAndPlacementAreRestored(t *testing.T) {
	d := startWithShards(t, 2)
	d.exec(
		`CREATE TABLE gone ()`, // The restored tables get other IDs.
		`CREATE TABLE people (id int PRIMARY KEY, name text)`,
		`CREATE COLLECTION knows TYPE DOCUMENT STRICT (a int, b int, PRIMARY KEY (a, b)) PARTITION BY (a) PLACED WITH people`,
		`CREATE PROPERTY GRAPH social`,
		`CREATE VIEW named AS SELECT id FROM people`,
		`ALTER PROPERTY GRAPH social ADD VERTEX TABLES (people PROPERTIES (id, upper(name) AS cry), named KEY (id))
			EDGE TABLES (knows SOURCE KEY (a) REFERENCES people DESTINATION KEY (b) REFERENCES people)`,
		`CREATE VIEW reached AS SELECT cry FROM GRAPH_TABLE (social MATCH ANY (a WHERE a.id = 1)->+(b) COLUMNS (b.cry))
			UNION ALL SELECT vertex::text FROM shortest_path('social', 1, 3, edge_label => 'knows')`,
		`INSERT INTO people VALUES (1, 'ann'), (2, 'bob'), (3, 'cy')`, `INSERT INTO knows VALUES (1, 2), (2, 3)`,
		`CREATE ROLE reader`, `GRANT SELECT ON PROPERTY GRAPH social TO reader`, `DROP TABLE gone`, `ALTER TABLE people RENAME name TO title`,
	)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 256<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := startWithShards(t, 2)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	queries := []string{`TABLE reached ORDER BY 1`, `SELECT pg_get_propgraphdef('social'::regclass), has_table_privilege('reader', 'social', 'SELECT')`}
	for _, id := range "12345678" { // Each plan names the shard that it reads.
		queries = append(queries, `EXPLAIN (COSTS OFF) SELECT * FROM people WHERE id = `+string(id), `EXPLAIN (COSTS OFF) SELECT * FROM knows WHERE a = `+string(id))
	}
	for _, q := range queries {
		if got, want := to.rows(q), d.rows(q); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", q, got, want)
		}
	}
}
