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

// chunk is the unit in which a spool allocates memory and writes to the socket.
const chunk = 64 << 10

// spools tracks all spools of a listener. When they exceed the limit, the connections that have
// made no progress for the longest time are closed.
type spools struct {
	limit   int64
	timeout time.Duration // write timeout per chunk; 0 means none
	bytes   atomic.Int64
	dropped atomic.Uint64

	mu      sync.Mutex
	writing map[*spool]struct{} // guarded by mu, which is acquired after spool.mu
}

// spool wraps a socket so that Write never blocks. Bytes that the socket does not accept
// immediately are buffered and written by a background goroutine. The spool sits below TLS. Only
// one goroutine may call Write and await.
type spool struct {
	net.Conn
	all   *spools
	offer func([]byte) (int, error) // non-blocking write; nil if the socket does not support it
	moved chan struct{}             // signaled when a chunk was written or writing stopped
	bytes atomic.Int64              // modified under mu
	since atomic.Int64              // when the last chunk write started, in Unix nanoseconds

	// direct makes Write block, which code that rejects a client and then closes its socket relies
	// on.
	direct bool

	mu     sync.Mutex // guards the fields below
	chunks [][]byte
	busy   bool // the writer goroutine is running
	err    error
}

func newSpool(nc net.Conn, all *spools) *spool {
	s := &spool{Conn: nc, all: all, moved: make(chan struct{}, 1)}
	if o, ok := nc.(interface{ Offer([]byte) (int, error) }); ok {
		s.offer = o.Offer
	}
	return s
}

// SetWriteDeadline does nothing, because the writer goroutine sets its own deadlines.
func (s *spool) SetWriteDeadline(time.Time) error { return nil }

// Write accepts all of b, unless the connection has failed.
func (s *spool) Write(b []byte) (int, error) {
	if s.direct {
		return s.Conn.Write(b)
	}
	for piece := range slices.Chunk(b, 4*chunk) { // enforce the memory limit after each piece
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
	s.addBytes(len(b))
	for piece := range slices.Chunk(b, chunk) {
		if last := len(s.chunks) - 1; last >= 0 && len(s.chunks[last])+len(piece) <= chunk {
			s.chunks[last] = append(s.chunks[last], piece...)
		} else {
			s.chunks = append(s.chunks, slices.Clone(piece))
		}
	}
	if !s.busy {
		s.setBusy(true)
		go s.writeLoop()
	}
	return true, nil
}

// addBytes adds n to the buffered bytes. The caller holds s.mu.
func (s *spool) addBytes(n int) {
	s.bytes.Add(int64(n))
	s.all.bytes.Add(int64(n))
}

// setBusy records whether the writer goroutine is running. The caller holds s.mu.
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

func (s *spool) writeLoop() {
	for b := s.nextChunk(0); b != nil; b = s.nextChunk(len(b)) {
		now := time.Now()
		if s.since.Store(now.UnixNano()); s.all.timeout > 0 {
			s.Conn.SetWriteDeadline(now.Add(s.all.timeout))
		}
		if _, err := s.Conn.Write(b); err != nil {
			s.fail(err)
		}
	}
}

// nextChunk accounts for the bytes just written and returns the next chunk. A nil result ends the writer
// goroutine.
func (s *spool) nextChunk(written int) (b []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.addBytes(-written)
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

// fail discards the buffered bytes and closes the socket, which also interrupts a pending read.
func (s *spool) fail(err error) {
	s.mu.Lock()
	s.err, s.chunks = err, nil
	s.addBytes(-int(s.bytes.Load()))
	s.mu.Unlock()
	s.Conn.Close()
}

// awaitDrained waits until no more than most bytes are buffered. It returns false if ctx ends first.
func (s *spool) awaitDrained(ctx context.Context, most int64) bool {
	for s.bytes.Load() > most {
		select {
		case <-s.moved:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

var errDropped = errors.New("the client's unread replies were dropped to free memory for other clients")

// dropOther frees memory for the spool but by closing another connection. It returns false if no
// other spool holds more than one chunk.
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
