package web

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/dberr"
)

// keepAliveInterval is how often an idle event stream sends something, so that proxies keep it open and a
// write reveals a client that has vanished.
const keepAliveInterval = 15 * time.Second

var errKeepAlive = errors.New("a keep-alive is due")

// serveEvents sends a stream or a topic as server-sent events, until the client disconnects or the server
// shuts down. An error sets the HTTP status only if the first read fails. Otherwise it is the last event.
func (c *call) serveEvents(source subscription.Source) error {
	if err := c.readEventOptions(&source); err != nil {
		return err
	}
	r, err := c.openReader(source)
	if err != nil {
		return err
	}
	defer r.Close()
	ctx, stop := c.s.listener.UntilDraining(c.ctx)
	defer stop()
	b, err := r.Read(ctx)
	if err != nil {
		return err
	}
	c.sent = true
	c.header.Set("Content-Type", "text/event-stream")
	c.header.Set("X-Accel-Buffering", "no") // nginx would otherwise hold events back
	if c.r.Method == http.MethodHead {
		return nil
	}
	c.out.writeRaw("retry: 1000\n\n")
	err = c.followEvents(ctx, r, b)
	if err = cmp.Or(c.terminationCause(), context.Cause(ctx), err); errors.Is(err, context.Canceled) {
		return nil // the client has disconnected
	}
	c.out.writeRaw("event: closing\ndata: ").writeJSON(c.toProblem(err)).writeRaw("\n\n")
	return c.flushEvents()
}

// readEventOptions takes the starting position from the request's URL and headers.
func (c *call) readEventOptions(source *subscription.Source) (err error) {
	for name, values := range c.r.URL.Query() {
		switch name {
		case "schema":
		case "after":
			source.After = values[0]
		case "snapshot":
			if source.Snapshot, err = strconv.ParseBool(values[0]); err != nil {
				return errMalformed(`"snapshot" must be true or false`)
			}
		case "group":
			return dberr.New(dberr.FeatureNotSupported, "server-sent events cannot read a consumer group, because the client cannot acknowledge them").
				WithHint("Use poll and commit, or a WebSocket.")
		default:
			return errMalformed("unknown query parameter %.40q", name)
		}
	}
	if id := c.r.Header.Get("Last-Event-ID"); id != "" { // a browser reconnects with the original URL
		source.After, source.Snapshot = id, false
	}
	return nil
}

// followEvents sends b and all later batches, and returns the reason why it stopped.
func (c *call) followEvents(ctx context.Context, r *subscription.Reader, b *subscription.Batch) (err error) {
	var due time.Time
	for err == nil {
		if len(b.Events) > 0 || b.Ready || !time.Now().Before(due) {
			c.out.writeEvents(b)
			if err := c.flushEvents(); err != nil {
				return err
			}
			due = time.Now().Add(keepAliveInterval)
		}
		waiting, cancel := context.WithDeadlineCause(ctx, due, errKeepAlive)
		err = r.Wait(waiting)
		cancel()
		if err == errKeepAlive && b.CaughtUp {
			b, err = &subscription.Batch{Position: b.Position, CaughtUp: true}, nil
		} else if err == nil || err == errKeepAlive {
			b, err = r.Read(ctx)
		}
	}
	return err
}

// writeEvents appends a batch. A block that has only an ID moves the client's Last-Event-ID past the changes
// that the stream has skipped.
func (b *buffer) writeEvents(batch *subscription.Batch) {
	for _, e := range batch.Events {
		b.writeRaw("id: ").writeRaw(e.Position).writeRaw("\ndata: ").writeRaw(e.JSON).writeRaw("\n\n")
	}
	if b.writeRaw("id: ").writeRaw(batch.Position).writeRaw("\n"); batch.Ready {
		b.writeRaw("event: ready\ndata: {}\n")
	}
	b.writeRaw("\n")
}

// flushEvents sends the buffer, and waits until the connection has taken it.
func (c *call) flushEvents() error {
	_, err := c.w.Write(c.out.b)
	if c.out.b = c.out.b[:0]; cap(c.out.b) > smallBuffer {
		c.out.b = nil
	}
	if err == nil {
		err = http.NewResponseController(c.w).Flush()
	}
	if err != nil {
		return context.Canceled
	}
	return nil
}
