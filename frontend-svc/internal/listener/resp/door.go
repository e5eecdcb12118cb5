// Package resp serves Redis's clients, in RESP2 and RESP3; docs/reference/redis.md is their manual.
//
// Each connection has one goroutine, and a session once it has logged in. What concerns the
// connection is answered here (the table in own.go); all other commands are those of package command,
// which shards carry out.
//
// # Turns and batches
//
// The commands for shards that a client has sent so far are its turn. Turns of one user and keyspace
// travel together (line.go), and their replies come back as the bytes that clients are sent. What has
// to wait for a lock or an element leaves the batches that others share (turn.go, block.go).
//
// # Memory
//
// Long commands, and what MULTI and WATCH keep, count in the door's memory for long messages, of
// which a role has a share (share.go). Replies that a socket does not take wait in a spool, so that a client
// may write a whole pipeline before it reads (spool.go). Scripts and subscriptions have limits of their own.
// Long replies need one of a few permits until they are in a spool (turn.go).
package resp

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/config"
	"nodedb.internal/services/base/telemetry"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/schema/catalog"
)

// Protocol is Redis's.
var Protocol = listener.Protocol{Name: "resp", Prefix: "resp", Clients: "Redis clients", Port: 6381, ALPN: "resp", Lowest: '\t'}

// Config are the tunables of the door.
type Config struct {
	listener.Config
	// DefaultUser is who a client is that names no user, or "default".
	DefaultUser string
	// ReplyMemory bounds the replies that clients have yet to take. One client may have half of it.
	ReplyMemory config.Size
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	c := Config{Config: listener.DefaultConfig(), DefaultUser: "nodedb", ReplyMemory: 512 << 20}
	c.MaxConnections, c.MaxMessage, c.LargeMemory = 10_000, keyspace.MaxValue, 320<<20
	return c
}

// Validate refuses what cannot work, beyond what all doors refuse.
func (c *Config) Validate() error {
	switch {
	case c.MaxMessage > keyspace.MaxValue:
		return fmt.Errorf("resp-max-message must be at most %dMiB", keyspace.MaxValue>>20)
	case c.ReplyMemory < 1<<20:
		return errors.New("resp-reply-memory must be at least 1MiB")
	}
	return nil
}

// Configure registers the settings that other doors do not have.
func (c *Config) Configure(set *config.Set) {
	set.StartGroup(Protocol.Clients)
	set.String(&c.DefaultUser, "resp-default-user", "user name for Redis clients that authenticate with only a password")
	set.Size(&c.ReplyMemory, "resp-reply-memory", "total memory for replies that Redis clients have not read yet")
}

// patience is how long a batch may take.
const patience = 30 * time.Second

// door is what the connections share.
type door struct {
	*listener.Door
	defaultUser string
	follower    *catalog.Follower
	opened      time.Time

	spools   spools
	scripts  scripts
	hub      hub
	awaits   chan struct{}                     // a place for each client that waits at a shard
	permits  chan struct{}                     // a place for each long reply that is on its way to a spool
	creating [keyspace.Databases]chan struct{} // held by who creates that database
	shared   atomic.Pointer[period]

	connections, commands, batches atomic.Uint64
	blocked                        atomic.Int64

	mu      sync.Mutex // guards lines and clients
	lines   map[lineKey]*line
	clients map[*conn]client // those that have a session
}

// New returns a door for its clients. The follower is where o.Catalog has its snapshots from.
func New(cfg Config, o listener.Options, f *catalog.Follower) (*listener.Door, error) {
	d, err := newDoor(cfg, o, f)
	if err != nil {
		return nil, err
	}
	return d.Door, nil
}

func newDoor(cfg Config, o listener.Options, f *catalog.Follower) (_ *door, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	d := &door{
		defaultUser: cfg.DefaultUser, follower: f, opened: time.Now(), awaits: make(chan struct{}, maxAwaits),
		permits: make(chan struct{}, permits), lines: map[lineKey]*line{}, clients: map[*conn]client{},
	}
	d.spools.limit, d.spools.timeout, d.hub.door = int64(cfg.ReplyMemory), cfg.WriteTimeout, d
	d.hub.roles, d.hub.mail.limit = map[catalog.ID]*audience{}, max(int64(cfg.ReplyMemory), 2*maxLag)
	for i := range d.creating {
		d.creating[i] = make(chan struct{}, 1)
	}
	if d.Door, err = listener.New(Protocol, cfg.Config, o, d.serve); err != nil {
		return nil, err
	}
	if o.Metrics != nil {
		d.register(o.Metrics)
	}
	return d, nil
}

func (d *door) register(r prometheus.Registerer) {
	counter := func(name, help string, n *atomic.Uint64) {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(n.Load()) }))
	}
	counter("nodedb_resp_commands_total", "Commands received from Redis clients.", &d.commands)
	counter("nodedb_resp_batches_total", "Batches of Redis commands sent to gateways.", &d.batches)
	telemetry.Queue(r, "resp_reply_bytes", d.spools.bytes.Load, &d.spools.dropped)
	telemetry.Queue(r, "resp_blocked_clients", d.blocked.Load, nil)
	telemetry.Queue(r, "resp_topic_bytes", d.hub.size, &d.hub.refused)
}

// period is the context of all that begins within one second, which spares each batch a timer.
type period struct {
	context.Context
	release context.CancelFunc // the deadline does that
	began   time.Time
}

// bounded returns the context for a request that no single client may cancel.
func (d *door) bounded() context.Context {
	p := d.shared.Load()
	if p == nil || time.Since(p.began) > time.Second {
		p = &period{began: time.Now()}
		p.Context, p.release = context.WithTimeout(d.Context(), patience)
		d.shared.Store(p)
	}
	return p.Context
}

// awaitCatalog waits until something holds of the catalog, for some time at most.
func (d *door) awaitCatalog(ctx context.Context, most time.Duration, holds func(*catalog.Snapshot) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	for {
		version := d.follower.Current().Version
		if holds(d.Catalog()) {
			return true
		}
		if _, err := d.follower.Newer(ctx, version); err != nil {
			return false
		}
	}
}
