package mux

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nodedb.internal/services/rpc/wire"
)

const (
	// maxPending is the maximum number of bytes queued for a stream.
	maxPending = 1 << 20
	// maxForced is the queue limit for senders that must not block. Only a peer that sends without
	// reading comes close to it.
	maxForced = 4 << 20
	// maxTurns limits concurrent chunked messages, and therefore the memory that the peer needs to
	// reassemble them.
	maxTurns = 16
	// maxBatch is the maximum number of bytes in one write.
	maxBatch = 64 << 10
	// yieldBelow is the batch size below which a flush first yields to other senders.
	yieldBelow = 1200
	// tryBelow is the largest batch that a caller writes itself. QUIC copies the remainder each time
	// it splits data queued by TryWrite, so larger batches go to the writer's goroutine.
	tryBelow = 4 << 10
)

// writer sends frames in batches. The first caller to find it idle performs the flush. That caller
// yields once, so that others can append to the batch, and then writes without holding the lock.
// Without the yield nothing would be batched, because a QUIC write returns as soon as the bytes are
// copied. The writer's own goroutine takes over any batch that would block, and any frames that
// arrive during the flush.
type writer struct {
	stream Stream
	stats  *Stats
	yield  bool
	limit  int
	dead   <-chan struct{}
	kick   chan struct{} // wakes run; has a capacity of one
	turns  chan struct{} // semaphore for chunked messages
	began  atomic.Int64  // start of the current write, relative to epoch, or 0

	mu       sync.Mutex // guards the fields below
	pending  []byte
	spare    []byte // the last batch's buffer, kept for reuse
	handed   []byte // a batch that run has to write first
	flushing bool
	granted  int // bytes promised to waiters that have not appended yet
	waiters  []*waiter
	err      error
}

// waiter is a sender that waits for queue space. Waiters are served in FIFO order.
type waiter struct {
	need  int
	ready chan struct{}
	ok    bool
}

func newWriter(s Stream, stats *Stats, limit int, yield bool, dead <-chan struct{}) *writer {
	return &writer{stream: s, stats: stats, yield: yield, limit: limit, dead: dead, kick: make(chan struct{}, 1), turns: make(chan struct{}, maxTurns)}
}

// send queues one frame, whose body is prefix followed by body, and ensures that it is written. It
// waits for queue space until ctx ends. After an error, no part of the frame was or will be
// written.
func (w *writer) send(ctx context.Context, h wire.Header, prefix, body []byte) error {
	need := wire.HeaderSize + len(prefix) + len(body)
	w.mu.Lock()
	if w.err == nil && (len(w.waiters) > 0 || !w.fits(need)) {
		if err := w.waitLocked(ctx, need); err != nil {
			return err
		}
	}
	return w.appendAndUnlock(h, prefix, body)
}

// forceSend queues one frame without waiting for queue space. An error means that the peer is not
// reading and the session must end.
func (w *writer) forceSend(h wire.Header, body []byte) error {
	w.mu.Lock()
	if w.err == nil && len(w.pending) > maxForced {
		w.mu.Unlock()
		return violationError("%d bytes of answers were not read", maxForced)
	}
	return w.appendAndUnlock(h, nil, body)
}

// fits reports whether need bytes have room. A frame that is larger than the limit
// fits an empty queue.
func (w *writer) fits(need int) bool {
	return len(w.pending)+w.granted == 0 || len(w.pending)+w.granted+need <= w.limit
}

// waitLocked waits for space in the queue. It returns with mu held unless it fails.
func (w *writer) waitLocked(ctx context.Context, need int) error {
	x := &waiter{need: need, ready: make(chan struct{})}
	w.waiters = append(w.waiters, x)
	w.stats.Senders.Add(1)
	defer w.stats.Senders.Add(-1)
	w.mu.Unlock()
	var err error
	select {
	case <-x.ready:
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-w.dead:
		err = errClosed
	}
	w.mu.Lock()
	if x.ok {
		w.granted -= need
	} else {
		w.waiters = slices.DeleteFunc(w.waiters, func(o *waiter) bool { return o == x })
	}
	if err != nil {
		w.wakeWaiters()
		w.mu.Unlock()
	}
	return err
}

