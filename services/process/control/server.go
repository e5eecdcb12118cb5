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

// Probes are what the server reports.
type Probes struct {
	Startup  func() lifecycle.Snapshot
	Draining func() bool
	Services []string // names under which health is asked for, beside ""
	Drain    func()   // begins an orderly shutdown
	// Troubles says what hinders the process although it runs; may be nil.
	Troubles func() []string
	// Unavailable returns why a process that has started cannot serve now. It may be nil.
	Unavailable func() error
}

// ready reports whether a process whose startup is at snap should be sent work.
func (p *Probes) ready(snap lifecycle.Snapshot) bool {
	return snap.Ready && !p.Draining() && (p.Unavailable == nil || p.Unavailable() == nil)
}

// Config says where and how the interface is served.
type Config struct {
	Addr string
	// Keys make it TLS; nil: plain, for health and startup only. See the package's
	// page.
	Keys *pki.Keyring
	// Gate says who beside this machine is told health and startup without Keys.
	Gate telemetry.Gate
	// Admit refuses callers whose certificates are good, but not taken any more; nil
	// refuses nobody.
	Admit func(pki.Identity, *x509.Certificate) error
}

// Server is the control interface.
type Server struct {
	lifecyclev1.UnimplementedLifecycleServiceServer

	cfg    Config
	probes Probes
	grpc   *grpc.Server
	health *health.Server
	calls  *atomic.Int64 // under way

	mu sync.Mutex // guards ln
	ln net.Listener
}

const (
	// maxMessage bounds requests, which are small.
	maxMessage = 1 << 20
	// handshakeTimeout is the time for a client to connect.
	handshakeTimeout = 10 * time.Second
)

// New returns a Server that does not listen yet.
func New(cfg Config, probes Probes) *Server {
	calls := new(atomic.Int64)
	opts := append(append(guards(&cfg, calls), quality()...),
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxConcurrentStreams(64), grpc.ConnectionTimeout(handshakeTimeout))
	if cfg.Keys != nil {
		// Who has no certificate gets as far as the table of methods.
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

// quality is how connections are kept: those who follow the catalog ask now and
// then whether the process is still there, and Stop awaits what it has cut off.
func quality() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}),
		grpc.WaitForHandlers(true),
	}
}

// Calls returns how many calls are under way, streams among them.
func (s *Server) Calls() int64 { return s.calls.Load() }

// Register lets f add services, before Serve is called. Each of their methods
// needs an entry in the table of methods.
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

// Addr returns the address that Listen opened; empty before.
func (s *Server) Addr() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ln == nil {
		return ""
	}
	return s.ln.Addr().String()
}

// Serve answers until ctx ends. Listen comes first.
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

// Close closes the port where Serve does not.
func (s *Server) Close() { s.grpc.Stop() }

// Changed tells those who watch the health that it may have changed.
func (s *Server) Changed() {
	status := healthpb.HealthCheckResponse_NOT_SERVING
	if s.probes.ready(s.probes.Startup()) {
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
		Phase: snap.Phase, Ready: s.probes.ready(snap), Draining: s.probes.Draining(), Error: snap.Error,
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
