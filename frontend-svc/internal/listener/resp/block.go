package resp

import (
	"bytes"
	"context"
	"time"

	"nodedb.internal/frontend-svc/internal/listener"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/plan"
)

const (
	// awaitTime is the duration of one long poll at a shard.
	awaitTime = 2 * time.Second
	// maxAwaits limits concurrent long polls to half of the calls that an RPC connection allows.
	// Further clients retry every pollTime, as do clients whose long poll failed.
	maxAwaits = 512
	pollTime  = 200 * time.Millisecond
)

// handleBlockedCommand handles a blocking command that found no data. It writes the reply when a retry succeeds or
// the timeout expires.
func (c *conn) handleBlockedCommand(o keyspace.Outcome) {
	c.listener.blocked.Add(1)
	defer c.listener.blocked.Add(-1)
	since, until := clock.Now().UnixMicro(), time.Time{}
	if o.Timeout > 0 {
		until = time.Now().Add(o.Timeout)
	}
	for o.Stop == keyspace.Blocked {
		retry := bytes.Clone(o.Retry) // do not retain the whole batch's response
		spec := specOf(retry)
		if spec == nil {
			c.w.Error(c.recordFailure(keyspace.ErrMalformed))
			return
		}
		if !c.beginCommand(spec.Name) || !c.awaitRetry(&plan.KeyspaceAwait{Table: c.db.table(), Command: retry, Since: since, Wait: awaitTime}, until) {
			if c.endReason == nil {
				c.w.NullArray()
			}
			return
		}
		_, o = c.executeSegment(&c.db, keyspace.Segment{Flags: c.flags(), Commands: retry}, spec.Does&command.Writes != 0)
	}
}

// specOf returns the spec of the first encoded command, or nil if it is unknown or malformed.
func specOf(commands []byte) *command.Spec {
	args, _, err := keyspace.NextCommand(commands, nil)
	if err != nil {
		return nil
	}
	return command.Lookup(args[0])
}

// awaitRetry returns true when the command should be retried, and false on timeout or when the
// connection ends. A second goroutine polls the shard while this one reads from the socket, so that
// a disconnect is noticed immediately.
func (c *conn) awaitRetry(op *plan.KeyspaceAwait, until time.Time) bool {
	ctx, cancel := context.WithTimeout(c.Context(), batchTimeout)
	defer cancel()
	req := &rpcclient.KeyspaceRequest{Op: op, User: c.db.role.Name, Catalog: c.db.snap.Version}
	go func() {
		c.Guard(func() error { c.listener.awaitKeys(ctx, req); return nil })
		cancel()
		c.Interrupt()
	}()
	for ctx.Err() == nil {
		c.deliverMessages()
		if c.flush(); c.endReason != nil {
			return false
		}
		switch err := c.waitForInput(ctx, until); err {
		case nil, listener.ErrInterrupted:
		case context.DeadlineExceeded:
			return false
		default:
			c.setEndReason(err)
		}
	}
	if c.Context().Err() != nil || c.HungUp() {
		c.setEndReason(c.Lost())
	}
	return c.endReason == nil && (until.IsZero() || time.Now().Before(until))
}

// waitForInput waits for input from the client or for ctx to end. It appends input without moving the
// buffered bytes, because the arguments of the next command may point into them.
func (c *conn) waitForInput(ctx context.Context, until time.Time) error {
	if room := c.in.buf[c.in.w:]; len(room) > 0 {
		n, err := c.ReceiveBytes(room, listener.Wait{Idle: true, Until: until, Late: context.DeadlineExceeded})
		c.in.w += n
		return err
	}
	var late <-chan time.Time
	if !until.IsZero() {
		late = time.After(time.Until(until))
	}
	select {
	case <-ctx.Done():
		return nil
	case <-late:
		return context.DeadlineExceeded
	case <-c.listener.Draining():
		return listener.ErrShutdown
	}
}

// awaitKeys returns when a blocked command should be retried, or after awaitTime. It ignores errors,
// such as revoked privileges or a deleted consumer group, because the retry reports them to the
// client.
func (d *redisListener) awaitKeys(ctx context.Context, req *rpcclient.KeyspaceRequest) {
	poll := time.NewTimer(pollTime)
	defer poll.Stop()
	select {
	case d.awaits <- struct{}{}:
		defer func() { <-d.awaits }()
	case <-poll.C:
		return
	case <-ctx.Done():
		return
	}
	if _, err := d.Gateway.Keyspace(ctx, req); err != nil {
		select {
		case <-poll.C:
		case <-ctx.Done():
		}
	}
}
