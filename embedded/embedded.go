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

// The user and database that the first start makes.
const (
	User     = "nodedb"
	Database = "nodedb"
)

// initialShards is how many shards one process makes for itself.
const initialShards = 4

// Config says how the database runs. The zero Config is an empty database in a
// temporary directory, on a free port of 127.0.0.1.
type Config struct {
	// Dir is the data directory; it is created. Empty: a temporary one, which
	// Stop removes.
	Dir string
	// Listen is the address for PostgreSQL clients; empty is 127.0.0.1:0, a free
	// port.
	Listen string
	// Metrics is the address of health, metrics and profiles; empty: none.
	Metrics string
	// Password of the first user, at the first start; empty: one is made up and
	// written to the file "password" in Dir.
	Password string
	// Shards to make at the first start; 0 is 4.
	Shards int
	// Cache is the memory for blocks of stored data, in bytes; 0 is 256 MiB.
	Cache int64
	// QueryMemory is what all queries may keep in memory together, in bytes; 0 is a
	// quarter of the machine's.
	QueryMemory int64
	// StartTimeout limits how long Start waits for the database to be ready; 0 is
	// no limit: a long log takes its time to be read.
	StartTimeout time.Duration
	// Logger takes the log; nil: nothing is logged.
	Logger *slog.Logger
}

// Services are the four services of a process and what is shown of them.
type Services struct {
	All      []process.Service
	Frontend *frontend.Frontend
}

// New returns the services, not yet running, configured by cfg; its other fields
// are the process's.
func New(cfg Config) *Services {
	members := membership.Config{InitialShards: initialShards, Superuser: User, Password: cfg.Password}
	if cfg.Shards > 0 {
		members.InitialShards = cfg.Shards
	}
	store := storage.DefaultConfig()
	if cfg.Cache > 0 {
		store.CacheBytes = config.Size(cfg.Cache)
	}
	front := frontend.DefaultConfig()
	if cfg.Listen != "" {
		front.PG.Addr = cfg.Listen
	}
	s := &Services{Frontend: frontend.With(front)}
	s.All = []process.Service{membership.New(members), storage.New(store), gateway.New(), s.Frontend}
	return s
}

// DB is a database that runs.
type DB struct {
	cfg      Config
	process  *process.Process
	services *Services
	tempDir  string // to remove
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
	if err := db.ready(); err != nil {
		stopErr := db.Stop(context.Background())
		if stopErr != nil && !errors.Is(err, stopErr) && !errors.Is(stopErr, err) {
			err = errors.Join(err, stopErr)
		}
		return nil, err
	}
	return db, nil
}

// ready waits until statements are served, and learns the password.
func (db *DB) ready() error {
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
		// A database that was started with a password before has no file.
		password, err := Password(db.cfg.Dir)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		db.password = password
	}
	return nil
}

// Password returns the password that the first start made up for a database in
// dir; os.ErrNotExist if it was given one.
func Password(dir string) (string, error) {
	b, err := os.ReadFile(filepath.Join(dir, "password"))
	if err != nil {
		return "", fmt.Errorf("read the password: %w", err)
	}
	return strings.TrimSpace(string(b)), nil
}

// SQLAddr is the address for PostgreSQL clients: host:port.
func (db *DB) SQLAddr() string { return db.services.Frontend.PGAddr().String() }

// Addr is the address, host:port, for clients of a protocol: "pgwire", "native", "http", "resp" or
// "ilp"; empty if there is none.
func (db *DB) Addr(protocol string) string {
	if addr := db.services.Frontend.Addr(protocol); addr != nil {
		return addr.String()
	}
	return ""
}

// MetricsAddr is the address of health, metrics and profiles; empty if there is
// none.
func (db *DB) MetricsAddr() string { return db.process.MetricsAddr() }

// Dir is the data directory.
func (db *DB) Dir() string { return db.cfg.Dir }

// User is the name of the first user.
func (db *DB) User() string { return User }

// Password is the first user's, empty if this start was not told and did not
// make it.
func (db *DB) Password() string { return db.password }

// DSN is the URL with which PostgreSQL drivers connect as the first user.
func (db *DB) DSN() string { return DSN(db.SQLAddr(), db.password) }

// DSN returns the URL with which PostgreSQL drivers connect to addr as the first
// user.
func DSN(addr, password string) string {
	u := url.URL{Scheme: "postgres", User: url.User(User), Host: addr, Path: "/" + Database}
	if password != "" {
		u.User = url.UserPassword(User, password)
	}
	return u.String()
}

// Done is closed when the database has stopped, by Stop or by a failure.
func (db *DB) Done() <-chan struct{} { return db.process.Done() }

// Err waits until the database has stopped and returns why: nil after Stop.
func (db *DB) Err() error { return db.process.Wait() }

// Stop shuts down in order: what is in flight finishes, everything acknowledged
// is on disk. When ctx ends it stops at once, which loses nothing either. More
// calls wait for the same shutdown.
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
