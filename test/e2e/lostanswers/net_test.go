package lostanswers

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"nodedb.internal/embedded"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/process"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/testkit/seed"
)

// net intercepts the calls between the services of a process.
type net struct {
	conn     atomic.Pointer[rpcclient.Conn] // the underlying connection, without injected faults
	lossy    atomic.Bool
	late     sync.WaitGroup
	steering atomic.Pointer[steering]

	requests, answers, tardy atomic.Int64 // counts of lost requests, lost responses and delayed requests

	seed uint64
	mu   sync.Mutex
	rng  *rand.Rand // guarded by mu
}

// steering decides what happens to a request to storage. send delivers the request.
type (
	steering func(req *wire.ExecuteRequest, send sender) ([]byte, error)
	sender   func() ([]byte, error)
)

func (n *net) steer(s steering) { n.steering.Store(&s) }

type conn struct {
	n    *net
	next rpcclient.Conn
}

func (n *net) intercept(next rpcclient.Conn) rpcclient.Conn {
	n.conn.Store(&next)
	return conn{n, next}
}

func (n *net) chance(percent int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rng.IntN(100) < percent
}

func (n *net) delay() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Duration(n.rng.IntN(int(30 * time.Millisecond)))
}

func lost() error { return dberr.New(dberr.ConnectionFailure, "the connection broke") }

// Call randomly loses or delays requests to storage and their responses.
func (c conn) Call(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
	n := c.n
	if !m.Executes() {
		return c.next.Call(ctx, m, body, part)
	}
	req, err := wire.DecodeExecuteRequest(body)
	if err != nil {
		return nil, err
	}
	if s := n.steering.Load(); s != nil {
		return (*s)(req, func() ([]byte, error) { return c.next.Call(context.WithoutCancel(ctx), m, body, part) })
	}
	// Never lose a Release, because other transactions would wait for seconds until the shard's
	// timeout.
	if !n.lossy.Load() || req.Op.Kind() == plan.KindRelease {
		return c.next.Call(ctx, m, body, part)
	}
	switch {
	case n.chance(4):
		n.requests.Add(1)
		return nil, lost()
	case n.chance(4) && req.Op.Kind() != plan.KindKeyspaceLend: // if it arrived after its Release, it would hold locks for seconds
		n.tardy.Add(1)
		wait := n.delay()
		n.late.Go(func() {
			time.Sleep(wait)
			c.next.Call(context.WithoutCancel(ctx), m, body, func([]byte) error { return nil })
		})
		return nil, lost()
	}
	b, err := c.next.Call(ctx, m, body, part)
	if err == nil && n.chance(8) {
		n.answers.Add(1)
		return nil, lost()
	}
	return b, err
}

// start starts all services, with a net that intercepts the calls between them.
func start(t *testing.T) (*net, *pgx.ConnConfig) {
	t.Helper()
	n := &net{seed: seed.Of(t, 1)}
	n.rng = rand.New(rand.NewPCG(n.seed, 2))
	const password = "sesame"
	s := embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password, Shards: 4})
	p, err := process.Start(process.Options{
		Name: "nodedb", DataDir: filepath.Join(t.TempDir(), "data"), Intercept: n.intercept,
	}, s.All...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		n.late.Wait()
		p.Shutdown()
		if err := p.Wait(); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := p.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	cfg, err := pgx.ParseConfig(embedded.DSN(s.Frontend.PGAddr().String(), password))
	if err != nil {
		t.Fatal(err)
	}
	return n, cfg
}

func connect(t *testing.T, cfg *pgx.ConnConfig) *pgx.Conn {
	t.Helper()
	c, err := pgx.ConnectConfig(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}
