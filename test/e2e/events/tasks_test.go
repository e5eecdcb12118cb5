package events

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/process"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/storage-svc/storage"
	"nodedb.internal/test/cluster"
)

// taskObjects has one background task of each kind that follows the table tk_orders.
const taskObjects = `
	CREATE TABLE tk_orders (id bigint PRIMARY KEY, at timestamptz DEFAULT now());
	CREATE TABLE tk_audit (id bigint); CREATE TABLE tk_consumed (id bigint);
	CREATE CHANGE STREAM tk_changes ON tk_orders;
	CREATE CONSUMER GROUP tk_group ON tk_changes;
	CREATE FUNCTION tk_audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO tk_audit VALUES (NEW.id); RETURN NULL; END';
	CREATE TRIGGER tk_audit AFTER INSERT ON tk_orders FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION tk_audit();
	CREATE MATERIALIZED VIEW tk_counts STREAMING AS SELECT id % 3 AS class, count(*) FROM tk_orders GROUP BY 1`

// startProcess starts a database whose shutdown report the test can read. Its budgets allow for a busy machine.
func startProcess(t *testing.T, dir string, cfg storage.Config) (*process.Process, string) {
	t.Helper()
	const password = "sesame"
	store := storage.New(cfg)
	s := embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password, Shards: 2})
	s.All[slices.IndexFunc(s.All, func(v process.Service) bool { return v.Name() == store.Name() })] = store
	p, err := process.Start(process.Options{Name: "nodedb", DataDir: dir, Metrics: "127.0.0.1:0", Budget: 10 * time.Second, LeaveBudget: 4 * time.Second}, s.All...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Shutdown()
		if err := p.Wait(); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	if err := p.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	return p, embedded.DSN(s.Frontend.PGAddr().String(), password)
}

// The server stops while clients write and consume, tasks follow the writes, and one schedule is in the
// middle of an endless command. No phase exceeds its budget, and after a restart every task continues
// exactly where it stopped.
func TestShutdownUnderLoadKeepsAllPositions(t *testing.T) {
	length.Long(t)
	t.Parallel()
	dir := t.TempDir()
	p, dsn := startProcess(t, dir, storage.DefaultConfig())
	c := connect(t, dsn)
	c.do(taskObjects)
	c.do(`CREATE TABLE tk_ticks (id int); CREATE SEQUENCE tk_began;
		CREATE SCHEDULE tick CRON '1 second' AS INSERT INTO tk_ticks VALUES (1);
		CREATE SCHEDULE endless CRON '1 second' AS $$INSERT INTO tk_ticks VALUES (2); SELECT nextval('tk_began'); SELECT pg_sleep(3600)$$`)

	var load sync.WaitGroup
	var next, acknowledged atomic.Int64
	for range 3 {
		writer := connect(t, dsn)
		load.Go(func() {
			for writer.ask(fmt.Sprintf("INSERT INTO tk_orders VALUES (%d)", next.Add(1))) == "" {
				acknowledged.Add(1)
				time.Sleep(2 * time.Millisecond) // This limits what the tasks must catch up with.
			}
		})
	}
	// consume copies one batch in the transaction that commits its offsets, and returns its size.
	consume := func(c *client, wait string) (int, error) {
		keys, err := c.query("BEGIN; SELECT key->>'id' FROM CHANGES('tk_changes') CONSUMER GROUP tk_group LIMIT 200" + wait)
		if err != nil {
			return 0, err
		}
		ids := strings.Fields(keys)
		_, err = c.query("INSERT INTO tk_consumed SELECT unnest('{" + strings.Join(ids, ",") + "}'::int8[]); COMMIT OFFSETS ON tk_changes CONSUMER GROUP tk_group; COMMIT")
		return len(ids), err
	}
	consumer := connect(t, dsn)
	load.Go(func() {
		for err := error(nil); err == nil; {
			_, err = consume(consumer, " WAIT '30s'")
		}
	})
	c.await(`SELECT EXISTS (TABLE tk_audit) AND EXISTS (TABLE tk_counts) AND EXISTS (TABLE tk_consumed) AND EXISTS (TABLE tk_ticks)
		AND (SELECT is_called FROM tk_began) AND (SELECT pg_sleep(0.05)) IS NOT NULL`, "t")

	p.Shutdown()
	report := p.Report()
	if err := p.Wait(); err != nil {
		t.Fatal(err)
	}
	load.Wait()
	if len(report.Offenders) > 0 || strings.Contains(report.JSON(), `"errors"`) {
		t.Errorf("the shutdown was not clean: %s", report.JSON())
	}

	_, dsn = startProcess(t, dir, storage.DefaultConfig())
	c = connect(t, dsn)
	c.do("DROP SCHEDULE endless; ALTER SCHEDULE tick PAUSE")
	c.want(fmt.Sprintf("SELECT count(*) BETWEEN %d AND %d FROM tk_orders", acknowledged.Load(), next.Load()), "t")
	c.want(`SELECT bool_and(status = 'succeeded'), count(*) = (SELECT count(*) FROM tk_ticks), max(due_at) - min(due_at) = (count(*) - 1) * interval '1 second'
		FROM nodedb_schedule_runs`, "t t t")
	for n := 1; n > 0; {
		var err error
		if n, err = consume(c, ""); err != nil {
			t.Fatal(err)
		}
	}
	orders := c.ask("SELECT count(*), count(*) FROM tk_orders")
	c.want("SELECT count(*), count(DISTINCT id) FROM tk_consumed", orders)
	c.await("SELECT count(*), count(DISTINCT id) FROM tk_audit", orders)
	c.want("REFRESH MATERIALIZED VIEW tk_counts", "")
	c.want("TABLE tk_counts ORDER BY 1", c.ask("SELECT id % 3, count(*) FROM tk_orders GROUP BY 1 ORDER BY 1"))
	c.want("SELECT count(*) FROM nodedb_tasks WHERE state NOT IN ('active', 'paused')", "0")
}

