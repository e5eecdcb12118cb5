package console

import "strings"

const routes = `CREATE TABLE towns (name text PRIMARY KEY);
CREATE TABLE roads (id int PRIMARY KEY, a text, b text, km int);
INSERT INTO towns VALUES ('Oslo'), ('Bergen'), ('Trondheim'), ('Stavanger'), ('Molde'), ('<u>x</u>');
INSERT INTO roads VALUES (1, 'Oslo', 'Bergen', 463), (2, 'Bergen', 'Oslo', 463), (3, 'Oslo', 'Trondheim', 494), (4, 'Bergen', 'Stavanger', 209),
	(5, 'Trondheim', 'Molde', 216), (6, 'Molde', 'Bergen', 451), (7, 'Oslo', 'Oslo', 12), (8, 'Molde', '<u>x</u>', 1);
CREATE PROPERTY GRAPH "<u>x</u> routes" VERTEX TABLES (towns) EDGE TABLES (roads SOURCE KEY (a) REFERENCES towns DESTINATION KEY (b) REFERENCES towns)`

func (v visit) graphs() {
	v.use("a", "Graphs")
	v.see(".empty", "CREATE PROPERTY GRAPH")
	for sql := range strings.SplitSeq(routes, ";") {
		check(v.t, v.exec(sql))
	}
	v.use("a", "SQL")
	v.see("h1", "SQL")
	v.use("a", "Graphs")
	v.see("[aria-label='6 vertices and 8 edges'] text", markup)
	draw := func(query string) {
		v.write("textarea", query)
		v.use("button", "Draw")
	}
	draw(`SELECT * FROM GRAPH_TABLE ("<u>x</u> routes" MATCH (a)-[r]->(b) COLUMNS (a.name, b.name AS next, r.km))`)
	v.see(".edge text", "494")
	v.checkPage("graphs")
	draw(`SELECT * FROM shortest_path('"<u>x</u> routes"', 'Trondheim', 'Stavanger', 'km')`)
	v.see("[aria-label='4 vertices and 3 edges'] .edge text", "876")
	draw(`SELECT 1`)
	v.see(".note", "at least two columns")
}
