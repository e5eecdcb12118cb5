package series

import (
	"strings"
	"testing"
)

func TestTimeBucketWithZoneOrOffset(t *testing.T) {
	s := start(t).sql(t)
	for call, want := range map[string]string{
		"time_bucket('1 day', timestamptz '2024-03-31 12:00Z', 'Europe/Berlin')":                                      "2024-03-30 23:00:00+00",
		"time_bucket('1 day', timestamptz '2024-03-31 22:30Z', 'Europe/Berlin')":                                      "2024-03-31 22:00:00+00",
		"time_bucket('1 month', timestamptz '2024-03-01 02:00Z', 'America/New_York')":                                 "2024-02-01 05:00:00+00",
		"time_bucket('1 day', timestamptz '2024-01-02 03:00Z', 'Europe/Berlin', \"offset\" => '6 hours')":             "2024-01-01 05:00:00+00",
		"time_bucket('1 week', timestamptz '2024-01-10Z', timezone => 'Asia/Tokyo', origin => '2023-12-31 00:00+09')": "2024-01-06 15:00:00+00",
		"time_bucket('1 day', timestamptz '2024-01-02Z', NULL::text)":                                                 "",
		"time_bucket('1 day', timestamptz 'infinity', 'UTC')":                                                         "infinity",
		"time_bucket('1 day', timestamptz '2024-01-02Z', 'Nowhere/Land')":                                             "22023",
		"time_bucket('1 hour', timestamptz '2024-01-02 03:10Z', interval '15 minutes')":                               "2024-01-02 02:15:00+00",
		"time_bucket('1 hour', timestamp '2024-01-02 03:10', '-15 minutes')":                                          "2024-01-02 02:45:00",
		"time_bucket('1 week', date '2024-01-07', interval '-1 day')":                                                 "2024-01-07",
		// An untyped time is the origin, not a time zone.
		"time_bucket('1 hour', timestamptz '2024-01-02 03:10Z', '2000-01-01 00:20')": "2024-01-02 02:20:00+00",
		"time_bucket('1 hour', timestamp '2024-01-02 03:10', '2000-01-01 00:20')":    "2024-01-02 02:20:00",
		"time_bucket(10, 23, 5), time_bucket(10, 25, 5), time_bucket(10, -1, -3)":    "15|25|-3",
		"time_bucket(10, -2147483640, 5)":                                            "-2147483645",
		"time_bucket(10, -2147483640, 1)":                                            "22003",
	} {
		s.want("SELECT "+call, want)
	}
}

func TestHistogram(t *testing.T) {
	s := start(t).sql(t)
	s.do("CREATE TABLE t (id int PRIMARY KEY, v float8)", "INSERT INTO t SELECT n, n - 3 FROM generate_series(1, 110) n",
		"INSERT INTO t VALUES (0, NULL), (-1, 'NaN')")
	s.want("SELECT histogram(v, 0, 100, 4) FROM t", "{2,25,25,25,25,9}")
	s.want("SELECT histogram(v, 0, 100, 4) IS NULL FROM t WHERE id = 0", "t")
	for _, args := range []string{"0, 100, 0", "0, 100, 100001", "5, 5, 1", "0, 'Infinity', 1", "NULL, 1, 1", "0, 100, id + 2"} {
		s.want("SELECT histogram(v, "+args+") FROM t", "22023")
	}
	s.want("SELECT count(h) FROM (SELECT histogram(n, 0, 1, 100000) h FROM generate_series(1, 100000) n GROUP BY n) g", "53200")
}

func TestRateAddsUpSeriesAndDetectsResets(t *testing.T) {
	s := start(t).sql(t)
	// Each host counts up by 60 per minute over three slices, and restarts from zero after ten minutes.
	s.do("CREATE TIMESERIES net (time timestamptz, host text TAG, sent float8, packets int8) WITH (slice = '10 minutes')",
		`INSERT INTO net SELECT timestamptz '2024-01-01Z' + m * interval '1 minute', 'h' || h, v, v
			FROM generate_series(1, 12) h, generate_series(29, 0, -1) m, LATERAL (SELECT CASE WHEN m <= 10 THEN 1000 * h + 60 * m ELSE 60 * (m - 10) END) c (v)`,
		"INSERT INTO net VALUES ('2024-01-01Z', 'once', 5, 5)")
	s.want("SELECT rate(sent, time), rate(packets, time), count(*) FROM net", "12|12|361")
	s.want("SELECT host, rate(sent, time) FROM net WHERE host IN ('h1', 'once') GROUP BY 1 ORDER BY 1", "h1|1; once|")
	s.want("SELECT rate(8 * sent, time) FROM net GROUP BY time_bucket('15 minutes', time)", "96; 96")
	s.do("CREATE TABLE plain AS TABLE net")
	s.want("SELECT rate(sent, time) FROM plain", "0A000")
	s.want("SELECT rate(sent, time) OVER () FROM net", "0A000")
	s.want("SELECT rate(sent, time) FROM (TABLE net LIMIT 100) n", "0A000")
	s.want("SELECT rate(n.sent, n.time) FROM net n JOIN plain p ON p.packets = n.packets", "0A000")
}

