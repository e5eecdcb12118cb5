package cluster

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/replay"
)

// replayLoad runs writers and a consumer that checks the stream against the tables.
type replayLoad struct {
	t       *testing.T
	work    *replay.Workload
	replica *replay.Replica
	running sync.WaitGroup
	stop    atomic.Bool
	// caughtUpAt is the time, in Unix nanoseconds, at which the last step that reached the frontier began.
	caughtUpAt atomic.Int64
}

// repeat runs step in the background until the load stops, or step fails with an error that is not transient.
func (l *replayLoad) repeat(stream uint64, step func(*rand.Rand) error) {
	random := rand.New(rand.NewPCG(seed.Of(l.t, 1), stream))
	l.running.Go(func() {
		for !l.stop.Load() {
			if err := step(random); err != nil && !replay.IsTransient(err) {
				l.t.Error(err)
				l.stop.Store(true)
			}
		}
	})
}

func (l *replayLoad) consume(random *rand.Rand) error {
	began := time.Now()
	caughtUp, err := l.replica.Step(l.t.Context(), 16<<random.IntN(7))
	if caughtUp {
		l.caughtUpAt.Store(began.UnixNano())
	}
	return err
}

func (l *replayLoad) await(what string, done func() bool) {
	l.t.Helper()
	for began := time.Now(); !done(); time.Sleep(2 * time.Millisecond) {
		if l.stop.Load() || time.Since(began) > 2*time.Minute {
			l.t.Fatalf("the load has stopped, or has not reached %s", what)
		}
	}
}

// awaitFrontier waits until the consumer has read up to a later time, and has compared itself with the tables.
func (l *replayLoad) awaitFrontier() {
	l.t.Helper()
	now := time.Now().UnixNano()
	l.await("the frontier", func() bool { return l.caughtUpAt.Load() > now })
}

// awaitProgress waits until more transactions have committed and have been consumed.
func (l *replayLoad) awaitProgress() {
	l.t.Helper()
	goal := l.work.Commits.Load() + 15
	l.await("more commits", func() bool { return l.work.Commits.Load() >= goal })
	l.awaitFrontier()
}

// retry repeats an idempotent operation until it succeeds.
func (l *replayLoad) retry(do func() error) {
	l.t.Helper()
	for err := do(); err != nil; err = do() {
		if !replay.IsTransient(err) {
			l.t.Fatal(err)
		}
	}
}

// partitionShardLeader disconnects a shard's leader from the other replicas. Gateways still reach it.
func (c *Cluster) partitionShardLeader() {
	leader := c.ShardLeader()
	for _, other := range c.Of(Storage) {
		if other != leader {
			c.Cut(leader, other)
		}
	}
}

// Random transactions run while a shard is split, processes are killed, and leaders are frozen and
// partitioned. A consumer of their change stream equals the tables AS OF every frontier that it reaches.
func TestReplayedStreamEqualsTablesBesideFaults(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	ctx, c := t.Context(), Start(t, Config{Gateways: 2, Shards: 2})
	pool := c.Pool(8)
	l := &replayLoad{t: t, work: &replay.Workload{Pool: pool}, replica: &replay.Replica{Pool: pool}}
	for _, sql := range replay.Schema {
		l.retry(func() error {
			_, err := pool.Exec(ctx, sql)
			return err
		})
	}
	defer l.running.Wait()
	defer l.stop.Store(true)
	defer c.Heal()
	for i := range uint64(2) {
		l.repeat(i, func(random *rand.Rand) error { return l.work.Write(ctx, random) })
	}
	l.repeat(9, l.consume)
	l.awaitProgress()

	c.splitShard(1, l.awaitProgress) // This shard has the schema log.
	l.retry(func() error { return l.work.Truncate(ctx) })
	for round := range length.Of(1, 1, 20) {
		l.awaitProgress()
		leader := c.ShardLeader()
		leader.Kill()
		killed := time.Now()
		l.awaitFrontier()
		t.Logf("the stream paused for %v after a shard leader was killed", time.Since(killed).Round(time.Millisecond))
		leader.Start()

		l.awaitProgress()
		gateway := c.Of(Gateway)[round%2]
		gateway.Kill()
		l.awaitProgress()
		gateway.Start()

		leader = c.ShardLeader()
		leader.Pause()
		l.awaitProgress()
		leader.Resume()
		l.awaitProgress()

		c.partitionShardLeader()
		l.awaitProgress()
		c.Heal()
	}
	l.awaitProgress()
	l.stop.Store(true)
	l.running.Wait()
	t.Logf("%d comparisons after the events %v", l.replica.Checks, l.replica.Events)
	if l.replica.Checks == 0 || l.replica.Events["truncate"] == 0 {
		t.Error("the consumer has compared nothing, or has missed the truncation")
	}
}

// A consumer that stops reading does not stop writers when the log reaches its size limit. It gets an error
// instead of a gap. The consumer of a table that has not changed is not affected.
func TestForgottenConsumerIsLostAtSizeLimit(t *testing.T) {
	length.Long(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	pool := Start(t, Config{Storage: 1, Shards: 1, Args: map[string][]string{Storage: {"--max-change-log=256KiB"}}}).Pool(1)
	ask := func(sql string, args ...any) (result string) {
		t.Helper()
		err := pool.QueryRow(t.Context(), sql, args...).Scan(&result)
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "72000" {
			return e.Code
		} else if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		return result
	}
	for _, sql := range []string{
		"CREATE TABLE busy (id serial PRIMARY KEY, v text)", "CREATE CHANGE STREAM busy_changes ON busy",
		"CREATE TABLE idle (id int PRIMARY KEY)", "CREATE CHANGE STREAM idle_changes ON idle",
	} {
		if _, err := pool.Exec(t.Context(), sql); err != nil {
			t.Fatal(err)
		}
	}
	position := ask("SELECT position FROM CHANGES('busy_changes', progress => true)")
	const next = "SELECT count(*)::text FROM CHANGES($1, after => $2, max_events => 1)"
	for began := time.Now(); ask(next, "busy_changes", position) != "72000"; {
		ask(`WITH added AS (INSERT INTO busy (v) SELECT md5(random()::text) || md5(random()::text) FROM generate_series(1, 500) RETURNING id)
			SELECT count(*)::text FROM added`)
		if time.Since(began) > time.Minute {
			t.Fatal("the log was not trimmed")
		}
	}
	if got := ask(next, "idle_changes", position); got != "0" {
		t.Errorf("the idle consumer gets %s, want no events", got)
	}
	last := ask("INSERT INTO busy (v) VALUES ('last') RETURNING id::text")
	if got := ask("SELECT (max((key->>'id')::int) || ' ' || (max((key->>'id')::int) - min((key->>'id')::int) + 1 = count(*))) FROM CHANGES('busy_changes')"); got != last+" true" {
		t.Errorf("a read from the beginning has the last ID and no gaps: got %s, want %s true", got, last)
	}
}
