package cluster

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/services/testkit/length"
)

// Several gateways allocate from one sequence. No value is returned twice, even when the shard's
// leader changes, and setval takes effect on all gateways before it returns.
func TestSequencesOfSeveralGateways(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Nodes: 3})
	ctx := t.Context()
	var conns []*pgx.Conn
	for _, p := range c.Of(Node) {
		conns = append(conns, p.connect(ctx))
	}
	if _, err := conns[0].Exec(ctx, "CREATE TABLE t (id bigserial PRIMARY KEY, v int)"); err != nil {
		t.Fatal(err)
	}
	next := func(conn *pgx.Conn) (v int64) {
		t.Helper()
		if err := conn.QueryRow(ctx, "INSERT INTO t (v) VALUES (1) RETURNING id").Scan(&v); err != nil {
			t.Error(err)
		}
		return v
	}
	for round := range 3 {
		at := int64(100_000 * (round + 1))
		if _, err := conns[round].Exec(ctx, "SELECT setval('t_id_seq', $1)", at); err != nil {
			t.Fatal(err)
		}
		for i, conn := range conns {
			if v := next(conn); v <= at {
				t.Errorf("after setval(%d) at node %d, node %d got %d", at, round, i, v)
			}
		}
	}

	leader := c.ShardLeader()
	var mu sync.Mutex
	seen := map[int64]bool{}
	var clients sync.WaitGroup
	drawn := make(chan struct{}, 1)
	for _, p := range c.Of(Node) {
		if p == leader {
			continue
		}
		for range 4 {
			conn := p.connect(ctx)
			clients.Go(func() {
				for range 400 {
					var v int64
					if err := conn.QueryRow(context.Background(), "SELECT nextval('t_id_seq')").Scan(&v); err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					if seen[v] {
						t.Errorf("%d came twice", v)
					}
					seen[v] = true
					mu.Unlock()
					select {
					case drawn <- struct{}{}:
					default:
					}
				}
			})
		}
	}
	<-drawn
	leader.Kill()
	clients.Wait()
	if len(seen) != 8*400 {
		t.Errorf("%d values of %d", len(seen), 8*400)
	}
}