// readMetric returns the value of a counter of the process that serves its metrics at addr.
func readMetric(t *testing.T, addr, name string) (n int) {
	t.Helper()
	resp, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` (\d+)`).FindSubmatch(text)
	if found == nil {
		t.Fatalf("there is no metric %s", name)
	}
	fmt.Sscan(string(found[1]), &n)
	return n
}

// Once the tasks have caught up, they write nothing to any shard, although a retention policy runs a step
// every second.
func TestIdleTasksWriteNothing(t *testing.T) {
	length.Long(t)
	t.Parallel()
	db := cluster.Open(t, embedded.Config{Metrics: "127.0.0.1:0"})
	if db.Embedded() == nil {
		t.Skip("reads the metrics of a single process")
	}
	metric := func(name string) int { return readMetric(t, db.Embedded().MetricsAddr(), name) }
	awaitSteps := func(n int) {
		const steps = `nodedb_events_steps_total{kind="table_retention",outcome="done"}`
		for goal, begin := metric(steps)+n, time.Now(); metric(steps) < goal; time.Sleep(50 * time.Millisecond) {
			if time.Since(begin) > waitTimeout {
				t.Fatal("the retention policy runs no steps")
			}
		}
	}
	c := connect(t, db.DSN())
	c.do(taskObjects)
	c.do(`CREATE SCHEDULE never CRON '0 0 30 2 *' AS SELECT 1; CREATE TABLE tk_empty (at timestamptz PRIMARY KEY);
		CREATE RETENTION POLICY brief ON tk_empty (at) DROP AFTER '1 second'`)
	c.do("INSERT INTO tk_orders VALUES (1)")
	c.await("SELECT (SELECT count(*) FROM tk_audit), (SELECT count(*) FROM tk_counts)", "1 1")
	// The shards may still be cleaning up after those transactions, so the first windows can have writes.
	var written []int
	for range 5 {
		before := metric("nodedb_shard_entries_total")
		awaitSteps(2)
		if written = append(written, metric("nodedb_shard_entries_total")-before); written[len(written)-1] == 0 {
			return
		}
	}
	t.Errorf("the shards wrote %v log entries in windows in which all tasks were idle", written)
}

