package cluster

import (
	"context"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
)

// A BEGIN that is sent to a gateway that has just gone opens its transaction at another one.
func TestBeginIsRetriedAtAnotherGateway(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := Start(t, Config{Storage: 1, Gateways: 2, Shards: 1})
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	simple := func(sql string) func(*pgconn.PgConn) error {
		return func(conn *pgconn.PgConn) error { return conn.Exec(ctx, sql).Close() }
	}
	forms := map[string]func(*pgconn.PgConn) error{
		"BEGIN":             simple("BEGIN"),
		"START TRANSACTION": simple("/* x */ START TRANSACTION ISOLATION LEVEL SERIALIZABLE"),
		"first of a script": simple("BEGIN; SELECT 1"),
		"after SET":         simple("SET application_name = 'a'; BEGIN"),
		"prepared": func(conn *pgconn.PgConn) error {
			return conn.ExecPrepared(ctx, "begin", nil, nil, nil).Read().Err
		},
	}
	// Sessions spread evenly over the gateways, so each form almost surely meets the paused one.
	const sessionsPerForm = 6
	paused := make(chan struct{})
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(paused)
	for name, begin := range forms {
		for range sessionsPerForm {
			conn, err := pgconn.Connect(ctx, c.DSN())
			if err != nil {
				t.Fatal(err)
			}
			if _, err := conn.Prepare(ctx, "begin", "BEGIN", nil); err != nil {
				t.Fatal(err)
			}
			wg.Go(func() {
				defer conn.Close(ctx)
				<-paused
				if err := begin(conn); err != nil || conn.TxStatus() != 'T' {
					t.Errorf("%s: got %v and status %c, want an open transaction", name, err, conn.TxStatus())
				}
			})
		}
	}
	c.Of(Gateway)[0].Pause()
}
