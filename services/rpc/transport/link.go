package transport

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/quic-go/quic-go"

	"nodedb.internal/services/rpc/transport/mux"
	"nodedb.internal/services/rpc/wire"
)

// These are the streams of a connection, in the order in which the dialer opens them. The greeting
// on the last stream makes all four visible to the acceptor.
const (
	smallStream = iota
	bulkStream
	snapshotStream
	controlStream
	streams
)

// urgency holds the priority of each stream, which decides the order when several have data to
// send.
var urgency = [streams]int8{smallStream: 1, bulkStream: 4, snapshotStream: 6, controlStream: 0}

// acceptTimeout is how long a dialer may take to send its greeting.
const acceptTimeout = 5 * time.Second

// maxGreeting bounds the first frame of the control stream.
const maxGreeting = 1 << 10

func (e *Endpoint) quicConfig() *quic.Config {
	return &quic.Config{
		EnableDatagrams:            e.cfg.Datagram != nil,
		HandshakeIdleTimeout:       5 * time.Second,
		MaxIdleTimeout:             15 * time.Second,
		KeepAlivePeriod:            5 * time.Second,
		MaxStreamReceiveWindow:     2 << 20,
		MaxConnectionReceiveWindow: 8 << 20,
		MaxIncomingStreams:         streams,
		MaxIncomingUniStreams:      -1,
	}
}

func randomKey() (k quic.StatelessResetKey) {
	rand.Read(k[:]) // never fails
	return k
}

func (e *Endpoint) serverTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		NextProtos: []string{ALPN},
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			c := e.cfg.Credentials.Server()
			if c.GetConfigForClient != nil { // crypto/tls does not call nested callbacks
				inner, err := c.GetConfigForClient(hello)
				if err != nil {
					return nil, err
				}
				if inner != nil {
					c = inner
				}
			}
			return strictTLSConfig(c), nil
		},
	}
}

// strictTLSConfig returns a copy of c that requires TLS 1.3 and NodeDB's ALPN protocol.
func strictTLSConfig(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.MinVersion = tls.VersionTLS13
	c.NextProtos = []string{ALPN}
	return c
}

// link is one connection to a peer.
type link struct {
	peer    Peer
	conn    *quic.Conn
	control *quic.Stream
	session *mux.Session
	posted  chan []byte // queued datagrams; nil if either end has them disabled
	packets uint64      // packets received as of the last check; owned by the heartbeat loop
}

// stream adapts a QUIC stream for use by a mux session.
type stream struct{ *quic.Stream }

// TryWrite implements mux.Stream.
func (s stream) TryWrite(p []byte) (bool, error) {
	err := s.TryWriteAll(p)
	if errors.Is(err, quic.ErrWouldBlock) {
		return false, nil
	}
	return err == nil, err
}

// acceptLoop accepts connections until the endpoint closes.
func (e *Endpoint) acceptLoop() {
	for {
		conn, err := e.listener.Accept(e.ctx)
		if err != nil {
			return
		}
		select {
		case e.places <- struct{}{}:
		default:
			e.counters.crowded.Add(1)
			conn.CloseWithError(codeRefused, "too many connections are being opened")
			continue
		}
		e.wg.Go(func() {
			defer func() { <-e.places }()
			ctx, cancel := context.WithTimeout(e.ctx, acceptTimeout)
			defer cancel()
			if err := e.setUpAccepted(ctx, conn); err != nil {
				e.counters.refused.Add(1)
				e.cfg.Logger.Warn("connection refused", "from", conn.RemoteAddr(), "error", err)
				conn.CloseWithError(codeRefused, truncateError(err))
			}
		})
	}
}

// These are the codes with which connections are closed. They are only for diagnostics, and peers
// treat them all the same.
const (
	codeClosing quic.ApplicationErrorCode = 0
	codeRefused quic.ApplicationErrorCode = 1
	codeBroken  quic.ApplicationErrorCode = 2
)

func truncateError(err error) string { return fmt.Sprintf("%.200s", err.Error()) }

func (e *Endpoint) setUpAccepted(ctx context.Context, conn *quic.Conn) error {
	role, node, err := e.cfg.Credentials.Identify(conn.ConnectionState().TLS)
	if err != nil {
		return err
	}
	if node == e.cfg.Node {
		return fmt.Errorf("node %s calls itself", node)
	}
	var all [streams]*quic.Stream
	for i := range all {
		if all[i], err = conn.AcceptStream(ctx); err != nil {
			return err
		}
	}
	return e.exchangeGreetings(ctx, conn, Peer{Role: role, Node: node}, all, false)
}

// errOtherVersion is returned when a node uses a different protocol version.
var errOtherVersion = errors.New("another version of NodeDB runs there; all processes of a cluster need the same one")

// noCommonProtocol is how QUIC passes on TLS's alert 120, no_application_protocol.
const noCommonProtocol quic.TransportErrorCode = 0x100 + 120

