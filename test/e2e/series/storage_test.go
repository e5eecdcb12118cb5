package series

import (
	"strings"
	"testing"
)

func TestTheSeriesLimitNamesTheTag(t *testing.T) {
	s := start(t).sql(t)
	s.do(`CREATE TIMESERIES requests (time timestamptz, region text TAG, request text TAG, took float8) WITH (max_series = 3000)`,
		`INSERT INTO requests SELECT now(), 'eu', i::text, i FROM generate_series(1, 3000) i`)
	_, failed := s.ask(`INSERT INTO requests SELECT now(), 'eu', i::text, i FROM generate_series(3001, 4000) i`)
	if failed == nil || failed.Code != "54000" || !strings.Contains(failed.Message, `tag "request"`) {
		t.Errorf("got %v, want an error that names the tag", failed)
	}
	s.want(`SELECT count(*) FROM requests`, "3000")
	s.want(`INSERT INTO requests VALUES (now() + interval '1 day', 'eu', '1', 1)`, "INSERT 0 1")
}

// The gateway acknowledges a commit before all shards have resolved it.
func TestStatementsFollowACommitOnSeveralShards(t *testing.T) {
	s := start(t).sql(t)
	s.do(`CREATE TIMESERIES cpu (time timestamptz, host text TAG, usage int8)`)
	for range 20 {
		s.do(`BEGIN`, `INSERT INTO cpu SELECT '2024-01-01', i::text, 1 FROM generate_series(1, 20) i`, `COMMIT`,
			`INSERT INTO cpu VALUES ('2024-01-01', '1', 100)`)
		s.want(`SELECT count(*), sum(usage) FROM cpu`, "20|119")
		s.do(`BEGIN`, `DELETE FROM cpu WHERE host <> '2'`, `INSERT INTO cpu VALUES ('2024-01-01', '3', 5)`, `COMMIT`)
		s.want(`DELETE FROM cpu`, "DELETE 2")
	}
}

func TestSizeStatisticsAndDrop(t *testing.T) {
	s := start(t).sql(t)
	create := `CREATE TIMESERIES cpu (time timestamptz, host text TAG, usage float8)`
	s.do(create, `INSERT INTO cpu SELECT now(), i::text, i FROM generate_series(1, 500) i`, `ANALYZE cpu`)
	s.want(`SELECT pg_relation_size('cpu') > 0`, "t")
	s.do(`DROP TIMESERIES cpu`, create, `INSERT INTO cpu VALUES (now(), '1', 1)`)
	s.want(`SELECT count(*) FROM cpu`, "1")
}
