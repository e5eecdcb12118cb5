package graphs

import (
	"fmt"
	"regexp"
	"testing"
)

var reachedFromAnn = matches(`ANY (a WHERE a.id = 1)-[IS knows]->+(b)`, `b.name`)

func TestInvalidDefinitions(t *testing.T) {
	s := start(t).sql(t)
	s.do(social...)
	s.do(`CREATE TABLE loose (id text, name int, doc json)`, `CREATE SEQUENCE counter`, `CREATE COLLECTION pairs TYPE KEY_VALUE (k text PRIMARY KEY, v text)`)
	const withEdge = `VERTEX TABLES (people) EDGE TABLES (knows SOURCE %s DESTINATION KEY (b) REFERENCES people)`
	for tables, want := range map[string]string{
		`VERTEX TABLES (nothing)`:                                          "42P01",
		`VERTEX TABLES (people, people)`:                                   "42712",
		`VERTEX TABLES (loose)`:                                            "42P17",
		`VERTEX TABLES (loose KEY (doc))`:                                  "42883",
		`VERTEX TABLES (people KEY (nothing))`:                             "42703",
		`VERTEX TABLES (counter)`:                                          "42809",
		`VERTEX TABLES (social)`:                                           "42809",
		`VERTEX TABLES (pairs)`:                                            "0A000",
		`VERTEX TABLES (people, loose KEY (id))`:                           "42804",
		`VERTEX TABLES (people LABEL x, cities LABEL x)`:                   "42P17",
		`VERTEX TABLES (people LABEL x LABEL x)`:                           "42710",
		`VERTEX TABLES (people PROPERTIES (id + 1))`:                       "42601",
		`VERTEX TABLES (people PROPERTIES (id, name AS id))`:               "42710",
		`VERTEX TABLES (people PROPERTIES (random() AS r))`:                "0A000",
		`VERTEX TABLES (people PROPERTIES ((SELECT 1) AS r))`:              "0A000",
		`VERTEX TABLES (people PROPERTIES (max(id) AS r))`:                 "42803",
		`VERTEX TABLES (cities, people PROPERTIES (cities.code AS other))`: "42P01",
		fmt.Sprintf(withEdge, `people`):                                    "42P17",
		fmt.Sprintf(withEdge, `KEY (a) REFERENCES cities`):                 "42704",
		fmt.Sprintf(withEdge, `KEY (a, b) REFERENCES people`):              "42P17",
		fmt.Sprintf(withEdge, `KEY (a) REFERENCES people (name)`):          "0A000",
	} {
		s.want("CREATE PROPERTY GRAPH g "+tables, want)
	}
	for text, want := range map[string]string{
		`CREATE PROPERTY GRAPH people`: "42P07", `CREATE PROPERTY GRAPH IF NOT EXISTS social`: "CREATE PROPERTY GRAPH", `CREATE TABLE social ()`: "42P07",
		`TABLE social`: "42809", `INSERT INTO social DEFAULT VALUES`: "42809", `DELETE FROM social`: "42809", `TRUNCATE social`: "42809",
		`DROP VIEW social`: "42809", `DROP PROPERTY GRAPH people`: "42809", `CREATE OR REPLACE VIEW social AS SELECT 1`: "42809",
		`ALTER TABLE social SET (security_barrier)`: "42809", `ALTER TABLE social ADD x int`: "42809", `CREATE INDEX ON social ((1))`: "42809",
		`GRANT INSERT ON PROPERTY GRAPH social TO PUBLIC`: "0LP01", `GRANT SELECT ON PROPERTY GRAPH people TO PUBLIC`: "42809",
		`ALTER PROPERTY GRAPH people DROP EDGE TABLES (knows)`:                     "42809",
		`ALTER PROPERTY GRAPH social DROP EDGE TABLES (people)`:                    "42704",
		`ALTER PROPERTY GRAPH social DROP VERTEX TABLES (people)`:                  "2BP01",
		`ALTER PROPERTY GRAPH social ALTER VERTEX TABLE people DROP LABEL person`:  "42P17",
		`ALTER PROPERTY GRAPH social ALTER VERTEX TABLE people DROP LABEL nothing`: "42704",
	} {
		s.want(text, want)
	}
}

