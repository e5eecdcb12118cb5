package series

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// fillTwins creates the time series cpu and the table twin with the same rows, over three slices.
func fillTwins(s session) {
	s.t.Helper()
	s.do(createCPU, `CREATE TABLE twin (time timestamptz, host text, region text, usage float8, cores int8)`,
		`INSERT INTO twin SELECT timestamptz '2030-01-01' + i * interval '30 minutes', 'h' || h, nullif('r' || h % 3, 'r0'),
			nullif((i * 7 + h) % 11, 0) / 4.0, nullif((i + h) % 5, 0) FROM generate_series(0, 119) i, generate_series(1, 12) h`,
		`INSERT INTO cpu SELECT * FROM twin`,
		`CREATE TABLE hosts (name text PRIMARY KEY, owner text, since timestamptz)`,
		`INSERT INTO hosts VALUES ('h1', 'ada', '2030-01-02'), ('h2', 'bob', '2030-01-03'), ('h99', 'eve', NULL)`)
}

var noBlocks = regexp.MustCompile(`blocks read\W+0\b.*blocks from headers\W+0\b`)

// awaitBlocks makes the shards seal a collection, and waits until a query finds blocks. A slice with many
// batches is sealed after a few seconds. Writing only the time and the tags of the rows changes nothing.
func (s session) awaitBlocks(collection, timeAndTags string) {
	s.t.Helper()
	for range 64 {
		s.do(`INSERT INTO ` + collection + ` (` + timeAndTags + `) SELECT ` + timeAndTags + ` FROM ` + collection)
	}
	deadline, tick := time.After(timeout), time.Tick(100*time.Millisecond)
	for noBlocks.MatchString(s.do(`EXPLAIN ANALYZE TABLE ` + collection)) {
		select {
		case <-deadline:
			s.t.Fatalf("%s is not sealed", collection)
		case <-tick:
		}
	}
}

