package redis

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/embedded"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/redisdiff"
	"nodedb.internal/test/cluster"
)

const (
	user        = embedded.User
	password    = cluster.Password
	waitTimeout = 2 * time.Minute
)

var (
	onRedis   = os.Getenv("NODEDB_TEST_REDIS") == "redis"
	onCluster = os.Getenv("NODEDB_TEST_CLUSTER") != ""
)

// server is a database with a Redis listener.
type server struct {
	addr, dsn string
	metrics   []string // addresses

	// These fields are set only for an in-process database.
	dir     string
	flags   []string
	process *process.Process
}

// start starts a database with four shards that stops when the test ends. It runs in this process
// unless NODEDB_TEST_CLUSTER is set. flags are storage flags.
func start(t *testing.T, flags ...string) *server {
	t.Helper()
	if onRedis {
		return &server{addr: peer.Redis(t, "--hz", "100", "--requirepass", password, "--user", user, "on", ">"+password, "~*", "&*", "+@all")}
	}
	s := &server{addr: fmt.Sprintf("127.0.0.1:%d", peer.Port(t))}
	door := []string{"--resp-addr", s.addr}
	if onCluster {
		c := cluster.Start(t, cluster.Config{Gateways: 2, Args: map[string][]string{cluster.Frontend: door, cluster.Storage: flags}})
		// Wait for the preferred leaders, because a leadership transfer fails an EXEC and disconnects
		// subscribers.
		c.AwaitShards(func(s rpcclient.ShardStatus) bool { return s.Leader == s.Replicas[0] })
		s.dsn = c.DSN()
		for _, p := range c.All() {
			s.metrics = append(s.metrics, p.Metrics())
		}
		return s
	}
	s.dir, s.flags = t.TempDir(), append(door, flags...)
	s.launch(t)
	t.Cleanup(func() { s.stop(t) })
	return s
}

func (s *server) launch(t *testing.T) {
	t.Helper()
	services, set := embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password}), config.NewSet("test")
	for _, service := range services.All {
		if c, ok := service.(interface{ Configure(*config.Set) }); ok {
			c.Configure(set)
		}
	}
	err := set.Flags().Parse(s.flags)
	if err == nil {
		s.process, err = process.Start(process.Options{Name: "nodedb", DataDir: s.dir, Metrics: "127.0.0.1:0"}, services.All...)
	}
	if err == nil {
		err = s.process.Ready(bounded(t))
	}
	if err != nil {
		t.Fatal(err)
	}
	s.dsn = embedded.DSN(services.Frontend.PGAddr().String(), password)
	s.metrics = []string{s.process.MetricsAddr()}
}

func (s *server) stop(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := s.process.Stop(ctx); err != nil {
		t.Error(err)
	}
}

// dial logs in as the first user and selects a keyspace. An empty keyspace means db0.
func (s *server) dial(t *testing.T, keyspace string) *redisdiff.Conn {
	t.Helper()
	c, err := redisdiff.Dial(s.addr, []string{"AUTH", user, password}, []string{"SELECT", cmp.Or(keyspace, "0")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// sql executes statements that must succeed.
func (s *server) sql(t *testing.T, statements string) []*pgconn.Result {
	t.Helper()
	if onRedis {
		t.Skip("Redis has no SQL")
	}
	ctx := bounded(t)
	c, err := pgconn.Connect(ctx, s.dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(ctx)
	results, err := c.Exec(ctx, statements).ReadAll()
	if err != nil {
		t.Fatalf("%s: %v", statements, err)
	}
	return results
}

var lockWaits = regexp.MustCompile(`(?m)^nodedb_shard_lock_waits_total.*`)

// startBlocked calls begin and returns once the number of lock waits has increased.
func (s *server) startBlocked(t *testing.T, begin func()) {
	t.Helper()
	client := http.Client{Timeout: waitTimeout}
	waits := func() (lines []string) {
		for _, addr := range s.metrics {
			r, err := client.Get("http://" + addr + "/metrics")
			if err != nil {
				t.Fatal(err)
			}
			text, _ := io.ReadAll(r.Body)
			r.Body.Close()
			lines = append(lines, lockWaits.FindAllString(string(text), -1)...)
		}
		return lines
	}
	before := waits()
	begin()
	for began, tick := time.Now(), time.Tick(5*time.Millisecond); slices.Equal(waits(), before); <-tick {
		if time.Since(began) > waitTimeout {
			t.Error("nothing waits for a lock")
			return
		}
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}