func TestGapfill(t *testing.T) {
	s := start(t).sql(t)
	s.do("CREATE TABLE m (t int, host text, v int)", "INSERT INTO m VALUES (10, 'a', 1), (15, 'a', 1), (40, 'a', 9), (20, 'b', NULL), (0, 'b', 5), (70, 'b', 7)")
	const a = " FROM m WHERE host = 'a' AND t >= 0 AND t < 60 GROUP BY 1 ORDER BY 1"
	const b = " FROM m WHERE host = 'b' GROUP BY 1 ORDER BY 1"
	for query, want := range map[string]string{
		"SELECT time_bucket_gapfill(10, t), count(*), locf(sum(v)), interpolate(sum(v))" + a:                  "0|||; 10|2|2|2; 20||2|4; 30||2|7; 40|1|9|9; 50||9|",
		"SELECT time_bucket_gapfill(10, t), coalesce(max(v), 0), 2 * locf(max(v), (SELECT 4))" + a:            "0|0|8; 10|1|2; 20|0|2; 30|0|2; 40|9|18; 50|0|18",
		"SELECT time_bucket_gapfill(10, t), interpolate(max(v), (-10, 5), next => (60, 1))" + a:               "0|3; 10|1; 20|4; 30|6; 40|9; 50|5",
		"SELECT time_bucket_gapfill(20, t), interpolate(max(v)::float8)" + a:                                  "0|1; 20|5; 40|9",
		"SELECT time_bucket_gapfill(20, t), sum(locf(max(v))) OVER (ORDER BY time_bucket_gapfill(20, t))" + a: "0|1; 20|2; 40|11",
		// Rows outside the range are kept.
		"SELECT time_bucket_gapfill(10, t, 0, 40), locf(max(v)), locf(max(v), treat_null_as_missing => true)" + b: "0|5|5; 10|5|5; 20||5; 30||5; 70|7|7",

		"SELECT host, time_bucket_gapfill(20, t), locf(max(v)) FROM m WHERE t BETWEEN 0 AND 40 GROUP BY 1, 2 ORDER BY 1, 2":                                                               "a|0|1; a|20|1; a|40|9; b|0|5; b|20|; b|40|",
		"SELECT host, locf(max(v), (SELECT min(v) FROM m o WHERE o.host = m.host)) FROM m WHERE t > 49 AND t < 60 OR t = 70 GROUP BY host, time_bucket_gapfill(10, t, 60, 80) ORDER BY 2": "b|5; b|7",
		"SELECT time_bucket_gapfill(10, t), max(v) FROM m WHERE t > 99 AND t > 0 AND (SELECT 120) >= t GROUP BY 1 ORDER BY 1":                                                             "100|; 110|; 120|",
		"SELECT time_bucket_gapfill(10, t), host FROM m WHERE t >= 100 AND t < 120 GROUP BY 1, 2":                                                                                         "",
		"SELECT time_bucket_gapfill(20, t, 0, 60), count(*) FROM m GROUP BY 1 HAVING count(*) > 1 ORDER BY 1":                                                                             "0|3; 20|; 40|",
		"SELECT count(*) FROM (SELECT time_bucket_gapfill(10, t, 0, 100) FROM m GROUP BY 1) g":                                                                                            "10",
		"SELECT count(*) FROM (SELECT time_bucket_gapfill(10, t, 0, 100) FROM m GROUP BY 1) g WHERE now() IS NULL":                                                                        "0",
		"SELECT * FROM (SELECT time_bucket_gapfill(10, t, 0, 50) t, host, locf(max(v)) FROM m GROUP BY 1, 2) g WHERE t = 30 AND host = 'a'":                                               "30|a|1",

		"SELECT time_bucket_gapfill(10, t) FROM m WHERE t > 0 GROUP BY 1":               "22023",
		"SELECT time_bucket_gapfill(0, t, 0, 9) FROM m GROUP BY 1":                      "22023",
		"SELECT time_bucket_gapfill(1, t, 0, 1000001) FROM m GROUP BY 1":                "54000",
		"SELECT time_bucket_gapfill(10, t, 0, 9) FROM m":                                "0A000",
		"SELECT time_bucket_gapfill(10, t, 0, v) FROM m GROUP BY 1":                     "0A000",
		"SELECT time_bucket_gapfill(10, t, 0, 9) + 1 FROM m GROUP BY 1":                 "0A000",
		"SELECT time_bucket_gapfill(10, t, 0, 9) FROM m GROUP BY ROLLUP (1)":            "0A000",
		"SELECT time_bucket_gapfill(10, t, 0, 9), locf(v) FROM m GROUP BY 1, 2":         "0A000",
		"SELECT time_bucket_gapfill(10, t), locf(interpolate(max(v)))" + a:              "0A000",
		"SELECT time_bucket_gapfill(10, t), locf(v)" + a:                                "42803",
		"SELECT time_bucket_gapfill(10, t), interpolate(max(v), (0, 'text'::text))" + a: "42804",
		"SELECT locf(max(v)) FROM m GROUP BY t":                                         "0A000",
		"SELECT t FROM m WHERE locf(v) = 1":                                             "0A000",
	} {
		s.want(query, want)
	}
}

