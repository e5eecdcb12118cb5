package doors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/client"
	"nodedb.internal/client/protocol"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// gate blocks a lifecycle phase until it is opened.
type gate struct{ reached, open chan struct{} }

func newGate() gate { return gate{make(chan struct{}), make(chan struct{})} }

func (g gate) hold(t *testing.T) func(context.Context) error {
	return func(context.Context) error {
		close(g.reached)
		select {
		case <-g.open:
		case <-t.Context().Done():
		}
		return nil
	}
}

// refuses checks that every listener promptly rejects connections with cannot_connect_now (57P03),
// and that Status reports the reason. The fastest of several attempts counts, because the others
// may have waited for a processor.
func (s *server) refuses(t *testing.T, want string, phase fmt.Stringer) *protocol.Server {
	t.Helper()
	for _, d := range listeners {
		await(t, d.name+" refuses within 50 ms", func() bool {
			began := time.Now()
			if _, err := d.dial(bounded(t), s.addr(d.port), password); sqlStateOf(err) != "57P03" {
				t.Fatalf("%s in %v: got %v, want 57P03", d.name, phase, err)
			}
			return time.Since(began) < 50*time.Millisecond
		})
	}
	got, err := client.Status(bounded(t), s.addr("native"))
	if err != nil || got.State != want || got.Phase != phase.String() {
		t.Fatalf("got status %+v, %v, want %s in %v", got, err, want, phase)
	}
	return got
}

func TestEveryPhase(t *testing.T) {
	t.Parallel()
	up, down := map[lifecycle.Phase]gate{}, map[lifecycle.Drain]gate{}
	s := launch(t, setup{build: func(env *process.Env) {
		for p := lifecycle.WALRecovery; p <= lifecycle.GatewayEnable; p++ {
			up[p] = newGate()
			env.Hold(p, "gate", up[p].hold(t))
		}
		for d := lifecycle.DrainingControlPlane; d < lifecycle.Closed; d++ {
			down[d] = newGate()
			env.Drain(d, "gate", down[d].hold(t))
		}
	}})
	for _, p := range slices.Sorted(maps.Keys(up)) {
		<-up[p].reached
		if got := s.refuses(t, "starting", p); !slices.Contains(got.Waiting, "test: gate") {
			t.Errorf("%v waits for %q", p, got.Waiting)
		}
		close(up[p].open)
	}
	if err := s.Ready(bounded(t)); err != nil {
		t.Fatal(err)
	}
	for _, d := range listeners {
		s.connect(t, d).must(t, d.requests.read)
		if _, err := d.dial(bounded(t), s.addr(d.port), "wrong"); sqlStateOf(err) != "28P01" {
			t.Errorf("%s with a wrong password: %v", d.name, err)
		}
	}
	s.Shutdown()
	for _, d := range slices.Sorted(maps.Keys(down)) {
		<-down[d].reached
		s.refuses(t, "draining", d)
		close(down[d].open)
	}
}

func TestFailedStart(t *testing.T) {
	t.Parallel()
	g, broken := newGate(), errors.New("broken")
	s := launch(t, setup{build: func(env *process.Env) {
		env.Hold(lifecycle.GatewayEnable, "gate", func(context.Context) error { return broken })
		env.Drain(lifecycle.DrainingListeners, "gate", g.hold(t))
	}})
	<-g.reached
	s.refuses(t, "failed", lifecycle.DrainingListeners)
	close(g.open)
	if err := s.Wait(); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
}

// deposed makes shards return NotLeader a given number of times.
type deposed struct {
	rpcclient.Conn
	times *atomic.Int64
}

func (d deposed) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	if (m == wire.StorageExecute || m == wire.StorageKeyspace) && d.times.Add(-1) >= 0 {
		return nil, dberr.New(dberr.NotLeader, "another one leads")
	}
	return d.Conn.Call(ctx, m, body, part)
}

