package doors

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/embedded"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/process"
)

const password = "sesame"

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	t.Cleanup(cancel)
	return ctx
}

// await polls for a condition that has no event to wait for.
func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for ctx, tick := bounded(t), time.Tick(5*time.Millisecond); !holds(); <-tick {
		if ctx.Err() != nil {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// server is a database with all of its listeners.
type server struct {
	*process.Process
	services *embedded.Services
}

// setup configures a test's server. It runs as an additional service next to the four standard
// ones.
type setup struct {
	process.Options
	flags []string
	build func(*process.Env)
}

func (setup) Name() string { return "test" }

func (s setup) Build(env *process.Env) error {
	if s.build != nil {
		s.build(env)
	}
	return nil
}

// launch starts a server without waiting for it to be ready.
func launch(t *testing.T, with setup) *server {
	t.Helper()
	s := &server{services: embedded.New(embedded.Config{Listen: "127.0.0.1:0", Password: password, Shards: 2})}
	set := config.NewSet("test")
	s.services.Frontend.Configure(set)
	for _, d := range listeners {
		with.flags = append(with.flags, fmt.Sprintf("--%s-start-timeout=%v", d.prefix, waitTimeout))
	}
	err := set.Flags().Parse(with.flags)
	if err != nil {
		t.Fatal(err)
	}
	with.DataDir, with.Metrics, with.Budget = cmp.Or(with.DataDir, t.TempDir()), "127.0.0.1:0", waitTimeout
	if s.Process, err = process.Start(with.Options, append(s.services.All, with)...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop(context.Background()) })
	return s
}

func start(t *testing.T, with setup) *server {
	t.Helper()
	s := launch(t, with)
	if err := s.Ready(bounded(t)); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *server) addr(port string) string { return s.services.Frontend.Addr(port).String() }

func (s *server) connect(t *testing.T, d listener) *conn { return connect(t, d, s.addr(d.port)) }

func connect(t *testing.T, d listener, addr string) *conn {
	t.Helper()
	c, err := d.dial(bounded(t), addr, password)
	if err != nil {
		t.Fatalf("%s: %v", d.name, err)
	}
	t.Cleanup(c.close)
	return c
}

// must returns the rows of a statement that must succeed.
func (c *conn) must(t *testing.T, text string, params ...any) string {
	t.Helper()
	a, err := c.query(bounded(t), text, params...)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return fmt.Sprint(a.Rows)
}

// awaitQueue waits until a queue has the given length.
func (s *server) awaitQueue(t *testing.T, queue string, length int) {
	t.Helper()
	line := fmt.Sprintf("nodedb_queue_length{queue=%q} %d\n", queue, length)
	await(t, line, func() bool {
		resp, err := http.Get("http://" + s.MetricsAddr() + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		all, _ := io.ReadAll(resp.Body)
		return strings.Contains(string(all), line)
	})
}

// relay is a TCP proxy that simulates a client's unreliable network.
type relay struct {
	addr string
	// stall holds back the next response, and stalled then receives a signal. drop closes the
	// connection instead of forwarding the next response.
	stall, drop atomic.Bool
	stalled     chan struct{}
	cut         context.CancelFunc // closes all connections
}

func newRelay(t *testing.T, to string) *relay {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cut := context.WithCancel(t.Context())
	context.AfterFunc(ctx, func() { ln.Close() })
	r := &relay{addr: ln.Addr().String(), stalled: make(chan struct{}, 1), cut: cut}
	go func() {
		for near, err := ln.Accept(); err == nil; near, err = ln.Accept() {
			go r.pass(ctx, near, to)
		}
	}()
	return r
}

func (r *relay) pass(ctx context.Context, near net.Conn, to string) {
	defer near.Close()
	far, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer far.Close()
	far.(*net.TCPConn).SetReadBuffer(64 << 10)
	context.AfterFunc(ctx, func() { far.Close() })
	go io.Copy(far, near)
	for buf := make([]byte, 4096); ; {
		n, err := far.Read(buf)
		if err != nil || r.drop.Swap(false) {
			return
		}
		if r.stall.Swap(false) {
			r.stalled <- struct{}{}
			<-ctx.Done()
		}
		near.Write(buf[:n])
	}
}

func forEach(t *testing.T, f func(*testing.T, listener)) {
	t.Parallel()
	for _, d := range listeners {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			f(t, d)
		})
	}
}

// dial logs in as the first user.
func (d listener) dial(ctx context.Context, addr, password string) (*conn, error) {
	return d.logIn(ctx, addr, embedded.User, password)
}
