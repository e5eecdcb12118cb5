package search

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/test/cluster"
)

// fillPassages inserts the rows from first to last. Their words have very different frequencies, and
// their lengths vary.
func fillPassages(table string, first, last int) string {
	return fmt.Sprintf(`INSERT INTO %s (id, body) SELECT g, 'common' || repeat(' raft', g %% 3) || CASE WHEN g %% 10 = 0 THEN ' log index' ELSE '' END ||
		CASE WHEN g %% 17 = 0 THEN ' paxos' ELSE '' END || repeat(' w' || g %% 50, g %% 7) FROM generate_series(%d, %d) g`, table, first, last)
}

var passageQueries = []string{`raft`, `raft paxos w3`, `+log +raft`, `"log index" -paxos`, `w1* paxso~`, `missing`, `-raft`, ``}

func TestTextRanking(t *testing.T) {
	n := start(t)
	t.Run("queries", func(t *testing.T) { testTextQueries(t, n.sql(t)) })
	t.Run("scores do not depend on the plan", func(t *testing.T) { testScoresOfAllPlans(t, n) })
	t.Run("errors", func(t *testing.T) { testTextErrors(t, n.sql(t)) })
	t.Run("hidden rows", func(t *testing.T) { testHiddenTexts(t, n) })
	t.Run("hidden columns", func(t *testing.T) { testHiddenPredicate(t, n) })
	t.Run("fusion", func(t *testing.T) { testFusion(t, n.sql(t)) })
}

func testTextQueries(t *testing.T, s session) {
	s.do(`CREATE TABLE papers (id int PRIMARY KEY, title varchar(80), body text, local text)`,
		`INSERT INTO papers VALUES (1, 'Raft', 'The Raft log has an index', '東京大学の図書館'), (2, 'Paxos', 'Paxos and Raft replicate logs', '京都の大学'),
			(3, 'Indexes', 'A log index finds entries', 'Café Zürich'), (4, NULL, NULL, NULL), (5, '', 'the', '')`,
		`CREATE INDEX papers_text ON papers USING search (title, body)`, `CREATE INDEX ON papers USING search (local) WITH (config = 'multi')`)
	s.want(`SELECT pg_get_indexdef('papers_text'::regclass)`, "CREATE INDEX papers_text ON public.papers USING search (title, body) WITH (config='english')")
	for call, want := range map[string]string{
		`body, 'raft'`: "1; 2", `body, 'Replicated ENTRY'`: "2; 3", `body, '+raft +indexes'`: "1", `body, 'log -raft'`: "3", `body, '"log index"'`: "3",
		`body, 'repl*'`: "2", `body, 'rfat~'`: "1; 2", `body, 'the'`: "", `body, NULL`: "", `title, 'index'`: "3",
		`local, '"東京大学"'`: "1", `local, '大学'`: "1; 2", `local, 'zurich'`: "3",
	} {
		s.want(`SELECT id FROM papers WHERE search(`+call+`) > 0 ORDER BY id`, want)
	}
	s.wantIndex(`SELECT id FROM papers WHERE search(title, 'paxos') > 0 OR 1 <= search(body, 'entry')`, "papers_text")
	s.want(`SELECT id FROM papers WHERE search(title, 'paxos') > 0 OR search(body, 'entry') > 0 ORDER BY id`, "2; 3")
	// Three bodies have lexemes, 11 in all. Two of them have the word, and the first has three lexemes.
	score := math.Log(1+1.5/2.5) * 2.2 / (1 + 1.2*(0.25+0.75*3/(11.0/3)))
	s.want(`SELECT round(search(body, 'raft')::numeric, 9) FROM papers WHERE id = 1`, fmt.Sprintf("%.9f", score))
	s.want(`SELECT id, search(body, 'raft') > 0 FROM papers ORDER BY search(body, 'raft') DESC, id LIMIT 4`, "1|t; 2|t; 3|f; 4|f")

	s.do(`CREATE VIEW renamed AS SELECT id AS n, body AS content FROM papers`)
	s.want(`WITH w AS (TABLE renamed) SELECT n FROM (TABLE w) x WHERE search(content, 'entry') > 0`, "3")
	s.want(`SELECT q, id FROM (VALUES ('entry'), ('paxos')) v (q), LATERAL (SELECT id FROM papers ORDER BY search(body, q) DESC LIMIT 1) p ORDER BY q`, "entry|3; paxos|2")
	s.want(`SELECT id FROM papers WHERE search(body, title) > 0 ORDER BY id`, "1; 2; 3")
	s.do(`CREATE COLLECTION loose`, `INSERT INTO loose {id: 'a', title: 'Raft'}`, `CREATE INDEX ON loose USING search (title)`)
	s.want(`SELECT id FROM loose WHERE search(title, 'raft') > 0`, "a")
	s.want(`UPDATE papers SET title = 'Found' WHERE search(body, 'entry') > 0`, "UPDATE 1")
	s.want(`DELETE FROM papers WHERE search(title, 'found') > 0`, "DELETE 1")
}

