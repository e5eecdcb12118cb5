package events

import (
	"context"
	"strings"
	"testing"

	"nodedb.internal/services/testkit/length"
)

func TestAlerts(t *testing.T) {
	length.Long(t)
	dsn := open(t)
	for name, test := range map[string]func(*testing.T, *client){
		"life_cycle": alertLifeCycle, "windows": alertWindows, "errors": alertErrors, "many_groups": alertManyGroups,
		"privileges": alertPrivileges, "dependencies": alertDependencies, "invalid": alertInvalidDefinitions,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, connectToSchema(t, dsn))
		})
	}
}

const (
	ownAlerts      = "FROM nodedb_alerts WHERE schema = current_schema()"
	ownAlertStates = "SELECT labels->>'host', state, value FROM nodedb_alert_states WHERE schema = current_schema()"
	alertMessages  = "SELECT m->'labels'->>'host', m->>'state' FROM (SELECT position, payload::jsonb AS m FROM TOPIC hot_events) e ORDER BY position"
)

func alertLifeCycle(t *testing.T, c *client) {
	listener := connect(t, c.dsn)
	listener.do("LISTEN alert_ops")
	c.do("CREATE TIMESERIES cpu (time timestamptz DEFAULT now() - interval '1 s', host text TAG, usage float8)")
	c.do("CREATE ALERT hot ON cpu WHEN avg(usage) > 90 OVER '5 minutes' GROUP BY host FOR '1 hour' EVERY '100 ms' THEN NOTIFY alert_ops")
	c.want("SELECT name, source, condition, topic, state "+ownAlerts, "hot cpu WHEN avg(usage) > 90 OVER '5 minutes' GROUP BY host hot_events inactive")
	c.do("INSERT INTO cpu (host, usage) VALUES ('a', 95), ('b', 99), ('c', 10)")
	c.await(ownAlertStates, "a pending 95 b pending 99")
	c.do("INSERT INTO cpu (host, usage) VALUES ('b', 1)")
	c.await(ownAlertStates, "a pending 95")
	c.want(alertMessages, "")

	c.do("ALTER ALERT hot FOR '1 ms'")
	c.await(ownAlertStates, "a firing 95")
	c.want("SELECT state, firing, pending "+ownAlerts, "firing 1 0")
	if shown := c.ask("SHOW ALERT life_cycle.hot"); !strings.Contains(shown, `{"host": "a"} firing`) {
		t.Errorf("SHOW ALERT returns %q", shown)
	}
	c.do("DELETE FROM cpu WHERE host = 'a'")
	c.await(ownAlertStates, "a resolved 95")
	c.want(alertMessages, "a firing a resolved")

	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for i, row := range c.rows("SELECT payload FROM TOPIC hot_events") {
		if len(listener.notifications) <= i {
			listener.WaitForNotification(ctx)
		}
		if len(listener.notifications) <= i || listener.notifications[i] != "alert_ops:"+row[0] {
			t.Fatalf("the notifications are %q, want %s at position %d", listener.notifications, row[0], i)
		}
	}
}

func alertWindows(t *testing.T, c *client) {
	c.do(`CREATE TABLE t (host text, at timestamptz, n int);
		INSERT INTO t VALUES ('old', now() - interval '2 h', 9), ('new', now() - interval '1 min', 9), ('future', now() + interval '1 h', 9),
			('filtered', now() - interval '1 min', 9), (NULL, now() - interval '1 min', 7)`)
	c.do("CREATE ALERT hot ON t WHERE host IS DISTINCT FROM 'filtered' WHEN 5 < sum(n) OVER INTERVAL '1 hour' GROUP BY upper(host) AS host")
	c.await(ownAlertStates, "firing 7 NEW firing 9")
	c.do("CREATE ALERT silent ON t WHERE host = 'old' WHEN count(*) = 0 AND true OVER '1 hour' USING at")
	c.await("SELECT labels, state, value FROM nodedb_alert_states WHERE alert = 'silent'", "{} firing")
}

// A failing query keeps the states and is reported, and the alert continues once the cause is gone.
func alertErrors(t *testing.T, c *client) {
	c.do("CREATE TABLE t (host text, n int); INSERT INTO t VALUES ('a', 1)")
	c.do("CREATE ALERT hot ON t WHEN max(10 / n) > 5 GROUP BY host EVERY '100 ms'")
	c.await(ownAlertStates, "a firing 10")
	c.do("UPDATE t SET n = 0")
	c.await("SELECT state, firing, last_error "+ownAlerts, "failing 1 division by zero")
	c.do("UPDATE t SET n = 10")
	c.await("SELECT state, firing, last_error "+ownAlerts, "inactive 0")
	c.want(alertMessages, "a firing a resolved")
}

