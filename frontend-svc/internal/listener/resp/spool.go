package resp

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// chunk is how much of a spool is one piece of memory, and one write.
const chunk = 64 << 10

// spools are those of a door. When they have too much, those that have not moved for longest are dropped.
type spools struct {
	limit   int64
	timeout time.Duration // for a chunk; 0: none
	bytes   atomic.Int64
	dropped atomic.Uint64

	mu      sync.Mutex
	writing map[*spool]struct{} // guarded by mu, which comes after a spool's
}

// spool is a socket whose Write never waits: what the socket does not take is kept, and a goroutine
// writes it. It lies below TLS. One goroutine writes to it, and calls await.
type spool struct {
	net.Conn
	all   *spools
	offer func([]byte) (int, error) // nil where sockets cannot be tried
	moved chan struct{}             // a chunk was written, or none will be
	bytes atomic.Int64              // changed under mu
	since atomic.Int64              // when the last chunk was begun, in nanoseconds

	// direct: Write waits, as those expect who send a client away and close its socket.
	direct bool

	mu     sync.Mutex // guards what follows
	chunks [][]byte
	busy   bool // the goroutine runs
	err    error
}

func newSpool(nc net.Conn, all *spools) *spool {
	s := &spool{Conn: nc, all: all, moved: make(chan struct{}, 1)}
	if o, ok := nc.(interface{ Offer([]byte) (int, error) }); ok {
		s.offer = o.Offer
	}
	return s
}

// SetWriteDeadline does nothing: the goroutine has its own.
func (s *spool) SetWriteDeadline(time.Time) error { return nil }

// Write takes all of b, unless the connection has failed.
func (s *spool) Write(b []byte) (int, error) {
	if s.direct {
		return s.Conn.Write(b)
	}
	for piece := range slices.Chunk(b, 4*chunk) { // room is made as it is taken
		kept, err := s.put(piece)
		if err != nil {
			return 0, err
		}
		for kept && s.all.bytes.Load() > s.all.limit && s.all.dropOther(s) {
		}
	}
	return len(b), nil
}

func (s *spool) put(b []byte) (kept bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && !s.busy && s.offer != nil {
		var n int
		n, s.err = s.offer(b)
		b = b[n:]
	}
	if s.err != nil || len(b) == 0 {
		return false, s.err
	}
	s.count(len(b))
	for piece := range slices.Chunk(b, chunk) {
		if last := len(s.chunks) - 1; last >= 0 && len(s.chunks[last])+len(piece) <= chunk {
			s.chunks[last] = append(s.chunks[last], piece...)
		} else {
			s.chunks = append(s.chunks, slices.Clone(piece))
		}
	}
	if !s.busy {
		s.setBusy(true)
		go s.write()
	}
	return true, nil
}

// count notes that n more bytes wait. Caller holds s.mu.
func (s *spool) count(n int) {
	s.bytes.Add(int64(n))
	s.all.bytes.Add(int64(n))
}

// setBusy notes whether the goroutine runs. Caller holds s.mu.
func (s *spool) setBusy(busy bool) {
	s.busy = busy
	s.since.Store(time.Now().UnixNano())
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	if s.all.writing == nil {
		s.all.writing = map[*spool]struct{}{}
	}
	if delete(s.all.writing, s); busy {
		s.all.writing[s] = struct{}{}
	}
}

func (s *spool) write() {
	for b := s.take(0); b != nil; b = s.take(len(b)) {
		now := time.Now()
		if s.since.Store(now.UnixNano()); s.all.timeout > 0 {
			s.Conn.SetWriteDeadline(now.Add(s.all.timeout))
		}
		if _, err := s.Conn.Write(b); err != nil {
			s.fail(err)
		}
	}
}

// take returns the chunk behind one that was written; nil ends the goroutine.
func (s *spool) take(written int) (b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.count(-written)
	}
	select {
	case s.moved <- struct{}{}:
	default:
	}
	if len(s.chunks) == 0 {
		s.Conn.SetWriteDeadline(time.Time{})
		s.setBusy(false)
		return nil
	}
	b, s.chunks[0] = s.chunks[0], nil
	s.chunks = s.chunks[1:]
	return b
}

// fail forgets what waits, and closes the socket, which ends a read too.
func (s *spool) fail(err error) {
	s.mu.Lock()
	s.err, s.chunks = err, nil
	s.count(-int(s.bytes.Load()))
	s.mu.Unlock()
	s.Conn.Close()
}

// await waits until at most so many bytes do, and is false if ctx ends first.
func (s *spool) await(ctx context.Context, most int64) bool {
	for s.bytes.Load() > most {
		select {
		case <-s.moved:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

var errDropped = errors.New("the client's replies were dropped for those of others")

// dropOther makes room for a spool, and is false if nobody else has any to speak of.
func (all *spools) dropOther(but *spool) bool {
	var out *spool
	all.mu.Lock()
	for s := range all.writing {
		if s != but && s.bytes.Load() > chunk && (out == nil || s.since.Load() < out.since.Load()) {
			out = s
		}
	}
	all.mu.Unlock()
	if out != nil {
		all.dropped.Add(1)
		out.fail(errDropped)
	}
	return out != nil
}