func TestQueriesAgreeWithATable(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	fillTwins(s)
	s.do(`SET timezone = 'Asia/Kolkata'`)
	queries := []string{
		`SELECT * FROM cpu ORDER BY time, host`, `SELECT 1 FROM cpu LIMIT 3`, `SELECT count(*) FROM cpu`,
		`SELECT time, host FROM cpu ORDER BY time DESC, host LIMIT 5 OFFSET 2`, `SELECT count(*) FROM (SELECT * FROM cpu LIMIT 7) x`,
		`SELECT DISTINCT region FROM cpu ORDER BY 1`, `SELECT DISTINCT ON (host) host, time, usage FROM cpu ORDER BY host, time DESC`,
		`SELECT host, count(usage), sum(usage), avg(usage), min(cores), max(time), sum(cores) FROM cpu GROUP BY 1 ORDER BY 1`,
		`SELECT time_bucket('6 hours', time), region, max(usage), count(*) FROM cpu GROUP BY 1, 2 ORDER BY 1, 2`,
		`SELECT host, first(usage, time), last(cores, time) FROM cpu GROUP BY 1 ORDER BY 1`,
		`SELECT date_trunc('day', time), count(DISTINCT host), count(*) FILTER (WHERE cores > 2) FROM cpu GROUP BY 1 ORDER BY 1`,
		`SELECT region, cores, count(*) FROM cpu GROUP BY ROLLUP (1, 2) ORDER BY 1, 2, 3`,
		`SELECT time, usage - lag(usage) OVER (PARTITION BY host ORDER BY time) FROM cpu WHERE host < 'h11' ORDER BY host, time`,
		`SELECT owner, count(usage) FROM hosts LEFT JOIN cpu ON host = name AND time >= since GROUP BY 1 ORDER BY 1`,
		`SELECT name, (SELECT count(*) FROM cpu WHERE host = name AND time >= since) FROM hosts ORDER BY 1`,
		`SELECT name, time FROM hosts, LATERAL (SELECT time FROM cpu WHERE host = name AND time < since ORDER BY time DESC LIMIT 1) x ORDER BY 1`,
		`SELECT name FROM hosts WHERE NOT EXISTS (SELECT FROM cpu WHERE host = name)`,
		`SELECT count(*) FROM cpu a JOIN cpu b ON a.host = b.host AND a.time = b.time + interval '1 hour' WHERE a.usage > b.usage`,
		`SELECT name FROM hosts WHERE name IN (SELECT host FROM cpu) ORDER BY 1 FOR UPDATE`,
	}
	for _, cond := range []string{
		`host = 'h3'`, `host IN ('h1', 'h2', 'none')`, `host = ANY ('{h4,h5}')`, `host ~ '^h1' AND region IS NULL`, `region <> 'r1'`,
		`host = 'h1' OR usage > 2`, `false`, `host = NULL`, `host = current_user`, `host IN (SELECT name FROM hosts)`,
		`time = '2030-01-02 00:00Z'`, `time > '2030-01-02 00:00Z'`, `time >= '2030-01-02 00:00Z'`, `'2030-01-02 00:00Z' > time`, `time <= '2030-01-02 00:00Z'`,
		`time <> '2030-01-02 00:00Z'`, `time BETWEEN '2030-01-01 12:00Z' AND '2030-01-02 12:00Z' AND cores = 2`, `time > '2030-01-03' AND time < '2030-01-02'`,
		`time >= date '2030-01-02'`, `time < timestamp '2030-01-02 03:00'`, `time > NULL`, `time < 'infinity'`, `time >= 'infinity'`,
		`time > '-infinity'`, `time <= '1000-01-01'`, `time > now() - interval '200 years'`, `time > time - interval '1 day'`,
		`time > (SELECT max(time) - interval '2 hours' FROM cpu)`, `time > (SELECT since FROM hosts WHERE name = host)`,
	} {
		queries = append(queries, `SELECT count(*), sum(usage), min(time), max(time) FROM cpu WHERE `+cond)
	}
	compare := func() {
		t.Helper()
		for _, query := range queries {
			s.want(query, s.do(strings.ReplaceAll(query, "cpu", "twin")))
		}
	}
	compare()
	s.awaitBlocks("cpu", "time, host, region")
	compare()
	if got := s.do(`EXPLAIN ANALYZE SELECT * FROM cpu WHERE host = 'h1'`); !regexp.MustCompile(`blocks (read|skipped)\W+[1-9]`).MatchString(got) {
		t.Errorf("a query of sealed rows counts no blocks: %s", got)
	}
	s.do(`ANALYZE cpu`, `VACUUM cpu`, `SELECT pg_total_relation_size('cpu')`, `CREATE VIEW recent AS SELECT * FROM cpu WHERE time > '2030-01-03 00:00Z'`)
	s.want(`SELECT count(*) FROM recent WHERE host = 'h1'`, "23")
}

func TestPreparedQueryUsesEachExecutionsParameters(t *testing.T) {
	s := start(t).sql(t)
	fillTwins(s)
	if _, err := s.conn.Prepare(bounded(t), "q", `SELECT count(*) FROM cpu WHERE host = $1 AND time >= $2 AND time < $2 + $3::interval`, nil); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ host, from, length, want string }{
		{"h1", "2030-01-01", "1 day", "48"}, {"h2", "2030-01-03", "1 day", "24"}, {"h2", "2030-01-03", "0", "0"},
		{strings.Repeat("long", 1000), "2030-01-01", "1 day", "0"},
	} {
		r := s.conn.ExecPrepared(bounded(t), "q", [][]byte{[]byte(c.host), []byte(c.from), []byte(c.length)}, nil, nil).Read()
		if got, failed := formatResult(r); got != c.want {
			t.Errorf("%.10s from %s for %s: got %s (%v), want %s", c.host, c.from, c.length, got, failed, c.want)
		}
	}
}

