package series

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestLaterWritesOverwriteFieldByField(t *testing.T) {
	s := start(t).sql(t)
	s.do(createCPU)
	s.want(`INSERT INTO cpu VALUES ('2030-01-01', 'a', NULL, 1, 1), ('2030-01-01', 'a', NULL, 2, NULL), ('2030-01-01', 'a', '', 3, 3)`, "INSERT 0 3")
	s.want(`SELECT region IS NULL, usage, cores FROM cpu ORDER BY region`, "f|3|3; t|2|1")
	s.do(`UPSERT INTO cpu (time, host, cores) VALUES ('2030-01-01', 'a', 8)`, `ALTER TABLE cpu ADD rack text TAG`,
		`INSERT INTO cpu (time, host, usage) VALUES ('2030-01-01', 'a', 5)`, `INSERT INTO cpu (time) VALUES ('1960-01-01')`)
	s.want(`SELECT host, usage, cores FROM cpu WHERE region IS NULL ORDER BY time`, "||; a|5|8")

	// The statement does not read the rows that it writes.
	s.do(`BEGIN`, `INSERT INTO cpu (time, host) VALUES ('2030-01-05', 'b')`)
	s.want(`INSERT INTO cpu (time, host) SELECT time + interval '1 hour', 'c' FROM cpu`, "INSERT 0 4")
	s.do(`ROLLBACK`)

	// A dropped field does not come back under its name.
	s.do(`ALTER TABLE cpu DROP usage`, `ALTER TABLE cpu ADD usage text`)
	s.want(`SELECT count(*), count(usage) FROM cpu`, "3|0")
}

func TestEveryFieldTypeIsStored(t *testing.T) {
	t.Parallel()
	s := start(t).sql(t)
	s.do(`CREATE TIMESERIES m (time timestamptz DEFAULT '2030-01-01', a float8, b float4, c int8, d int4, e int2, f bool, g text, h timestamptz)`,
		`INSERT INTO m (a, b, c, d, e, f, g, h) VALUES (0.1, 0.1, -9223372036854775808, -2, -3, true, 'é', 'infinity')`)
	check := func() {
		s.want(`TABLE m`, "2030-01-01 00:00:00+00|0.1|0.1|-9223372036854775808|-2|-3|t|é|infinity")
		s.want(`SELECT sum(a), sum(b), sum(c), sum(d), min(e), bool_and(f), max(g), max(h) FROM m`, "0.1|0.1|-9223372036854775808|-2|-3|t|é|infinity")
	}
	check()
	s.awaitBlocks("m", "time")
	check()
}

func TestFailedInsertStoresNothing(t *testing.T) {
	s := start(t).sql(t)
	s.do(createCPU)
	s.want(`INSERT INTO cpu SELECT to_timestamp(2e9 + i), 'h' || i % 9, NULL, 1, 1 / (60000 - i) FROM generate_series(1, 60000) i`, "22012")
	s.want(`SELECT count(*) FROM cpu`, "0")
}

func TestDeleteInWithKeepsRowsOfItsOwnStatement(t *testing.T) {
	s := start(t).sql(t)
	s.do(createCPU, `INSERT INTO cpu (time, host, usage) VALUES ('2030-01-01', 'a', 1), ('2030-01-02', 'a', 2)`)
	const gone = `gone AS (DELETE FROM cpu WHERE host = 'a')`
	const shift = `INSERT INTO cpu (time, host, usage) SELECT time + interval '1 day', host, usage * 10 FROM cpu`
	s.want(`WITH `+gone+` `+shift, "INSERT 0 2")
	s.want(`SELECT usage FROM cpu ORDER BY time`, "10; 20")
	s.want(`WITH `+gone+`, added AS (`+shift+`) SELECT sum(usage) FROM cpu`, "30")
	s.want(`SELECT usage FROM cpu ORDER BY time`, "100; 200")
	s.do(`BEGIN`)
	s.want(`WITH added AS (`+shift+`) DELETE FROM cpu WHERE host = 'a'`, "DELETE 2")
	s.want(`WITH added AS (`+shift+`), `+gone+` SELECT sum(usage) FROM cpu`, "3000")
	s.do(`COMMIT`)
	s.want(`SELECT usage FROM cpu ORDER BY time`, "10000; 20000")
}

