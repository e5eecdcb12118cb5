package graphs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/seed"
)

// The random graphs have two vertex tables, one with a composite key, and four edge tables. These differ
// in their indexes, key types and foreign keys. Every element has a unique text uid and a number n.
const randomTables = `
	CREATE TABLE p (id int PRIMARY KEY, n int);
	CREATE TABLE q (x int, y text, n int, PRIMARY KEY (x, y));
	CREATE TABLE pp (e int PRIMARY KEY, a bigint, b smallint, n int);
	CREATE INDEX ON pp (a);
	CREATE INDEX ON pp (b);
	CREATE TABLE pf (e int, a int REFERENCES p, b int REFERENCES p, n int, PRIMARY KEY (a, e));
	CREATE TABLE pq (e int PRIMARY KEY, a int, y varchar(3), x int, n int);
	CREATE INDEX ON pq (x, y);
	CREATE TABLE qp (e int PRIMARY KEY, x int, y text, b int, n int)`

const randomGraph = `CREATE PROPERTY GRAPH social VERTEX TABLES (
		p PROPERTIES ('p' || id AS uid, n, id), q PROPERTIES ('q' || x || y AS uid, n))
	EDGE TABLES (
		pp SOURCE KEY (a) REFERENCES p DESTINATION KEY (b) REFERENCES p PROPERTIES ('pp' || e AS uid, n),
		pf SOURCE KEY (a) REFERENCES p DESTINATION KEY (b) REFERENCES p PROPERTIES ('pf' || e AS uid, n),
		pq SOURCE KEY (a) REFERENCES p DESTINATION KEY (y, x) REFERENCES q (y, x) PROPERTIES ('pq' || e AS uid, n),
		qp SOURCE KEY (x, y) REFERENCES q DESTINATION KEY (b) REFERENCES p PROPERTIES ('qp' || e AS uid, n))`

// oracleTables flattens the graph for PostgreSQL. The table steps has each edge once for each direction in
// which a pattern can take it. %[1]s is the condition of the row policies.
const oracleTables = `
	CREATE TABLE vertices AS SELECT * FROM (SELECT 'p' || id AS uid, 'p' AS label, n, id FROM p UNION ALL SELECT 'q' || x || y, 'q', n, NULL FROM q) v WHERE %[1]s;
	CREATE TABLE steps AS WITH edges (uid, label, n, a, b) AS (
			SELECT 'pp' || e, 'pp', n, 'p' || a, 'p' || b FROM pp UNION ALL SELECT 'pf' || e, 'pf', n, 'p' || a, 'p' || b FROM pf UNION ALL
			SELECT 'pq' || e, 'pq', n, 'p' || a, 'q' || x || y FROM pq UNION ALL SELECT 'qp' || e, 'qp', n, 'q' || x || y, 'p' || b FROM qp)
		SELECT * FROM (SELECT '->' AS direction, * FROM edges UNION ALL SELECT '<-', uid, label, n, b, a FROM edges UNION ALL
			(SELECT '-', * FROM edges UNION SELECT '-', uid, label, n, b, a FROM edges)) s WHERE %[1]s;
	ANALYZE vertices, steps`

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// randomRows returns the statements that fill the tables. Vertex 5 of p and one vertex of q are missing.
func randomRows(r *rand.Rand) string {
	n := func() string { return pick(r, "0", "1", "2", "3", "4", "NULL") }
	p := func() string { return pick(r, "1", "2", "3", "4", "1", "2", "3", "4", "5", "NULL") }
	q := func() string { return pick(r, "1, 'a'", "1, 'b'", "1, 'a'", "1, 'b'", "2, 'a'") }
	rows := []string{fmt.Sprintf("INSERT INTO p VALUES (1, %s), (2, %s), (3, %s), (4, %s); INSERT INTO q VALUES (1, 'a', %s), (1, 'b', %s)", n(), n(), n(), n(), n(), n())}
	for e := range 12 {
		rows = append(rows, fmt.Sprintf(pick(r,
			"INSERT INTO pp VALUES (%d, "+p()+", "+p()+", %s)", "INSERT INTO pp VALUES (%d, "+p()+", "+p()+", %s)",
			fmt.Sprintf("INSERT INTO pf VALUES (%%d, %d, %d, %%s)", 1+r.IntN(4), 1+r.IntN(4)),
			"INSERT INTO pq (e, a, x, y, n) VALUES (%d, "+p()+", "+q()+", %s)", "INSERT INTO qp VALUES (%d, "+q()+", "+p()+", %s)"), e, n()))
	}
	return strings.Join(rows, ";\n")
}

