package telemetry

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"nodedb.internal/services/base/lifecycle"
)

// Probes supplies the state that the health endpoints report.
type Probes struct {
	Startup  func() lifecycle.Snapshot
	Draining func() bool
	// Unavailable returns why a process that has started cannot serve now. It may be nil.
	Unavailable func() error
	Gatherer    prometheus.Gatherer
	// Gate decides which remote clients are served.
	Gate Gate
}

// Server serves health and metrics over HTTP, and profiles if it is told to.
//
//	/livez         200 while the process runs
//	/startupz      200 while startup advances and afterwards, 503 once it failed
//	/readyz        200 when every gate has fired; else 503 with the open gates;
//	               503 also while the process is draining or unavailable
//	/metrics       Prometheus
//	/debug/pprof/  profiles, see Profiles
type Server struct {
	addr   string
	probes Probes
	mux    *http.ServeMux
	server *http.Server

	mu sync.Mutex // guards ln
	ln net.Listener
}

// NewServer returns a Server for addr that does not listen yet.
func NewServer(addr string, probes Probes) *Server {
	s := &Server{addr: addr, probes: probes, mux: http.NewServeMux()}
	s.mux.HandleFunc("GET /livez", s.serveLivez)
	s.mux.HandleFunc("GET /startupz", s.serveStartupz)
	s.mux.HandleFunc("GET /readyz", s.serveReadyz)
	s.mux.Handle("GET /metrics", promhttp.HandlerFor(probes.Gatherer, promhttp.HandlerOpts{}))
	s.server = &http.Server{
		Handler:           probes.Gate.guardHandler(s.mux),
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    64 << 10,
	}
	return s
}

// Profiles adds the pprof handlers. They reveal memory contents and use CPU time, so the Gate
// restricts them more than other endpoints.
func (s *Server) Profiles() {
	s.mux.HandleFunc("/debug/pprof/", pprof.Index)
	s.mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	s.mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	s.mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	s.mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
}

// Handle registers a handler. The pattern has the syntax of http.ServeMux.
func (s *Server) Handle(pattern string, h http.Handler) { s.mux.Handle(pattern, h) }

// Listen opens the port.
func (s *Server) Listen() error {
	ln, err := net.Listen("tcp", s.addr)
	if err != nil {
		return fmt.Errorf("health and metrics: %w", err)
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
	stop := context.AfterFunc(ctx, func() { s.server.Close() })
	defer stop()
	s.mu.Lock()
	ln := s.ln
	s.mu.Unlock()
	if err := s.server.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close closes the port and all connections.
func (s *Server) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ln != nil {
		s.ln.Close()
	}
	return s.server.Close()
}

func (s *Server) serveLivez(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, true, map[string]any{"live": true})
}

func (s *Server) serveStartupz(w http.ResponseWriter, _ *http.Request) {
	snap := s.probes.Startup()
	writeJSON(w, snap.Error == "" || snap.Ready, snap)
}

// readiness is the body of /readyz.
type readiness struct {
	Ready       bool     `json:"ready"`
	Draining    bool     `json:"draining,omitempty"`
	Unavailable string   `json:"unavailable,omitempty"`
	Phase       string   `json:"phase"`
	Error       string   `json:"error,omitempty"`
	OpenGates   []string `json:"open_gates"`
}

func (s *Server) serveReadyz(w http.ResponseWriter, _ *http.Request) {
	snap := s.probes.Startup()
	r := readiness{Draining: s.probes.Draining(), Phase: snap.Phase, Error: snap.Error, OpenGates: snap.OpenGates()}
	if s.probes.Unavailable != nil {
		if err := s.probes.Unavailable(); err != nil {
			r.Unavailable = err.Error()
		}
	}
	r.Ready = snap.Ready && !r.Draining && r.Unavailable == ""
	writeJSON(w, r.Ready, r)
}

func writeJSON(w http.ResponseWriter, ok bool, body any) {
	w.Header().Set("Content-Type", "application/json")
	if !ok {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	json.NewEncoder(w).Encode(body)
}
