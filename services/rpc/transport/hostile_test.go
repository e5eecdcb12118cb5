package transport

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/testkit/pkitest"
)

// rawLink is a connection to an endpoint that the test drives directly.
type rawLink struct {
	conn *quic.Conn
	all  [streams]*quic.Stream
}

// rawDial connects to an endpoint with the certificate of a node and opens the streams. The test then
// writes the frames itself.
func rawDial(t *testing.T, m *mesh, to *Endpoint, node string) *rawLink {
	t.Helper()
	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	tr := &quic.Transport{Conn: udp}
	t.Cleanup(func() { tr.Close(); udp.Close() })
	conn, err := tr.Dial(t.Context(), to.Addr(), strictTLSConfig(credentials(t, m.ca, node).Client()), to.quicConfig())
	if err != nil {
		t.Fatal(err)
	}
	l := &rawLink{conn: conn}
	for i := range l.all {
		if l.all[i], err = conn.OpenStreamSync(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { conn.CloseWithError(0, "") })
	return l
}

func (l *rawLink) greet(t *testing.T, epoch uint64) {
	t.Helper()
	body := (&wire.Greeting{Epoch: epoch}).Append(nil)
	h := wire.Header{Length: uint32(len(body)), Type: wire.Hello}
	if _, err := l.all[controlStream].Write(append(h.Append(nil), body...)); err != nil {
		t.Fatal(err)
	}
}

// ended waits for the end of the connection and returns why it was closed.
func (l *rawLink) ended() string {
	<-l.conn.Context().Done()
	var e *quic.ApplicationError
	if errors.As(context.Cause(l.conn.Context()), &e) {
		return e.ErrorMessage
	}
	return context.Cause(l.conn.Context()).Error()
}

func rawRequest(n uint64) []byte {
	return wire.Header{Type: wire.Request, Method: wire.StorageExecute, Request: n<<16 | n%1024}.Append(nil)
}

// A peer that floods requests and never reads does not affect other peers.
func TestABadNeighbour(t *testing.T) {
	m := newMesh(t)
	a, good := m.start("n1"), m.start("n2")
	a.Handle(func(_ context.Context, p Peer, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		if p.Node == "bad" {
			return make([]byte, 64<<10), nil
		}
		return body, nil
	})
	bad := rawDial(t, m, a, "bad")
	bad.greet(t, 1)
	var wg sync.WaitGroup
	wg.Go(func() {
		for n := uint64(0); ; n++ {
			if _, err := bad.all[smallStream].Write(rawRequest(n)); err != nil {
				return
			}
		}
	})
	for range 200 {
		if got, err := good.Conn("n1").Call(t.Context(), wire.StorageExecute, []byte("x"), nil); err != nil || string(got) != "x" {
			t.Fatalf("a good neighbour: %q, %v", got, err)
		}
	}
	if n := a.gate.Running(); n > 2100 {
		t.Errorf("%d requests run", n)
	}
	bad.conn.CloseWithError(0, "")
	wg.Wait()
	until(t, "its requests are gone", func() bool { return a.gate.Running() == 0 })
}

func TestBreachesEndTheConnection(t *testing.T) {
	m := newMesh(t)
	a := m.start("n1")
	for name, breach := range map[string]func(l *rawLink){
		"garbage for a greeting": func(l *rawLink) { l.all[controlStream].Write(bytes.Repeat([]byte("x"), 100)) },
		"a greeting of 1 GiB": func(l *rawLink) {
			l.all[controlStream].Write(wire.Header{Length: 1 << 30, Type: wire.Hello}.Append(nil))
		},
		"a beat for a greeting": func(l *rawLink) { l.all[controlStream].Write(wire.Header{Type: wire.Heartbeat}.Append(nil)) },
		"two greetings":         func(l *rawLink) { l.greet(t, 1); l.greet(t, 1) },
		"requests over control": func(l *rawLink) { l.greet(t, 1); l.all[controlStream].Write(rawRequest(1)) },
		"a beat with a body": func(l *rawLink) {
			l.greet(t, 1)
			l.all[controlStream].Write(wire.Header{Length: 5, Type: wire.Heartbeat}.Append(nil))
		},
		"garbage over small":      func(l *rawLink) { l.greet(t, 1); l.all[smallStream].Write(bytes.Repeat([]byte("x"), 100)) },
		"a stream that is closed": func(l *rawLink) { l.greet(t, 1); l.all[bulkStream].Close() },
		"a stream that is reset":  func(l *rawLink) { l.greet(t, 1); l.all[snapshotStream].CancelWrite(7) },
		"answers are not accepted": func(l *rawLink) {
			l.greet(t, 1)
			l.all[smallStream].CancelRead(7)
			l.all[smallStream].Write(rawRequest(1))
		},
	} {
		l := rawDial(t, m, a, "n2")
		breach(l)
		l.ended()
		until(t, name, func() bool { return a.links("n2") == 0 })
	}
}

// A peer can open neither a fifth stream nor a unidirectional stream.
func TestStreamsAreLimited(t *testing.T) {
	m := newMesh(t)
	l := rawDial(t, m, m.start("n1"), "n2")
	if _, err := l.conn.OpenStream(); err == nil {
		t.Error("a fifth stream was opened")
	}
	if _, err := l.conn.OpenUniStream(); err == nil {
		t.Error("a stream that goes one way was opened")
	}
}

// released is the protocol name of an older release. Its processes cannot read the Raft log entries
// that this version writes, and could not restart after receiving them.
const released = "nodedb/4"

// A call to a node of another version fails with a clear error, which is logged once.
func TestAnotherVersionIsNamed(t *testing.T) {
	m := newMesh(t)
	var log bytes.Buffer
	a := m.start("n1", func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	other := pkitest.Keys(t, m.ca, "n2").Server(pki.ServerOptions{Protocols: []string{released}})
	// A socket of quic.ListenAddr stays open until refused connections have drained.
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	tr := &quic.Transport{Conn: socket}
	defer tr.Close()
	l, err := tr.Listen(other, a.quicConfig())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	m.move("n2", l.Addr().String())
	const said = "another version of NodeDB runs there"
	for range 3 {
		if _, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil); !errors.Is(err, dberr.CannotConnectNow) || !strings.Contains(fmt.Sprint(errors.Unwrap(err)), said) {
			t.Errorf("got %v, because of %v", err, errors.Unwrap(err))
		}
		time.Sleep(2 * minBackoff)
	}
	closeEndpoint(t, a)
	if n := strings.Count(log.String(), said); n != 1 {
		t.Errorf("it was logged %d times:\n%s", n, &log)
	}
}

func TestOtherProtocolsAreRefused(t *testing.T) {
	m := newMesh(t)
	a := m.start("n1")
	for name, change := range map[string]func(*tls.Config){
		"a later version":  func(c *tls.Config) { c.NextProtos = []string{ALPN + "0"} },
		"the released one": func(c *tls.Config) { c.NextProtos = []string{released} },
		"no certificate": func(c *tls.Config) {
			c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &tls.Certificate{}, nil }
		},
		"another's protocol": func(c *tls.Config) { c.NextProtos = []string{"h3"} },
	} {
		c := strictTLSConfig(credentials(t, m.ca, "n2").Client())
		change(c)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		conn, err := quic.DialAddr(ctx, a.Addr().String(), c, a.quicConfig())
		if err == nil { // the client learns only later that its certificate was rejected
			<-conn.Context().Done()
			err = context.Cause(conn.Context())
		}
		cancel()
		var e *quic.TransportError
		if !errors.As(err, &e) {
			t.Errorf("%s: %v, want an error of the handshake", name, err)
		}
	}
}

