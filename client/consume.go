package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"nodedb.internal/client/protocol"
)

// Consume calls handle for each batch of a source, until ctx ends, handle returns an error, or the server
// ends the subscription for good. It uses a connection of its own, which does not count against MaxConns.
//
// After a failure that may be temporary, Consume connects again for as long as ctx lasts. Without a group
// it continues after the last batch, so handle gets every event exactly once. With a group it commits each
// batch when handle has returned nil, and a batch whose commit has failed can be delivered again.
func (p *Pool) Consume(ctx context.Context, source Source, handle func(EventBatch) error) error {
	const firstPause = 10 * time.Millisecond
	for pause := firstPause; ; pause = min(2*pause, time.Second) {
		var handlerErr error
		err := p.consumeOnce(ctx, source, func(b EventBatch) bool {
			if handlerErr = handle(b); b.Position != "" {
				source.After, source.Snapshot = b.Position, false
			}
			pause = firstPause
			return handlerErr == nil
		})
		if err := cmp.Or(handlerErr, ctx.Err()); err != nil {
			return err
		}
		if !isTemporary(err) {
			return err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause)):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// consumeOnce passes the batches of one connection to handle, until it returns false.
func (p *Pool) consumeOnce(ctx context.Context, source Source, handle func(EventBatch) bool) error {
	p.mu.Lock()
	closed := p.closed
	p.mu.Unlock()
	if closed {
		return ErrClosed
	}
	c, err := Connect(ctx, p.cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	sub, err := c.Subscribe(ctx, source)
	for err == nil {
		var b EventBatch
		if b, err = sub.Next(ctx); err == nil && !handle(b) {
			break
		}
	}
	return err
}

// isTemporary reports whether a subscription that ended with err may work on a new connection.
func isTemporary(err error) bool {
	e, ok := errors.AsType[*Error](err)
	if !ok || e.Retry == protocol.RetryNo {
		return false
	}
	return e.SQLState == "53000" || e.SQLState == "53300" ||
		strings.HasPrefix(e.SQLState, "08") || strings.HasPrefix(e.SQLState, "40") || strings.HasPrefix(e.SQLState, "57P")
}
