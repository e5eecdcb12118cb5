package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/rpc/transport/mux"
	"nodedb.internal/services/rpc/wire"
)

// serveEnv makes this program run as the server of a transport benchmark. Its value is the kind of
// transport and the certificate directory.
const serveEnv = "NODEDB_BENCH_SERVE"

// remote is a connection to a server that runs in a separate process.
type remote struct {
	call   func(ctx context.Context, body []byte) ([]byte, error)
	theirs func(ctx context.Context) ([]byte, error) // fetches the server's usage
	ours   func() usage
	stop   func()
}

// usage holds the resources that a process has used so far.
type usage struct {
	cpu     time.Duration
	packets uint64 // sent
	allocs  uint64
}

// ownUsage measures this process. It counts the packets of e, if e is not nil.
func ownUsage(e *transport.Endpoint) usage {
	var ru syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &ru); err != nil {
		return usage{}
	}
	var ms runtime.MemStats
	runtime.ReadMemStats(&ms)
	u := usage{cpu: time.Duration(ru.Utime.Nano() + ru.Stime.Nano()), allocs: ms.Mallocs}
	if e != nil {
		u.packets = packetsSent(e)
	}
	return u
}

func packetsSent(e *transport.Endpoint) uint64 {
	r := prometheus.NewRegistry()
	r.MustRegister(e)
	return valuesOf(r)["nodedb_transport_packets_total out"]
}

// valuesOf returns the counters of a registry, by name and label.
func valuesOf(r *prometheus.Registry) map[string]uint64 {
	all := map[string]uint64{}
	families, err := r.Gather()
	if err != nil {
		return all
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			for _, l := range m.GetLabel() {
				name += " " + l.GetValue()
			}
			all[name] = uint64(m.GetCounter().GetValue())
		}
	}
	return all
}

func (u usage) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(u.cpu))
	b = binary.LittleEndian.AppendUint64(b, u.packets)
	return binary.LittleEndian.AppendUint64(b, u.allocs)
}

// usage returns the resources that the client and server processes have used so far.
func (r *remote) usage() (usage, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	b, err := r.theirs(ctx)
	if err != nil {
		return usage{}, err
	}
	if len(b) != 24 {
		return usage{}, fmt.Errorf("a usage of %d bytes", len(b))
	}
	u := r.ours()
	u.cpu += time.Duration(binary.LittleEndian.Uint64(b))
	u.packets += binary.LittleEndian.Uint64(b[8:])
	u.allocs += binary.LittleEndian.Uint64(b[16:])
	return u, nil
}

// transportRequest builds a request for a response of the given length.
func transportRequest(answer int) []byte {
	return binary.LittleEndian.AppendUint32(make([]byte, 0, 200), uint32(answer))[:200]
}

var answers = make([]byte, 1<<20)

// answerTo returns the response to a request. All servers use it.
func answerTo(body []byte) ([]byte, error) {
	if len(body) < 4 {
		return nil, errors.New("a request too short")
	}
	return answers[:min(int(binary.LittleEndian.Uint32(body)), len(answers))], nil
}

// startRemote starts a server of the given kind and connects to it.
func startRemote(dir, kind string) (*remote, error) {
	dir = filepath.Join(dir, kind)
	ca, err := pki.NewCA("bench", time.Now())
	if err != nil {
		return nil, err
	}
	for _, node := range []string{"server", "client"} {
		if err := issueCertificate(ca, filepath.Join(dir, node), node); err != nil {
			return nil, err
		}
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(self)
	cmd.Env = append(os.Environ(), serveEnv+"="+kind+" "+filepath.Join(dir, "server"))
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	end := func() { in.Close(); cmd.Wait() }
	addr, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		end()
		return nil, err
	}
	keys, err := loadKeyring(filepath.Join(dir, "client"))
	if err != nil {
		end()
		return nil, err
	}
	r, err := connectRemote(kind, strings.TrimSpace(addr), keys)
	if err != nil {
		end()
		return nil, err
	}
	close := r.stop
	r.stop = func() { close(); end() }
	return r, nil
}

