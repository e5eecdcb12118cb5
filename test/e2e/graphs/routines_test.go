package graphs

import "testing"

// A trigger can run after a vertex is deleted and before the foreign key deletes its edges.
func TestTriggerSeesNoDeletedVertex(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 3, `VALUES (1, 2), (2, 3), (1, 3)`)
	s.do(`ALTER TABLE e ADD FOREIGN KEY (b) REFERENCES v ON DELETE CASCADE`, `CREATE TABLE seen (id int)`,
		`CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO seen SELECT vertex FROM neighbors('social', 1);
			INSERT INTO seen SELECT * FROM GRAPH_TABLE (social MATCH (a WHERE a.id = 1)->{1,2}(b) COLUMNS (b.id));
			RETURN OLD;
		END $$`,
		`CREATE TRIGGER note BEFORE DELETE ON e FOR EACH ROW EXECUTE FUNCTION note()`, `DELETE FROM v WHERE id = 2`)
	s.want(`TABLE seen`, "3; 3")
}

func TestStandardBodyDependsOnItsGraph(t *testing.T) {
	s := start(t).sql(t)
	for _, from := range []string{`GRAPH_TABLE (g MATCH (a) COLUMNS (1))`, `components('g')`, `components(graph => 'g')`} {
		s.do(`BEGIN`, `CREATE TABLE v (id int PRIMARY KEY)`, `INSERT INTO v VALUES (1), (2)`, `CREATE PROPERTY GRAPH g VERTEX TABLES (v)`,
			`CREATE FUNCTION vertices() RETURNS bigint RETURN (SELECT count(*) FROM `+from+`)`,
			`ALTER PROPERTY GRAPH g RENAME TO "Renamed"`, `CREATE PROPERTY GRAPH g`)
		s.want(`SELECT vertices()`, "2")
		s.do(s.do(`SELECT pg_get_functiondef('vertices'::regproc)`), `SET LOCAL search_path = ''`)
		s.want(`SELECT public.vertices()`, "2")
		s.want(`DROP PROPERTY GRAPH public."Renamed"`, "2BP01")
		s.do(`ROLLBACK`)
	}
}
