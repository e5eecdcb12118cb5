package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

// A ready frontend can write. One that starts while shards have no quorum is not ready.
func TestReadyMeansThatRowsCanBeWritten(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Shards: 2})
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	pool := c.Pool(1)
	if _, err := pool.Exec(ctx, "CREATE TABLE t (id int PRIMARY KEY)"); err != nil {
		t.Fatal(err)
	}
	pool.Close()
	f := c.Of(Frontend)[0]
	f.Stop()
	for _, name := range []string{"storage-2", "storage-3"} {
		c.Named(name).Kill()
		c.awaitSeen(c.Of(Membership), c.Named(name), func(s rpcclient.Seen) bool { return s.Liveness == rpcclient.Dead })
	}
	f.launch()
	connect := func() error {
		conn, err := pgx.Connect(ctx, c.DSN())
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		_, err = conn.Exec(ctx, "INSERT INTO t VALUES (1)")
		return err
	}
	// The port opens quickly, and must keep reporting "not ready" for longer than a normal start
	// takes.
	var refused *pgconn.PgError
	var since time.Time
	for since.IsZero() || time.Since(since) < 3*time.Second {
		err := connect()
		switch {
		case errors.As(err, &refused) && refused.Code == "57P03":
			if since.IsZero() {
				since = time.Now()
			}
		case err == nil || refused != nil || ctx.Err() != nil:
			t.Fatalf("without a quorum: %v, want 57P03", err)
		}
		time.Sleep(50 * time.Millisecond) // there is no event for the opening of a port
	}
	c.Named("storage-2").launch()
	f.AwaitReady()
	if err := connect(); err != nil {
		t.Errorf("the frontend is ready, and a write fails: %v", err)
	}
}
