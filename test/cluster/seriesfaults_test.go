package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
)

// seriesCluster is a cluster with a line protocol listener.
type seriesCluster struct {
	*Cluster
	t    *testing.T
	ctx  context.Context
	pool *pgxpool.Pool
	addr string
}

func startSeriesCluster(t *testing.T, cfg Config) *seriesCluster {
	t.Helper()
	addr := fmt.Sprintf("127.0.0.1:%d", peer.Port(t))
	cfg.Args = map[string][]string{Frontend: {"--ilp-addr", addr}, Storage: {"--log-segment", "1MiB"}}
	c := &seriesCluster{Cluster: Start(t, cfg), t: t, addr: addr}
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitTimeout)
	t.Cleanup(cancel)
	c.ctx, c.pool = ctx, c.Pool(2)
	t.Cleanup(c.pool.Close)
	return c
}

// await polls until check returns no error.
func (c *seriesCluster) await(check func() error) {
	c.t.Helper()
	for err := check(); err != nil; err = check() {
		if !backoff.Sleep(c.ctx, 50*time.Millisecond) {
			c.t.Fatal(err)
		}
	}
}

func (c *seriesCluster) exec(sql string) {
	c.t.Helper()
	execWhenServed(c.ctx, c.t, c.pool, sql)
}

// awaitCount waits until a collection has the given number of rows.
func (c *seriesCluster) awaitCount(collection string, want int) {
	c.t.Helper()
	c.await(func() error {
		var got int
		err := c.pool.QueryRow(c.ctx, "SELECT count(*) FROM "+collection).Scan(&got)
		if err == nil && got != want {
			err = fmt.Errorf("%s has %d rows, want %d", collection, got, want)
		}
		return err
	})
}

// postHosts writes one row for each of 16 hosts, and reports whether they were acknowledged. It fails the
// test for any status that would make a client drop the lines instead of retrying.
func (c *seriesCluster) postHosts(collection string, at time.Time) (acknowledged bool) {
	c.t.Helper()
	var lines strings.Builder
	for host := range 16 {
		fmt.Fprintf(&lines, "%s,host=%d note=%q %d\n", collection, host, strings.Repeat("x", 4000), at.UnixNano())
	}
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPost, "http://"+c.addr+"/write", strings.NewReader(lines.String()))
	if err != nil {
		c.t.Fatal(err)
	}
	req.SetBasicAuth("nodedb", Password)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusNoContent && resp.StatusCode != http.StatusServiceUnavailable {
		c.t.Fatalf("got %s, want 204 or 503: %s", resp.Status, text)
	}
	return resp.StatusCode == http.StatusNoContent
}

// storeHosts repeats postHosts until it is acknowledged.
func (c *seriesCluster) storeHosts(collection string, at time.Time) {
	c.t.Helper()
	c.await(func() error {
		if !c.postHosts(collection, at) {
			return errors.New("writes still get status 503")
		}
		return nil
	})
}

const seriesColumns = " (time timestamptz, host text TAG, note text) WITH (slice = '1 minute')"

func TestIngestionGets503WithoutSpaceOrLeader(t *testing.T) {
	length.Long(t)
	c := startSeriesCluster(t, Config{Storage: 1, Shards: 2, Disk: 128 << 20, Env: []string{"NODEDB_LEADER_TIMEOUT=2s"}})
	storage, now := c.Of(Storage)[0], time.Now()
	for _, name := range []string{"written", "deleted", "expired"} {
		c.exec("CREATE TIMESERIES IF NOT EXISTS " + name + seriesColumns)
		c.storeHosts(name, now.Add(-48*time.Hour))
	}

	storage.FillDisk()
	writes := 1
	for ; c.postHosts("written", now.Add(time.Duration(writes))); writes++ {
	}
	c.exec("DELETE FROM deleted WHERE host <> '0'")
	c.awaitCount("deleted", 1)
	c.exec("CREATE RETENTION POLICY keep ON expired DROP AFTER '1 day'")
	c.awaitCount("expired", 0)
	storage.FreeDisk()
	c.storeHosts("written", now.Add(time.Duration(writes)))

	storage.Kill()
	writes++
	if c.postHosts("written", now.Add(time.Duration(writes))) {
		t.Fatal("a write was acknowledged although no storage process runs")
	}
	storage.Start()
	c.storeHosts("written", now.Add(time.Duration(writes)))
	c.awaitCount("written", 16*(1+writes))
}

var retentionStepsDone = regexp.MustCompile(`(?m)^nodedb_events_steps_total\{kind="retention",outcome="done"\} (\d+)`)

func (c *seriesCluster) countRetentionSteps(gateway *Process) int {
	c.t.Helper()
	n, err := strconv.Atoi(retentionStepsDone.FindStringSubmatch(fetchMetrics(c.t, gateway.Metrics()))[1])
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

// The gateway that enforces a policy is frozen. The other one takes over, and the policy is then
// extended. When the first gateway wakes up, it must not delete by the policy that it knew.
func TestRetentionMovesOnWhenItsGatewayFreezes(t *testing.T) {
	length.Long(t)
	c := startSeriesCluster(t, Config{Storage: 1, Shards: 2, Gateways: 2})
	c.exec("CREATE TIMESERIES IF NOT EXISTS cpu" + seriesColumns)
	c.exec("CREATE RETENTION POLICY keep ON cpu DROP AFTER '1 second'")
	var enforcer *Process
	c.await(func() error {
		for _, enforcer = range c.Of(Gateway) {
			if c.countRetentionSteps(enforcer) >= 3 {
				return nil
			}
		}
		return errors.New("no gateway enforces the policy")
	})
	enforcer.Pause()
	c.exec("ALTER RETENTION POLICY keep ON cpu DROP AFTER '1 day'")
	c.storeHosts("cpu", time.Now().Add(-time.Hour))
	c.storeHosts("cpu", time.Now().Add(-5*time.Hour))
	c.exec("ALTER RETENTION POLICY keep ON cpu DROP AFTER '3 hours'")
	c.awaitCount("cpu", 16)

	enforcer.Resume()
	before, changes := c.countRetentionSteps(enforcer), 0
	c.await(func() error {
		if c.countRetentionSteps(enforcer) >= before+2 {
			return nil
		}
		changes++ // A change of the policy makes its task due at once.
		c.exec(fmt.Sprintf("ALTER RETENTION POLICY keep ON cpu DROP AFTER '3 hours %d seconds'", changes))
		return errors.New("the gateway has not resumed its task")
	})
	c.awaitCount("cpu", 16)
}