// filler is what a vertex pattern or an edge pattern requires. In cond, @ stands for the variable.
type filler struct {
	name, label, cond string
	direction         string // "->", "<-" or "-" for an edge
}

// randomFiller returns a pattern for a vertex, or for an edge in the given direction.
func randomFiller(r *rand.Rand, name, direction string) filler {
	f := filler{name: name, direction: direction, label: pick(r, "", "", "", "p", "p", "p|q", "!p")}
	if direction != "" {
		f.label = pick(r, "", "", "pp", "pf", "pp|pf", "!pp")
	}
	f.cond = pick(r, "", "", "", "", "", "@.n <> 1", "(@.n < 4 OR @.n IS NULL)", "@.n NOT IN (SELECT 2)")
	if direction == "" && f.label == "p" && r.IntN(3) == 0 {
		f.cond = fmt.Sprint("@.id = ", 1+r.IntN(4))
	}
	return f
}

func (f filler) pattern() string {
	text := f.name
	if f.label != "" {
		text += " IS " + f.label
	}
	if f.cond != "" {
		text += " WHERE " + strings.ReplaceAll(f.cond, "@", f.name)
	}
	return fmt.Sprintf(map[string]string{"": "(%s)", "->": "-[%s]->", "<-": "<-[%s]-", "-": "-[%s]-"}[f.direction], text)
}

// join joins the element to a path that ends at the vertex with the given uid.
func (f filler) join(at string) string {
	on := []string{"@.uid = " + at}
	table := "vertices"
	if f.direction != "" {
		table, on = "steps", []string{"@.a = " + at, "@.direction = '" + f.direction + "'"}
	}
	if label, not := strings.CutPrefix(f.label, "!"); not {
		on = append(on, "@.label <> '"+label+"'")
	} else if label != "" {
		on = append(on, "@.label IN ('"+strings.ReplaceAll(label, "|", "', '")+"')")
	}
	if f.cond != "" {
		on = append(on, f.cond)
	}
	return strings.ReplaceAll(" JOIN "+table+" @ ON "+strings.Join(on, " AND "), "@", f.name)
}

// randomSegment is an edge, or an edge, a vertex and another edge in parentheses.
type randomSegment struct {
	parts      []filler
	quantified bool
	min, max   int // max is 0 if it is unbounded
}

type randomPath struct {
	selector, mode string
	stops          []filler
	segments       []randomSegment
	closed         bool // the last vertex has the variable of the first
}

func newRandomPath(r *rand.Rand) *randomPath {
	p := &randomPath{selector: pick(r, "", "", "", "ANY", "ANY SHORTEST", "ALL SHORTEST"), mode: pick(r, "", "", "TRAIL", "SIMPLE", "ACYCLIC"), closed: r.IntN(6) == 0}
	p.stops = append(p.stops, randomFiller(r, "v0", ""))
	edge := func(name string, i int) filler {
		return randomFiller(r, fmt.Sprint(name, i), pick(r, "->", "->", "<-", "-"))
	}
	mayBeUnbounded, joinsOnly := p.selector != "" || p.mode != "", r.IntN(6) == 0
	for i := range pick(r, 1, 1, 1, 2, 2, 3) {
		s, stop := randomSegment{parts: []filler{edge("e", i)}, min: 1, max: 1}, randomFiller(r, fmt.Sprint("v", i+1), "")
		if r.IntN(5) == 0 {
			s.parts = append(s.parts, randomFiller(r, fmt.Sprint("m", i), ""), edge("f", i))
		}
		if s.quantified = !joinsOnly && r.IntN(3) > i-1; s.quantified {
			s.min = pick(r, 0, 1, 1, 2)
			if s.max = max(1, s.min+r.IntN(2)); mayBeUnbounded && r.IntN(2) == 0 {
				s.max, mayBeUnbounded = 0, false
			}
		}
		if joinsOnly {
			s.parts, s.parts[0].label, p.selector, p.mode = s.parts[:1], pick(r, "pp", "pf", "pq"), "", ""
		}
		p.segments, p.stops = append(p.segments, s), append(p.stops, stop)
	}
	if p.closed {
		p.stops[len(p.segments)] = filler{name: "v0"}
	}
	return p
}

