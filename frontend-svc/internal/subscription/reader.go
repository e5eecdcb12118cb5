package subscription

import (
	"cmp"
	"context"
	"crypto/rand"
	"strings"
	"time"

	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/value"
)

const (
	// batchBytes is the size at which a batch ends. A single event and the batch of a consumer group,
	// whose receipt covers all that the statement returned, can be larger.
	batchBytes = 256 << 10
	// startTimeout is how long the first read waits for memory or for a working gateway. Later reads wait
	// for memory without a limit, and for a gateway for outageTimeout.
	startTimeout  = 10 * time.Second
	outageTimeout = 2 * time.Minute
	// groupInterval is how often the waiting member of a consumer group reads again, because nothing wakes
	// it when the lease of another member ends.
	groupInterval = 2 * time.Second
	// releaseWithin is how long after a read its leases certainly still belong to the reader.
	releaseWithin = 20 * time.Second
	closeTimeout  = 5 * time.Second
)

// Client is the session on whose behalf a Reader runs statements.
type Client struct {
	Gateway rpcclient.Gateway
	// Session must be outside a transaction. The reader keeps its role and settings.
	Session rpcclient.Session
	Env     *value.Env
	// StatementTimeout limits each statement, unless it is 0.
	StatementTimeout time.Duration
	// CheckAccess returns an error if the session has been terminated. Any goroutine can call it.
	CheckAccess func() error
}

// Reader reads the events of a Source in order.
type Reader struct {
	hub    *Hub
	client Client
	source Source

	position string
	limit    int  // events to ask for, which is below source.Limit while they are too large for a batch
	started  bool // a read has succeeded
	ready    bool // a read has caught up
	detached bool // see detach

	// These fields describe the last read.
	batch      *Batch
	reserved   int // bytes of the Hub's memory
	progress   wire.Progress
	schema     *schemaVersion // the version that the Hub knew before the read
	partitions uint64         // a bit for each partition whose events have not been committed
	readAt     time.Time
}

// Open returns a reader, which the caller must close. It does not contact a gateway.
func (h *Hub) Open(c Client, source Source) (*Reader, error) {
	if err := source.Validate(); err != nil {
		return nil, err
	}
	if h.readers.Add(1) > h.maxReaders {
		h.readers.Add(-1)
		h.refused.Add(1)
		return nil, dberr.New(dberr.ConfigurationLimitExceeded, "too many subscriptions on this frontend").
			WithHint("The limit is %d. Connect to another frontend.", h.maxReaders)
	}
	source.Limit, c.Session.Receipt = cmp.Or(source.Limit, defaultLimit), ""
	return &Reader{hub: h, client: c, source: source, position: source.After, limit: source.Limit}, nil
}

// detach gives the reader a session ID of its own, so that it can run beside the client's statements.
func (r *Reader) detach() {
	if !r.detached {
		rand.Read(r.client.Session.ID[:])
		r.detached = true
	}
}

// Read returns the next events without waiting for new ones. It repeats a statement that fails because
// a gateway or a shard is unavailable. The batch is valid until the next call of a method.
func (r *Reader) Read(ctx context.Context) (*Batch, error) {
	var failingSince time.Time
	for attempt, need := 0, batchBytes; ; {
		if err := r.reserve(ctx, need); err != nil {
			return nil, err
		}
		more, err := r.readOnce(ctx)
		if err == nil && more == 0 {
			return r.batch, nil
		}
		r.freeBatch()
		if err == nil {
			need = more
			continue
		}
		if attempt == 0 {
			failingSince = time.Now()
		}
		timeout := outageTimeout
		if !r.started {
			timeout = startTimeout
		}
		if !isTransient(err) || time.Since(failingSince) > timeout || r.client.CheckAccess() != nil || !backoff.Sleep(ctx, retryDelay(attempt)) {
			return nil, err
		}
		r.hub.retries.Inc()
		attempt++
	}
}

// isTransient reports whether a read that failed with err may succeed when it is repeated.
func isTransient(err error) bool {
	switch code := dberr.CodeOf(err); code.SQLState()[:2] {
	case "08", "40":
		return code.Safety() != dberr.Final
	default:
		return code.SQLState() == dberr.Busy.SQLState() || strings.HasPrefix(code.SQLState(), "57P")
	}
}

func retryDelay(attempt int) time.Duration {
	return backoff.Jitter(backoff.Delay(attempt, 10*time.Millisecond, time.Second))
}

var errNoMemory = dberr.New(dberr.Busy, "too many events are waiting for slow subscribers on this frontend")

// reserve replaces the memory of the previous batch with n bytes for the next one.
func (r *Reader) reserve(ctx context.Context, n int) error {
	r.freeBatch()
	if limit := r.hub.memory.roleLimit(); n > limit {
		return dberr.New(dberr.ProgramLimitExceeded, "a batch of events exceeds the limit of %d bytes", limit)
	}
	if !r.started {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, startTimeout, errNoMemory)
		defer cancel()
	}
	err := r.hub.memory.reserve(ctx, r.client.Session.UserID, n)
	if err == nil {
		r.reserved = n
	}
	return err
}

