package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/pkitest"
)

// credentials returns the credentials of a storage process, signed by ca.
func credentials(t testing.TB, ca *pki.CA, node string) Credentials {
	t.Helper()
	keys := pkitest.Keys(t, ca, node)
	return Credentials{
		Server: func() *tls.Config { return keys.Server(pki.ServerOptions{Protocols: []string{ALPN}}) },
		Client: func() *tls.Config { return keys.Client(pki.Expect{}, ALPN) },
		Identify: func(s tls.ConnectionState) (role, node string, err error) {
			id, ok := pki.PeerOf(s)
			if !ok {
				return "", "", errors.New("no certificate")
			}
			return string(id.Role), id.Node, nil
		},
	}
}

// mesh is a set of endpoints that can resolve each other's addresses.
type mesh struct {
	t  testing.TB
	ca *pki.CA

	mu    sync.Mutex // guards addrs
	addrs map[string]string
}

func newMesh(t testing.TB) *mesh {
	return &mesh{t: t, ca: pkitest.CA(t), addrs: map[string]string{}}
}

func (m *mesh) resolve(node string) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.addrs[node]
}

func (m *mesh) move(node, addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.addrs[node] = addr
}

// start opens an endpoint that is closed with the test.
func (m *mesh) start(node string, with ...func(*Config)) *Endpoint {
	m.t.Helper()
	cfg := Config{Addr: "127.0.0.1:0", Node: node, Role: "storage", Epoch: 1, Credentials: credentials(m.t, m.ca, node), Resolve: m.resolve,
		DialTimeout: 5 * time.Second, Suspect: time.Minute, DisconnectAfter: time.Minute}
	for _, f := range with {
		f(&cfg)
	}
	e, err := Listen(cfg)
	if err != nil {
		m.t.Fatal(err)
	}
	e.Handle(func(_ context.Context, p Peer, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		return append([]byte(p.Node+">"+node+":"), body...), nil
	})
	m.move(node, e.Addr().String())
	m.t.Cleanup(func() { closeEndpoint(m.t, e) })
	return e
}

func closeEndpoint(t testing.TB, e *Endpoint) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := e.Close(ctx); err != nil && !errors.Is(err, net.ErrClosed) { // the test may already have closed its socket
		t.Error(err)
	}
}

// links returns how many connections e has to a node.
func (e *Endpoint) links(node string) int { return len(e.peerFor(node).currentLinks()) }

// until polls for a condition that has no event to wait for.
func until(t testing.TB, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); !ok(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting until: %s", what)
		}
	}
}

func TestEndpointsCallEachOther(t *testing.T) {
	m := newMesh(t)
	a, b := m.start("n1"), m.start("n2")
	for _, n := range []int{0, 200, 20_000, 1 << 20} {
		body := bytes.Repeat([]byte("x"), n)
		got, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, body, nil)
		if err != nil || string(got) != "n1>n2:"+string(body) {
			t.Fatalf("%d bytes: %d, %v", n, len(got), err)
		}
		if got, err = b.Conn("n1").Call(t.Context(), wire.RaftSend, body, nil); err != nil || string(got) != "n2>n1:"+string(body) {
			t.Fatalf("back, %d bytes: %d, %v", n, len(got), err)
		}
	}
	if got, err := a.Conn("n1").Call(t.Context(), wire.StorageExecute, []byte("y"), nil); err != nil || string(got) != "n1>n1:y" {
		t.Errorf("to itself: %q, %v", got, err)
	}
	if n, o := a.links("n2"), b.links("n1"); n != 1 || o != 1 {
		t.Errorf("%d and %d connections, want one for both directions", n, o)
	}
}

