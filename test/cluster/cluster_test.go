package cluster

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/testkit/length"
)

// A cluster of separate processes keeps serving its data when any process is restarted.
func TestClusterServes(t *testing.T) {
	t.Parallel()
	c := Start(t, Config{Members: 3, Gateways: 2})
	p := c.Pool(4)
	defer p.Close()
	ctx := context.Background()
	exec := func(sql string, args ...any) {
		t.Helper()
		if _, err := p.Exec(ctx, sql, args...); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	exec(`CREATE TABLE t (id int PRIMARY KEY, v text)`)
	for i := range 100 {
		exec(`INSERT INTO t VALUES ($1, 'v')`, i)
	}
	for _, role := range []string{Storage, Gateway, Membership} {
		for _, q := range c.Of(role) {
			q.Stop()
			q.Start()
			var n int
			if err := p.QueryRow(ctx, `SELECT count(*) FROM t`).Scan(&n); err != nil || n != 100 {
				t.Fatalf("after a restart of %s: %d rows, %v", q.Name, n, err)
			}
		}
	}
}

// A schema change or a new user is immediately visible through every gateway and frontend.
func TestChangesAreSeenEverywhere(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Members: 3, Storage: 1, Gateways: 2, Frontends: 2})
	var conns []*pgx.Conn
	for i := range 8 {
		conns = append(conns, c.connect("nodedb", Password, i))
	}
	for i := range 16 {
		for j, sql := range []string{
			"CREATE TABLE t%d (a int PRIMARY KEY)", "INSERT INTO t%d VALUES (1)", "ALTER TABLE t%d ADD b int", "UPDATE t%d SET b = 1",
			"CREATE USER u%d PASSWORD 'x'",
		} {
			if _, err := conns[(i+3*j)%len(conns)].Exec(t.Context(), fmt.Sprintf(sql, i)); err != nil {
				t.Errorf(sql+": %v", i, err)
			}
		}
		c.connect(fmt.Sprint("u", i), "x", i)
	}
}

// connect returns a connection to one of the frontends.
func (c *Cluster) connect(user, password string, i int) *pgx.Conn {
	c.t.Helper()
	fs := c.Of(Frontend)
	conn, err := pgx.Connect(c.t.Context(), fmt.Sprintf("postgres://%s:%s@%s/nodedb?sslmode=disable", user, password, fs[i%len(fs)].SQL()))
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}
