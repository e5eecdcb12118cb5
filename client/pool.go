package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"
)

// trustedFor is how long an idle connection is assumed to be alive. After that it is pinged before
// use, because a request sent to a dead server would have an unknown outcome.
const trustedFor = time.Second

// Pool is a set of connections that is safe for concurrent use. Each request may run on a different
// connection, so use a Conn for session state (SET, LISTEN) and Transact for transactions.
type Pool struct {
	requests
	cfg   Config
	slots chan struct{} // holds one token for each connection in use

	mu     sync.Mutex
	idle   []*Conn // the most recently used connection is last
	closed bool
}

// Open is like NewPool, but takes a URL. See ParseURL.
func Open(url string) (*Pool, error) {
	cfg, err := ParseURL(url)
	if err != nil {
		return nil, err
	}
	return NewPool(cfg), nil
}

// NewPool returns a pool that opens connections on demand.
func NewPool(cfg Config) *Pool {
	p := &Pool{cfg: cfg, slots: make(chan struct{}, cmp.Or(max(cfg.MaxConns, 0), 16))}
	p.on = func(ctx context.Context, f func(*Conn) error) error { return p.retry(ctx, SafeToRetry, f) }
	return p
}

// Close closes the idle connections. Connections in use are closed when they are returned.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle {
		c.Close()
	}
	p.idle, p.closed = nil, true
}

// With calls f with a connection from the pool, without retrying. Session settings that f changes
// remain in effect on that connection.
func (p *Pool) With(ctx context.Context, f func(*Conn) error) error {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	c, err := p.acquire(ctx)
	if err != nil {
		return err
	}
	defer p.release(c)
	if err = f(c); err == nil && c.transaction != "" {
		return errors.New("nodedb: a transaction was left open, and is rolled back: use Transact")
	}
	return err
}

// retry calls With repeatedly, with exponential backoff, as long as again accepts the error and
// RetryFor has not elapsed.
func (p *Pool) retry(ctx context.Context, again func(error) bool, f func(*Conn) error) error {
	var until time.Time
	for pause := time.Millisecond; ; pause = min(2*pause, 500*time.Millisecond) {
		err := p.With(ctx, f)
		if err == nil || !again(err) {
			return err
		}
		if until.IsZero() {
			until = time.Now().Add(cmp.Or(p.cfg.RetryFor, 5*time.Second))
		}
		if time.Now().After(until) {
			return err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause)):
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		}
	}
}

func (p *Pool) acquire(ctx context.Context) (*Conn, error) {
	for ctx.Err() == nil {
		switch c, err := p.popIdleConn(); {
		case err != nil:
			return nil, err
		case c == nil:
			return Connect(ctx, p.cfg)
		case c.isAlive(ctx):
			return c, nil
		default:
			c.Close()
		}
	}
	return nil, ctx.Err()
}

// isAlive reports whether an idle connection still works.
func (c *Conn) isAlive(ctx context.Context) bool {
	if time.Since(c.idleSince) < trustedFor {
		return true
	}
	ctx, cancel := c.cfg.withConnectTimeout(ctx)
	defer cancel()
	return c.Ping(ctx) == nil
}

func (p *Pool) popIdleConn() (c *Conn, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, ErrClosed
	}
	if n := len(p.idle); n > 0 {
		c, p.idle = p.idle[n-1], p.idle[:n-1]
	}
	return c, nil
}

func (p *Pool) release(c *Conn) {
	c.idleSince = time.Now()
	p.mu.Lock()
	keep := c.isReusable() && !p.closed
	if keep {
		p.idle = append(p.idle, c)
	} else if c.closed { // The same failure may have broken the idle connections.
		for _, other := range p.idle {
			other.idleSince = time.Time{}
		}
	}
	p.mu.Unlock()
	if !keep {
		c.Close()
	}
}
