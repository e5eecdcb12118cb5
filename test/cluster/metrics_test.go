package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
	"nodedb.internal/services/testkit/peer"
)

// metrics names the metrics of queues, such as "length of pg_sessions". The value reports
// whether only a cluster has the queue.
type metrics map[string]bool

var (
	queueRow = regexp.MustCompile("(?m)^\\| `([a-z_]+)` \\| ([^|]*) \\|[^|]*\\|[^|]*\\| (yes|no) \\|$")
	sample   = regexp.MustCompile(`(?m)^(nodedb_[a-z_]+)(?:\{([^}]*)\})? `)
)

// documentedMetrics returns the queues that docs/reference/limits.md lists.
func documentedMetrics(t *testing.T) metrics {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "reference", "limits.md"))
	if err != nil {
		t.Fatal(err)
	}
	page = regexp.MustCompile(`(?m)^\|.*PROTOCOL_.*\n`).ReplaceAllFunc(page, func(row []byte) (rows []byte) {
		for _, protocol := range []string{"pg", "native", "http", "resp", "ilp"} {
			rows = append(rows, strings.ReplaceAll(string(row), "PROTOCOL", protocol)...)
		}
		return rows
	})
	all := metrics{}
	_, queues, _ := strings.Cut(string(page), "\n## Queues\n")
	queues, _, _ = strings.Cut(queues, "\n## ")
	for _, row := range queueRow.FindAllStringSubmatch(queues, -1) {
		all["length of "+row[1]] = strings.Contains(row[2], "cluster")
		if row[3] == "yes" {
			all["refused by "+row[1]] = strings.Contains(row[2], "cluster")
		}
	}
	if len(all) < 30 {
		t.Fatalf("docs/reference/limits.md has %d metrics: the test looks in the wrong place", len(all))
	}
	return all
}

// fetchMetrics returns the metrics of a process.
func fetchMetrics(t *testing.T, addr string) string {
	t.Helper()
	resp, err := http.Get("http://" + addr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s\n%s", addr, resp.Status, body)
	}
	return string(body)
}

// scrape adds the queue metrics that a process exports.
func (m metrics) scrape(t *testing.T, addr string) {
	t.Helper()
	for _, line := range sample.FindAllStringSubmatch(fetchMetrics(t, addr), -1) {
		name := line[1]
		if queue, ok := strings.CutPrefix(line[2], `queue="`); ok {
			queue = strings.TrimSuffix(queue, `"`)
			m[map[string]string{"nodedb_queue_length": "length of ", "nodedb_queue_refused_total": "refused by "}[name]+queue] = false
		}
	}
}

// compare reports metrics that are exported but not documented, and vice versa.
func compare(t *testing.T, documented, exported metrics, clustered bool) {
	t.Helper()
	for name := range exported {
		if _, ok := documented[name]; !ok {
			t.Errorf("docs/reference/limits.md does not list %s", name)
		}
	}
	for name, only := range documented {
		if _, ok := exported[name]; !ok && (clustered || !only) {
			t.Errorf("nothing exports %s, which docs/reference/limits.md lists", name)
		}
	}
}

// generateMetrics runs statements so that labeled counters have a sample to export.
func generateMetrics(t *testing.T, dsn string) {
	t.Helper()
	c, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	if _, err := c.Exec(t.Context(), "SELECT 1/0"); err == nil {
		t.Fatal("a division by zero succeeded")
	}
	if _, err := c.Exec(t.Context(), "CREATE TABLE metrics (id int PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
}

// The page lists the queues of a standalone server, and no others.
func TestQueuesAreDocumented(t *testing.T) {
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Metrics: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Stop(t.Context())
	generateMetrics(t, db.DSN())
	exported := metrics{}
	exported.scrape(t, db.MetricsAddr())
	compare(t, documentedMetrics(t), exported, false)
}

// The queue metrics count a client's open statements and half-read results, and return to zero when
// it disconnects.
func TestQueuesEmpty(t *testing.T) {
	db, err := embedded.Start(embedded.Config{Dir: t.TempDir(), Metrics: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Stop(t.Context())
	lengths := func() map[string]string {
		all := map[string]string{}
		for _, m := range regexp.MustCompile(`(?m)^nodedb_queue_length\{queue="([a-z_]+)"\} (.*)$`).FindAllStringSubmatch(fetchMetrics(t, db.MetricsAddr()), -1) {
			all[m[1]] = m[2]
		}
		return all
	}
	c, err := pgx.Connect(t.Context(), db.DSN())
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range []string{
		"CREATE TABLE t (id int PRIMARY KEY, v text)", "INSERT INTO t SELECT g, repeat('x', 1000) FROM generate_series(1, 20000) g",
		"PREPARE p AS SELECT 1", "BEGIN", "UPDATE t SET v = '' WHERE id = 1", "DECLARE c CURSOR FOR SELECT * FROM t", "FETCH 10 FROM c",
	} {
		if _, err := c.Exec(t.Context(), q); err != nil {
			t.Fatalf("%s: %v", q, err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	full := []string{
		"pg_sessions", "pg_statements", "pg_portals", "pg_row_bytes", "gateway_sessions", "gateway_transactions", "gateway_row_bytes",
		"storage_transactions",
	}
	// The cursor's statement reads ahead, so wait until none of the queues in full is empty.
	for some := false; !some; {
		now := lengths()
		some = !slices.ContainsFunc(full, func(q string) bool { return now[q] == "0" || now[q] == "" })
		if ctx.Err() != nil {
			t.Fatalf("got %v, want something in %v", now, full)
		}
	}
	c.Close(t.Context())
	for none := false; !none; {
		now := lengths()
		none = !slices.ContainsFunc(full, func(q string) bool { return now[q] != "0" })
		if ctx.Err() != nil {
			t.Fatalf("got %v, want nothing in %v", now, full)
		}
	}
}

// startWithMetrics starts a cluster with one process of each role, uses it, and returns
// the address of each role's metrics.
func startWithMetrics(t *testing.T) map[string]string {
	t.Helper()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	cfg := Config{Members: 1, Storage: 1, Gateways: 1, Frontends: 1, Args: map[string][]string{}}
	addrs := map[string]string{}
	for _, role := range []string{Membership, Storage, Gateway, Frontend} {
		addrs[role] = fmt.Sprintf("127.0.0.1:%d", peer.Port(t))
		cfg.Args[role] = []string{"--metrics", addrs[role]}
	}
	generateMetrics(t, Start(t, cfg).DSN())
	return addrs
}

// The processes of a cluster together have all documented queues.
func TestQueuesOfAClusterAreDocumented(t *testing.T) {
	t.Parallel()
	exported := metrics{}
	for _, addr := range startWithMetrics(t) {
		exported.scrape(t, addr)
	}
	compare(t, documentedMetrics(t), exported, true)
}
