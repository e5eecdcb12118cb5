package isolation

import (
	"context"
	"sync"
	"testing"
)

// pool reuses a server's sessions across tests, because opening a session costs more than running a
// script.
type pool struct {
	dsn string

	mu   sync.Mutex // guards idle
	idle []*conn
}

// newPool returns a pool that is closed when the test ends.
func newPool(t *testing.T, dsn string) *pool {
	p := &pool{dsn: dsn}
	t.Cleanup(func() {
		for _, c := range p.idle {
			c.c.Close(context.Background())
		}
	})
	return p
}

// take returns n clean sessions, which the test may use until it ends.
func (p *pool) take(t *testing.T, n int) []*conn {
	t.Helper()
	out := make([]*conn, n)
	for i := range out {
		c, err := p.one(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { p.giveBack(t, c) })
		out[i] = c
	}
	return out
}

func (p *pool) one(ctx context.Context) (*conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return dial(ctx, p.dsn)
	}
	c := p.idle[0]
	p.idle = p.idle[1:]
	return c, nil
}

// giveBack resets a session and keeps it for the next test. If the test failed, the session's state
// is unknown, so it is closed.
func (p *pool) giveBack(t *testing.T, c *conn) {
	ctx := context.Background()
	if !t.Failed() {
		if err := c.runAll(ctx, []string{"DISCARD ALL"}); err != nil {
			t.Error(err)
		}
	}
	if t.Failed() {
		c.c.Close(ctx)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, c)
}