func issueCertificate(ca *pki.CA, dir, node string) error {
	own := pki.Own{Dir: dir}
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return err
	}
	key, err := own.Key()
	if err != nil {
		return err
	}
	leaf, err := ca.Issue(pki.Identity{Cluster: "bench", Role: pki.Storage, Node: node}, key.Public(), pki.LocalNames(), pki.ProcessLifetime, time.Now())
	if err != nil {
		return err
	}
	return own.Save(&pki.Credentials{Key: key, Leaf: leaf, CAs: []*x509.Certificate{ca.Certificate()}})
}

func loadKeyring(dir string) (*pki.Keyring, error) {
	c, err := pki.Own{Dir: dir}.Load()
	if err != nil {
		return nil, err
	}
	keys := pki.NewKeyring(nil)
	return keys, keys.Install(c)
}

// serveTransport is the main function of the server process.
func serveTransport(spec string) error {
	kind, dir, _ := strings.Cut(spec, " ")
	if kind == kindSwim || kind == kindMemberlist {
		dir, addr, _ := strings.Cut(dir, " ")
		return serveMember(kind, dir, addr)
	}
	keys, err := loadKeyring(dir)
	if err != nil {
		return err
	}
	addr, err := startListener(kind, keys)
	if err != nil {
		return err
	}
	fmt.Println(addr)
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// openEndpoint opens a transport endpoint. Both the client and the server of a benchmark use it.
func openEndpoint(kind, node string, keys *pki.Keyring, server string) (*transport.Endpoint, error) {
	cfg := endpointConfig(node, keys, func(string) string { return server })
	cfg.NoYield = kind == "quic-no-yield"
	return transport.Listen(cfg)
}

// endpointConfig returns the configuration of an endpoint on loopback.
func endpointConfig(node string, keys *pki.Keyring, resolve func(string) string) transport.Config {
	return transport.Config{
		Addr: "127.0.0.1:0", Node: node, Role: "storage", Epoch: 1, Resolve: resolve,
		Credentials: transport.Credentials{
			Server: func() *tls.Config { return keys.Server(pki.ServerOptions{}) },
			Client: func() *tls.Config { return keys.Client(pki.Expect{}) },
			Identify: func(s tls.ConnectionState) (string, string, error) {
				id, _ := pki.PeerOf(s)
				return string(id.Role), id.Node, nil
			},
		},
	}
}

// usageMethod is the method with which the client requests a server's resource usage.
const usageMethod = wire.GatewayDescribe

// newHandler returns the request handler for framed transports. If e is not nil, its packets are
// included in the usage.
func newHandler(e *transport.Endpoint) mux.Handler {
	return func(_ context.Context, m wire.Method, body []byte, _ func([]byte) error) ([]byte, error) {
		if m == usageMethod {
			return ownUsage(e).append(nil), nil
		}
		return answerTo(body)
	}
}

func startListener(kind string, keys *pki.Keyring) (addr string, err error) {
	switch kind {
	case "quic", "quic-no-yield":
		e, err := openEndpoint(kind, "server", keys, "")
		if err != nil {
			return "", err
		}
		h := newHandler(e)
		e.Handle(func(ctx context.Context, _ transport.Peer, m wire.Method, body []byte, part func([]byte) error) ([]byte, error) {
			return h(ctx, m, body, part)
		})
		return e.Addr().String(), nil
	case "tcp", "tls":
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		if kind == "tls" {
			l = tls.NewListener(l, keys.Server(pki.ServerOptions{}))
		}
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				overTCP(c)
			}
		}()
		return l.Addr().String(), nil
	case "grpc":
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return "", err
		}
		s := grpc.NewServer(grpc.Creds(credentials.NewTLS(keys.Server(pki.ServerOptions{Protocols: []string{"h2"}}))), grpc.ForceServerCodec(rawCodec{}))
		s.RegisterService(&grpcEcho, struct{}{})
		go s.Serve(l)
		return l.Addr().String(), nil
	}
	return "", fmt.Errorf("unknown kind %q", kind)
}

