package graphs

import (
	"strings"
	"testing"
)

func TestPatterns(t *testing.T) {
	s := start(t).sql(t)
	s.do(social...)
	for _, c := range [][3]string{
		{`(a IS person WHERE a.id = 3)-[e IS knows]->(b)`, `b.name, e.since`, "ann|30; dan|40"},
		{`(a WHERE a.name = 'ann')<-(b)`, `b.name`, "cy"},
		{`(a WHERE a.name = 'ann')-(b)`, `b.name, b.code`, "Oslo|1; bob|; cy|"},
		{`(a WHERE a.id = 5)<-[e]->(b)`, `b.name`, "eve"},
		{`(a WHERE a.id = 4)->(b)`, `b.name`, ""},
		{`(a:city|person WHERE a.name < 'b')`, `a.name`, "Oslo; ann"},
		{`(a IS %&!(person))`, `a.*`, "no|1|Oslo"},
		{`(a IS city & person)`, `1`, ""},
		{`(a)-[IS lives]->(c)<-[IS lives]-(b), (a)-[IS knows]->(b)`, `a.name, b.name AS other`, "ann|bob"},
		{`(a)->(a)`, `a.name`, "eve"},
		{`p = (a WHERE a.id = 1)-[e IS knows]->{2,3}(b)`, `b.name, e.since, path_length(p)`, "ann|{10,20,30}|3; cy|{10,20}|2; dan|{10,20,40}|3"},
		{`(a)-[e IS knows]->{2}(b WHERE b.id = 4)`, `a.name, e.since`, "bob|{20,40}"},
		{`(a WHERE a.id = 1)((x)-[IS knows]->(y WHERE y.id <> 4)){0,2}(b)`, `x.name, y.name AS y`, "{}|{}; {ann}|{bob}; {ann,bob}|{bob,cy}"},
		{`p = ANY SHORTEST ((a WHERE a.id = 2)->*(b))`, `b.name, path_length(p)`, "Oslo|1; ann|2; bob|0; cy|1; dan|2"},
		{`ACYCLIC (a WHERE a.id = 1)-[IS knows]->+(b)`, `b.id`, "2; 3; 4"},
		{`SIMPLE (a WHERE a.id = 1)-[IS knows]->+(b)`, `b.id`, "1; 2; 3; 4"},
		{`p = ANY SHORTEST TRAIL (a WHERE a.id = 3)-[IS knows]-+(a)`, `path_length(p)`, "3"},
		{`ANY TRAIL (a WHERE a.id = 4)-[IS knows]-+(a)`, `a.id`, ""},
		{`(a WHERE a.id IN (SELECT person FROM lives))-[e WHERE EXISTS (SELECT FROM people WHERE id * 10 = e.since + 30)]->{1,3}(b)`, `a.id, b.id AS b`, "1|2; 1|3; 2|3"},

		{`(a IS nobody)`, `1`, "42704"},
		{`(a IS knows)`, `1`, "42704"},
		{`(a IS city)`, `a.id`, "42703"},
		{`(a)-[a]->()`, `1`, "42712"},
		{`()-[e]->{1,2}()-[e]->()`, `1`, "42712"},
		{`a = (a)`, `1`, "42712"},
		{`(a)->+(b)`, `1`, "42601"},
		{`(a)->{2,1}(b)`, `1`, "42601"},
		{`(a)->{0}(b)`, `1`, "42601"},
		{`(a)->{1001}(b)`, `1`, "54000"},
		{`(a)`, `*`, "42601"},
		{`(a)`, `a`, "0A000"},
		{`(a)`, `count(*)`, "42803"},
		{`(a)`, `path_length(a)`, "42804"},
		{`(a)(b)`, `1`, "0A000"},
		{`(a)->?(b)`, `1`, "0A000"},
		{`SHORTEST 2 (a)->+(b)`, `1`, "0A000"},
		{`(a)(->{1,2}){1,2}(b)`, `1`, "0A000"},
		{`(a)-[e WHERE e.since > a.id]->{1,2}(b)`, `1`, "0A000"},
		{`ANY (a)->(m WHERE m.id > a.id)->(b)`, `1`, "0A000"},
		{`ANY (a)->(m)->(b), (m)`, `1`, "0A000"},
		{"()" + strings.Repeat("->()", 64), `1`, "54001"},
		{strings.Repeat("(", 5000), `1`, "54001"},
		{"(IS " + strings.Repeat("! ", 5000) + "city)", `1`, "54001"},
	} {
		s.want(matches(c[0], c[1]), c[2])
	}
	s.want(`SELECT p.id, (SELECT count(*) FROM GRAPH_TABLE (social MATCH ANY (a WHERE a.id = p.id)-[IS knows]->+(b) COLUMNS (b.id))) FROM people p ORDER BY 1`,
		"1|4; 2|4; 3|4; 4|0; 5|1")
	s.want(`SELECT p.name, g.n FROM people p, GRAPH_TABLE (social MATCH (a WHERE a.id = p.id)->{2}(b IS city) COLUMNS (b.name)) g (n) ORDER BY 1`, "ann|Oslo; cy|Oslo")
	s.want(`SELECT * FROM GRAPH_TABLE (social MATCH (a)->{1,2}(b) COLUMNS (b.id)) FOR UPDATE`, "0A000")
	s.want(`SELECT * FROM GRAPH_TABLE (people MATCH (a) COLUMNS (1))`, "42809")

	// A traversal sees the writes of its transaction.
	s.do(`BEGIN`, `INSERT INTO people VALUES (9, 'ida')`, `DELETE FROM people WHERE id = 3`)
	s.want(matches(`ANY (a WHERE a.id IN (2, 4))-[IS knows]->+(b)`, `a.name, b.name AS b`), "dan|ida")
	s.do(`ROLLBACK`)
	s.want(`DELETE FROM knows WHERE a IN (SELECT id FROM GRAPH_TABLE (social MATCH ANY (a WHERE a.id = 1)-[IS knows]->+(b) COLUMNS (b.id)))`, "DELETE 5")
}