func TestPartsOfAllSizesArrive(t *testing.T) {
	m := newMesh(t)
	a, b := m.start("n1"), m.start("n2")
	b.Handle(func(_ context.Context, _ Peer, _ wire.Method, _ []byte, part func([]byte) error) ([]byte, error) {
		for i := range 6 {
			if err := part(bytes.Repeat([]byte{byte(i)}, 1<<(4*i))); err != nil {
				return nil, err
			}
		}
		return nil, nil
	})
	for _, method := range []wire.Method{wire.StorageExecute, wire.RaftFetch} {
		n := 0
		_, err := a.Conn("n2").Call(t.Context(), method, nil, func(p []byte) error {
			if len(p) != 1<<(4*n) || p[0] != byte(n) || p[len(p)-1] != byte(n) {
				t.Errorf("part %d has %d bytes of %d", n, len(p), p[0])
			}
			n++
			return nil
		})
		if err != nil || n != 6 {
			t.Errorf("method %d: %d parts, %v", method, n, err)
		}
	}
}

// Processes that dial each other simultaneously end up with one connection, and every request gets
// a response.
func TestBothDialAtOnce(t *testing.T) {
	m := newMesh(t)
	for round := range 3 {
		x, y := fmt.Sprintf("a%d", round), fmt.Sprintf("b%d", round)
		a, b := m.start(x), m.start(y)
		var wg sync.WaitGroup
		for i := range 16 {
			for _, c := range []struct {
				e    *Endpoint
				node string
			}{{a, y}, {b, x}} {
				wg.Go(func() {
					for range 3 {
						if _, err := c.e.Conn(c.node).Call(t.Context(), wire.StorageExecute, bytes.Repeat([]byte("z"), i*1000), nil); err != nil {
							t.Errorf("to %s: %v", c.node, err)
						}
					}
				})
			}
		}
		wg.Wait()
		until(t, "one connection is left", func() bool { return a.links(y) == 1 && b.links(x) == 1 })
	}
}

func TestPeersAreWhoTheyShouldBe(t *testing.T) {
	m := newMesh(t)
	a, _ := m.start("n1"), m.start("n2")
	call := func(node string) error {
		_, err := a.Conn(node).Call(t.Context(), wire.StorageExecute, nil, nil)
		return err
	}
	if err := call("n9"); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("a node without an address: %v", err)
	}
	m.move("n3", m.resolve("n2"))
	if err := call("n3"); !errors.Is(err, dberr.CannotConnectNow) || !strings.Contains(err.Error(), "node n2 answers") {
		t.Errorf("another node's address: %v", err)
	}
	stranger := newMesh(t)
	s := stranger.start("n4")
	stranger.move("n1", m.resolve("n1"))
	if _, err := s.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("a stranger calls: %v", err)
	}
	m.move("n4", stranger.resolve("n4"))
	if err := call("n4"); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("a stranger is called: %v", err)
	}
}

// An endpoint rejects requests until Handle is called.
func TestBeforeHandle(t *testing.T) {
	m := newMesh(t)
	a := m.start("n1")
	e, err := Listen(Config{Addr: "127.0.0.1:0", Node: "n2", Credentials: credentials(t, m.ca, "n2"), Resolve: m.resolve})
	if err != nil {
		t.Fatal(err)
	}
	defer closeEndpoint(t, e)
	m.move("n2", e.Addr().String())
	if _, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("got %v", err)
	}
}

// A node that restarts, at the same or another address, can be called again. Requests to its
// previous boot have an unknown outcome.
func TestRestarts(t *testing.T) {
	m := newMesh(t)
	a := m.start("n1")
	entered := make(chan struct{})
	key := [32]byte{1}
	old := m.start("n2", func(c *Config) { c.ResetKey = key })
	old.Handle(func(ctx context.Context, _ Peer, _ wire.Method, _ []byte, _ func([]byte) error) ([]byte, error) {
		close(entered)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	lost := make(chan error, 1)
	go func() {
		_, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil)
		lost <- err
	}()
	<-entered
	addr := m.resolve("n2")
	old.vanish()
	m.start("n2", func(c *Config) { c.Epoch, c.Addr, c.ResetKey = 2, addr, key })
	if err := <-lost; dberr.CodeOf(err).Safety() != dberr.Unknown {
		t.Errorf("the call under way: %v, want an unknown outcome", err)
	}
	until(t, "the new process answers", func() bool {
		got, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil)
		return err == nil && string(got) == "n1>n2:"
	})
	// A connection from the older boot epoch is rejected.
	m2 := &mesh{t: t, ca: m.ca, addrs: map[string]string{"n1": m.resolve("n1")}}
	ghost := m2.start("n2")
	if _, err := ghost.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("an older boot: %v, want it refused", err)
	}
}

