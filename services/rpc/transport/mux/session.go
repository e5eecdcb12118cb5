package mux

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// Handler serves a request. It passes the parts of a streamed response to part, and an error from
// part ends the call. It must not use part after returning. It may keep body.
type Handler func(ctx context.Context, m wire.Method, body []byte, part func([]byte) error) ([]byte, error)

// Gate limits the number of ordinary requests that run concurrently in a process.
type Gate struct {
	limit   int64
	n       atomic.Int64
	waiting atomic.Int64                  // requests in n that have released their capacity
	idle    atomic.Pointer[chan struct{}] // closed when no request is running; nil without waiters
}

// NewGate returns a Gate for limit requests.
func NewGate(limit int) *Gate { return &Gate{limit: int64(limit)} }

func (g *Gate) enter() bool {
	if g.n.Add(1)-g.waiting.Load() <= g.limit {
		return true
	}
	g.leave()
	return false
}

func (g *Gate) leave() {
	if g.n.Add(-1) == 0 {
		if idle := g.idle.Swap(nil); idle != nil {
			close(*idle)
		}
	}
}

// Idle waits until no ordinary request runs, or ctx ends.
func (g *Gate) Idle(ctx context.Context) error {
	for {
		idle := g.idle.Load()
		if idle == nil {
			fresh := make(chan struct{})
			if idle = &fresh; !g.idle.CompareAndSwap(nil, idle) {
				continue
			}
		}
		if g.n.Load() == 0 {
			return nil
		}
		select {
		case <-*idle:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Running returns the number of ordinary requests that are running.
func (g *Gate) Running() int { return int(g.n.Load()) }

// Config says how a Session behaves. Handler, Gate and Stats are required.
type Config struct {
	Handler Handler
	Gate    *Gate
	Stats   *Stats
	// Draining reports whether ordinary requests are refused. If it is nil, they never are.
	Draining func() bool
	// Grace is how long a cancelled call still waits for its response.
	Grace time.Duration
	// Closed is called once when the session ends: it closes the streams. It must
	// not wait for the session.
	Closed func(error)
	// NoYield turns off the yield before a flush, for measurements.
	NoYield bool
	// Logger records the panics of Handler. It may be nil.
	Logger *slog.Logger
}

const (
	// BufferLimit is the maximum total size of a session's incomplete messages in each direction.
	BufferLimit = 128 << 20
	// bulkPending bounds the queue of a stream that carries chunks.
	bulkPending = 128 << 10
	// idleWorkers is the number of idle goroutines that a session keeps for future requests.
	idleWorkers = 64
	// spareJobs is the number of job structs that a session keeps for reuse.
	spareJobs = 256
	// maxWaiting is how many ordinary requests of a session may be blocked at once. It leaves room
	// for a gateway's 10,000 client sessions.
	maxWaiting = 15 << 10
)

// slots is the limit on in-flight requests of each class, not counting blocked requests.
var slots = [wire.Classes]int{wire.Ordinary: 1024, wire.Reserved: 128, wire.Raft: 256, wire.Snapshot: 4}

// slotOf maps a slot to its class. Another maxWaiting ordinary slots follow these.
var slotOf = func() (all []wire.Class) {
	for class, n := range slots {
		for range n {
			all = append(all, wire.Class(class))
		}
	}
	return all
}()

var (
	errClosed = errors.New("the session is closed")
	// ErrNotSent is wrapped by the error of a call that sent nothing, and can therefore be retried
	// on another session.
	ErrNotSent = errors.New("nothing was sent")
)

// Session is one end of a connection. It is safe for concurrent use.
type Session struct {
	cfg                   Config
	small, bulk, snapshot *writer
	streams               Streams
	wg                    sync.WaitGroup

	once sync.Once
	dead chan struct{}
	err  error // why the session ended; set before dead is closed

	// These fields hold the state of outgoing calls.
	callsMu  sync.Mutex // guards calls and their fields, and free
	calls    table[call]
	free     [wire.Classes][]*call       // used as a stack, for CPU cache locality
	taken    [wire.Classes]chan struct{} // semaphores for the requests that are not blocked
	more     int                         // number of slots allocated beyond slotOf
	inFlight atomic.Int64
	bufIn    int // bytes of incomplete responses; guarded by callsMu

	// These fields hold the state of incoming requests.
	servedMu sync.Mutex // guards requests, their fields, and the fields below
	requests table[request]
	bufServe int
	stopped  bool              // no more requests are started
	running  [wire.Classes]int // handler goroutines, including those sending a response
	waiting  int               // ordinary requests that are blocked
	jobs     []*job            // spare jobs for reuse
	work     chan *job
	idle     atomic.Int32

	away
}

// New starts a session over the streams of a connection.
func New(streams Streams, cfg Config) *Session {
	s := &Session{cfg: cfg, streams: streams, dead: make(chan struct{}), work: make(chan *job)}
	s.gone = make(chan struct{})
	s.small = newWriter(streams.Small, cfg.Stats, maxPending, !cfg.NoYield, s.dead)
	s.bulk = newWriter(streams.Bulk, cfg.Stats, bulkPending, !cfg.NoYield, s.dead)
	s.snapshot = newWriter(streams.Snapshot, cfg.Stats, bulkPending, !cfg.NoYield, s.dead)
	s.calls.first = make([]call, len(slotOf))
	s.requests.first = make([]request, len(slotOf))
	for class, n := range slots {
		s.free[class] = make([]*call, 0, n)
		s.taken[class] = make(chan struct{}, n)
	}
	for i, class := range slotOf {
		c := &s.calls.first[i]
		c.id, c.class = uint64(i), class
		s.free[class] = append(s.free[class], c)
		s.requests.first[i].class = class
	}
	for _, w := range []*writer{s.small, s.bulk, s.snapshot} {
		s.wg.Go(func() {
			if err := w.run(); err != nil {
				s.Close(err)
			}
		})
		s.wg.Go(func() { s.Close(s.readStream(w)) })
	}
	return s
}

// Close ends the session with the reason err, without waiting. Outgoing calls in flight fail, and
// incoming requests are canceled.
func (s *Session) Close(err error) {
	s.once.Do(func() {
		if err == nil {
			err = errClosed
		}
		s.err = err
		close(s.dead)
		s.cfg.Closed(err)
		s.cancelAll()
	})
}

// Wait waits until all goroutines of a closed session have exited. A handler that ignores its
// context delays it. It must be called only once.
func (s *Session) Wait() {
	s.wg.Wait()
	s.cfg.Stats.Buffered.Add(-int64(s.bufIn + s.bufServe))
}

// Done is closed when the session ends.
func (s *Session) Done() <-chan struct{} { return s.dead }

// Err returns the reason that the session ended, or nil if it is still open.
func (s *Session) Err() error {
	select {
	case <-s.dead:
		return s.err
	default:
		return nil
	}
}

// InFlight returns the number of outgoing requests that have no response yet.
func (s *Session) InFlight() int { return int(s.inFlight.Load()) }

// Running returns the number of incoming requests that are running.
func (s *Session) Running() int {
	s.servedMu.Lock()
	defer s.servedMu.Unlock()
	n := 0
	for _, r := range s.running {
		n += r
	}
	return n
}

// Stalled returns how long the current write has been blocked by the peer.
func (s *Session) Stalled() time.Duration {
	return max(s.small.stalledFor(), s.bulk.stalledFor(), s.snapshot.stalledFor())
}

// chooseStream returns the stream for a message of that class and length.
func (s *Session) chooseStream(class wire.Class, length int) *writer {
	switch {
	case class == wire.Snapshot:
		return s.snapshot
	case length > wire.MaxChunk:
		return s.bulk
	}
	return s.small
}

// sendMessage sends a body, in chunks if it is large. The result began reports whether any frame was
// queued.
func sendMessage(ctx context.Context, w *writer, h wire.Header, prefix, body []byte) (began bool, err error) {
	if len(body) > wire.MaxChunk {
		if err := w.awaitTurn(ctx); err != nil {
			return false, err
		}
		defer func() { <-w.turns }()
	}
	for len(body) > wire.MaxChunk {
		c := h
		c.Flags |= wire.FlagChunk
		if err := w.send(ctx, c, prefix, body[:wire.MaxChunk]); err != nil {
			return began, err
		}
		began, prefix, body = true, nil, body[wire.MaxChunk:]
	}
	err = w.send(ctx, h, prefix, body)
	return began || err == nil, err
}

// awaitTurn waits until another chunked message may be sent.
func (w *writer) awaitTurn(ctx context.Context) error {
	w.stats.Senders.Add(1)
	defer w.stats.Senders.Add(-1)
	select {
	case w.turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-w.dead:
		return errClosed
	}
}

// readStream reads one stream until it ends or the peer breaks the protocol.
func (s *Session) readStream(w *writer) error {
	f := newFrames(w.stream, s.cfg.Stats)
	for {
		h, err := f.readHeader()
		if err != nil {
			return err
		}
		if slot := h.Request & slotMask; h.Type != wire.GoAway && slot >= allSlots {
			return violationError("slot %d of %d", slot, allSlots)
		}
		switch h.Type {
		case wire.Request:
			err = s.handleRequestFrame(f, h, w)
		case wire.Response, wire.Failure:
			err = s.handleResponse(f, h, w)
		case wire.Credit, wire.Cancel:
			err = s.handleControl(f, h, w)
		case wire.Waits:
			err = s.handleWaits(f, h)
		case wire.GoAway:
			if err = f.skipBody(h); err == nil {
				s.handleGoAway(h)
			}
		default:
			err = violationError("a frame of type %d here", h.Type)
		}
		if err != nil {
			return err
		}
	}
}

// slotMask selects the slot number in a request ID.
const slotMask = 1<<16 - 1

// busyError returns the error for a request that exceeds a limit.
func busyError(what string) error {
	return dberr.New(dberr.Busy, "the server is at its limit of %s", what)
}