func TestRestoreLeavesSchedulesAndRetentionPaused(t *testing.T) {
	length.Long(t)
	t.Parallel()
	bin, err := cluster.Binary()
	if err != nil {
		t.Fatal(err)
	}
	cfg := embedded.Config{Password: "sesame"} // A restore replaces the password.
	from, to, dir := connect(t, cluster.Open(t, cfg).DSN()), connect(t, cluster.Open(t, cfg).DSN()), t.TempDir()
	from.do(`CREATE ROLE planner; CREATE EXTENSION pg_cron; GRANT USAGE ON SCHEMA cron TO planner;
		CREATE TABLE tk_log (at timestamptz PRIMARY KEY); CREATE TABLE tk_ticks (id int);
		CREATE RETENTION POLICY keep ON tk_log (at) DROP AFTER '1 day';
		CREATE SCHEDULE tick CRON '1 second' WITH (time_zone = 'Asia/Tokyo') AS INSERT INTO tk_ticks VALUES (1)`)
	from.as("planner").do("SELECT cron.schedule('@yearly', 'SELECT 1') FROM generate_series(1, 2)")
	from.await("SELECT last_status FROM nodedb_schedules WHERE name = 'tick'", "succeeded")
	for _, args := range [][]string{{"backup", dir, "--url", from.dsn}, {"restore", dir, "--url", to.dsn}} {
		if out, err := exec.Command(bin, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", args[0], err, out)
		}
	}
	const definitions = "SELECT name, owner, schedule, time_zone, command FROM nodedb_schedules ORDER BY 1"
	to.want(definitions, from.ask(definitions))
	to.want("SELECT kind, state, count(*) FROM nodedb_tasks GROUP BY 1, 2 ORDER BY 1", "schedule paused 3 table_retention paused 1")
	to.want("TABLE nodedb_schedule_runs", "")
	to.as("planner").want("SELECT active FROM cron.job", "f f")

	to.do("INSERT INTO tk_log VALUES ('2001-01-01'), (now())")
	to.do("ALTER RETENTION POLICY keep ON tk_log RESUME; ALTER SCHEDULE tick RESUME")
	to.await("SELECT count(*), (SELECT last_status FROM nodedb_schedules WHERE name = 'tick') FROM tk_log", "1 succeeded")
}

// A schedule's run is older than the client's transaction, and still is the one that gives way.
func TestClientWinsADeadlockWithATask(t *testing.T) {
	length.Long(t)
	t.Parallel()
	c := connect(t, open(t))
	c.do(`CREATE TABLE tk_rows (id int PRIMARY KEY, v int); INSERT INTO tk_rows VALUES (1, 0), (2, 0); CREATE SEQUENCE tk_stage;
		CREATE SCHEDULE crossing CRON '1 second' AS DO $$BEGIN
			UPDATE tk_rows SET v = v + 1 WHERE id = 1;
			IF nextval('tk_stage') = 1 THEN
				WHILE (SELECT last_value FROM tk_stage) = 1 LOOP PERFORM pg_sleep(0.01); END LOOP;
			END IF;
			UPDATE tk_rows SET v = v + 1 WHERE id = 2;
		END$$`)
	c.await("SELECT is_called, pg_sleep(0.01) FROM tk_stage", "t")
	c.want("BEGIN; UPDATE tk_rows SET v = v + 10 WHERE id = 2; SELECT setval('tk_stage', 1000); UPDATE tk_rows SET v = v + 10 WHERE id = 1; COMMIT", "")
	c.await("SELECT status FROM nodedb_schedule_runs WHERE run_id = 1", "succeeded")
	c.want("SELECT count(DISTINCT v) FROM tk_rows", "1")
}
