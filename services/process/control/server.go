package control

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	lifecyclev1 "nodedb.internal/proto/gen/nodedb/lifecycle/v1"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/lifecycle"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/rpc/pki"
)

// Probes supplies the state that the server reports.
type Probes struct {
	Startup  func() lifecycle.Snapshot
	Draining func() bool
	Services []string // service names for health checks, in addition to ""
	Drain    func()   // begins an orderly shutdown
	// Troubles returns the current problems of the running process. It may be nil.
	Troubles func() []string
	// Unavailable returns why a process that has started cannot serve now. It may be nil.
	Unavailable func() error
}

// isReady reports whether a process whose startup is at snap should be sent work.
func (p *Probes) isReady(snap lifecycle.Snapshot) bool {
	return snap.Ready && !p.Draining() && (p.Unavailable == nil || p.Unavailable() == nil)
}

// Config says where and how the interface is served.
type Config struct {
	Addr string
	// Keys enables TLS. If it is nil, only a few methods are served; see the package documentation.
	Keys *pki.Keyring
	// Gate decides which remote clients may read health and startup progress when Keys is nil.
	Gate telemetry.Gate
	// Admit can reject a caller whose certificate is valid but no longer accepted. It may be nil.
	Admit func(pki.Identity, *x509.Certificate) error
}

// Server is the control interface.
type Server struct {
	lifecyclev1.UnimplementedLifecycleServiceServer

	cfg    Config
	probes Probes
	grpc   *grpc.Server
	health *health.Server
	calls  *atomic.Int64 // calls in progress

	mu sync.Mutex // guards ln
	ln net.Listener
}

const (
	// maxMessage limits the size of a request. Legitimate requests are small.
	maxMessage = 1 << 20
	// handshakeTimeout is how long a client may take to connect.
	handshakeTimeout = 10 * time.Second
)

// New returns a Server that does not listen yet.
func New(cfg Config, probes Probes) *Server {
	calls := new(atomic.Int64)
	opts := append(append(interceptors(&cfg, calls), connectionOptions()...),
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxConcurrentStreams(64), grpc.ConnectionTimeout(handshakeTimeout))
	if cfg.Keys != nil {
		// Callers without a certificate pass the handshake. The methods table decides what they may
		// call.
		opts = append(opts, grpc.Creds(credentials.NewTLS(cfg.Keys.Server(pki.ServerOptions{
			NoCertificate: true, Protocols: []string{"h2"},
		}))))
	}
	s := &Server{cfg: cfg, probes: probes, health: health.NewServer(), calls: calls, grpc: grpc.NewServer(opts...)}
	healthpb.RegisterHealthServer(s.grpc, s.health)
	lifecyclev1.RegisterLifecycleServiceServer(s.grpc, s)
	reflection.Register(s.grpc)
	s.Changed()
	return s
}

// connectionOptions returns the connection options. They allow the keepalive pings of catalog watchers, and
// make Stop wait for the handlers that it cancels.
func connectionOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}),
		grpc.WaitForHandlers(true),
	}
}

// Calls returns the number of calls in progress, including streams.
func (s *Server) Calls() int64 { return s.calls.Load() }

// Register calls f to add gRPC services, and must be called before Serve. Each method of those
// services needs an entry in the methods table.
func (s *Server) Register(f func(grpc.ServiceRegistrar)) { f(s.grpc) }

// Listen opens the port.
func (s *Server) Listen() error {
	ln, err := net.Listen("tcp", s.cfg.Addr)
	if err != nil {
		return fmt.Errorf("control: %w", err)
	}
	s.mu.Lock()
	s.ln = ln
	s.mu.Unlock()
	return nil
}

// Addr returns the listening address, or "" if Listen has not been called.
func (s *Server) Addr() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ln == nil {
		return ""
	}
	return s.ln.Addr().String()
}

// Serve serves requests until ctx ends. Call Listen first.
func (s *Server) Serve(ctx context.Context) error {
	stop := context.AfterFunc(ctx, s.grpc.Stop)
	defer stop()
	s.mu.Lock()
	ln := s.ln
	s.mu.Unlock()
	if err := s.grpc.Serve(ln); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// Close stops the server. It is needed only if Serve does not run.
func (s *Server) Close() { s.grpc.Stop() }

// Changed recomputes the health status and notifies its watchers.
func (s *Server) Changed() {
	status := healthpb.HealthCheckResponse_NOT_SERVING
	if s.probes.isReady(s.probes.Startup()) {
		status = healthpb.HealthCheckResponse_SERVING
	}
	s.health.SetServingStatus("", status)
	for _, name := range s.probes.Services {
		s.health.SetServingStatus(name, status)
	}
}

// Drain begins an orderly shutdown.
func (s *Server) Drain(context.Context, *lifecyclev1.DrainRequest) (*lifecyclev1.DrainResponse, error) {
	s.probes.Drain()
	return &lifecyclev1.DrainResponse{}, nil
}

// Get returns all phases and gates.
func (s *Server) Get(context.Context, *lifecyclev1.GetRequest) (*lifecyclev1.GetResponse, error) {
	snap := s.probes.Startup()
	r := &lifecyclev1.GetResponse{
		Phase: snap.Phase, Ready: s.probes.isReady(snap), Draining: s.probes.Draining(), Error: snap.Error,
	}
	r.TimeMicros = clock.Now().UnixMicro()
	if s.probes.Troubles != nil {
		r.Troubles = s.probes.Troubles()
	}
	for _, p := range snap.Phases {
		phase := &lifecyclev1.Phase{Name: p.Phase, State: states[p.State], Milliseconds: p.Milliseconds}
		for _, g := range p.Gates {
			phase.Gates = append(phase.Gates, &lifecyclev1.Gate{
				Name: g.Name, State: states[g.State], Error: g.Error, Milliseconds: g.Milliseconds,
			})
		}
		r.Phases = append(r.Phases, phase)
	}
	return r, nil
}

var states = map[string]lifecyclev1.State{
	"ahead":  lifecyclev1.State_STATE_AHEAD,
	"open":   lifecyclev1.State_STATE_OPEN,
	"passed": lifecyclev1.State_STATE_PASSED,
	"fired":  lifecyclev1.State_STATE_PASSED,
	"failed": lifecyclev1.State_STATE_FAILED,
}
