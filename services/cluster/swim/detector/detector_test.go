package detector

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/cluster/liveness"
	"nodedb.internal/services/cluster/swim"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/pkitest"
	"nodedb.internal/services/testkit/quictest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster is a set of test processes that can resolve each other's addresses.
type cluster struct {
	t  *testing.T
	ca *pki.CA

	mu    sync.Mutex // guards addrs
	addrs map[string]string
}

// process is one member with its endpoint.
type process struct {
	*Detector
	endpoint *transport.Endpoint
	kill     func()
}

func newCluster(t *testing.T) *cluster {
	return &cluster{t: t, ca: pkitest.CA(t), addrs: map[string]string{}}
}

func (c *cluster) resolve(node string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.addrs[node]
}

// fast returns a configuration whose durations are a tenth of the defaults.
func fast() swim.Config {
	c := swim.DefaultConfig()
	for _, d := range []*time.Duration{&c.Interval, &c.Timeout, &c.GossipInterval, &c.SyncInterval, &c.RejoinMin, &c.RejoinMax} {
		*d /= 10
	}
	return c
}

// start starts a process that knows the names of roster.
func (c *cluster) start(name string, epoch uint64, roster ...string) *process {
	c.t.Helper()
	p := &process{}
	var err error
	p.endpoint, err = transport.Listen(transport.Config{
		Addr: "127.0.0.1:0", Node: name, Role: "storage", Epoch: epoch, Resolve: c.resolve, Credentials: quictest.Credentials(c.t, c.ca, name),
		Datagram: func(from transport.Peer, b []byte) { p.Datagram(from, b) },
	})
	if err != nil {
		c.t.Fatal(err)
	}
	addr := p.endpoint.Addr().String()
	p.Detector, err = New(Config{Swim: fast(), Contact: wire.SwimContact{Member: name, Role: "storage", Addr: addr}, Epoch: epoch}, p.endpoint)
	if err != nil {
		c.t.Fatal(err)
	}
	p.endpoint.Handle(func(ctx context.Context, from transport.Peer, m wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		if m != wire.SwimSend {
			return nil, dberr.New(dberr.FeatureNotSupported, "method %d", m)
		}
		return p.Serve(ctx, from, body)
	})
	c.mu.Lock()
	c.addrs[name] = addr
	c.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- p.Run(ctx) }()
	p.kill = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			c.t.Error(err)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := p.endpoint.Close(ctx); err != nil {
			c.t.Error(err)
		}
	})
	c.t.Cleanup(p.kill)
	if err := p.Roster(c.t.Context(), roster); err != nil {
		c.t.Fatal(err)
	}
	return p
}

// await waits for an event of p that satisfies fits.
func (c *cluster) await(p *process, s *liveness.Events, what string, fits func(liveness.Event) bool) liveness.Event {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for {
		e, err := s.Next(ctx)
		if err != nil {
			v, _ := p.View(c.t.Context())
			c.t.Fatalf("timed out waiting until: %s; %+v", what, v)
		}
		if fits(e) {
			return e
		}
	}
}

func is(name string, s liveness.State) func(liveness.Event) bool {
	return func(e liveness.Event) bool { return e.Member == name && e.To == s }
}

// Three processes discover each other over real connections. They detect when one of them fails,
// returns, drains and leaves.
func TestMembersOverQUIC(t *testing.T) {
	c := newCluster(t)
	a := c.start("a", 1, "a", "b", "c")
	sa := a.Subscribe()
	defer sa.Close()
	b := c.start("b", 1, "a")
	sb := b.Subscribe()
	defer sb.Close()
	cc := c.start("c", 1, "a")
	c.await(b, sb, "b hears of c", is("c", liveness.Alive)) // b learns of c only through a
	c.await(a, sa, "a hears of c", is("c", liveness.Alive))

	cc.kill()
	dead := c.await(a, sa, "c is dead to a", is("c", liveness.Dead))
	if dead.Epoch != 1 || dead.By == "" {
		t.Errorf("%+v", dead)
	}
	c.await(b, sb, "c is dead to b", is("c", liveness.Dead))

	cc = c.start("c", 2, "a")
	if e := c.await(a, sa, "c is back at a", is("c", liveness.Alive)); e.Epoch != 2 {
		t.Errorf("%+v", e)
	}
	c.await(b, sb, "c is back at b", is("c", liveness.Alive))

	if err := cc.Drain(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	c.await(a, sa, "c drains", func(e liveness.Event) bool { return e.Member == "c" && e.Draining })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := cc.Leave(ctx); err != nil {
		t.Fatal(err)
	}
	c.await(a, sa, "c has left a", is("c", liveness.Left))
	c.await(b, sb, "c has left b", is("c", liveness.Left))
	if a.posted.Load() == 0 || b.posted.Load() == 0 || a.streamed.Load() == 0 {
		t.Errorf("datagrams: %d and %d, streams: %d", a.posted.Load(), b.posted.Load(), a.streamed.Load())
	}
	v, err := a.View(t.Context())
	if err != nil || v.Node != "a" || len(v.Members) != 3 {
		t.Fatalf("%+v, %v", v, err)
	}
	if self := v.Members[0]; self.Node != "a" || self.Liveness != rpcclient.Alive || self.Epoch != 1 || self.Role != "storage" {
		t.Errorf("a says of itself %+v", self)
	}
	if gone := v.Members[2]; gone.Node != "c" || gone.Liveness != rpcclient.Left || gone.Epoch != 2 || !gone.Draining || !slices.Equal(gone.By, []string{"c"}) {
		t.Errorf("a says of c %+v", gone)
	}
	a.Register(prometheus.NewRegistry())
}

// Malformed messages, and messages that overflow the inbox, are dropped.
func TestRubbishIsDropped(t *testing.T) {
	c := newCluster(t)
	a, b := c.start("a", 1, "b"), c.start("b", 1)
	sa := a.Subscribe()
	defer sa.Close()
	c.await(a, sa, "a hears of b", is("b", liveness.Alive))
	for b.malformed.Load() == 0 { // a datagram may be lost
		a.endpoint.Post("b", []byte{0xc1})
		if err := b.inspectCore(t.Context(), func(*swim.Core) {}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.endpoint.Conn("b").Call(t.Context(), wire.SwimSend, []byte{0xc1}, nil); dberr.CodeOf(err) != dberr.ProtocolViolation {
		t.Errorf("got %v", err)
	}

	d, err := New(Config{Swim: fast(), Contact: wire.SwimContact{Member: "x"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	ping := (&wire.SwimMessage{Kind: wire.SwimPing}).Append(nil)
	for range 2 * inbox { // Run is not draining the inbox
		d.Datagram(transport.Peer{Node: "y"}, ping)
	}
	if got := d.lost.Load(); got != inbox {
		t.Errorf("%d of %d messages were dropped", got, 2*inbox)
	}
	if _, err := d.Serve(t.Context(), transport.Peer{Node: "y"}, ping); dberr.CodeOf(err) != dberr.Busy {
		t.Errorf("got %v", err)
	}
}

func TestWrongSettingsAreRefused(t *testing.T) {
	for _, cfg := range []Config{{}, {Swim: fast()}, {Contact: wire.SwimContact{Member: "x"}}} {
		if d, err := New(cfg, nil); err == nil {
			t.Error(fmt.Sprintf("%+v is accepted", cfg), d)
		}
	}
}