func TestFunctions(t *testing.T) {
	s := start(t).sql(t)
	s.do(social...)
	for _, c := range [][2]string{
		{`shortest_path('social', 1, 4, edge_label => 'knows')`, "people|1|0|0; people|2|1|1; people|3|2|2; people|4|3|3"},
		{`shortest_path('public.social'::regclass, 1, 4, 'since', 'knows', 'both')`, "people|1|0|0; people|3|1|30; people|4|2|70"},
		{`shortest_path('social', 4, 1, edge_label => 'knows')`, ""},
		{`shortest_path('social', 4, 9, edge_label => 'knows')`, ""},
		{`shortest_path('social', 9, 9, edge_label => 'knows')`, ""},
		{`shortest_path('social', 1, NULL, edge_label => 'knows')`, ""},
		{`shortest_path('social', 1, 5000000000, edge_label => 'knows')`, ""},
		{`shortest_path('social', 5, 5, edge_label => 'knows')`, "people|5|0|0"},
		{`shortest_path('social', 3, ('no', 1), source_table => 'people', target_table => 'cities')`, `people|3|0|0; people|1|1|1; cities|["no", 1]|2|2`},
		{`neighbors('social', 3, 2, edge_label => 'knows')`, "people|1|1; people|4|1; people|2|2"},
		{`neighbors('social', ROW('no', 1), direction => 'in', source_table => 'cities')`, "people|1|1; people|2|1"},
		{`components('social', edge_label => 'knows')`, "people|1|1; people|2|1; people|3|1; people|4|1; people|5|2"},
		{`pagerank('social', damping => 0, edge_label => 'knows') WHERE vertex = 1`, "people|1|0.2"},

		{`shortest_path('social', 1, 4)`, "22023"},
		{`shortest_path('social', 1)`, "22023"},
		{`shortest_path('social', 1, edge_label => 'knows')`, "42883"},
		{`shortest_path('social', 1, 4, 'since', source_table => 'people', target_table => 'people')`, "42703"},
		{`shortest_path('social', 1, (1, 2), edge_label => 'knows')`, "42804"},
		{`shortest_path('social', 1, now(), edge_label => 'knows')`, "42804"},
		{`neighbors('social', 1, -1, edge_label => 'knows')`, "22023"},
		{`neighbors('social', 1, edge_label => 'nobody')`, "42704"},
		{`pagerank('social', direction => 'up')`, "22023"},
		{`pagerank('social', 'NaN')`, "22023"},
		{`pagerank('social', speed => 1)`, "42883"},
		{`pagerank('so' || 'cial')`, "0A000"},
		{`pagerank()`, "0A000"},
		{`pagerank('social') WITH ORDINALITY`, "0A000"},
		{`pagerank('people')`, "42809"},
		{`pagerank('nothing')`, "42P01"},
	} {
		s.want("SELECT * FROM "+c[0], c[1])
	}
	s.want(`SELECT p.id, max(step) FROM people p, shortest_path('social', p.id, 4, edge_label => 'knows') GROUP BY 1 ORDER BY 1`, "1|3; 2|2; 3|1; 4|0")
	s.do(`UPDATE knows SET since = NULL WHERE (a, b) = (3, 1)`)
	s.want(`SELECT max(cost) FROM shortest_path('social', 3, 1, 'since', 'knows', 'both')`, "30")
	s.do(`UPDATE knows SET since = -1`)
	s.want(`SELECT * FROM shortest_path('social', 1, 4, 'since', 'knows')`, "22023")
	s.want(`SELECT * FROM pagerank('social', weight => 'since', edge_label => 'knows')`, "22023")

	s.do(`CREATE FUNCTION components(n int) RETURNS int LANGUAGE sql AS 'SELECT n + 1'`)
	s.want(`SELECT * FROM components(1)`, "2")
}

func TestExtremeWeights(t *testing.T) {
	s := start(t).sql(t)
	createGraph(s, 3, `VALUES (1, 2), (2, 3), (3, 1), (1, 1)`)
	s.do(`ALTER PROPERTY GRAPH social ALTER EDGE TABLE e ADD LABEL weighted PROPERTIES (1e308::float8 AS huge, 1e-320::float8 AS tiny)`)
	s.want(`SELECT * FROM shortest_path('social', 1, 3, 'huge')`, "22023")
	s.want(`SELECT * FROM pagerank('social', weight => 'huge')`, "22023")
	s.want(`SELECT round(rank::numeric, 6) FROM pagerank('social', weight => 'tiny')`, s.do(`SELECT round(rank::numeric, 6) FROM pagerank('social')`))
}
