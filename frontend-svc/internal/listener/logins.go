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

// LoginConfig is what the catalog does not say about logins.
type LoginConfig struct {
	// ClientCA is a file with the authorities of clients' certificates; empty: none is asked for.
	ClientCA string
	JWT      issuer.Config
	// Rescue is that of security.Origin, for clients on loopback.
	Rescue bool
}

// Configure registers the settings.
func (c *LoginConfig) Configure(set *config.Set) {
	set.StartGroup("Authentication and TLS")
	set.String(&c.ClientCA, "client-ca", "PEM file with the CA certificates that verify client certificates")
	set.Bool(&c.Rescue, "login-rescue", "let superusers log in from loopback with a password, regardless of login rules, denied addresses and VALID UNTIL")
	c.JWT.Configure(set)
}

// Logins is what the doors of a frontend share to decide who gets in. It is safe for concurrent use.
type Logins struct {
	catalog     func() *catalog.Snapshot
	registries  *security.Registries
	rescue      bool
	authorities *x509.CertPool // nil: no certificate counts
	issuer      *issuer.Issuer
	passwords   passwords
	guesses     guesses

	failures      *prometheus.CounterVec
	slowed, ended prometheus.Counter

	mu sync.Mutex
	in map[catalog.ID]int // how often each role is logged in
}

// NewLogins needs Catalog, Logger and Metrics of the Options.
func NewLogins(cfg LoginConfig, rs *security.Registries, o Options) (_ *Logins, err error) {
	l := &Logins{
		catalog: o.Catalog, registries: rs, rescue: cfg.Rescue, in: map[catalog.ID]int{},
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
	l.guesses.init()
	for _, name := range security.MethodNames {
		l.failures.WithLabelValues(name)
	}
	if o.Metrics != nil {
		o.Metrics.MustRegister(l.failures, l.slowed, l.ended)
	}
	if cfg.Rescue {
		o.Logger.Warn("--login-rescue is on: restart without it after you have fixed the login rules")
	}
	if l.authorities, err = readAuthorities(cfg.ClientCA); err != nil {
		return nil, err
	}
	l.issuer, err = issuer.New(cfg.JWT, o.Logger)
	return l, err
}

func readAuthorities(file string) (*x509.CertPool, error) {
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

// count notes that a role is logged in once more, unless that is above its CONNECTION LIMIT.
func (l *Logins) count(role *security.Role) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if limit := role.ConnectionLimit; limit != nil && *limit >= 0 && !role.Superuser && l.in[role.ID] >= int(*limit) {
		return dberr.New(dberr.TooManyConnections, "too many connections for role \"%s\"", role.Name)
	}
	l.in[role.ID]++
	return nil
}

func (l *Logins) uncount(role *security.Role) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.in[role.ID]--; l.in[role.ID] == 0 {
		delete(l.in, role.ID)
	}
}

// standing returns the session.Client's Standing of a login.
func (l *Logins) standing(login *security.Login, log *slog.Logger) func() *dberr.Error {
	var good atomic.Pointer[security.Rights] // by which it was last found so
	var told atomic.Bool
	expires := login.Method == catalog.ByKey && login.Until != nil
	return func() *dberr.Error {
		r := l.registries.For(l.catalog())
		if r == good.Load() && !expires {
			return nil
		}
		err := r.Standing(login, clock.Now())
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

// Expel ends the sessions that have lost their standing, until ctx ends: when the catalog
// changes, and every second, for keys that expire.
func Expel(ctx context.Context, sessions *session.Registry, f *catalog.Follower) error {
	for ctx.Err() == nil {
		version := f.Current().Version
		sessions.Review()
		second, cancel := context.WithTimeout(ctx, clock.Until(time.Second))
		_, _ = f.Newer(second, version) // either is a reason to look
		cancel()
	}
	return nil
}

// Rights returns who may do what, at least as new as a snapshot.
func (l *Logins) Rights(snap *catalog.Snapshot) *security.Rights { return l.registries.For(snap) }
