// Package resp is the listener for Redis clients. It speaks RESP2 and RESP3, and
// docs/reference/redis.md describes it for users.
//
// Each connection has one goroutine and, after login, a session. Commands about the connection are
// handled here (see the table in local.go). All other commands are implemented by package command and
// executed by shards.
//
// # Batching
//
// The shard commands that a client has sent so far form a pipeline segment (keyspace.Segment).
// Segments of the same user and keyspace are sent together in one batch, and their replies come
// back as RESP bytes that are ready to be written. A command that has to wait for a lock or for
// data leaves the shared batches. The comment on the type queue in batch.go walks through the steps.
//
// # Memory
//
// Large commands, and the state of MULTI and WATCH, are charged to the listener's memory for large
// messages, of which each role may use only a share. Replies that the socket does not accept
// immediately wait in a spool, so that a client can write a whole pipeline before it reads
// (spool.go). Scripts and subscriptions have their own limits. A large reply occupies one of a few
// large-reply slots until it is in a spool (segment.go).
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

// Protocol describes the Redis protocol to package listener.
var Protocol = listener.Protocol{Name: "resp", Prefix: "resp", Clients: "Redis clients", Port: 6381, ALPN: "resp", Lowest: '\t'}

// Config holds the settings of the Redis listener.
type Config struct {
	listener.Config
	// DefaultUser is the role of a client that gives no user name, or the name "default".
	DefaultUser string
	// ReplyMemory limits the total size of replies that clients have not read yet. One client may
	// use half of it.
	ReplyMemory config.Size
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	c := Config{Config: listener.DefaultConfig(), DefaultUser: "nodedb", ReplyMemory: 512 << 20}
	c.MaxConnections, c.MaxMessage, c.LargeMemory = 10_000, keyspace.MaxValue, 320<<20
	return c
}

// Validate checks the settings that are specific to the Redis listener.
func (c *Config) Validate() error {
	switch {
	case c.MaxMessage > keyspace.MaxValue:
		return fmt.Errorf("resp-max-message must be at most %dMiB", keyspace.MaxValue>>20)
	case c.ReplyMemory < 1<<20:
		return errors.New("resp-reply-memory must be at least 1MiB")
	}
	return nil
}

// Configure registers the settings that are specific to the Redis listener.
func (c *Config) Configure(set *config.Set) {
	set.StartGroup(Protocol.Clients)
	set.String(&c.DefaultUser, "resp-default-user", "user name for Redis clients that authenticate with only a password")
	set.Size(&c.ReplyMemory, "resp-reply-memory", "total memory for replies that Redis clients have not read yet")
}

// batchTimeout is the timeout of a batch.
const batchTimeout = 30 * time.Second

// redisListener is the Redis listener: the state that all its connections share.
type redisListener struct {
	*listener.Listener
	defaultUser string
	follower    *catalog.Follower
	opened      time.Time

	spools          spools
	scripts         scripts
	hub             hub
	awaits          chan struct{}                     // semaphore for long polls at shards
	largeReplySlots chan struct{}                     // semaphore for large replies that are not in a spool yet
	creating        [keyspace.Databases]chan struct{} // held while that database is being created
	shared          atomic.Pointer[period]

	connections, commands, batches atomic.Uint64
	blocked                        atomic.Int64

	mu      sync.Mutex // guards lines and clients
	queues  map[queueKey]*queueSet
	clients map[*conn]client // the connections that have a session
}

// New returns a listener for Redis clients. f must be the follower that o.Catalog reads its
// snapshots from.
func New(cfg Config, o listener.Options, f *catalog.Follower) (*listener.Listener, error) {
	d, err := newListener(cfg, o, f)
	if err != nil {
		return nil, err
	}
	return d.Listener, nil
}

func newListener(cfg Config, o listener.Options, f *catalog.Follower) (_ *redisListener, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	d := &redisListener{
		defaultUser: cfg.DefaultUser, follower: f, opened: time.Now(), awaits: make(chan struct{}, maxAwaits),
		largeReplySlots: make(chan struct{}, maxLargeReplies), queues: map[queueKey]*queueSet{}, clients: map[*conn]client{},
	}
	d.spools.limit, d.spools.timeout, d.hub.listener = int64(cfg.ReplyMemory), cfg.WriteTimeout, d
	d.hub.roles, d.hub.inboxes.limit = map[catalog.ID]*roleSubscriptions{}, max(int64(cfg.ReplyMemory), 2*maxLag)
	for i := range d.creating {
		d.creating[i] = make(chan struct{}, 1)
	}
	if d.Listener, err = listener.New(Protocol, cfg.Config, o, d.serve); err != nil {
		return nil, err
	}
	if o.Metrics != nil {
		d.registerMetrics(o.Metrics)
	}
	return d, nil
}

func (d *redisListener) registerMetrics(r prometheus.Registerer) {
	counter := func(name, help string, n *atomic.Uint64) {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 { return float64(n.Load()) }))
	}
	counter("nodedb_resp_commands_total", "Commands received from Redis clients.", &d.commands)
	counter("nodedb_resp_batches_total", "Batches of Redis commands sent to gateways.", &d.batches)
	telemetry.Queue(r, "resp_reply_bytes", d.spools.bytes.Load, &d.spools.dropped)
	telemetry.Queue(r, "resp_blocked_clients", d.blocked.Load, nil)
	telemetry.Queue(r, "resp_topic_bytes", d.hub.size, &d.hub.refused)
}

// period is a context shared by all requests that start within the same second, so that a batch
// needs no timer of its own.
type period struct {
	context.Context
	release context.CancelFunc // never called, because the deadline releases the context
	began   time.Time
}

// sharedContext returns the context for a request that no single client may cancel.
func (d *redisListener) sharedContext() context.Context {
	p := d.shared.Load()
	if p == nil || time.Since(p.began) > time.Second {
		p = &period{began: time.Now()}
		p.Context, p.release = context.WithTimeout(d.Context(), batchTimeout)
		d.shared.Store(p)
	}
	return p.Context
}

// awaitCatalog waits up to most for the catalog to satisfy holds, and reports whether it does.
func (d *redisListener) awaitCatalog(ctx context.Context, most time.Duration, holds func(*catalog.Snapshot) bool) bool {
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