// vanish closes the socket without notifying peers, like a killed process.
func (e *Endpoint) vanish() {
	e.udp.Close()
}

func TestDrainAndClose(t *testing.T) {
	m := newMesh(t)
	a, b := m.start("n1"), m.start("n2")
	entered, release := make(chan struct{}), make(chan struct{})
	b.Handle(func(ctx context.Context, _ Peer, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		if len(body) > 0 {
			close(entered)
			<-release
		}
		return body, nil
	})
	under := make(chan error, 1)
	go func() {
		_, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, []byte("x"), nil)
		under <- err
	}()
	<-entered
	short, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := b.Drain(short); err == nil {
		t.Error("Drain did not wait for the request that runs")
	}
	if _, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.Draining) {
		t.Errorf("an ordinary request: %v", err)
	}
	if _, err := a.Conn("n2").Call(t.Context(), wire.RaftRequestVote, nil, nil); err != nil {
		t.Errorf("a vote: %v", err)
	}
	if _, err := b.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Errorf("a request of its own: %v", err)
	}
	close(release)
	if err := <-under; err != nil {
		t.Errorf("the request that ran: %v", err)
	}
	if err := b.Drain(t.Context()); err != nil {
		t.Error(err)
	}
	closeEndpoint(t, b)
	until(t, "the connection is gone", func() bool { return a.links("n2") == 0 })
	if _, err := b.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.CannotConnectNow) {
		t.Errorf("a call after Close: %v", err)
	}
}

// Responses sent before Close reach their callers, even if they are still in flight.
func TestCloseLosesNoAnswer(t *testing.T) {
	for round := range 10 {
		m := newMesh(t)
		a, b := m.start("n1"), m.start("n2")
		const calls = 16
		entered := make(chan struct{}, calls)
		b.Handle(func(context.Context, Peer, wire.Method, []byte, func([]byte) error) ([]byte, error) {
			entered <- struct{}{}
			return make([]byte, 1<<(4+round)), nil
		})
		errs := make(chan error, calls)
		for range calls {
			go func() {
				_, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil)
				errs <- err
			}()
		}
		for range calls {
			<-entered
		}
		if err := b.Drain(t.Context()); err != nil {
			t.Error(err)
		}
		closeEndpoint(t, b)
		for range calls {
			if err := <-errs; err != nil {
				t.Fatalf("answers of %d bytes: %v", 1<<(4+round), err)
			}
		}
	}
}

func TestSilenceIsToldAndTakenBack(t *testing.T) {
	m := newMesh(t)
	quick := func(c *Config) { c.HeartbeatInterval, c.DisconnectAfter = 50*time.Millisecond, 500*time.Millisecond }
	a, b := m.start("n1", quick), m.start("n2", quick)
	const after = 300 * time.Millisecond
	pulses := a.WatchPeers(after)
	defer pulses.Close()
	a.KeepConnected([]string{"n1", "n2"})
	until(t, "a kept connection is made", func() bool { return a.links("n2") == 1 })
	addr := m.resolve("n2")
	b.vanish()
	// On a busy machine, a false alarm may precede the expected event.
	wait := func(ok func(PeerEvent) bool) {
		for {
			p, err := pulses.Next(t.Context())
			if err != nil || p.Node != "n2" || p.Unresponsive > 0 && p.Unresponsive <= after {
				t.Fatalf("got %+v, %v", p, err)
			}
			if ok(p) {
				return
			}
		}
	}
	wait(func(p PeerEvent) bool { return p.Unresponsive > 0 && p.Epoch == 1 })
	until(t, "the connection is given up", func() bool {
		d, ok := a.UnresponsiveFor("n2")
		return a.links("n2") == 0 && ok && d > after
	})
	m.start("n2", quick, func(c *Config) { c.Addr, c.Epoch = addr, 2 })
	wait(func(p PeerEvent) bool { return p == PeerEvent{Node: "n2", Epoch: 2} })
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for {
		if _, err := pulses.Next(ctx); err != nil {
			return
		}
	}
}