func alertManyGroups(t *testing.T, c *client) {
	c.do("CREATE VIEW v AS SELECT generate_series(1, 10001) AS host")
	c.do("CREATE ALERT hot ON v WHEN count(*) > 0 GROUP BY host EVERY '1 hour' THEN NOTIFY alert_crowd")
	c.await("SELECT state, last_error "+ownAlerts, "failing the condition of the alert holds for more than 10000 groups")
	c.do("ALTER ALERT hot ON v WHERE host <= 1100 WHEN count(*) > 0 GROUP BY host")
	c.await("SELECT state, firing "+ownAlerts, "firing 1100")
	c.want("SELECT count(*), count(DISTINCT key) FROM TOPIC hot_events", "1100 1100")
}

func alertPrivileges(t *testing.T, c *client) {
	c.do(`CREATE ROLE alert_owner; CREATE ROLE alert_stranger; CREATE TABLE t (host text); INSERT INTO t VALUES ('open'), ('hidden');
		ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (host = 'open')`)
	owner, stranger := c.as("alert_owner"), c.as("alert_stranger")
	owner.do("CREATE ALERT hot ON t WHEN count(*) > 0 GROUP BY host EVERY '100 ms'")
	owner.await("SELECT state, last_error "+ownAlerts, "failing permission denied for table t")
	c.do("GRANT SELECT ON t TO alert_owner")
	owner.await(ownAlertStates, "open firing 1")
	stranger.want("SHOW ALERTS", "")
	stranger.want("SHOW ALERT hot", "")
	for _, sql := range []string{"TABLE hot", "SELECT * FROM TOPIC hot_events", "ALTER ALERT hot PAUSE", "DROP ALERT hot"} {
		stranger.want(sql, "42501")
	}
	c.do("ALTER ALERT hot OWNER TO CURRENT_USER")
	c.await(ownAlertStates, "hidden firing 1 open firing 1")
	owner.want("SELECT * FROM TOPIC hot_events", "42501")
}

func alertDependencies(t *testing.T, c *client) {
	c.do("CREATE TABLE t (host text, n int)")
	c.do("BEGIN; CREATE ALERT hot ON t WHEN max(n) > 5 GROUP BY host; ROLLBACK")
	c.do("CREATE TABLE hot_events (); CREATE ALERT hot ON t WHEN max(n) > 5 GROUP BY host EVERY '100 ms'; COMMENT ON ALERT hot IS 'x'")
	c.do("CREATE ALERT IF NOT EXISTS hot ON t WHEN true")
	c.want("SELECT topic "+ownAlerts, "hot_events1")
	c.want("ALTER TABLE t DROP n", "2BP01")
	c.want("DROP TABLE t", "2BP01")
	c.want("DROP VIEW hot", "42809")
	c.want("INSERT INTO hot VALUES ('a')", "55000")
	c.do("ALTER TABLE t RENAME n TO m")
	c.do("ALTER TABLE t ADD id serial PRIMARY KEY")
	c.do("ALTER ALERT hot RENAME TO warm")
	c.do("INSERT INTO t VALUES ('a', 9)")
	c.await(ownAlertStates, "a firing 9")
	c.want("SELECT payload::jsonb->>'alert' FROM TOPIC hot_events1", "warm")
	c.do("DROP TOPIC hot_events1")
	c.do("TRUNCATE t")
	c.await(ownAlertStates, "a resolved 9")
	c.do("CREATE ALERT other ON t WHEN count(*) > 5")
	c.do("DROP TABLE t CASCADE")
	c.want("SELECT to_regclass('warm'), to_regclass('other_events'), count(*) FROM nodedb_tasks WHERE name LIKE 'dependencies.%'", "0")
}

func alertInvalidDefinitions(t *testing.T, c *client) {
	c.do("CREATE TABLE t (host text, n int); CREATE TEMP TABLE tmp (n int); CREATE ALERT hot ON t WHEN max(n) > 5 GROUP BY host")
	for sql, want := range map[string]string{
		"CREATE ALERT a ON t WHEN n > 5":                         "42803",
		"CREATE ALERT a ON t WHEN max(n)":                        "42804",
		"CREATE ALERT a ON t WHEN max(n) > 5 OVER '1 min'":       "42P17",
		"CREATE ALERT a ON t WHEN max(n) > 5 OVER '-1 min'":      "22023",
		"CREATE ALERT a ON t WHEN max(n) > 5 EVERY '1 ms'":       "22023",
		"CREATE ALERT a ON t WHEN max(n) > 5 FOR '100000 years'": "22023",
		"CREATE ALERT a ON t WHEN max(n) > 5 FOR 'soon'":         "22007",
		"CREATE ALERT a ON t WHEN max(n) > 5 THEN":               "42601",
		"CREATE ALERT a ON tmp WHEN max(n) > 5":                  "0A000",
		"CREATE ALERT a ON missing WHEN true":                    "42P01",
		"CREATE ALERT hot ON t WHEN true":                        "42P07",
		"ALTER ALERT hot ON t WHEN max(n) > 5":                   "42P16",
		"ALTER ALERT hot":                                        "42601",
		"ALTER ALERT t PAUSE":                                    "42809",
		"CREATE OR REPLACE VIEW hot AS SELECT 1":                 "42809",
		"DROP ALERT IF EXISTS missing":                           "",
	} {
		c.want(sql, want)
	}
}