// wantSameRanking compares the best rows from the index with those from scoring every row.
func (s session) wantSameRanking(table, condition string) {
	s.t.Helper()
	for _, q := range passageQueries {
		scored := fmt.Sprintf(`SELECT id, search(body, '%s') AS score FROM %s WHERE %s`, q, table, condition)
		s.want(scored+` ORDER BY score DESC, id LIMIT 10 OFFSET 2`, s.do(`WITH w AS MATERIALIZED (`+scored+`) TABLE w ORDER BY score DESC, id LIMIT 10 OFFSET 2`))
		s.want(fmt.Sprintf(`SELECT count(*) FROM %s WHERE %s AND search(body, '%s') > 0`, table, condition, q),
			s.do(`WITH w AS MATERIALIZED (`+scored+`) SELECT count(*) FROM w WHERE score > 0`))
	}
}

func testScoresOfAllPlans(t *testing.T, n node) {
	s, other := n.sql(t), n.sql(t)
	s.do(`CREATE TABLE passages (id int PRIMARY KEY, body text)`, fillPassages("passages", 1, 600),
		`CREATE INDEX passages_body ON passages USING search (body)`, fillPassages("passages", 601, 1200), `ANALYZE passages`)
	s.wantIndex(`SELECT id FROM passages ORDER BY search(body, 'raft') DESC LIMIT 10`, "ranked")
	s.wantIndex(`SELECT id FROM passages WHERE search(body, 'raft') > 0 ORDER BY search(body, 'raft') DESC LIMIT 10`, "ranked")
	s.wantSameRanking("passages", "true")
	s.wantSameRanking("passages", "id % 40 = 0")

	// A plan for two equal parameters must not be used for different ones.
	const repeated = `SELECT id FROM passages WHERE search(body, %s) > 0 ORDER BY search(body, %s) DESC, id LIMIT 3`
	s.do(`PREPARE repeated (text, text) AS ` + fmt.Sprintf(repeated, "$1", "$2"))
	for _, q := range [][2]any{{"'paxos'", "'paxos'"}, {"'paxos'", "'missing'"}, {"'log'", "'log'"}, {"'log'", "NULL"}} {
		s.want(fmt.Sprintf(`EXECUTE repeated (%s, %s)`, q[:]...), s.do(fmt.Sprintf(repeated, q[:]...)))
	}

	// The statistics of uncommitted rows must not reach other sessions through the gateway's cache.
	const newWord = `SELECT search(body, 'w7 w8 w9 w10') FROM passages WHERE id = 8`
	s.do(`BEGIN`, `UPDATE passages SET body = 'w8 raft paxos' WHERE id % 2 = 1`, `DELETE FROM passages WHERE id % 100 = 2`)
	s.wantSameRanking("passages", "true")
	own := s.do(newWord)
	if outside := other.do(newWord); outside == own {
		t.Errorf("another session also has the score %s", own)
	}
	s.do(`ROLLBACK`)
}

func testTextErrors(t *testing.T, s session) {
	s.do(`CREATE TABLE drafts (id int PRIMARY KEY, body text)`, `INSERT INTO drafts VALUES (1, 'raft')`,
		`CREATE VIEW best_drafts AS SELECT id FROM drafts WHERE search(body, 'raft') > 0`)
	s.want(`TABLE best_drafts`, "42704")
	s.do(`CREATE INDEX ON drafts USING search (body)`)
	s.want(`TABLE best_drafts`, "1")
	for statement, want := range map[string]string{
		`SELECT search('raft', 'raft')`:                                                             "42704",
		`SELECT search(lower(body), 'raft') FROM drafts`:                                            "42704",
		`SELECT search(body, repeat('x ', 40000)) FROM drafts`:                                      "54000",
		`SELECT search_query(0, 'raft'), search(body, 'x') FROM drafts`:                             "42883",
		`CREATE INDEX ON drafts USING search (id)`:                                                  "42704",
		`CREATE INDEX ON drafts USING search (body) WITH (config = 'klingon')`:                      "42704",
		`CREATE INDEX ON drafts USING search (body) WITH (k1 = 2)`:                                  "22023",
		`CREATE INDEX ON drafts USING search (body) WITH (shared_statistics = maybe)`:               "22023",
		`CREATE UNIQUE INDEX ON drafts USING search (body)`:                                         "0A000",
		`CREATE INDEX ON drafts (search(body, 'x'))`:                                                "0A000",
		`ALTER TABLE drafts ADD CHECK (search(body, 'x') = 0)`:                                      "0A000",
		`ALTER TABLE drafts ADD score float8 GENERATED ALWAYS AS (search(body, 'x')) STORED`:        "0A000",
		`CREATE POLICY p ON drafts USING (EXISTS (SELECT FROM drafts WHERE search(body, 'x') > 0))`: "0A000",
	} {
		s.want(statement, want)
	}
}