// Time during which this process was paused does not make its peers unresponsive.
func TestAPauseOfOnesOwnIsNobodysSilence(t *testing.T) {
	m := newMesh(t)
	a, b := m.start("n1"), m.start("n2")
	if _, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Fatal(err)
	}
	b.vanish()
	pulses := a.WatchPeers(time.Second)
	defer pulses.Close()
	p := a.peerFor("n2")
	check := func(at time.Time, paused bool) { a.checkPeer(p, at, paused, []*PeerEvents{pulses}, nil) }
	now := time.Now()
	check(now.Add(time.Hour), true)
	check(now.Add(time.Hour+900*time.Millisecond), false)
	pulses.mu.Lock()
	if len(pulses.order) > 0 {
		t.Errorf("%+v is told after a pause", pulses.pending)
	}
	pulses.mu.Unlock()
	check(now.Add(time.Hour+1100*time.Millisecond), false)
	if e, err := pulses.Next(t.Context()); err != nil || e.Unresponsive != 1100*time.Millisecond {
		t.Errorf("then: %+v, %v; want a silence of 1.1 s", e, err)
	}
	check(now.Add(2*time.Hour), true)
	pulses.mu.Lock()
	defer pulses.mu.Unlock()
	if len(pulses.order) > 0 {
		t.Errorf("got %+v, but a pause must not count as a heartbeat", pulses.pending)
	}
}

func TestASuspectGetsNoOrdinaryRequests(t *testing.T) {
	m := newMesh(t)
	a, b := m.start("n1", func(c *Config) { c.Suspect = time.Nanosecond }), m.start("n2", func(c *Config) { c.HeartbeatInterval = time.Hour })
	if _, err := b.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.CannotConnectNow) || !strings.Contains(err.Error(), "unresponsive") {
		t.Errorf("an ordinary request: %v", err)
	}
	if _, err := a.Conn("n2").Call(t.Context(), wire.RaftSend, nil, nil); err != nil {
		t.Errorf("raft: %v", err)
	}
}

func TestCertificatesAreReplacedWithoutALoss(t *testing.T) {
	m := newMesh(t)
	var current atomic.Pointer[Credentials]
	first := credentials(t, m.ca, "n1")
	current.Store(&first)
	m.start("n1", func(c *Config) {
		c.Credentials.Server = func() *tls.Config { return current.Load().Server() }
		c.Credentials.Client = func() *tls.Config { return current.Load().Client() }
	})
	b := m.start("n2")
	if _, err := b.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Fatal(err)
	}
	strange := credentials(t, pkitest.CA(t), "n1")
	current.Store(&strange)
	if _, err := b.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Errorf("the open connection: %v", err)
	}
	c := m.start("n3")
	if _, err := c.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); err == nil {
		t.Error("a new connection shows the old certificate")
	}
}

