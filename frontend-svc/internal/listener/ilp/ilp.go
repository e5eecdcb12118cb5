// Package ilp is the listener for InfluxDB's line protocol.
//
// One port accepts HTTP and plain lines, each with or without TLS. The first line of a connection
// decides which it is. HTTP has the write endpoints of InfluxDB 1 and 2, their health checks, and
// the CREATE DATABASE that clients send before they write. A database or a bucket is a schema, and
// a measurement is a time-series collection, which is created when it is first written.
//
// Input is parsed as a stream by package lineprotocol and stored chunk by chunk, so a write is not
// atomic. A rejected line does not affect other lines. An HTTP client receives 204 only when all
// its lines are durable, and 503 for every temporary failure, because that is the status that all
// clients retry. Plain lines have no responses, so the listener retries temporary failures itself
// and stops reading meanwhile.
package ilp

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/frontend-svc/internal/lineprotocol"
	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Protocol names the listener.
var Protocol = listener.Protocol{Name: "ilp", Prefix: "ilp", Clients: "line protocol clients", Port: 8086, ALPN: "http/1.1", Lowest: '\n'}

// Config holds the listener's settings. Bodies are streams of any length, so MaxMessage limits only
// how much a compressed body may expand beyond maxCompressionRatio.
type Config struct {
	listener.Config
	// TCPUser is the role of plain connections that have no client certificate. If it is empty, such
	// connections are refused.
	TCPUser string
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	c := Config{Config: listener.DefaultConfig()}
	c.MaxConnections, c.MaxMessage = 2000, 16<<20
	return c
}

// Configure registers the settings that other listeners do not have.
func (c *Config) Configure(set *config.Set) {
	set.StartGroup(Protocol.Clients)
	set.String(&c.TCPUser, "ilp-tcp-user", "role that writes the lines of plain TCP clients, who send no password; empty: require a client certificate")
	set.Flags().Lookup("ilp-max-message").Usage = "how much a gzip body may expand beyond 100 times its size"
	set.Check(func() error {
		if _, secret := security.KeyName(c.TCPUser); secret {
			return errors.New("ilp-tcp-user must name a role, not an API key")
		}
		return nil
	})
}

type server struct {
	listener *listener.Listener
	cfg      Config
	started  time.Time

	received, stored         prometheus.Counter
	invalid, refused, failed prometheus.Counter
}

// New returns the listener, which has no socket yet.
func New(cfg Config, o listener.Options) (_ *listener.Listener, err error) {
	rejected := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "nodedb_ilp_lines_rejected_total",
		Help: "Lines that were invalid, that the database refused, or whose write failed and may be repeated.",
	}, []string{"reason"})
	s := &server{
		cfg: cfg, started: time.Now(),
		received: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "nodedb_ilp_lines_received_total", Help: "Lines that were read, except for blank lines and comments. Each is then stored or rejected.",
		}),
		stored:  prometheus.NewCounter(prometheus.CounterOpts{Name: "nodedb_ilp_lines_stored_total", Help: "Lines that were stored durably."}),
		invalid: rejected.WithLabelValues("invalid"), refused: rejected.WithLabelValues("refused"), failed: rejected.WithLabelValues("failed"),
	}
	if o.Metrics != nil {
		o.Metrics.MustRegister(s.received, s.stored, rejected)
	}
	s.listener, err = listener.NewHTTPOrPlain(Protocol, cfg.Config, o, s, s.servePlain)
	return s.listener, err
}

// storeChunk stores a chunk, and adds its lines to the report and to the metrics.
func (s *server) storeChunk(ctx context.Context, c *lineprotocol.Chunk, store lineprotocol.Store, r *lineprotocol.Report) error {
	s.received.Add(float64(c.Points + c.Rejected))
	before := *r
	err := r.Store(ctx, c, store)
	s.stored.Add(float64(r.Stored - before.Stored))
	s.invalid.Add(float64(r.Invalid - before.Invalid))
	s.refused.Add(float64(r.Refused - before.Refused))
	s.failed.Add(float64(r.Failed - before.Failed))
	return err
}

var errNoMemory = dberr.New(dberr.OutOfMemory, "the memory for lines that are being received is used up").
	WithHint("Send the lines again later, or raise --ilp-message-memory.")

// reservation is the part of the listener's memory that one request or connection holds.
type reservation struct {
	listener *listener.Listener
	role     catalog.ID
	bytes    int
}

func (r *reservation) resize(bytes int) error {
	if !r.listener.ReserveFor(r.role, bytes-r.bytes) {
		return errNoMemory
	}
	r.bytes = bytes
	return nil
}

func (r *reservation) release() {
	r.listener.ReserveFor(r.role, -r.bytes)
	r.bytes = 0
}

// isTemporary reports whether the same lines may succeed if they are sent again.
func isTemporary(err error) bool { return dberr.From(err).Code.Info().Safety != dberr.Final }
