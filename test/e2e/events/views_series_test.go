package events

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestContinuousAggregates(t *testing.T) {
	dsn := open(t)
	for name, test := range map[string]func(*client){
		"follow writes and deletes":          aggregatesFollowWrites,
		"include rows that race a refresh":   aggregatesIncludeRacingRows,
		"include rows that race a rebuild":   aggregatesIncludeRowsThatRaceARebuild,
		"handle days that overlap":           aggregatesHandleOverlappingDays,
		"keep the buckets that have expired": aggregatesKeepExpiredBuckets,
	} {
		t.Run(name, func(t *testing.T) { test(connectToSchema(t, dsn)) })
	}
}

const aggregatedSeries = "CREATE TIMESERIES cpu (time timestamptz, host text TAG, load int) WITH (slice = '1 hour')"

func aggregatesFollowWrites(c *client) {
	c.do(aggregatedSeries + "; INSERT INTO cpu VALUES ('2024-10-26 10:00Z', 'a', 1)")
	queries := []string{
		"SELECT time_bucket('1 hour', time), host, sum(load), last(load, time) FROM cpu WHERE load > 0 GROUP BY 1, 2 HAVING count(*) < 3",
		"SELECT max(load), time_bucket('1 day', time, 'Europe/Berlin') FROM cpu GROUP BY 2",
		"SELECT time_bucket('1 month', time), count(*) FROM cpu GROUP BY 1",
	}
	for i, query := range queries {
		c.createStreamingView(fmt.Sprint("v", i), query)
	}
	for _, script := range []string{
		"INSERT INTO cpu SELECT timestamptz '2024-10-26Z' + i * interval '37 minutes', 'h' || i % 5, i FROM generate_series(1, 300) i",
		"INSERT INTO cpu VALUES ('2024-10-26 10:00Z', 'a', 9)",
		"INSERT INTO cpu VALUES ('2024-10-27 22:59:59.999999Z', 'a', 500), ('1969-12-31 23:59:59Z', 'a', 1), ('2250-01-01Z', 'b', 1)",
		"BEGIN; INSERT INTO cpu VALUES ('2024-10-27 23:00Z', 'a', 600); SAVEPOINT s; DELETE FROM cpu; ROLLBACK TO s; COMMIT",
		"DELETE FROM cpu WHERE time >= '2024-10-28 03:30Z' AND time < '2024-11-01 00:30Z'",
		"DELETE FROM cpu WHERE host = 'h1'",
		"TRUNCATE cpu",
		"INSERT INTO cpu VALUES ('2024-01-01Z', 'a', 1)",
	} {
		if strings.HasPrefix(script, "TRUNCATE") {
			c.want("SELECT DISTINCT rebuilds FROM nodedb_streaming_views WHERE schema_name = current_schema", "1")
		}
		c.do(script)
		for i, query := range queries {
			if err := c.compareView(fmt.Sprint("v", i), query); err != nil {
				c.t.Errorf("after %s: %v", script, err)
			}
		}
	}
	c.do("INSERT INTO cpu VALUES ('2024-01-02Z', 'a', 1)")
	c.await("SELECT count FROM v2", "2")
}

// At 02:31 UTC on that day, the clocks in Newfoundland went from 00:01 back to 23:01 of the previous month.
func aggregatesHandleOverlappingDays(c *client) {
	c.do(aggregatedSeries)
	for i, width := range []string{"1 day", "1 month"} {
		after := c.createStreamingView(fmt.Sprint("v", i), "SELECT time_bucket('"+width+"', time, 'America/St_Johns'), count(*) FROM cpu GROUP BY 1")
		for _, at := range []string{"11-01 02:30:30", "11-01 03:00", "11-01 12:00", "10-31 12:00", "11-20 00:00", "10-02 00:00"} {
			after(fmt.Sprintf("INSERT INTO cpu VALUES ('2009-%sZ', '%s', 1)", at, width))
		}
	}
}

