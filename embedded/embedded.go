package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"nodedb.internal/frontend-svc/frontend"
	"nodedb.internal/gateway-svc/gateway"
	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/process"
	"nodedb.internal/storage-svc/storage"
)

// These are the names of the user and the database that the first start creates.
const (
	User     = "nodedb"
	Database = "nodedb"
)

// initialShards is the default number of shards of a standalone server.
const initialShards = 4

// Config configures a database. The zero Config starts an empty database in a temporary directory,
// on a free port of 127.0.0.1.
type Config struct {
	// Dir is the data directory, which is created if necessary. If Dir is empty, Start creates a
	// temporary directory and Stop removes it.
	Dir string
	// Listen is the address for PostgreSQL clients. The default is a free port on 127.0.0.1.
	Listen string
	// Metrics is the address for health checks, metrics and profiles. If it is empty, they are not
	// served.
	Metrics string
	// Password is the password that the first start gives the superuser. If it is empty, a password
	// is generated and written to the file "password" in Dir.
	Password string
	// Shards is the number of shards that the first start creates. The default is 4.
	Shards int
	// Cache is the size of the block cache in bytes. The default is 256 MiB.
	Cache int64
	// QueryMemory is the total memory for all queries in bytes. The default is a quarter of the
	// available memory.
	QueryMemory int64
	// IndexMemory is the memory for vector and text indexes in bytes. The default is a quarter of the
	// available memory.
	IndexMemory int64
	// WebhookAllow lists the hosts and networks to which webhooks may connect, as --webhook-allow does.
	// By default there are none.
	WebhookAllow string
	// StartTimeout limits how long Start waits for the database to be ready. By default there is no
	// limit, because replaying a long log can be slow.
	StartTimeout time.Duration
	// Logger receives the log. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// Services holds the four services of a process. Frontend is also an element of All.
type Services struct {
	All      []process.Service
	Frontend *frontend.Frontend
}

// New returns the services, configured by cfg but not running. It ignores the fields of cfg that
// apply to the process as a whole, such as Dir and Logger.
func New(cfg Config) *Services {
	members := membership.Config{InitialShards: initialShards, Superuser: User, Password: cfg.Password}
	if cfg.Shards > 0 {
		members.InitialShards = cfg.Shards
	}
	store := storage.DefaultConfig()
	if cfg.Cache > 0 {
		store.CacheBytes = config.Size(cfg.Cache)
	}
	store.IndexMemory = config.Size(cfg.IndexMemory)
	front := frontend.DefaultConfig()
	if cfg.Listen != "" {
		front.PG.Addr = cfg.Listen
	}
	gate := gateway.DefaultConfig()
	gate.WebhookAllow = cfg.WebhookAllow
	s := &Services{Frontend: frontend.With(front)}
	s.All = []process.Service{membership.New(members), storage.New(store), gateway.With(gate), s.Frontend}
	return s
}

// DB is a running database.
type DB struct {
	cfg      Config
	process  *process.Process
	services *Services
	tempDir  string // removed by Stop
	password string
}

// Start starts a database and returns when it is ready for statements.
func Start(cfg Config) (*DB, error) {
	db := &DB{cfg: cfg}
	if cfg.Listen == "" {
		cfg.Listen = "127.0.0.1:0"
	}
	if cfg.Dir == "" {
		dir, err := os.MkdirTemp("", "nodedb-")
		if err != nil {
			return nil, fmt.Errorf("temporary data directory: %w", err)
		}
		cfg.Dir, db.tempDir = dir, dir
	}
	db.cfg, db.services = cfg, New(cfg)
	p, err := process.Start(process.Options{
		Name: "nodedb", DataDir: cfg.Dir, Metrics: cfg.Metrics, Logger: cfg.Logger, QueryMemory: cfg.QueryMemory,
	}, db.services.All...)
	if err != nil {
		return nil, errors.Join(err, db.removeTemp())
	}
	db.process = p
	if err := db.awaitReady(); err != nil {
		stopErr := db.Stop(context.Background())
		if stopErr != nil && !errors.Is(err, stopErr) && !errors.Is(stopErr, err) {
			err = errors.Join(err, stopErr)
		}
		return nil, err
	}
	return db, nil
}

// awaitReady waits until the database serves statements, and then determines the password.
func (db *DB) awaitReady() error {
	ctx := context.Background()
	if db.cfg.StartTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, db.cfg.StartTimeout, fmt.Errorf("not ready after %v", db.cfg.StartTimeout))
		defer cancel()
	}
	if err := db.process.Ready(ctx); err != nil {
		return err
	}
	db.password = db.cfg.Password
	if db.password == "" {
		// There is no file if the first start was given a password.
		password, err := Password(db.cfg.Dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		db.password = password
	}
	return nil
}

// Password returns the password that the first start generated for the database in dir. The error
// wraps os.ErrNotExist if that start was given a password.
func Password(dir string) (string, error) {
	b, err := os.ReadFile(filepath.Join(dir, "password"))
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	return strings.TrimSpace(string(b)), nil
}

// SQLAddr returns the host:port for PostgreSQL clients.
func (db *DB) SQLAddr() string { return db.services.Frontend.PGAddr().String() }

// Addr returns the host:port for a protocol, which is "pgwire", "native", "http", "resp" or
// "ilp". It returns "" if that listener is not open.
func (db *DB) Addr(protocol string) string {
	if addr := db.services.Frontend.Addr(protocol); addr != nil {
		return addr.String()
	}
	return ""
}

// MetricsAddr returns the address for health checks, metrics and profiles, or "" if there is none.
func (db *DB) MetricsAddr() string { return db.process.MetricsAddr() }

// Dir returns the data directory.
func (db *DB) Dir() string { return db.cfg.Dir }

// User returns the name of the initial superuser.
func (db *DB) User() string { return User }

// Password returns the initial superuser's password, or "" if it is neither in the Config nor in
// the password file.
func (db *DB) Password() string { return db.password }

// DSN returns a PostgreSQL connection URL for the initial superuser.
func (db *DB) DSN() string { return DSN(db.SQLAddr(), db.password) }

// DSN returns a PostgreSQL connection URL for the initial superuser of the server at addr.
func DSN(addr, password string) string {
	u := url.URL{Scheme: "postgres", User: url.User(User), Host: addr, Path: "/" + Database}
	if password != "" {
		u.User = url.UserPassword(User, password)
	}
	return u.String()
}

// Done returns a channel that is closed when the database has stopped, because of Stop or a
// failure.
func (db *DB) Done() <-chan struct{} { return db.process.Done() }

// Err waits until the database has stopped and returns the failure that stopped it, or nil after
// Stop.
func (db *DB) Err() error { return db.process.Wait() }

// Stop shuts the database down gracefully, letting running requests finish. If ctx ends first, it
// stops immediately. Acknowledged writes are on disk in both cases. Further calls wait for the same
// shutdown.
func (db *DB) Stop(ctx context.Context) error {
	err := db.process.Stop(ctx)
	return errors.Join(err, db.removeTemp())
}

func (db *DB) removeTemp() error {
	if db.tempDir == "" {
		return nil
	}
	return os.RemoveAll(db.tempDir)
}