func testHiddenPredicate(t *testing.T, n node) {
	owner := n.sql(t)
	owner.do(`CREATE USER clerk PASSWORD '`+password+`'`, `CREATE TABLE letters (id int PRIMARY KEY, body text, flagged bool)`,
		`INSERT INTO letters VALUES (1, 'raft', true)`, `CREATE INDEX ON letters USING search (body) WHERE flagged`,
		`GRANT SELECT (id, body) ON letters TO clerk`)
	clerk := n.sqlAs(t, "clerk")
	const query = `SELECT id FROM letters WHERE search(body, 'raft') > 0`
	clerk.want(query, "42501")
	owner.do(`GRANT SELECT (flagged) ON letters TO clerk`)
	clerk.want(query, "1")
}

func testHiddenTexts(t *testing.T, n node) {
	owner := n.sql(t)
	owner.do(`CREATE USER reader PASSWORD '`+password+`'`, `CREATE TABLE memos (id int PRIMARY KEY, body text, secret bool DEFAULT false)`,
		fillPassages("memos", 1, 1100), `UPDATE memos SET secret = id % 4 > 0`, `CREATE INDEX memos_body ON memos USING search (body)`,
		`ALTER TABLE memos ENABLE ROW LEVEL SECURITY`, `CREATE POLICY open ON memos USING (NOT secret)`, `GRANT SELECT ON memos TO reader`)
	reader := n.sqlAs(t, "reader")
	observe := func(s session) (all []string) {
		for _, q := range passageQueries {
			all = append(all, s.do(fmt.Sprintf(`SELECT id, search(body, '%s') AS score FROM memos ORDER BY score DESC, id LIMIT 10`, q)))
		}
		return all
	}
	observe(owner) // fills the cache with the statistics of all rows
	before := observe(reader)
	reader.wantSameRanking("memos", "true")
	reader.want(`SELECT count(*), bool_or(secret) FROM (SELECT secret FROM memos ORDER BY search(body, 'raft') DESC LIMIT 10) m`, "10|f")
	owner.do(`UPDATE memos SET body = 'raft raft paxos missing log index' WHERE secret AND id % 2 = 0`, `DELETE FROM memos WHERE secret AND id % 2 = 1`)
	for i, after := range observe(reader) {
		if after != before[i] {
			t.Errorf("hidden rows changed the result of %q:\nfrom %s\nto   %s", passageQueries[i], before[i], after)
		}
	}

	// With shared statistics, the same comparison does notice hidden rows.
	owner.do(`DROP INDEX memos_body`, `CREATE INDEX memos_body ON memos USING search (body) WITH (shared_statistics)`)
	before = observe(reader)
	owner.do(`DELETE FROM memos WHERE secret`)
	if after := observe(reader); after[0] == before[0] {
		t.Errorf("shared statistics ignore hidden rows: %s", after[0])
	}

	const best = ` WHERE search(body, 'paxos') > 0 ORDER BY id LIMIT 1`
	owner.do(`CREATE TABLE cleared (id int)`, `INSERT INTO cleared VALUES (136)`, `GRANT SELECT ON cleared TO reader`,
		`ALTER POLICY open ON memos USING (EXISTS (SELECT FROM cleared c WHERE c.id = memos.id))`,
		`CREATE VIEW fenced WITH (security_barrier) AS SELECT * FROM memos WHERE id > 200`, `GRANT SELECT ON fenced TO reader`)
	reader.want(`SELECT id FROM memos`+best, "136")
	reader.want(`SELECT id FROM fenced`+best, "204")
	owner.do(`DROP INDEX memos_body`, `CREATE INDEX memos_body ON memos USING search (body)`)
	reader.want(`SELECT id FROM memos`+best, "0A000")
	reader.want(`SELECT id FROM fenced`+best, "0A000")
	owner.do(`REVOKE SELECT ON memos FROM reader`, `GRANT SELECT (id) ON memos TO reader`)
	reader.want(`SELECT id FROM memos`+best, "42501")
}

// Every node of the cluster stores all rows, and must count only those of the shards that it leads.
func TestTextStatisticsIgnorePlacement(t *testing.T) {
	length.Long(t)
	load := func(s session) {
		s.do(`CREATE TABLE passages (id int PRIMARY KEY, body text)`, `CREATE INDEX ON passages USING search (body)`,
			fillPassages("passages", 1, 500), `DELETE FROM passages WHERE id % 9 = 0`)
	}
	scores := func(s session) string {
		var all []string
		for _, q := range passageQueries {
			all = append(all, s.do(fmt.Sprintf(`SELECT id, search(body, '%s') AS score FROM passages ORDER BY score DESC, id LIMIT 5`, q)))
		}
		return strings.Join(all, "\n")
	}
	alone, c := start(t), cluster.Start(t, cluster.Config{Members: 1, Storage: 3, Gateways: 1, Frontends: 1})
	s := connect(t, c.DSN(), alone.User())
	load(alone.sql(t))
	load(s)
	want := scores(alone.sql(t))
	for _, step := range []struct {
		name   string
		change func()
	}{
		{"at first", func() {}},
		{"after a split", c.Split},
		{"after a leader has stopped", func() { c.ShardLeader().Stop() }},
	} {
		if step.change(); scores(s) != want {
			t.Errorf("%s:\ngot  %s\nwant %s", step.name, scores(s), want)
		}
	}
}