// graphTable returns the path as a GRAPH_TABLE. The column route lists the edges of each segment and the
// vertex after it.
func (p *randomPath) graphTable(more string) string {
	text, route := fmt.Sprintf("w = %s %s %s", p.selector, p.mode, p.stops[0].pattern()), "''"
	for i, s := range p.segments {
		var parts []string
		for _, f := range s.parts {
			if parts = append(parts, f.pattern()); s.quantified {
				route += fmt.Sprintf(" || array_to_string(%s.uid, ',') || '/'", f.name)
			} else {
				route += fmt.Sprintf(" || %s.uid || '/'", f.name)
			}
		}
		if len(parts) > 1 {
			parts = []string{"(", strings.Join(parts, ""), ")"}
		}
		if text += strings.Join(parts, ""); s.quantified {
			text += strings.Replace(fmt.Sprintf("{%d,%d}", s.min, s.max), ",0}", ",}", 1)
		}
		text, route = text+p.stops[i+1].pattern(), route+" || "+p.stops[i+1].name+".uid || ' '"
	}
	return fmt.Sprintf("GRAPH_TABLE (social MATCH %s%s COLUMNS (v0.uid AS first, %s.uid AS last, path_length(w) AS length, %s AS route))",
		text, more, p.stops[len(p.segments)].name, route)
}

// modeConditions holds what each mode requires of the vertices vs and the edges es of a path. Each also
// holds for every prefix of such a path.
var modeConditions = map[string]string{
	"":        "true",
	"TRAIL":   "cardinality(es) = (SELECT count(DISTINCT u) FROM unnest(es) u)",
	"ACYCLIC": "cardinality(vs) = (SELECT count(DISTINCT u) FROM unnest(vs) u)",
	"SIMPLE":  "cardinality(es) = (SELECT count(DISTINCT u) FROM unnest(vs[2:]) u) AND vs[1] <> ALL (vs[2:cardinality(es)])",
}

// oracle returns a query for PostgreSQL that lists all matching paths, with one recursive query for each
// segment. For an unbounded walk, it leaves out paths that repeat a vertex after the lower bound, because
// none of them is a shortest path.
func (p *randomPath) oracle() string {
	text := "WITH RECURSIVE s0 AS (SELECT ARRAY[v.uid] AS vs, '{}'::text[] AS es, v.uid AS at, '' AS route FROM vertices v" + p.stops[0].join("v.uid") + ")"
	for i, s := range p.segments {
		joins, at, vs, es, lists, none, route := "", "r.at", "r.vs", "r.es", "", "", "route"
		for n, f := range s.parts {
			if joins += f.join(at); f.direction != "" {
				at = f.name + ".b"
				vs, es = vs+" || "+at, es+" || "+f.name+".uid"
			}
			none, lists = none+fmt.Sprintf(", '{}'::text[] AS l%d", n), lists+fmt.Sprintf(", r.l%d || %s.uid", n, f.name)
			route += fmt.Sprintf(" || array_to_string(l%d, ',') || '/'", n)
		}
		more := fmt.Sprint("r.count < ", s.max)
		if s.max == 0 {
			more = fmt.Sprintf("(%t OR %s <> ALL (r.seen[%d:]))", p.mode != "", at, s.min+1)
		}
		text += fmt.Sprintf(`, r%[1]d AS (SELECT *, 0 AS count, ARRAY[at] AS seen%[2]s FROM s%[1]d UNION ALL
			SELECT * FROM (SELECT %[3]s AS vs, %[4]s AS es, %[5]s AS at, r.route, r.count + 1, r.seen || %[5]s AS seen%[6]s
				FROM r%[1]d r%[7]s JOIN vertices reached ON reached.uid = %[5]s WHERE %[8]s) longer WHERE %[9]s),
			s%[10]d AS (SELECT vs, es, at, %[11]s || at || ' ' AS route FROM r%[1]d r%[12]s WHERE count >= %[13]d)`,
			i, none, vs, es, at, lists, joins, more, modeConditions[p.mode], i+1, route, p.stops[i+1].join("r.at"), s.min)
	}
	return text + fmt.Sprintf(" SELECT vs[1], at, cardinality(es), route FROM s%d WHERE %t OR vs[1] = at", len(p.segments), !p.closed)
}