func connectRemote(kind, addr string, keys *pki.Keyring) (*remote, error) {
	switch kind {
	case "quic", "quic-no-yield":
		e, err := openEndpoint(kind, "client", keys, addr)
		if err != nil {
			return nil, err
		}
		c := e.Conn("server")
		return &remote{
			call:   func(ctx context.Context, b []byte) ([]byte, error) { return c.Call(ctx, wire.StorageExecute, b, nil) },
			theirs: func(ctx context.Context) ([]byte, error) { return c.Call(ctx, usageMethod, nil, nil) },
			ours:   func() usage { return ownUsage(e) },
			stop:   func() { e.Close(context.Background()) },
		}, nil
	case "tcp", "tls":
		var c net.Conn
		var err error
		if kind == "tls" {
			c, err = tls.Dial("tcp", addr, keys.Client(pki.Expect{}))
		} else {
			c, err = net.Dial("tcp", addr)
		}
		if err != nil {
			return nil, err
		}
		s := overTCP(c)
		return &remote{
			call:   func(ctx context.Context, b []byte) ([]byte, error) { return s.Call(ctx, wire.StorageExecute, b, nil) },
			theirs: func(ctx context.Context) ([]byte, error) { return s.Call(ctx, usageMethod, nil, nil) },
			ours:   func() usage { return ownUsage(nil) },
			stop:   func() { s.Close(nil) },
		}, nil
	case "grpc":
		c, err := grpc.NewClient(addr, grpc.WithTransportCredentials(credentials.NewTLS(keys.Client(pki.Expect{}, "h2"))), grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})))
		if err != nil {
			return nil, err
		}
		invoke := func(ctx context.Context, method string, b []byte) (out []byte, err error) {
			err = c.Invoke(ctx, "/bench.Echo/"+method, &b, &out)
			return out, err
		}
		return &remote{
			call:   func(ctx context.Context, b []byte) ([]byte, error) { return invoke(ctx, "Call", b) },
			theirs: func(ctx context.Context) ([]byte, error) { return invoke(ctx, "Usage", nil) },
			ours:   func() usage { return ownUsage(nil) },
			stop:   func() { c.Close() },
		}, nil
	}
	return nil, fmt.Errorf("unknown kind %q", kind)
}

// overTCP runs a mux session over one TCP connection. The benchmarks need only one stream.
func overTCP(c net.Conn) *mux.Session {
	idle := &idleStream{make(chan struct{})}
	return mux.New(mux.Streams{Small: tcpStream{c}, Bulk: idle, Snapshot: idle}, mux.Config{
		Handler: newHandler(nil), Gate: mux.NewGate(4096), Stats: new(mux.Stats),
		Closed: func(error) { c.Close(); close(idle.closed) },
	})
}

// tcpStream adapts a socket to a stream. TryWrite simply writes, relying on the socket's buffer.
type tcpStream struct{ net.Conn }

func (s tcpStream) TryWrite(p []byte) (bool, error) {
	_, err := s.Write(p)
	return err == nil, err
}

// idleStream is a stream that transfers no data.
type idleStream struct{ closed chan struct{} }

func (s *idleStream) Read([]byte) (int, error)        { <-s.closed; return 0, io.EOF }
func (s *idleStream) Write([]byte) (int, error)       { return 0, io.ErrClosedPipe }
func (s *idleStream) TryWrite(p []byte) (bool, error) { return false, io.ErrClosedPipe }

// rawCodec makes gRPC pass bytes through unchanged.
type rawCodec struct{}

func (rawCodec) Marshal(v any) ([]byte, error) { return *v.(*[]byte), nil }
func (rawCodec) Unmarshal(b []byte, v any) error {
	*v.(*[]byte) = append([]byte(nil), b...)
	return nil
}
func (rawCodec) Name() string { return "raw" }

var grpcEcho = grpc.ServiceDesc{
	ServiceName: "bench.Echo", HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{
		{MethodName: "Call", Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			var in []byte
			if err := decode(&in); err != nil {
				return nil, err
			}
			out, err := answerTo(in)
			return &out, err
		}},
		{MethodName: "Usage", Handler: func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			var in []byte
			if err := decode(&in); err != nil {
				return nil, err
			}
			out := ownUsage(nil).append(nil)
			return &out, nil
		}},
	},
}
