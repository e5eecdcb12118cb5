package search

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"nodedb.internal/services/testkit/length"
)

// askPrepared executes a prepared statement, whose plan the gateway caches.
func (s session) askPrepared(name string, param []byte) string {
	answer, _ := formatResult(s.conn.ExecPrepared(bounded(s.t), name, [][]byte{param}, nil, nil).Read())
	return answer
}

func TestInvertedIndexes(t *testing.T) {
	n := start(t)
	n.sql(t).do(`CREATE EXTENSION pg_trgm`)
	t.Run("cached plans agree with scans", func(t *testing.T) { testCachedPlans(t, n.sql(t)) })
	t.Run("rows change during a backfill", func(t *testing.T) { testItemsDuringBackfill(t, n) })
	t.Run("a waiting update rechecks the row", func(t *testing.T) { testWaitingUpdate(t, n) })
	t.Run("serializable reads conflict by items", func(t *testing.T) { testSerializableItems(t, n) })
}

// Each plan is made for the first operand, and then gets operands that require no item or match nothing.
func testCachedPlans(t *testing.T, s session) {
	s.do(`CREATE TABLE unindexed (id int PRIMARY KEY, tags int[], doc jsonb, s text)`,
		`INSERT INTO unindexed SELECT g, ARRAY[g % 7, g % 11, g % 7], jsonb_build_object('k' || g % 3, g % 5),
			(ARRAY['raft', 'log', 'a_b', '100%', 'Straße', 'x\y'])[1 + g % 6] || ' ' || (ARRAY['index', 'Leader', 'a', ''])[1 + g % 4] FROM generate_series(1, 300) g`,
		`INSERT INTO unindexed VALUES (-1, NULL, NULL, NULL), (-2, '{}', '{}', ''), (-3, '{NULL}', '[]', ' ')`,
		`CREATE TABLE indexed (LIKE unindexed INCLUDING ALL)`, `INSERT INTO indexed TABLE unindexed`,
		`CREATE INDEX by_tags ON indexed USING gin (tags)`, `CREATE INDEX by_doc ON indexed USING gin (doc)`,
		`CREATE INDEX by_words ON indexed USING gin (to_tsvector('simple', s))`, `CREATE INDEX by_trigrams ON indexed USING gist (s gist_trgm_ops)`)
	s.want(`SELECT pg_get_indexdef('by_trigrams'::regclass)`, "CREATE INDEX by_trigrams ON public.indexed USING gin (s gin_trgm_ops)")
	s.want(`CREATE INDEX ON indexed USING gist (tags)`, "0A000")
	var many []string
	for i := range 2000 {
		many = append(many, fmt.Sprint(i+10))
	}
	arrays := []string{"{3}", "{3,4}", "{3,3}", "{}", "{NULL}", "{3,NULL}", "{99}", "{" + strings.Join(many, ",") + "}"}
	patterns := []string{"%raft%", "%", "", "%a%", "_aft%", `a\_b%`, `%0\%%`, `x\\y%`, "%STRASSE%", "%straße leader", "%zzz%"}
	texts := []string{"raft index", "leadr", "", "a", "?"}
	for i, c := range []struct {
		condition, index string
		operands         []string
	}{
		{"tags @> $1", "by_tags", arrays},
		{"tags && $1", "by_tags", arrays},
		{"tags = $1 OR tags @> '{1,2}'", "by_tags", arrays},
		{"doc @> $1", "by_doc", []string{`{"k1": 2}`, `{}`, `[]`, `{"k1": {}}`, `2`}},
		{"doc ?& $1", "by_doc", []string{"{k1}", "{}", "{k1,k2}", "{NULL}"}},
		{"to_tsvector('simple', s) @@ $1::tsquery", "by_words", []string{"raft", "!a", "raft & !index", "raft | !log", "l:*", "raft <-> index", "!!raft", ""}},
		{"s LIKE $1", "by_trigrams", patterns},
		{"s ILIKE $1 OR s LIKE '%index'", "by_trigrams", patterns},
		{"s % $1", "by_trigrams", texts},
		{"$1 <% s", "by_trigrams", texts},
	} {
		for _, table := range []string{"indexed", "unindexed"} {
			if _, err := s.conn.Prepare(bounded(t), fmt.Sprint(table, i), "SELECT id FROM "+table+" WHERE "+c.condition+" ORDER BY id", nil); err != nil {
				t.Fatal(err)
			}
		}
		s.wantIndex("SELECT id FROM indexed WHERE "+strings.ReplaceAll(c.condition, "$1", "'"+c.operands[0]+"'"), c.index)
		params, thresholds := [][]byte{}, []string{"0.3"}
		for _, text := range c.operands {
			params = append(params, append([]byte{}, text...))
		}
		if strings.Contains(c.condition, "% ") {
			thresholds = append(thresholds, "0", "0.05", "1")
		}
		for _, threshold := range thresholds {
			s.do("SET pg_trgm.similarity_threshold = "+threshold, "SET pg_trgm.word_similarity_threshold = "+threshold)
			for j, param := range append(params, nil) {
				got, want := s.askPrepared(fmt.Sprint("indexed", i), param), s.askPrepared(fmt.Sprint("unindexed", i), param)
				if got != want || j == 0 && !strings.Contains(want, ";") {
					t.Errorf("%s with %.30q and threshold %s:\ngot  %.200s\nwant %.200s", c.condition, param, threshold, got, want)
				}
			}
		}
	}
	// The rows have several of the items, and the update gives them more.
	const update = " SET tags = tags || '{3,4,5}', id = id WHERE tags && '{1,2,3,4,5}'"
	s.wantIndex("UPDATE indexed"+update, "by_tags")
	s.want("UPDATE indexed"+update, s.do("UPDATE unindexed"+update))
	s.want("SELECT id, tags FROM indexed WHERE tags @> '{5}' ORDER BY id", s.do("SELECT id, tags FROM unindexed WHERE tags @> '{5}' ORDER BY id"))
}