// wakeWaiters wakes as many waiters as the queue has space for.
func (w *writer) wakeWaiters() {
	for len(w.waiters) > 0 && w.fits(w.waiters[0].need) {
		x := w.waiters[0]
		w.waiters = w.waiters[1:]
		w.granted += x.need
		x.ok = true
		close(x.ready)
	}
}

// appendAndUnlock queues the frame, unlocks mu, and flushes unless a flush is already running.
func (w *writer) appendAndUnlock(h wire.Header, prefix, body []byte) error {
	if w.err != nil {
		defer w.mu.Unlock()
		return w.err
	}
	if w.pending == nil {
		w.pending, w.spare = w.spare, nil
	}
	before := len(w.pending)
	h.Length = uint32(len(prefix) + len(body))
	w.pending = h.Append(w.pending)
	w.pending = append(w.pending, prefix...)
	w.pending = append(w.pending, body...)
	w.stats.Queued.Add(int64(len(w.pending) - before))
	first, small := !w.flushing, len(w.pending) < yieldBelow
	w.flushing = true
	w.mu.Unlock()
	w.stats.FramesOut.Add(1)
	if first {
		w.flush(small)
	}
	return nil
}

// flush writes the batch or hands it to run. After a write error it also hands the batch over, so
// that run reports the error.
func (w *writer) flush(small bool) {
	if w.yield && small {
		runtime.Gosched()
	}
	w.mu.Lock()
	batch := w.takePending()
	w.mu.Unlock()
	if len(batch) <= tryBelow {
		if ok, err := w.stream.TryWrite(batch); ok && err == nil {
			w.countWrite(len(batch))
			if w.finishBatch(batch) {
				return
			}
			batch = nil
		}
	}
	w.mu.Lock()
	w.handed = batch
	w.mu.Unlock()
	w.kick <- struct{}{}
}

// takePending returns the pending bytes and empties the queue. The caller must hold mu.
func (w *writer) takePending() []byte {
	batch := w.pending
	w.pending = nil
	w.wakeWaiters()
	return batch
}

// finishBatch recycles the written batch's buffer, and ends the flush if nothing is pending.
func (w *writer) finishBatch(batch []byte) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case batch == nil || cap(batch) > 4*maxBatch:
	case w.pending == nil:
		w.pending = batch[:0]
	case w.spare == nil:
		w.spare = batch[:0]
	}
	if len(w.pending) > 0 {
		return false
	}
	w.flushing = false
	return true
}

func (w *writer) countWrite(n int) {
	w.stats.Queued.Add(-int64(n))
	w.stats.BytesOut.Add(uint64(n))
	w.stats.Writes.Add(1)
}

// run writes the data that callers have queued, until the session ends. It returns the error of a
// failed write.
func (w *writer) run() error {
	for {
		select {
		case <-w.kick:
		case <-w.dead:
			w.fail(errClosed)
			return nil
		}
		w.mu.Lock()
		batch := w.handed
		w.handed = nil
		w.mu.Unlock()
		for {
			if err := w.write(batch); err != nil {
				w.fail(err)
				return err
			}
			if w.finishBatch(batch) {
				break
			}
			w.mu.Lock()
			small := len(w.pending) < yieldBelow
			w.mu.Unlock()
			if w.yield && small {
				runtime.Gosched()
			}
			w.mu.Lock()
			batch = w.takePending()
			w.mu.Unlock()
		}
	}
}

func (w *writer) write(batch []byte) error {
	for len(batch) > 0 {
		n := min(len(batch), maxBatch)
		w.began.Store(int64(time.Since(epoch)))
		_, err := w.stream.Write(batch[:n])
		w.began.Store(0)
		if err != nil {
			w.stats.Queued.Add(-int64(len(batch)))
			return err
		}
		w.countWrite(n)
		batch = batch[n:]
	}
	return nil
}

// fail makes every later send fail.
func (w *writer) fail(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.err == nil {
		w.err = err
	}
	w.stats.Queued.Add(-int64(len(w.pending)))
	w.pending = nil
}

// epoch is the origin for times that are stored as durations.
var epoch = time.Now()

// stalledFor returns how long the current write has made no progress.
func (w *writer) stalledFor() time.Duration {
	if t := w.began.Load(); t != 0 {
		return time.Since(epoch) - time.Duration(t)
	}
	return 0
}