func TestGapfillOfTimes(t *testing.T) {
	s := start(t).sql(t)
	s.do("CREATE TABLE m (time timestamptz, v float8)", "INSERT INTO m VALUES ('2024-03-30 12:00Z', 0), ('2024-04-01 12:00Z', 47)")
	for query, want := range map[string]string{
		// The second day has 23 hours.
		"SELECT time_bucket_gapfill('1 day', time, 'Europe/Berlin'), interpolate(max(v)) FROM m WHERE time >= '2024-03-30' AND time < '2024-04-01 20:00'": "2024-03-29 23:00:00+00|0; 2024-03-30 23:00:00+00|24; 2024-03-31 22:00:00+00|47",
		// The local hour from 02:00 does not exist.
		"SELECT time_bucket_gapfill('1 hour', time, 'Europe/Berlin') FROM m WHERE time >= '2024-03-31' AND time < '2024-03-31 03:00'": "2024-03-31 00:00:00+00; 2024-03-31 01:00:00+00; 2024-03-31 02:00:00+00",
		"SELECT time_bucket_gapfill('1 month', time, '2024-02-10', '2024-05-01'), count(*) FROM m":                                    "2024-02-01 00:00:00+00|; 2024-03-01 00:00:00+00|1; 2024-04-01 00:00:00+00|1",
		"SELECT time_bucket_gapfill('1 day', time::date), max(v) FROM m WHERE time::date BETWEEN '2024-03-31' AND '2024-04-01'":       "2024-03-31|; 2024-04-01|47",
		"SELECT time_bucket_gapfill('1 day', time, '-infinity', '2024-01-01') FROM m":                                                 "22023",
	} {
		s.want(query+" GROUP BY 1 ORDER BY 1", want)
	}
	s.do(`CREATE VIEW daily AS SELECT time_bucket_gapfill('1 day', time, '2024-03-30', finish => '2024-04-02') AS day,
		locf(max(v), treat_null_as_missing => true) AS v FROM m GROUP BY day`)
	s.do("CREATE VIEW again AS " + s.do("SELECT pg_get_viewdef('daily')"))
	s.want("SELECT v FROM again ORDER BY day DESC LIMIT 2", "47; 0")
	s.want("SELECT (SELECT count(*) FROM (SELECT time_bucket_gapfill('1 hour', time, o.time, o.time + interval '3 hours') FROM m GROUP BY 1) g) FROM m o", "4; 4")
	s.want("SELECT time_bucket('1 day', now(), 'today') = current_date", "t")
	s.do("PREPARE q AS SELECT count(*) FROM (SELECT time_bucket_gapfill($1::interval, time) FROM m WHERE time >= $2 AND time < $3 GROUP BY 1) g")
	s.want("EXECUTE q('1 hour', '2024-01-01', '2024-01-02')", "24")
	s.want("EXECUTE q('1 day', '2024-01-01', '2024-02-01')", "31")
	s.want("EXECUTE q('1 day', NULL, '2024-02-01')", "22023")
}

func TestGapfillOverASeriesAggregatesOnTheShards(t *testing.T) {
	s := start(t).sql(t)
	s.do("CREATE TIMESERIES cpu (time timestamptz, host text TAG, v float8)",
		"INSERT INTO cpu VALUES ('2024-01-01 00:10Z', 'a', 1), ('2024-01-01 00:20Z', 'b', 3), ('2024-01-01 02:00Z', 'a', 6)")
	const query = `SELECT extract(hour FROM time_bucket_gapfill('1 hour', time)), interpolate(avg(v)) FROM cpu
		WHERE time >= '2024-01-01' AND time < '2024-01-01 04:00' GROUP BY time_bucket_gapfill('1 hour', time) ORDER BY 1`
	s.want(query, "0|2; 1|4; 2|6; 3|")
	if plan := s.do("EXPLAIN " + query); !strings.Contains(plan, "partial") {
		t.Errorf("the shards do not aggregate:\n%s", plan)
	}
}