// dial connects to a node.
func (e *Endpoint) dial(ctx context.Context, node string) error {
	host := e.cfg.Resolve(node)
	if host == "" {
		return fmt.Errorf("node %s has no address", node)
	}
	addr, err := resolveUDP(ctx, host)
	if err != nil {
		return err
	}
	conn, err := e.quic.Dial(ctx, addr, strictTLSConfig(e.cfg.Credentials.Client()), e.quicConfig())
	if refused := (*quic.TransportError)(nil); errors.As(err, &refused) && refused.ErrorCode == noCommonProtocol {
		err = errOtherVersion
	}
	if err != nil {
		return fmt.Errorf("dial %s at %s: %w", node, host, err)
	}
	if err := e.setUpDialed(ctx, conn, node); err != nil {
		conn.CloseWithError(codeRefused, truncateError(err))
		return fmt.Errorf("dial %s at %s: %w", node, host, err)
	}
	return nil
}

func (e *Endpoint) setUpDialed(ctx context.Context, conn *quic.Conn, node string) error {
	role, found, err := e.cfg.Credentials.Identify(conn.ConnectionState().TLS)
	if err != nil {
		return err
	}
	if found != node {
		return fmt.Errorf("node %s answers", found)
	}
	var all [streams]*quic.Stream
	for i := range all {
		if all[i], err = conn.OpenStreamSync(ctx); err != nil {
			return err
		}
	}
	return e.exchangeGreetings(ctx, conn, Peer{Role: role, Node: node}, all, true)
}

// exchangeGreetings exchanges greetings and adds the connection to the peer's links. The dialer greets first,
// so a rejected dialer never receives a greeting and sends no requests.
func (e *Endpoint) exchangeGreetings(ctx context.Context, conn *quic.Conn, peer Peer, all [streams]*quic.Stream, dialer bool) error {
	defer e.peerFor(peer.Node).beginGreeting()()
	control := all[controlStream]
	if t, ok := ctx.Deadline(); ok {
		control.SetDeadline(t)
	}
	for i, s := range all {
		s.SetPriority(urgency[i], true)
	}
	say := func() error {
		body := (&wire.Greeting{Epoch: e.cfg.Epoch}).Append(nil)
		_, err := control.Write(append(wire.Header{Length: uint32(len(body)), Type: wire.Hello}.Append(nil), body...))
		return err
	}
	if dialer {
		if err := say(); err != nil {
			return err
		}
	}
	r := bufio.NewReaderSize(control, maxGreeting)
	greeting, err := readGreeting(r)
	if err != nil {
		return fmt.Errorf("greeting: %w", err)
	}
	peer.Epoch = greeting.Epoch
	if !dialer {
		if err := e.peerFor(peer.Node).checkEpoch(peer.Epoch); err != nil {
			return err
		}
		if err := say(); err != nil {
			return err
		}
	}
	control.SetDeadline(time.Time{})
	l := &link{peer: peer, conn: conn, control: control}
	if s := conn.ConnectionState().SupportsDatagrams; s.Local && s.Remote {
		l.posted = make(chan []byte, maxPosted)
	}
	return e.peerFor(peer.Node).addLink(l, func() {
		l.session = mux.New(
			mux.Streams{Small: stream{all[smallStream]}, Bulk: stream{all[bulkStream]}, Snapshot: stream{all[snapshotStream]}},
			mux.Config{
				Logger: e.cfg.Logger,
				Handler: func(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
					return e.serve(ctx, peer, m, body, part)
				},
				Gate: e.gate, Stats: &e.stats, Draining: e.draining.Load, Grace: e.cfg.Grace, NoYield: e.cfg.NoYield,
				Closed: func(err error) { l.close(err) },
			})
		e.wg.Go(func() { e.readHeartbeats(l, r) })
		e.wg.Go(func() { e.cleanUpLink(l) })
		if l.posted != nil {
			e.wg.Go(l.sendDatagrams)
			e.wg.Go(func() { l.receiveDatagrams(e.cfg.Datagram) })
		}
		if e.draining.Load() {
			l.session.Drain()
		}
	})
}

func readGreeting(r *bufio.Reader) (*wire.Greeting, error) {
	var head [wire.HeaderSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	h, err := wire.DecodeHeader(head[:])
	if err != nil {
		return nil, err
	}
	if h.Type != wire.Hello || h.Length > maxGreeting {
		return nil, fmt.Errorf("a frame of type %d and %d bytes", h.Type, h.Length)
	}
	body := make([]byte, h.Length)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, err
	}
	return wire.DecodeGreeting(body)
}

// close closes a session's connection. QUIC discards unsent data, so a caller that wants its
// responses delivered must first send GoAway and wait for the peer's GoAway.
func (l *link) close(err error) {
	code := codeClosing
	if errors.Is(err, errBroken) {
		code = codeBroken
	}
	l.conn.CloseWithError(code, truncateError(err))
}

// cleanUpLink waits for a link to end and then cleans up.
func (e *Endpoint) cleanUpLink(l *link) {
	<-l.session.Done()
	e.peerFor(l.peer.Node).removeLink(l)
	e.counters.addClosedConn(l.conn.ConnectionStats())
	e.cfg.Logger.Info("connection ended", "node", l.peer.Node, "error", l.session.Err())
	l.session.Wait()
}