func TestWritesThroughViewsAndWith(t *testing.T) {
	s := start(t).sql(t)
	s.do(createCPU, `CREATE TABLE staged (time timestamptz, host text)`, `INSERT INTO staged VALUES ('2030-01-01', 'a'), ('2030-01-01', 'b')`,
		`CREATE VIEW only_a AS SELECT time, host, usage FROM cpu WHERE host = 'a' WITH CHECK OPTION`)
	s.want(`WITH moved AS (DELETE FROM staged RETURNING *) INSERT INTO cpu (time, host) TABLE moved`, "INSERT 0 2")
	s.want(`INSERT INTO only_a VALUES ('2030-01-02', 'a', 1)`, "INSERT 0 1")
	s.want(`INSERT INTO only_a VALUES ('2030-01-02', 'b', 1)`, "44000")
	s.want(`DELETE FROM only_a WHERE time < '2030-01-02'`, "DELETE 1")
	s.want(`WITH added AS (INSERT INTO cpu (time, host) VALUES ('2030-01-03', 'c')) SELECT host FROM cpu ORDER BY 1`, "a; b")
	s.want(`WITH gone AS (DELETE FROM cpu WHERE host = 'a') SELECT host FROM cpu ORDER BY 1`, "a; b; c")

	s.do(`BEGIN`, `DELETE FROM cpu WHERE host = 'b'`, `SAVEPOINT p`, `DELETE FROM cpu`, `INSERT INTO only_a (time, host) VALUES (now(), 'a')`,
		`ROLLBACK TO p`, `COMMIT`)
	s.want(`SELECT host FROM cpu`, "c")
}

func TestDeleteAgreesWithATable(t *testing.T) {
	s := start(t).sql(t)
	fillTwins(s)
	for _, cond := range []string{
		`false`, `time < NULL`, `host = 'h1'`, `host = 'h1'`, `region IS NULL AND time BETWEEN '2030-01-01 12:00' AND '2030-01-02 12:00'`,
		`time = '2030-01-03'`, `host LIKE 'h1_' AND time < date '2030-01-02'`, `time > (SELECT max(since) FROM hosts)`, `true`,
	} {
		s.want(`DELETE FROM cpu WHERE `+cond, s.do(`DELETE FROM twin WHERE `+cond))
		s.want(`SELECT * FROM cpu ORDER BY 1, 2`, s.do(`SELECT * FROM twin ORDER BY 1, 2`))
	}
}

func TestRaisingMaxSeriesAdmitsNewSeries(t *testing.T) {
	s := start(t).sql(t)
	s.do(createCPU + ` WITH (max_series = 30)`)
	const insert = `INSERT INTO cpu (time, host) SELECT now(), i FROM generate_series(1, 300) i`
	s.want(insert, "54000")
	s.want(`SELECT count(*) FROM cpu`, "0")
	s.do(`ALTER TIMESERIES cpu RESET (max_series)`)
	s.want(insert, "INSERT 0 300")
}

func TestTruncate(t *testing.T) {
	n := start(t)
	s, other := n.sql(t), n.sql(t)
	fillTwins(s)
	const insert = `INSERT INTO cpu (time, host) VALUES ('2030-01-01', 'h1')`
	s.do(`BEGIN`, `TRUNCATE cpu`, insert)
	s.want(`SELECT count(*) FROM cpu`, "1")
	s.do(`ROLLBACK`)
	s.want(`SELECT count(*) FROM cpu`, "1440")
	s.do(`BEGIN`, `TRUNCATE cpu, twin`, insert, `COMMIT`)
	other.want(`SELECT count(*), count(usage) FROM cpu`, "1|0")
	s.do(`TRUNCATE cpu`)
	other.want(`SELECT count(*) FROM cpu`, "0")
	other.do(insert)
	s.want(`SELECT count(*) FROM cpu`, "1")
}

