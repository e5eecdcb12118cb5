package cluster

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/testkit/length"
)

// A frontend sends an ordinary SELECT again when its gateway dies. It must not do that for a SELECT that
// calls a function which writes, because the first attempt may have committed.
func TestSelectThatWritesIsNotRepeatedAfterItsGatewayDies(t *testing.T) {
	length.Long(t)
	t.Parallel()
	c := Start(t, Config{Storage: 1, Shards: 1})
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	pool := c.Pool(2)
	defer pool.Close()
	// Only the first call waits, so a second one would return at once and leave a job.
	execWhenServed(ctx, t, pool, `CREATE TABLE IF NOT EXISTS jobs (id int); CREATE SEQUENCE IF NOT EXISTS calls;
		CREATE OR REPLACE FUNCTION add_job() RETURNS void LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO jobs VALUES (1);
			IF nextval('calls') = 1 THEN PERFORM pg_advisory_xact_lock(7); PERFORM pg_sleep(600); END IF;
		END $$`)
	ended := make(chan error, 1)
	go func() {
		_, err := pool.Exec(ctx, "SELECT add_job()")
		ended <- err
	}()
	for free := true; free; backoff.Sleep(ctx, 10*time.Millisecond) {
		if err := pool.QueryRow(ctx, "SELECT pg_try_advisory_xact_lock(7)").Scan(&free); err != nil {
			t.Fatal(err)
		}
	}
	gateway := c.Of(Gateway)[0]
	gateway.Kill()
	gateway.Start()
	err := <-ended
	if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Code != "40003" {
		t.Errorf("got %v, want statement_completion_unknown", err)
	}
	execWhenServed(ctx, t, pool, "SELECT 1")
	var jobs int
	if err := pool.QueryRow(ctx, "SELECT count(*) FROM jobs").Scan(&jobs); err != nil || jobs != 0 {
		t.Errorf("got %d jobs and %v, want none", jobs, err)
	}
}