func TestNotLeaderIsNeverShown(t *testing.T) {
	t.Parallel()
	var times atomic.Int64
	s := start(t, setup{Options: process.Options{Intercept: func(c rpcclient.Conn) rpcclient.Conn { return deposed{c, &times} }}})
	s.connect(t, listeners[0]).must(t, "CREATE TABLE t (door text PRIMARY KEY, n int); "+Prepare)
	texts := map[*requestSet][]string{
		inSQL:  {"INSERT INTO t VALUES ($1, 1) RETURNING n + 1", "UPDATE t SET n = n + 1 WHERE door = $1 RETURNING n", "SELECT n FROM t WHERE door = $1"},
		inRESP: {"RPUSH l first", "EVAL return(redis.call('LLEN','l')) 0", "EXISTS l l"},
		// The first write also creates the collection.
		inLines: slices.Repeat([]string{"/write cpu,door=%s v=1 1\ncpu v=2 2"}, 2),
	}
	for _, d := range listeners {
		c := s.connect(t, d)
		for _, text := range texts[d.requests] {
			times.Store(4)
			if got := c.must(t, text, d.name); got != "[[2]]" || times.Load() >= 0 {
				t.Errorf("%s: %s: got %s, with %d refusals left", d.name, text, got, times.Load())
			}
		}
	}
}

// After a graceful shutdown, exactly the acknowledged writes are stored. The test covers clients
// that write as fast as they can, an open transaction, and a statement that waits for that
// transaction.
func TestDrainLosesNoAnswer(t *testing.T) {
	// Only wait and write use the language of the protocol under test.
	stories := map[*requestSet]struct{ create, hold, wait, waiting, write, count string }{
		inSQL: {
			"CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (0, 0)", "BEGIN; UPDATE t SET n = n + 1 WHERE id = 0",
			"UPDATE t SET n = n + 10 WHERE id = 0", "UPDATE", "INSERT INTO t VALUES ($1, 0)", "SELECT count(*) - 1, sum(n) FROM t",
		},
		inRESP: {
			Prepare, "BEGIN; INSERT INTO db0 (key, value) VALUES ('0', '1')",
			"INCRBY 0 10", "incrby", "INCR", "SELECT count(*) - 1, sum(encode(value, 'escape')::int) FILTER (WHERE key = '0') FROM db0",
		},
	}
	forEach(t, func(t *testing.T, d listener) {
		if d.requests == inLines {
			testDrainOfLines(t, d)
			return
		}
		with := setup{Options: process.Options{DataDir: t.TempDir()}}
		with.flags = []string{"--pg-drain-timeout=2m", "--" + d.prefix + "-drain-timeout=2m"}
		s, ctx := start(t, with), bounded(t)
		watcher, waiter, holder := s.connect(t, listeners[0]), s.connect(t, d), s.connect(t, listeners[0])
		if d.keepsSession && d.requests == inSQL {
			holder = s.connect(t, d)
		}
		story := stories[d.requests]
		holder.must(t, story.create)
		holder.must(t, story.hold)
		waited := make(chan error, 1)
		go func() {
			_, err := waiter.query(ctx, story.wait)
			waited <- err
		}()
		await(t, "it waits", func() bool { return watcher.running(t, story.waiting) })
		var ids, acknowledged atomic.Int64
		var writers sync.WaitGroup
		for range 4 {
			c := s.connect(t, d)
			writers.Go(func() {
				for {
					if _, err := c.query(ctx, story.write, ids.Add(1)); err != nil {
						return
					}
					acknowledged.Add(1)
				}
			})
		}
		await(t, "they write", func() bool { return acknowledged.Load() > 20 })
		s.Shutdown()
		writers.Wait()
		holder.must(t, "COMMIT")
		err := <-waited
		holder.close()
		waiter.close()
		if err := errors.Join(err, s.Wait()); err != nil {
			t.Fatal(err)
		}
		got := start(t, with).connect(t, listeners[0]).must(t, story.count)
		if want := fmt.Sprintf("[[%d 11]]", acknowledged.Load()); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// running reports whether some session is running a statement that starts with prefix.
func (c *conn) running(t *testing.T, prefix string) bool {
	return c.must(t, "SELECT FROM pg_stat_activity WHERE state = 'active' AND starts_with(query, $1)", prefix) != "[]"
}