// copyLines returns the lines first to last of a COPY into cpu. The usage of a line is its number.
// Sixty thousand lines fill more than one of the batches in which COPY commits.
func copyLines(first, last int) string {
	var data strings.Builder
	for line := first; line <= last; line++ {
		fmt.Fprintf(&data, "%s\th%d\t\\N\t%d\t1\n", time.Unix(2e9+int64(line), 0).UTC().Format(time.RFC3339), line%10, line)
	}
	return data.String()
}

func (s session) copyIntoCPU(data io.Reader) (answer string, failed *pgconn.PgError) {
	tag, err := s.conn.CopyFrom(bounded(s.t), data, `COPY cpu FROM STDIN`)
	return formatResult(&pgconn.Result{CommandTag: tag, Err: err})
}

func TestFailedCopyReportsTheStoredLines(t *testing.T) {
	s := start(t).sql(t)
	s.do(createCPU)
	const bad = "never\th\t\\N\t1\t1\n"
	data := copyLines(1, 60_000)

	if got, failed := s.copyIntoCPU(strings.NewReader(copyLines(1, 10) + bad)); got != "22007" || failed.Detail != "" {
		t.Errorf("a short COPY gives %s: %+v", got, failed)
	}
	s.do(`BEGIN`)
	if got, failed := s.copyIntoCPU(strings.NewReader(data + bad)); got != "22007" || failed.Detail != "" {
		t.Errorf("a COPY in a transaction block gives %s: %+v", got, failed)
	}
	s.do(`ROLLBACK`)
	s.want(`SELECT count(*) FROM cpu`, "0")

	got, failed := s.copyIntoCPU(strings.NewReader(data + bad))
	if got != "22007" || !strings.Contains(failed.Where, "line 60001") {
		t.Fatalf("got %s: %+v", got, failed)
	}
	stored := regexp.MustCompile(`up to line (\d+) are stored`).FindStringSubmatch(failed.Detail)
	if stored == nil {
		t.Fatalf("the error does not say what is stored: %+v", failed)
	}
	s.want(`SELECT count(*), max(usage) FROM cpu`, stored[1]+"|"+stored[1])

	if got, failed := s.copyIntoCPU(strings.NewReader(data)); got != "COPY 60000" {
		t.Fatalf("got %s: %+v", got, failed)
	}
	s.want(`SELECT count(*), count(DISTINCT usage) FROM cpu`, "60000|60000")

	s.do(`DELETE FROM cpu WHERE time > to_timestamp(2000000001)`)
	var out strings.Builder
	if _, err := s.conn.CopyTo(bounded(t), &out, `COPY cpu (usage, host, region) TO STDOUT`); err != nil || out.String() != "1\th1\t\\N\n" {
		t.Errorf("COPY TO gives %q, %v", &out, err)
	}
}

// onRead is an empty reader that calls a function when it is read.
type onRead func()

func (f onRead) Read([]byte) (int, error) { f(); return 0, io.EOF }

func TestCopyContinuesAfterAColumnIsAdded(t *testing.T) {
	n := start(t)
	s, other := n.sql(t), n.sql(t)
	s.do(createCPU)
	addColumn := onRead(func() { other.want(`ALTER TABLE cpu ADD rack text TAG`, "ALTER TABLE") })
	data := io.MultiReader(strings.NewReader(copyLines(1, 60_000)), addColumn, strings.NewReader(copyLines(60_001, 60_010)))
	if got, failed := s.copyIntoCPU(data); got != "COPY 60010" {
		t.Fatalf("got %s: %+v", got, failed)
	}
	s.want(`SELECT count(*), count(rack) FROM cpu`, "60010|0")
}