func TestExplainShowsPushdownAndBlocks(t *testing.T) {
	s := start(t).sql(t)
	fillTwins(s)
	const blocks = `blocks read\W+\d+.*blocks from headers\W+\d+.*blocks skipped\W+\d+`
	for text, pattern := range map[string]string{
		`EXPLAIN SELECT max(usage) FROM cpu WHERE host = 'h1' AND time > now() AND cores > 1`: `series scan.*tags.*host.*time range.*now\(\).*filter.*cores.*partial aggregates`,
		`EXPLAIN SELECT * FROM cpu WHERE time >= current_date ORDER BY time LIMIT 1`:          `series scan.*time range.*order by.*per shard`,
		`EXPLAIN DELETE FROM cpu WHERE host = 'h1' AND time < now()`:                          `series delete.*tags.*time range`,
		`EXPLAIN ANALYZE SELECT * FROM cpu`:                                                   `rows\W+1440\b.*` + blocks,
		`EXPLAIN ANALYZE SELECT count(*) FROM cpu`:                                            blocks,
		`EXPLAIN ANALYZE SELECT * FROM cpu ORDER BY time LIMIT 2`:                             blocks,
	} {
		if got := s.do(text); !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, pattern)
		}
	}
}

func TestPlannerEstimatesTimeBuckets(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	s.do(createCPU, `INSERT INTO cpu (time, host) SELECT timestamptz '2030-01-01 00:00+00' + i * interval '1 minute', 'a' FROM generate_series(0, 1409) i`,
		`ANALYZE cpu`)
	got := s.do(`EXPLAIN SELECT time_bucket('1 hour', time), count(*) FROM cpu GROUP BY 1`)
	if !regexp.MustCompile(`rows\W+2[34]\b`).MatchString(got) {
		t.Errorf("the plan does not expect one group per hour: %s", got)
	}
}

func TestPoliciesHideSeries(t *testing.T) {
	t.Parallel()
	n := start(t)
	admin := n.sql(t)
	// There are more hidden series than vshards, so they share blocks with visible ones.
	admin.do(createCPU, `CREATE USER ada PASSWORD '`+password+`'`, `GRANT SELECT, INSERT, DELETE ON cpu TO ada`,
		`INSERT INTO cpu SELECT '2030-01-01', i, 'ada', i, 1 FROM generate_series(1, 20) i`,
		`INSERT INTO cpu SELECT '2030-01-01', 'secret' || i, 'bob', 1000, 0 FROM generate_series(1, 2000) i`,
		`ALTER TABLE cpu ENABLE ROW LEVEL SECURITY`)
	ada := n.sqlAs(t, "ada")
	ada.want(`SELECT count(*) FROM cpu`, "0")
	ada.want(`DELETE FROM cpu`, "DELETE 0")

	checkHidden := func() {
		t.Helper()
		ada.want(`SELECT count(*), max(usage) FROM cpu`, "20|20")
		ada.want(`SELECT DISTINCT region FROM cpu`, "ada")
		// These conditions fail on the hidden series, and their errors would reveal them.
		ada.want(`SELECT count(*) FROM cpu WHERE host::int > 15`, "5")
		ada.want(`SELECT count(*) FROM cpu WHERE 1 / cores = 1`, "20")
		ada.want(`SELECT sum(host::int) FROM cpu`, "210")
		ada.want(`INSERT INTO cpu VALUES ('2030-01-01', 'secret1', 'bob', 0)`, "42501")
		ada.want(`INSERT INTO cpu VALUES ('2030-01-01', '1', 'ada', 1)`, "INSERT 0 1")
	}
	// Only the gateway can evaluate a policy with a subquery.
	admin.do(`CREATE TABLE tenants (name text, region text)`, `INSERT INTO tenants VALUES ('ada', 'ada')`, `GRANT SELECT ON tenants TO ada`,
		`CREATE POLICY own ON cpu USING (region IN (SELECT t.region FROM tenants t WHERE name = current_user))`)
	checkHidden()
	ada.want(`DELETE FROM cpu`, "0A000")

	admin.do(`ALTER POLICY own ON cpu USING (region = current_user)`)
	checkHidden()
	admin.awaitBlocks("cpu", "time, host, region")
	checkHidden()
	ada.want(`DELETE FROM cpu WHERE host::int > 15`, "DELETE 5")
	ada.want(`DELETE FROM cpu`, "DELETE 15")
	ada.want(`TRUNCATE cpu`, "42501")
	admin.want(`SELECT count(*), min(usage) FROM cpu`, "2000|1000")
}