func TestGarbageOnTheSocket(t *testing.T) {
	m := newMesh(t)
	a, b := m.start("n1"), m.start("n2")
	conn, err := net.Dial("udp", a.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	junk := make([]byte, 1200)
	for i := range 2000 {
		rand.Read(junk)
		conn.Write(junk[:i%len(junk)])
	}
	if _, err := b.Conn("n1").Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Error(err)
	}
}

// Thousands of calls are cancelled immediately.
func TestACancelStorm(t *testing.T) {
	m := newMesh(t)
	a, b := m.start("n1"), m.start("n2")
	b.Handle(func(ctx context.Context, _ Peer, _ wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		if len(body) > 0 {
			return body, nil
		}
		<-ctx.Done()
		return nil, ctx.Err()
	})
	var wg sync.WaitGroup
	for i := range 64 {
		wg.Go(func() {
			for range 30 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i%4)*100*time.Microsecond)
				_, err := a.Conn("n2").Call(ctx, wire.StorageExecute, nil, nil)
				cancel()
				if !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("got %v", err)
				}
			}
		})
	}
	for range 100 {
		if _, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, []byte("x"), nil); err != nil {
			t.Fatal(err)
		}
	}
	wg.Wait()
	until(t, "all requests ended", func() bool { return b.gate.Running() == 0 })
	if n := b.stats.Busy.Load(); n > 0 {
		t.Errorf("%d were answered Busy", n)
	}
}

// An oversized request is rejected locally, and other requests are unaffected.
func TestTooLargeARequest(t *testing.T) {
	m := newMesh(t)
	a, _ := m.start("n1"), m.start("n2")
	if _, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, make([]byte, wire.MaxMessage+1), nil); !errors.Is(err, dberr.ProgramLimitExceeded) {
		t.Errorf("got %v", err)
	}
	if _, err := a.Conn("n2").Call(t.Context(), wire.StorageExecute, nil, nil); err != nil {
		t.Error(err)
	}
}