func TestAlterAndDependencies(t *testing.T) {
	s := start(t).sql(t)
	s.do(social...)
	s.do(`CREATE TYPE mood AS ENUM ('calm')`, `CREATE FUNCTION shout(t text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT upper(t)'`,
		`ALTER PROPERTY GRAPH social ALTER VERTEX TABLE people ADD LABEL loud PROPERTIES (shout(name) AS cry, 'calm'::mood AS mood)`,
		`ALTER PROPERTY GRAPH social ALTER EDGE TABLE knows ALTER LABEL knows DROP PROPERTIES (a, b)`,
		`ALTER PROPERTY GRAPH social ALTER EDGE TABLE lives ALTER LABEL lives ADD PROPERTIES (country AS land)`,
		`CREATE VIEW elders AS SELECT id FROM people WHERE id < 3`,
		`ALTER PROPERTY GRAPH social ADD VERTEX TABLES (elders KEY (id)) ADD EDGE TABLES (knows AS asks SOURCE KEY (a) REFERENCES people DESTINATION KEY (b) REFERENCES elders NO PROPERTIES)`,
		// The variable a has the alias that the stored form gives to the table of the same name.
		`CREATE VIEW near AS SELECT g.*, (SELECT count(*) FROM neighbors('social', id, edge_label => 'knows')) AS n FROM (SELECT 1 AS first) a,
			GRAPH_TABLE (social MATCH p = (a IS loud WHERE a.id = first)-[IS knows]->{1,2}(b) COLUMNS (b.id, b.cry, b.mood, path_length(p))) g`)
	s.want(matches(`()-[IS asks]->{1,2}(b)`, `b.id`), "1; 2")

	s.do(`ALTER TABLE people RENAME TO folk`, `ALTER TABLE folk RENAME id TO number`, `ALTER TABLE folk RENAME name TO title`, `ALTER TYPE mood RENAME VALUE 'calm' TO 'serene'`,
		`CREATE SCHEMA other`, `ALTER PROPERTY GRAPH social SET SCHEMA other`, `ALTER PROPERTY GRAPH other.social RENAME TO "My Graph"`,
		`COMMENT ON PROPERTY GRAPH other."My Graph" IS 'friends'`)
	const near = "2|BOB|serene|1|1; 3|CY|serene|2|2"
	s.want(`TABLE near ORDER BY 1`, near)
	s.want(`SELECT relkind, obj_description(oid) FROM pg_class WHERE relname = 'My Graph'`, "g|friends")
	for text, want := range map[string]string{
		`DROP TABLE knows`: "2BP01", `ALTER TABLE knows DROP since`: "2BP01", `DROP TYPE mood`: "2BP01", `DROP FUNCTION shout`: "2BP01",
		`DROP PROPERTY GRAPH other."My Graph"`: "2BP01", `ALTER TABLE folk ALTER title TYPE varchar(9)`: "0A000",
		`ALTER PROPERTY GRAPH other."My Graph" ALTER VERTEX TABLE people DROP LABEL loud`: "2BP01",
		`ALTER PROPERTY GRAPH other."My Graph" ADD VERTEX TABLES (near KEY (id))`:         "42P17",
		`ALTER PROPERTY GRAPH other."My Graph" DROP VERTEX TABLES (elders) CASCADE`:       "ALTER PROPERTY GRAPH",
	} {
		s.want(text, want)
	}

	// The printed definitions create the same objects again.
	const printed = `SELECT pg_get_propgraphdef('other."My Graph"'::regclass)`
	graph, view := s.do(printed), s.do(`SELECT pg_get_viewdef('near')`)
	s.do(`BEGIN`, `DROP TABLE knows CASCADE`)
	s.want(`SELECT count(*) FROM pg_class WHERE relname IN ('near', 'My Graph')`, "0")
	s.do(`ROLLBACK`, `DROP PROPERTY GRAPH other."My Graph" CASCADE`, graph, `CREATE VIEW near AS `+view)
	s.want(printed, graph)
	s.want(`TABLE near ORDER BY 1`, near)
	s.want(`CHECK CATALOG`, "CHECK")
}

// shardsOf returns the shards that EXPLAIN names for a query.
func (s session) shardsOf(query string) string {
	s.t.Helper()
	plan := s.do("EXPLAIN (COSTS OFF) " + query)
	shards := regexp.MustCompile(`shards?: [^;]+`).FindString(plan)
	if shards == "" {
		s.t.Fatalf("no shards in %s", plan)
	}
	return shards
}

func TestPlacementSurvivesRewrites(t *testing.T) {
	s := start(t).sql(t)
	s.do(`CREATE TABLE people (id int PRIMARY KEY, name text)`,
		`CREATE COLLECTION knows TYPE DOCUMENT STRICT (a int, b int, PRIMARY KEY (a, b)) PARTITION BY (a) PLACED WITH people`,
		`CREATE PROPERTY GRAPH social VERTEX TABLES (people) EDGE TABLES (knows SOURCE KEY (a) REFERENCES people DESTINATION KEY (b) REFERENCES people)`)
	s.want(`CREATE TABLE wide (a bigint PRIMARY KEY) PLACED WITH people`, "42804")
	s.want(`CREATE TABLE pair (a int, b int, PRIMARY KEY (a, b)) PLACED WITH people`, "42P16")
	s.want(`CREATE TABLE keyless (a int) PLACED WITH people`, "42P16")
	const people, knows = `INSERT INTO people VALUES (1, 'ann'), (2, 'bob'), (3, 'cy')`, `INSERT INTO knows VALUES (1, 2), (2, 3)`
	for _, change := range [][]string{
		{people, knows}, {`TRUNCATE people`, people}, {`TRUNCATE knows`, knows}, {`ALTER TABLE people ADD noise float8 DEFAULT random()`},
	} {
		s.do(change...)
		s.want(reachedFromAnn, "bob; cy")
		seen := map[string]bool{}
		for id := range 12 {
			vertex, edges := s.shardsOf(fmt.Sprint("SELECT * FROM people WHERE id = ", id)), s.shardsOf(fmt.Sprint("SELECT * FROM knows WHERE a = ", id))
			if seen[vertex] = true; vertex != edges {
				t.Errorf("after %s: vertex %d is on %s, but its edges are on %s", change[0], id, vertex, edges)
			}
		}
		if len(seen) < 2 {
			t.Errorf("after %s: all vertices are on %v", change[0], seen)
		}
	}

	// Another integer type costs only the locality. A type that cannot be compared gives an error.
	s.do(`ALTER TABLE people ALTER id TYPE bigint`)
	s.want(reachedFromAnn, "bob; cy")
	s.want(`SELECT vertex FROM shortest_path('social', 1, 3)`, "1; 2; 3")
	s.do(`ALTER TABLE people ALTER id TYPE text`)
	s.want(`SELECT vertex FROM shortest_path('social', '1', '3')`, "42804")
	s.do(`ALTER TABLE knows ALTER a TYPE text, ALTER b TYPE varchar(5)`)
	s.want(`SELECT vertex FROM shortest_path('social', '1', '3')`, "1; 2; 3")
}
