package listener

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/frontend-svc/internal/issuer"
	"nodedb.internal/frontend-svc/internal/session"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// LoginConfig contains the login settings that are not stored in the catalog.
type LoginConfig struct {
	// ClientCA is a file with the CA certificates that verify client certificates. If it is empty,
	// clients are not asked for a certificate.
	ClientCA string
	JWT      issuer.Config
	// Rescue sets security.Origin.Rescue for clients that connect from a loopback address.
	Rescue bool
}

// Configure registers the settings.
func (c *LoginConfig) Configure(set *config.Set) {
	set.StartGroup("Authentication and TLS")
	set.String(&c.ClientCA, "client-ca", "PEM file with the CA certificates that verify client certificates")
	set.Bool(&c.Rescue, "login-rescue", "let superusers log in from loopback with a password, regardless of login rules, denied addresses and VALID UNTIL")
	c.JWT.Configure(set)
}

// Logins is the authentication state that all listeners of a frontend share. It is safe for
// concurrent use.
type Logins struct {
	catalog    func() *catalog.Snapshot
	registries *security.Registries
	rescue     bool
	clientCAs  *x509.CertPool // nil if client certificates are not accepted
	issuer     *issuer.Issuer
	passwords  passwordCache
	throttle   loginThrottle

	failures      *prometheus.CounterVec
	slowed, ended prometheus.Counter

	mu          sync.Mutex
	connections map[catalog.ID]int // number of logged-in connections per role
}

// NewLogins returns the authentication state for a frontend. It uses only Catalog, Logger and
// Metrics from o.
func NewLogins(cfg LoginConfig, rs *security.Registries, o Options) (_ *Logins, err error) {
	l := &Logins{
		catalog: o.Catalog, registries: rs, rescue: cfg.Rescue, connections: map[catalog.ID]int{},
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "nodedb_login_failures_total", Help: "Logins that failed because of an invalid password, API key, certificate or JWT.",
		}, []string{"method"}),
		slowed: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "nodedb_login_slowed_total", Help: "Logins that were delayed, or rejected without checking the credentials, because of earlier failures.",
		}),
		ended: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "nodedb_login_ended_sessions_total", Help: "Sessions terminated because their user, API key or address was denied, was dropped or expired.",
		}),
	}
	l.passwords.init()
	l.throttle.init()
	for _, name := range security.MethodNames {
		l.failures.WithLabelValues(name)
	}
	if o.Metrics != nil {
		o.Metrics.MustRegister(l.failures, l.slowed, l.ended)
	}
	if cfg.Rescue {
		o.Logger.Warn("--login-rescue is on: restart without it after you have fixed the login rules")
	}
	if l.clientCAs, err = readClientCAs(cfg.ClientCA); err != nil {
		return nil, err
	}
	l.issuer, err = issuer.New(cfg.JWT, o.Logger)
	return l, err
}

func readClientCAs(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("client-ca: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("client-ca: %s contains no certificate", file)
	}
	return pool, nil
}

// addConnection counts one more connection for a role. It fails if that would exceed the role's CONNECTION
// LIMIT.
func (l *Logins) addConnection(role *security.Role) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if limit := role.ConnectionLimit; limit != nil && *limit >= 0 && !role.Superuser && l.connections[role.ID] >= int(*limit) {
		return dberr.New(dberr.TooManyConnections, "too many connections for role \"%s\"", role.Name)
	}
	l.connections[role.ID]++
	return nil
}

func (l *Logins) removeConnection(role *security.Role) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.connections[role.ID]--; l.connections[role.ID] == 0 {
		delete(l.connections, role.ID)
	}
}

// accessCheck returns the function for session.Client.CheckAccess, which checks whether a login
// still has access.
func (l *Logins) accessCheck(login *security.Login, log *slog.Logger) func() *dberr.Error {
	var good atomic.Pointer[security.Snapshot] // the privileges at the last successful check
	var told atomic.Bool
	expires := login.Method == catalog.ByKey && login.Until != nil
	return func() *dberr.Error {
		r := l.registries.For(l.catalog())
		if r == good.Load() && !expires {
			return nil
		}
		err := r.CheckAccess(login, clock.Now())
		if err == nil {
			good.Store(r)
			return nil
		}
		if !told.Swap(true) {
			l.ended.Inc()
			log.Info("terminating a session that has lost access", "user", login.Name, "host", login.Addr, "err", err)
		}
		return dberr.New(dberr.AdminShutdown, "%s", ErrShutdown.Message).WithDetail("%s", dberr.From(err).Message).
			WithHint("Ask a superuser for access.")
	}
}

// TerminateRevoked terminates sessions whose login has lost access, until ctx ends. It checks after
// every catalog change, and also once per second because API keys expire.
func TerminateRevoked(ctx context.Context, sessions *session.Registry, f *catalog.Follower) error {
	for ctx.Err() == nil {
		version := f.Current().Version
		sessions.TerminateRevoked()
		second, cancel := context.WithTimeout(ctx, clock.Until(time.Second))
		_, _ = f.Newer(second, version) // check again after a change or the timeout
		cancel()
	}
	return nil
}

// Privileges returns the privileges as of snap or a newer catalog version.
func (l *Logins) Privileges(snap *catalog.Snapshot) *security.Snapshot { return l.registries.For(snap) }
