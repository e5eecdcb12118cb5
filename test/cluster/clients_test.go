package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

// connect connects a client to this frontend.
func (p *Process) connect(ctx context.Context) *pgx.Conn {
	p.c.t.Helper()
	conn, err := pgx.Connect(ctx, fmt.Sprintf("postgres://nodedb:%s@%s/nodedb?sslmode=disable", Password, p.SQL()))
	if err != nil {
		p.c.t.Fatal(err)
	}
	p.c.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

// The locks of a frontend's clients are released when the frontend dies.
func TestDeadFrontendKeepsNoLocks(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Frontends: 2})
	ctx := t.Context()
	dead, alive := c.Of(Frontend)[0], c.Of(Frontend)[1]
	holder, waiter := dead.connect(ctx), alive.connect(ctx)
	for _, sql := range []string{"CREATE TABLE t (id int PRIMARY KEY, v int)", "INSERT INTO t VALUES (1, 1)", "BEGIN", "UPDATE t SET v = 2"} {
		if _, err := holder.Exec(ctx, sql); err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
	}
	dead.Kill()
	var v int
	if err := waiter.QueryRow(ctx, "UPDATE t SET v = v + 10 RETURNING v").Scan(&v); err != nil || v != 11 {
		t.Errorf("got %d, %v; want 11", v, err)
	}
}

// A node that is shutting down closes client connections between statements. Until then, statements
// succeed.
func TestStoppingNodeFailsNoStatement(t *testing.T) {
	length.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Nodes: 3})
	ctx := t.Context()
	node := c.ShardLeader()
	var began, ended sync.WaitGroup
	for i := range 8 {
		conn := node.connect(ctx)
		if i == 0 {
			if _, err := conn.Exec(ctx, "CREATE TABLE t (id int PRIMARY KEY, v int)"); err != nil {
				t.Fatal(err)
			}
		}
		began.Add(1)
		ended.Go(func() {
			for n := 0; ; n++ {
				if n == 10 {
					began.Done()
				}
				_, err := conn.Exec(ctx, "INSERT INTO t VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET v = excluded.v", i, n)
				var pg *pgconn.PgError
				switch {
				case err == nil:
					continue
				case errors.As(err, &pg) && pg.Severity != "FATAL":
					t.Errorf("statement %d: %v", n, err)
				case n < 10:
					t.Errorf("the connection ended early: %v", err)
					began.Done()
				}
				return
			}
		})
	}
	began.Wait()
	node.Stop()
	ended.Wait()
}

// A session survives the loss of the gateway that holds its state. That state is discarded: when
// the gateway returns, no statement runs in the old transaction.
func TestSessionsOutliveTheirGateway(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	t.Run("paused", func(t *testing.T) { outlive(t, (*Process).Pause, (*Process).Resume) })
	t.Run("cut off", func(t *testing.T) {
		outlive(t, func(p *Process) { p.c.Isolate(p) }, func(p *Process) { p.c.Heal() })
	})
}

func outlive(t *testing.T, strike, heal func(gateway *Process)) {
	c := Start(t, Config{Gateways: 2})
	ctx := t.Context()
	frontend := c.Of(Frontend)[0]
	observer := frontend.connect(ctx)
	if _, err := observer.Exec(ctx, "CREATE TABLE t (id int PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	left := map[string][]string{} // every combination
	for block, b := range map[string][2][]string{
		"no block":       {},
		"a block":        {{"BEGIN", "INSERT INTO t VALUES (%d)"}},
		"a failed block": {{"BEGIN", "INSERT INTO t VALUES (%d)"}, {"SELECT 1/0"}},
	} {
		for cursor, c := range map[string][]string{
			"": nil, ", a cursor": {"DECLARE c CURSOR WITH HOLD FOR SELECT * FROM t", "FETCH 1 FROM c"},
		} {
			for prepared, p := range map[string][]string{"": nil, ", a prepared statement": {"PREPARE p AS SELECT 1", "EXECUTE p"}} {
				left[block+cursor+prepared] = slices.Concat([]string{"SELECT 1"}, b[0], c, p, b[1])
			}
		}
	}
	type client struct {
		*pgx.Conn
		left string
		next int
	}
	var clients []*client
	for name, sqls := range left {
		for range 4 { // so that some sessions use the gateway that fails
			k := &client{frontend.connect(ctx), name, 1000 * (1 + len(clients))}
			for _, sql := range sqls {
				if strings.Contains(sql, "%d") {
					sql = fmt.Sprintf(sql, k.next)
				}
				if _, err := k.Exec(ctx, sql); (err != nil) != (sql == "SELECT 1/0") {
					t.Fatalf("%s: %s: %v", name, sql, err)
				}
			}
			clients = append(clients, k)
		}
	}
	gateway := c.Of(Gateway)[0]
	strike(gateway)
	for _, k := range clients {
		_, err := k.Exec(ctx, "SELECT * FROM t WHERE id = 0")
		t.Logf("%s: %v", k.left, err)
		if _, err := k.Exec(ctx, "ROLLBACK"); err != nil {
			t.Errorf("%s: ROLLBACK: %v", k.left, err)
		}
	}
	heal(gateway)
	for end := time.Now().Add(3 * time.Second); time.Now().Before(end); { // long enough for the gateway to be chosen again
		for _, k := range clients {
			k.next++
			if _, err := k.Exec(ctx, "INSERT INTO t VALUES ($1)", k.next); err != nil {
				t.Fatalf("%s: %v", k.left, err)
			}
			var there bool
			if err := observer.QueryRow(ctx, "SELECT EXISTS (SELECT FROM t WHERE id = $1)", k.next).Scan(&there); err != nil || !there {
				t.Fatalf("a session that had left %s: row %d was acknowledged and is not there (%v)", k.left, k.next, err)
			}
		}
	}
}