// pathRow is a row of the form first|last|length|route.
type pathRow string

func (r pathRow) ends() string { return strings.Join(strings.Split(string(r), "|")[:2], "|") }

func (r pathRow) length() (n int) {
	fmt.Sscan(strings.Split(string(r), "|")[2], &n)
	return n
}

func endsOf(rows []string) (ends []string) {
	for _, r := range rows {
		ends = append(ends, pathRow(r).ends())
	}
	slices.Sort(ends)
	return ends
}

// checkSelected returns an error unless got is what the selector may choose from all matching paths.
func checkSelected(selector string, all, got []string) error {
	allowed := slices.Clone(all)
	if strings.HasSuffix(selector, "SHORTEST") {
		shortest := map[string]int{}
		for _, r := range all {
			if n, ok := shortest[pathRow(r).ends()]; !ok || pathRow(r).length() < n {
				shortest[pathRow(r).ends()] = pathRow(r).length()
			}
		}
		allowed = slices.DeleteFunc(allowed, func(r string) bool { return pathRow(r).length() > shortest[pathRow(r).ends()] })
	}
	slices.Sort(allowed)
	if !strings.HasPrefix(selector, "ANY") {
		return checkSame(got, allowed)
	}
	for _, r := range got {
		if _, ok := slices.BinarySearch(allowed, r); !ok {
			return fmt.Errorf("got the path %q, which is not among %.20q", r, allowed)
		}
	}
	return checkSame(endsOf(got), slices.Compact(endsOf(all)))
}

func checkSame(got, want []string) error {
	if got, want = slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		return fmt.Errorf("got %d rows %.1000s\nwant %d rows %.1000s", len(got), strings.Join(got, "; "), len(want), strings.Join(want, "; "))
	}
	return nil
}

func TestCheckerCatchesWrongPaths(t *testing.T) {
	all := []string{"a|b|1|x", "a|b|1|y", "a|b|2|z", "a|c|1|x"}
	for _, c := range []struct {
		selector string
		got      []string
		right    bool
	}{
		{"", all, true}, {"", all[1:], false}, {"", append(all, all[0]), false},
		{"ALL SHORTEST", []string{all[0], all[1], all[3]}, true}, {"ALL SHORTEST", []string{all[0], all[3]}, false},
		{"ANY SHORTEST", []string{all[1], all[3]}, true}, {"ANY SHORTEST", all[2:], false},
		{"ANY", all[2:], true}, {"ANY", all[1:], false}, {"ANY", all[3:], false}, {"ANY", []string{"a|b|1|w", all[3]}, false},
	} {
		if err := checkSelected(c.selector, all, c.got); (err == nil) != c.right {
			t.Errorf("%q with %q: got %v", c.selector, c.got, err)
		}
	}
}

