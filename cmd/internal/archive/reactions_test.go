package archive

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"nodedb.internal/services/testkit/length"
)

// Alerts, webhooks and asynchronous triggers are restored paused, and work again once they are resumed.
func TestRestoredReactionsArePaused(t *testing.T) {
	length.Long(t)
	receiver := httptest.NewServer(http.NotFoundHandler()) // Neither database may connect to it.
	defer receiver.Close()
	d := start(t)
	d.exec(
		`CREATE TABLE t (id int)`, `CREATE TABLE log (id int)`, `INSERT INTO t VALUES (1)`,
		`CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO log VALUES (NEW.id); RETURN NULL; END'`,
		`CREATE TRIGGER note AFTER INSERT ON t FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION note()`,
		`CREATE ALERT big ON t WHEN max(id) > 1 EVERY '100 ms' THEN WEBHOOK '`+receiver.URL+`' WITH (secret = 'key')`,
	)
	store := directory(t.TempDir())
	m, _, err := d.save(t.Context(), store, 4<<10, quiet)
	if err != nil {
		t.Fatal(err)
	}
	to := start(t)
	if err := to.restore(store, m.Name()); err != nil {
		t.Fatal(err)
	}
	await := func(sql string) {
		t.Helper()
		for begin := time.Now(); to.rows("SELECT 1 WHERE "+sql) == ""; time.Sleep(10 * time.Millisecond) {
			if time.Since(begin) > time.Minute {
				t.Fatalf("%s did not become true. The tasks are:\n%s", sql, to.rows("SELECT kind, name, state, error FROM nodedb_tasks"))
			}
		}
	}
	await(`3 = (SELECT count(*) FROM nodedb_tasks WHERE state = 'paused' AND kind IN ('alert', 'webhook', 'trigger'))`)
	await(`(SELECT signed FROM nodedb_webhooks) AND (SELECT topic = 'big_events' FROM nodedb_alerts)`)
	to.exec(`INSERT INTO t VALUES (2)`, `ALTER TABLE t ENABLE TRIGGER note`, `ALTER ALERT big RESUME`)
	await(`(SELECT array_agg(id) = '{2}' FROM log) AND (SELECT firing = 1 FROM nodedb_alerts)`)
	await(`(SELECT count(*) = 1 FROM TOPIC big_events)`)
	to.exec(`DROP ALERT big`)
	await(`to_regclass('big_events') IS NULL AND NOT EXISTS (TABLE nodedb_webhooks)`)
}