// freeBatch releases the events of the last batch.
func (r *Reader) freeBatch() {
	if r.batch != nil {
		r.batch.Events = nil
	}
	r.shrinkReservation(0)
}

func (r *Reader) shrinkReservation(n int) {
	r.hub.memory.release(r.client.Session.UserID, r.reserved-n)
	r.reserved = n
}

// fits reports whether the batch may grow to the given size by adding its nth event.
func (r *Reader) fits(bytes, n int) bool {
	if bytes <= r.reserved {
		return true
	}
	more := bytes - r.reserved + batchBytes
	if n > 1 && r.source.Group == "" || !r.hub.memory.tryReserve(r.client.Session.UserID, more) {
		return false
	}
	r.reserved += more
	return true
}

// readOnce runs the statement and sets r.batch. If the events that must be delivered together did not fit,
// it instead returns how much memory to reserve for the next attempt.
func (r *Reader) readOnce(ctx context.Context) (need int, err error) {
	r.schema, r.readAt = r.hub.schema.Load(), time.Now()
	req := r.source.readRequest(r.position, r.limit)
	req.Catalog = r.schema.version
	out := &encoder{env: r.client.Env, fits: r.fits}
	res, err := r.execute(ctx, req, out)
	if err != nil {
		return 0, err
	}
	b := new(Batch)
	switch n := len(out.ends); {
	case out.refused > 0 && (n == 0 || r.source.Group != ""):
		return max(out.refused, min(2*out.refused, r.hub.memory.roleLimit())), nil
	case out.refused > 0:
		b.Events = out.events()
		r.limit, r.progress = n, wire.Progress{Position: strings.Clone(b.Events[n-1].Position)}
	case res.Progress == nil:
		return 0, errNotEvents
	default:
		b.Events, r.progress = out.events(), *res.Progress
		if len(out.text) < batchBytes/2 {
			r.limit = min(2*r.limit, r.source.Limit)
		}
	}
	if r.source.Group == "" {
		r.position = cmp.Or(r.progress.Position, r.position)
	} else if len(b.Events) > 0 {
		b.Receipt, r.partitions = res.Receipt, out.partitions
	}
	b.Position, b.CaughtUp = r.position, r.progress.Frontier != 0
	b.Ready = b.CaughtUp && !r.ready
	r.batch, r.started, r.ready = b, true, r.ready || b.CaughtUp
	r.shrinkReservation(len(out.text))
	r.hub.events.Add(float64(len(b.Events)))
	return 0, nil
}

var errStatementTimeout = dberr.New(dberr.StatementTimeout, "canceling statement due to statement timeout")

// execute runs a statement in autocommit, and returns an error if it fails.
func (r *Reader) execute(ctx context.Context, req *rpcclient.GatewayRequest, out *encoder) (*rpcclient.Result, error) {
	if err := r.client.CheckAccess(); err != nil {
		return nil, err
	}
	if r.client.StatementTimeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, r.client.StatementTimeout, errStatementTimeout)
		defer cancel()
	}
	req.Session = new(r.client.Session)
	res, err := r.client.Gateway.Execute(ctx, req, out)
	if err == nil {
		err = res.Err
	}
	switch {
	case err == nil && res.Statements != nil:
		return nil, dberr.New(dberr.FeatureNotSupported, "LIVE SELECT cannot be followed by other statements")
	case err != nil && context.Cause(ctx) == error(errStatementTimeout) && dberr.CodeOf(err).Safety() != dberr.Unknown:
		return nil, errStatementTimeout
	}
	return res, err
}

// Wait returns when the next Read may find events, or may fail because the schema or the privileges have
// changed. It returns at once unless the last batch had caught up.
func (r *Reader) Wait(ctx context.Context) error {
	if r.freeBatch(); r.progress.Frontier == 0 {
		return context.Cause(ctx)
	}
	var again <-chan time.Time
	if r.source.Group != "" {
		again = time.After(groupInterval)
	}
	w := r.hub.addWaiter(r.progress.Logs, r.progress.Frontier)
	defer r.hub.removeWaiter(w)
	select {
	case <-w.woken:
	case <-r.schema.replaced:
	case <-again:
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

// commit commits the offsets of the last batch of a consumer group. The next Wait returns at once,
// because a failed commit leaves events to read.
func (r *Reader) commit(ctx context.Context) error {
	r.partitions, r.progress = 0, wire.Progress{}
	_, err := r.execute(ctx, newRequest(r.source.CommitSQL(), r.batch.Receipt), new(encoder))
	return err
}

// Close releases the reader. If a Set has run it, the events of a consumer group that have not been
// committed become available to other members at once. Otherwise they stay leased for the holder of the
// receipt.
func (r *Reader) Close() {
	r.freeBatch()
	r.hub.readers.Add(-1)
	if !r.detached {
		return
	}
	// Errors are ignored here, because leases and sessions also end by themselves.
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	for p := 0; r.partitions>>p != 0 && time.Since(r.readAt) < releaseWithin; p++ {
		if r.partitions>>p&1 != 0 {
			_, _ = r.execute(ctx, newRequest("COMMIT OFFSET PARTITION $1 AT NULL"+r.source.onGroup(), p), new(encoder))
		}
	}
	_ = r.client.Gateway.Close(ctx, r.client.Session.ID)
}
