package events

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
)

// wantLive waits for the next notifications of a LIVE SELECT. It describes each by its operation, followed
// by its row or its SQLSTATE.
func wantLive(c *client, want ...string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), waitTimeout)
	defer cancel()
	for _, want := range want {
		for len(c.notifications) == 0 {
			if err := c.WaitForNotification(ctx); err != nil {
				c.t.Fatalf("waiting for %s: %v", want, err)
			}
		}
		_, payload, _ := strings.Cut(c.notifications[0], ":")
		c.notifications = c.notifications[1:]
		var event struct {
			Op, SQLState string
			Row          json.RawMessage
		}
		err := json.Unmarshal([]byte(payload), &event)
		if got := strings.TrimSpace(event.Op + " " + string(event.Row) + event.SQLState); err != nil || got != want {
			c.t.Fatalf("got the notification %s, want %s", payload, want)
		}
	}
}

func testLiveSelectRequirements(t *testing.T, c *client) {
	c.do("CREATE ROLE live_viewer; CREATE TABLE t (id int PRIMARY KEY, v int, salary int); CREATE TEMP TABLE temporary (id int); CREATE VIEW v AS TABLE t")
	viewer := c.as("live_viewer")
	for _, grant := range []string{"v", "id"} {
		viewer.want("LIVE SELECT v FROM t", "42501")
		c.do("GRANT SELECT (" + grant + ") ON t TO live_viewer")
	}
	viewer.want("LIVE SELECT v FROM t", "55000")
	for query, want := range map[string]string{
		"SELECT 1": "0A000", "SELECT * FROM t, t u": "0A000", "SELECT * FROM t ORDER BY v": "0A000", "SELECT * FROM t LIMIT 1": "0A000",
		"SELECT count(*) FROM t": "42803", "SELECT now() FROM t": "0A000", "SELECT v FROM t WHERE id IN (SELECT 1)": "0A000",
		"SELECT generate_series(1, v) FROM t": "0A000", "SELECT v, v FROM t": "42701", "SELECT * FROM v": "42809",
		"SELECT * FROM temporary": "0A000", "SELECT * FROM pg_class": "42501", "SELECT * FROM t UNION TABLE t": "0A000",
	} {
		c.want("LIVE "+query, want)
	}
	c.do("LIVE SELECT FROM t") // The owner turns capture on.
	viewer.want("LIVE SELECT v FROM t WHERE salary > 0", "42501")
	viewer.do("LIVE SELECT v FROM t")
	wantLive(viewer, "ready")
	c.do("ALTER TABLE t SET (changes = off)")
	wantLive(viewer, "error 55000")
}

func testLiveSelectEnds(t *testing.T, c *client) {
	c.do("CREATE TABLE t (id int PRIMARY KEY, v int, other int); INSERT INTO t VALUES (1, 1), (2, 20)")
	c.do("CREATE FUNCTION twice(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 2 * $1; END'")
	live := c.as("nodedb")
	live.do("LIVE SELECT twice(x.v) AS n FROM t x WHERE v >= 10")
	wantLive(live, `read {"n": 40}`, "ready")
	for _, sql := range []string{
		"UPDATE t SET other = 1", "UPDATE t SET v = 10 WHERE id = 1", "ALTER TABLE t ADD later text", "UPDATE t SET v = 11 WHERE id = 1",
		"UPDATE t SET v = 0 WHERE id = 2",
	} {
		c.do(sql)
	}
	wantLive(live, `insert {"n": 20}`, `update {"n": 22}`, `delete {"n": 40}`)
	c.do("ALTER TABLE t DROP v, ADD v int")
	wantLive(live, "error 55000")

	for _, ddl := range [][2]string{{"ALTER TABLE t ALTER other TYPE text", "55000"}, {"TRUNCATE t", "55000"}, {"DROP TABLE t", "42P01"}} {
		live.do("LIVE SELECT id FROM t WHERE id < 0")
		wantLive(live, "ready")
		c.do(ddl[0])
		wantLive(live, "error "+ddl[1])
	}
}
