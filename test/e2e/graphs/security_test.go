package graphs

import "testing"

func TestPrivilegesAreThoseOfTheCaller(t *testing.T) {
	n := start(t)
	admin := n.sql(t)
	admin.do(social...)
	admin.do(`CREATE USER reader PASSWORD '`+password+`'`, `CREATE VIEW reached AS `+reachedFromAnn, `GRANT SELECT ON reached TO reader`)
	reader := n.sqlAs(t, "reader")
	ids, path := matches(`(a WHERE a.id = 1)-[IS knows]->{1,2}(b)`, `b.id`), `SELECT vertex FROM shortest_path('social', 1, 3, edge_label => 'knows')`
	reader.want(`TABLE reached`, "ann; bob; cy; dan")
	grants := []string{`SELECT ON PROPERTY GRAPH social`, `SELECT (id) ON people`, `SELECT (a, b) ON knows`}
	for _, g := range grants {
		admin.do("GRANT " + g + " TO reader")
	}
	for _, g := range grants {
		reader.want(ids, "2; 3")
		reader.want(path, "1; 2; 3")
		admin.do("REVOKE " + g + " FROM reader")
		reader.want(ids, "42501")
		reader.want(path, "42501")
		admin.do("GRANT " + g + " TO reader")
	}
	for _, text := range []string{
		reachedFromAnn, matches(`()-[e IS knows WHERE e.since > 0]->{1,2}()`, `1`), matches(`(a)->{1,2}()`, `a.id`),
		`SELECT * FROM shortest_path('social', 1, 3, 'since', 'knows')`, `SELECT * FROM components('social')`,
		`DROP PROPERTY GRAPH social`, `ALTER PROPERTY GRAPH social DROP EDGE TABLES (lives)`,
	} {
		reader.want(text, "42501")
	}
	reader.do(`CREATE TEMP PROPERTY GRAPH own VERTEX TABLES (people)`)
	reader.want(`SELECT * FROM GRAPH_TABLE (own MATCH (a) COLUMNS (a.name))`, "42501")
}

// A role under policies must get the answers of a graph without the hidden rows, although the foreign
// keys would let a traversal skip the vertex table.
func TestHiddenRowsAreNotPartOfTheGraph(t *testing.T) {
	n := start(t)
	admin := n.sql(t)
	admin.do(`CREATE TABLE v (id int PRIMARY KEY, hidden bool)`,
		`CREATE TABLE e (a int REFERENCES v, b int REFERENCES v, w int, hidden bool, PRIMARY KEY (a, b))`, `CREATE INDEX ON e (b)`,
		`CREATE PROPERTY GRAPH social VERTEX TABLES (v) EDGE TABLES (e SOURCE KEY (a) REFERENCES v DESTINATION KEY (b) REFERENCES v)`,
		`INSERT INTO v SELECT g, false FROM generate_series(1, 6) g`, `INSERT INTO e SELECT g, g + 1, 1, false FROM generate_series(1, 4) g`,
		`CREATE USER reader PASSWORD '`+password+`'`, `GRANT SELECT ON v, e, social TO reader`)
	queries := []string{
		matches(`p = ALL SHORTEST (a WHERE a.id = 1)->+(b)`, `b.id, path_length(p)`), matches(`(a)->{2}(b)`, `a.id, b.id AS b`), matches(`(a)->()->(b)`, `a.id, b.id AS b`),
		matches(`TRAIL (a WHERE 1 / a.id >= 0)-[e WHERE 1 / e.w > 0]-+(b WHERE 1 / b.id >= 0)`, `a.id, b.id AS b`),
		`SELECT * FROM shortest_path('social', 1, 5)`, `SELECT * FROM shortest_path('social', 1, 5, 'w')`, `SELECT * FROM shortest_path('social', 1, 0)`,
		`SELECT * FROM neighbors('social', 1, 2, direction => 'both')`, `SELECT vertex, round(rank::numeric, 9) FROM pagerank('social', weight => 'w')`,
		`SELECT * FROM components('social')`, `SELECT * FROM communities('social')`,
	}
	var want []string
	for _, q := range queries {
		want = append(want, admin.do(q))
	}
	admin.do(`INSERT INTO v VALUES (0, true)`, `INSERT INTO e VALUES (1, 0, 1, false), (0, 5, 1, false), (0, 6, 1, false), (1, 5, 0, true), (2, 6, -1, true)`,
		`ALTER TABLE v ENABLE ROW LEVEL SECURITY`, `ALTER TABLE e ENABLE ROW LEVEL SECURITY`, `CREATE POLICY p ON v USING (true)`, `CREATE POLICY p ON e USING (true)`)
	reader := n.sqlAs(t, "reader")
	// Shards evaluate the first condition, and the gateway evaluates the second.
	for _, cond := range []string{`NOT hidden`, `hidden = (SELECT false)`} {
		admin.do(`ALTER POLICY p ON v USING (`+cond+`)`, `ALTER POLICY p ON e USING (`+cond+`)`)
		for i, q := range queries {
			if got, _ := admin.ask(q); got == want[i] {
				t.Errorf("%s: the hidden rows do not affect the owner's answer", q)
			}
			reader.want(q, want[i])
		}
	}
}

// A foreign key proves nothing about a snapshot that is older than the key.
func TestOldSnapshotChecksVertices(t *testing.T) {
	n := start(t)
	s, old := n.sql(t), n.sql(t)
	s.do(social...)
	old.do(`BEGIN ISOLATION LEVEL REPEATABLE READ`, `TABLE cities`)
	s.do(`INSERT INTO people VALUES (9, 'ida')`, `ALTER TABLE knows ADD FOREIGN KEY (b) REFERENCES people`)
	query := matches(`(a WHERE a.id = 3)-[IS knows]->{1,2}(b)`, `b.id`)
	s.want(query, "1; 2; 4; 9")
	old.want(query, "1; 2; 4")
}