// comparePath runs a path pattern in several queries that the planner treats differently.
func comparePath(r *rand.Rand, ours, theirs session, p *randomPath) (rows int, _ error) {
	all, table := theirs.rows(p.oracle()), p.graphTable("")
	pairs := slices.Compact(endsOf(all))
	check := func(query string, compare func(got []string) error) error {
		if err := compare(ours.rows(query)); err != nil {
			return fmt.Errorf("%s\n%w", query, err)
		}
		return nil
	}
	if err := check("SELECT * FROM "+table, func(got []string) error { return checkSelected(p.selector, all, got) }); err != nil {
		return 0, err
	}
	side := r.IntN(2)
	switch column := []string{"first", "last"}[side]; r.IntN(4) {
	case 0:
		return len(all), check("SELECT DISTINCT first, last FROM "+table, func(got []string) error { return checkSame(got, pairs) })
	case 1: // A condition from outside moves into the traversal, and may change its direction.
		some := slices.DeleteFunc(slices.Clone(all), func(r string) bool { return strings.Split(r, "|")[side] != "p2" })
		return len(all), check("SELECT * FROM "+table+" WHERE "+column+" = 'p2'", func(got []string) error { return checkSelected(p.selector, some, got) })
	case 2: // A second path pattern shares an end of the first.
		second := randomFiller(r, "g", pick(r, "->", "<-", "-"))
		shared := p.stops[side*len(p.segments)].name
		counts := theirs.rows("SELECT v.uid FROM vertices v" + second.join("v.uid") + " JOIN vertices w ON w.uid = g.b")
		some := slices.DeleteFunc(slices.Clone(pairs), func(r string) bool { return !slices.Contains(counts, strings.Split(r, "|")[side]) })
		return len(all), check("SELECT DISTINCT first, last FROM "+p.graphTable(", ("+shared+")"+second.pattern()+"()"), func(got []string) error { return checkSame(got, some) })
	}
	if name := p.stops[side*len(p.segments)]; name.label == "p" { // A join looks up an end by its key.
		joined := strings.Replace(table, "COLUMNS (", "COLUMNS ("+name.name+".id, ", 1)
		return len(all), check("SELECT first, last, length, route FROM (VALUES (1), (2), (3), (4), (5)) k (id) JOIN "+joined+" USING (id)",
			func(got []string) error { return checkSelected(p.selector, all, got) })
	}
	return len(all), nil
}

func TestRandomPatternsAgreeWithPostgreSQL(t *testing.T) {
	pg, n := peer.StartPostgres(t, "jit=off"), start(t)
	admin, theirs := n.sql(t), connect(t, pg.DSN(), pg.User)
	theirs.do(randomTables, `CREATE TABLE vertices (); CREATE TABLE steps ()`)
	admin.do(randomTables, randomGraph, `CREATE USER reader PASSWORD '`+password+`'`, `GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader`)
	const visible = "n IS DISTINCT FROM 0"
	for _, table := range []string{"p", "q", "pp", "pf", "pq", "qp"} {
		admin.do(`ALTER TABLE `+table+` ENABLE ROW LEVEL SECURITY`, `CREATE POLICY p ON `+table+` USING (`+visible+`)`)
	}
	reader, matched, total := n.sqlAs(t, "reader"), 0, 0
	for s := range seed.Each(t, seed.First(length.Setting(t, "NODEDB_TEST_COUNT", length.Of(6, 12, 500)))...) {
		r, ours, policy := rand.New(rand.NewPCG(s, 0)), admin, "true"
		if s%3 == 0 {
			ours, policy = reader, visible
		}
		fill := "DELETE FROM pp; DELETE FROM pf; DELETE FROM pq; DELETE FROM qp; DELETE FROM p; DELETE FROM q;\n" + randomRows(r)
		admin.do(fill)
		theirs.do(fill, "DROP TABLE vertices, steps", fmt.Sprintf(oracleTables, policy))
		for range 40 {
			lookups := pick(r, "0", "-1", "2", "1000000")
			ours.do("SET lookup_join_keys = " + lookups)
			rows, err := comparePath(r, ours, theirs, newRandomPath(r))
			if err != nil {
				t.Fatalf("%s\nwith the policy %s and lookup_join_keys = %s:\n%v", fill, policy, lookups, err)
			}
			matched, total = matched+min(rows, 1), total+1
		}
	}
	if t.Logf("%d of %d patterns had matches", matched, total); total > 100 && matched < total/4 {
		t.Error("too few patterns had matches for the comparison to mean much")
	}
}