// These statements write too many entries to keep them in memory at once.
func TestRowsWithManyItems(t *testing.T) {
	if !length.Soak() {
		t.Skip("this test writes more than a million entries: set NODEDB_TEST_SOAK=1")
	}
	s := start(t).sql(t)
	s.do(`CREATE COLLECTION wide TYPE DOCUMENT STRICT (p int, id int, tags int[], PRIMARY KEY (p, id)) PARTITION BY (p)`,
		`CREATE INDEX ON wide USING gin (tags)`, `INSERT INTO wide SELECT 1, g FROM generate_series(1, 12) g`)
	tags := s.do(`SELECT array_agg(g) FROM generate_series(1, 50000) g`)
	const keys = ` WHERE p = 1 AND id IN (1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)`
	s.want(`UPDATE wide SET tags = '`+tags+`'`+keys, "UPDATE 12")
	s.want(`SELECT count(*) FROM wide WHERE tags @> '{1,50000}'`, "12")
	s.want(`DELETE FROM wide WHERE tags && '{7,8}'`, "DELETE 12")
	s.want(`SELECT count(*) FROM wide WHERE tags @> '{50000}'`, "0")
}

func testItemsDuringBackfill(t *testing.T, n node) {
	s, writer := n.sql(t), n.sql(t)
	const rows = 3000
	s.do(`CREATE TABLE growing (id int PRIMARY KEY, tags int[])`, fmt.Sprintf(`INSERT INTO growing SELECT g, '{1,2}' FROM generate_series(1, %d) g`, rows))
	built := make(chan struct{})
	var writing sync.WaitGroup
	writing.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-built:
				return
			default:
				writer.want(fmt.Sprintf(`UPDATE growing SET tags = 0 || tags WHERE id = %d`, 1+i*37%rows), "UPDATE 1")
			}
		}
	})
	s.want(`CREATE INDEX growing_tags ON growing USING gin (tags)`, "CREATE INDEX")
	close(built)
	writing.Wait()
	s.wantIndex(`SELECT id FROM growing WHERE tags @> '{0,1,2}'`, "growing_tags")
	s.want(`SELECT count(*) FROM growing WHERE tags @> '{1,2}'`, fmt.Sprint(rows))
	s.want(`SELECT count(*) FROM growing WHERE tags @> '{0,1,2}'`, s.do(`SELECT count(*) FROM growing WHERE tags[1] = 0`))
}

// lockWaits returns how often a statement has waited for a row lock.
func (n node) lockWaits(t *testing.T) string {
	resp, err := http.Get("http://" + n.MetricsAddr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?m)^nodedb_shard_lock_waits_total.*`).FindString(string(body))
}

func testWaitingUpdate(t *testing.T, n node) {
	s, holder, waiter := n.sql(t), n.sql(t), n.sql(t)
	s.do(`CREATE TABLE contended (id int PRIMARY KEY, tags text[], hits int DEFAULT 0)`, `CREATE INDEX ON contended USING gin (tags)`,
		`INSERT INTO contended VALUES (1, '{a}'), (2, '{a}'), (3, '{a}')`)
	// The first row gains an item, the second swaps one matching item for another, and the third stops matching.
	holder.do(`BEGIN`, `UPDATE contended SET tags = CASE id WHEN 1 THEN '{a,b}' WHEN 2 THEN '{b}' ELSE '{c}' END::text[]`)
	const update = `UPDATE contended SET hits = hits + 1 WHERE tags && '{a,b}'`
	s.wantIndex(update, "contended_tags_idx")
	var waiting sync.WaitGroup
	before := n.lockWaits(t)
	waiting.Go(func() { waiter.want(update, "UPDATE 2") })
	for n.lockWaits(t) == before && !t.Failed() {
		time.Sleep(time.Millisecond)
	}
	holder.do(`COMMIT`)
	waiting.Wait()
	s.want(`SELECT id, hits FROM contended ORDER BY id`, "1|1; 2|1; 3|0")
}

func testSerializableItems(t *testing.T, n node) {
	a, b := n.sql(t), n.sql(t)
	a.do(`CREATE TABLE booked (id serial PRIMARY KEY, rooms int[])`, `CREATE INDEX ON booked USING gin (rooms)`)
	for _, c := range []struct{ read, inserted, want string }{{"{1,2}", "{1,3}", "COMMIT"}, {"{4,5}", "{4,5,6}", "40001"}} {
		a.do(`BEGIN ISOLATION LEVEL SERIALIZABLE`, `SELECT * FROM booked WHERE rooms @> '`+c.read+`'`, `INSERT INTO booked (rooms) VALUES ('{9}')`)
		b.do(`INSERT INTO booked (rooms) VALUES ('` + c.inserted + `')`)
		a.want(`COMMIT`, c.want)
	}
}