// Connections are closed at arbitrary moments. An error that says nothing was executed must never
// be wrong, and a successful request must have run exactly once.
func TestCutConnections(t *testing.T) {
	m := newMesh(t)
	a, b := m.start("n1"), m.start("n2")
	a.KeepConnected([]string{"n2"})
	b.KeepConnected([]string{"n1"})
	var mu sync.Mutex // guards ran
	ran := map[string]int{}
	for _, e := range []*Endpoint{a, b} {
		e.Handle(func(_ context.Context, p Peer, _ wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
			id, _, _ := strings.Cut(string(body[:40]), " ")
			mu.Lock()
			ran[id]++
			mu.Unlock()
			if len(body)%2 == 0 {
				if err := part(body); err != nil {
					return nil, err
				}
			}
			return body[:40], nil
		})
	}
	var calls sync.WaitGroup
	var ok, safe, unknown atomic.Int64
	answered := make(chan struct{}, 32*30)
	for i := range 32 {
		calls.Go(func() {
			from, to := a, "n2"
			if i%2 == 1 {
				from, to = b, "n1"
			}
			for n := range 30 {
				id := fmt.Sprintf("%d/%d", i, n)
				body := append(fmt.Appendf(nil, "%-40s", id+" "), make([]byte, i*n*20)...)
				got, err := from.Conn(to).Call(t.Context(), wire.StorageExecute, body, nil)
				mu.Lock()
				times := ran[id]
				mu.Unlock()
				switch {
				case err == nil:
					ok.Add(1)
					answered <- struct{}{}
					if times != 1 || !bytes.HasPrefix(got, []byte(id+" ")) {
						t.Errorf("%s was answered %q and ran %d times", id, got, times)
					}
				case dberr.CodeOf(err).Safety() == dberr.Safe:
					safe.Add(1)
					if times != 0 {
						t.Errorf("%s ran, its error says that it did not: %v", id, err)
					}
					until(t, "there is a connection again", func() bool { return from.Connected(to) })
				case dberr.CodeOf(err).Safety() == dberr.Unknown:
					unknown.Add(1)
					if times > 1 {
						t.Errorf("%s ran %d times", id, times)
					}
				default:
					t.Errorf("%s: %v", id, err)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { calls.Wait(); close(done) }()
	for n := 0; ; n++ {
		// Keep each connection until some calls have completed over it, however slow the machine is.
		for range 1 + n%7*3 {
			select {
			case <-answered:
			case <-done:
				t.Logf("%d answered, %d not sent, %d unknown", ok.Load(), safe.Load(), unknown.Load())
				if ok.Load() == 0 {
					t.Error("nothing was answered")
				}
				return
			}
		}
		for _, l := range a.peerFor("n2").currentLinks() {
			if n%3 == 0 {
				l.session.GoAway()
			} else {
				l.session.Close(errBroken)
			}
		}
	}
}

// Calls to a node that has gone down fail immediately, and succeed again once it is back.
func TestNobodyWaitsForWhoIsAway(t *testing.T) {
	m := newMesh(t)
	patient := func(c *Config) { c.DialTimeout = time.Hour }
	a, b := m.start("n1", patient), m.start("n2")
	call := func() error {
		_, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil)
		return err
	}
	if err := call(); err != nil {
		t.Fatal(err)
	}
	addr := m.resolve("n2")
	closeEndpoint(t, b)
	for range 3 {
		if err := call(); !errors.Is(err, dberr.CannotConnectNow) {
			t.Errorf("a call to a node that is down: %v", err)
		}
	}
	m.start("n2", func(c *Config) { c.Epoch, c.Addr = 2, addr })
	until(t, "it is found again", func() bool { return call() == nil })
}

// A peer without regular heartbeats sends them, and can time out, only while it has a request in
// flight.
func TestWhoOwesNothingIsNotSilent(t *testing.T) {
	m := newMesh(t)
	seldom := func(c *Config) {
		c.HeartbeatInterval, c.Suspect, c.DisconnectAfter = 20*time.Millisecond, 300*time.Millisecond, 500*time.Millisecond
		c.AlwaysHeartbeat = func(string) bool { return false }
	}
	a, b := m.start("n1", seldom), m.start("n2", seldom)
	answer := make(chan struct{})
	b.Handle(func(context.Context, Peer, wire.Method, []byte, func([]byte) error) ([]byte, error) {
		<-answer
		return nil, nil
	})
	asked := make(chan error, 1)
	ask := func() {
		_, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil)
		asked <- err
	}
	go ask()
	p := a.peerFor("n2")
	heard := func() time.Time {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.heard
	}
	until(t, "a peer with a request in flight sends heartbeats", func() bool { return b.gate.Running() == 1 && a.links("n2") == 1 })
	first := heard()
	until(t, "again and again", func() bool { return heard().Sub(first) > a.cfg.DisconnectAfter })
	close(answer)
	if err := <-asked; err != nil {
		t.Fatal(err)
	}
	last := heard()
	until(t, "there is silence", func() bool { return time.Since(last) > 2*a.cfg.DisconnectAfter })
	if !a.Connected("n2") || a.links("n2") != 1 {
		t.Error("an idle peer was disconnected")
	}
	b.vanish()
	go ask()
	if err := <-asked; dberr.CodeOf(err) != dberr.ConnectionFailure {
		t.Errorf("a request to a process that is gone: %v", err)
	}
}
