package cluster

import (
	"context"
	"net/url"
	"os"
	"testing"
	"time"

	"nodedb.internal/embedded"
)

// Database is a database that a test runs statements on.
type Database struct {
	dsn      string
	embedded *embedded.DB // nil if the database is a cluster
}

// The values of NODEDB_TEST_CLUSTER, which selects how test databases are run. If it is not set,
// Open uses an embedded database and Start uses processes.
const (
	processes  = "processes"
	containers = "containers"
	nodes      = "nodes" // every process runs all services
)

// clusterMode returns the value of NODEDB_TEST_CLUSTER.
func clusterMode(t testing.TB) string {
	t.Helper()
	m := os.Getenv("NODEDB_TEST_CLUSTER")
	if m != "" && m != processes && m != containers && m != nodes {
		t.Fatalf("NODEDB_TEST_CLUSTER is %q: want %s, %s, %s, or nothing", m, processes, containers, nodes)
	}
	return m
}

// Open starts a database that stops when the test ends. By default it is embedded in this process
// and configured by cfg. If NODEDB_TEST_CLUSTER is set, it is a cluster with three replicas of all
// data.
func Open(t testing.TB, cfg embedded.Config) *Database {
	t.Helper()
	if clusterMode(t) != "" {
		of := Config{Members: 3, Gateways: 2, Shards: max(cfg.Shards, 4)}
		if clusterMode(t) == nodes {
			of = Config{Nodes: 3, Shards: of.Shards}
		}
		of.Env = []string{"NODEDB_WEBHOOK_ALLOW=" + cfg.WebhookAllow}
		c := Start(t, of)
		return &Database{dsn: c.DSN()}
	}
	if cfg.Dir == "" {
		cfg.Dir = t.TempDir()
	}
	cfg.StartTimeout = time.Minute
	db, err := embedded.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := db.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
	return &Database{dsn: db.DSN(), embedded: db}
}

// DSN is the URL with which PostgreSQL drivers connect.
func (d *Database) DSN() string { return d.dsn }

func (d *Database) url() *url.URL {
	u, err := url.Parse(d.dsn)
	if err != nil {
		panic(err) // this package built the URL
	}
	return u
}

// SQLAddr is the address for PostgreSQL clients.
func (d *Database) SQLAddr() string { return d.url().Host }

// User returns the name of the initial user.
func (d *Database) User() string { return embedded.User }

// Password returns the password of the initial user.
func (d *Database) Password() string {
	p, _ := d.url().User.Password()
	return p
}

// Embedded returns the embedded database, or nil if the database is a cluster.
func (d *Database) Embedded() *embedded.DB { return d.embedded }