// A commit can have a timestamp below that of a rebuild, and still be invisible when the rebuild begins.
func aggregatesIncludeRowsThatRaceARebuild(c *client) {
	c.do(aggregatedSeries)
	const query = "SELECT time_bucket('1 hour', time), count(*) FROM cpu GROUP BY 1"
	c.createStreamingView("v", query)
	writers := []*client{c.as("none"), c.as("none"), c.as("none"), c.as("none")}
	var hour atomic.Int32
	for round := range 8 {
		var rebuilt atomic.Bool
		var writing sync.WaitGroup
		for _, w := range writers {
			writing.Go(func() {
				for n := 0; n < 8 && !rebuilt.Load(); n++ { // Each row has its own bucket, so no later write repairs it.
					w.want(fmt.Sprintf("INSERT INTO cpu VALUES (timestamptz '2024-01-01Z' + interval '%d hours', 'h%[1]d', 1)", hour.Add(2)), "")
				}
			})
		}
		c.want("REFRESH MATERIALIZED VIEW v REBUILD", "")
		rebuilt.Store(true)
		writing.Wait()
		if err := c.compareView("v", query); err != nil {
			c.t.Fatalf("round %d: %v", round, err)
		}
	}
}

func aggregatesIncludeRacingRows(c *client) {
	c.do(aggregatedSeries)
	const query = "SELECT time_bucket('1 hour', time), sum(load) FROM cpu GROUP BY 1"
	after := c.createStreamingView("v", query)
	late, writer := c.as("none"), c.as("none")
	late.do("BEGIN; INSERT INTO cpu SELECT '2020-01-01Z', 'h' || i, i FROM generate_series(1, 20) i")
	var script strings.Builder
	for i := range 100 { // Each row has its own bucket, so no later write repairs it.
		fmt.Fprintf(&script, "BEGIN; INSERT INTO cpu VALUES (timestamptz '2024-01-01Z' - interval '%d hours', 'h%[1]d', 1); COMMIT; ", i)
	}
	wait := writer.start(script.String())
	for range 10 {
		c.do("REFRESH MATERIALIZED VIEW v")
	}
	if got := wait(); got != "" {
		c.t.Fatal(got)
	}
	after("SELECT")
	late.do("COMMIT")
	after("SELECT")
	c.want("SELECT sum(sum) FROM v", "310")
}

func aggregatesKeepExpiredBuckets(c *client) {
	// The buckets begin 12 hours from now, give or take whole days, so each cut falls in the middle of one.
	origin := c.ask("SELECT date_trunc('hour', now()) + interval '12 hours'")
	c.do(aggregatedSeries)
	c.createStreamingView("v", fmt.Sprintf("SELECT time_bucket('1 day', time, timestamptz '%s') AS day, count(*) FROM cpu GROUP BY 1", origin))
	insert := func(hosts string, from, to int) string {
		return fmt.Sprintf("INSERT INTO cpu SELECT timestamptz '%s' - i * interval '1 hour', '%s' || i %% 7, 1 FROM generate_series(%d, %d) i; ", origin, hosts, from, to)
	}
	const counts = "SELECT count FROM v ORDER BY day"
	refreshed := func(how, want string) {
		c.t.Helper()
		c.do("REFRESH MATERIALIZED VIEW v " + how)
		c.want(counts, want)
	}

	// The aggregate has not seen these rows when the policy begins.
	c.do(insert("a", 1, 96) + "CREATE RETENTION POLICY keep ON cpu DROP AFTER '1 day'")
	c.await("SELECT count(*) FROM cpu", "48") // The bucket that contains the cut keeps its rows.
	refreshed("", "24 24 24 24")
	c.want(viewStatus("v", fmt.Sprintf("timestamptz '%s' - frozen_before", origin)), "2 days")

	c.do(insert("b", 25, 26))
	refreshed("", "24 24 26 24")
	c.do("DROP RETENTION POLICY keep ON cpu")
	c.do(insert("late", 49, 50) + insert("late", 48, 48))
	refreshed("", "24 24 27 24")
	refreshed("REBUILD", "24 24 27 24")
	c.do("DELETE FROM cpu")
	refreshed("", "24 24")
	c.do("TRUNCATE cpu")
	refreshed("", "24 24")
}
