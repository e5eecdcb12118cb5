package session

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// stream runs a statement in its own goroutine and keeps its rows until the
// client asks for them. It is the statement's Sink: with limit bytes in the
// queue it blocks, and with it the gateway.
type stream struct {
	limit int
	held  *Counts
	// cancel ends the statement; it fails, unless the client has enough.
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when Execute has returned; then res and err are good

	mu      sync.Mutex
	changed sync.Cond
	cols    []rpcclient.Column
	started bool // Columns was called
	queue   []*value.Batch
	bytes   int
	closed  bool // nobody will take any more rows
	blocked bool // Batch waits for room
	ended   bool
	// over: more than limit bytes, and the queue may not block (cursors WITH
	// HOLD must fit).
	whole, over bool

	res *rpcclient.Result
	err error

	pos int // rows of queue[0] that were taken; the reader's own
}

// startStream runs execute in a goroutine. whole asks for all rows at once.
func startStream(ctx context.Context, limit int, held *Counts, whole bool,
	execute func(ctx context.Context, sink rpcclient.Sink) (*rpcclient.Result, error)) *stream {
	ctx, cancel := context.WithCancelCause(ctx)
	t := &stream{limit: limit, held: held, whole: whole, cancel: cancel, done: make(chan struct{})}
	t.changed.L = &t.mu
	go func() {
		defer close(t.done)
		defer cancel(nil)
		t.res, t.err = guarded(func() (*rpcclient.Result, error) { return execute(ctx, t) })
		t.mu.Lock()
		t.ended = true
		t.changed.Broadcast()
		t.mu.Unlock()
	}()
	return t
}

// guarded makes an error of a panic: it must cost a statement, not the process.
func guarded(f func() (*rpcclient.Result, error)) (res *rpcclient.Result, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = dberr.Wrap(fmt.Errorf("panic: %v\n%s", v, debug.Stack()), dberr.Internal, "internal error in a portal's statement")
		}
	}()
	return f()
}

var _ rpcclient.Sink = (*stream)(nil)

// Columns keeps the description.
func (t *stream) Columns(cols []rpcclient.Column) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cols, t.started = cols, true
	t.changed.Broadcast()
	return nil
}

// Batch queues a copy of b and waits while the queue is full.
func (t *stream) Batch(b *value.Batch) error {
	c := clone(b)
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.bytes >= t.limit && !t.closed && !t.whole {
		t.blocked = true
		t.changed.Broadcast()
		t.changed.Wait()
	}
	t.blocked = false
	if t.closed {
		return rpcclient.ErrEnough
	}
	if t.whole && t.bytes+c.Bytes() > t.limit {
		t.over, t.closed = true, true
		t.held.RowBytesRefused.Add(1)
		return rpcclient.ErrEnough
	}
	t.queue = append(t.queue, c)
	t.hold(c.Bytes())
	t.changed.Broadcast()
	return nil
}

// hold accounts for n more bytes of queued rows. Caller holds t.mu.
func (t *stream) hold(n int) {
	t.bytes += n
	t.held.RowBytes.Add(int64(n))
}

// CopyOut refuses: COPY is no query, and gateways run it in one go.
func (t *stream) CopyOut(int, bool) error { return errNotQuery }

// CopyOutData refuses as CopyOut does.
func (t *stream) CopyOutData([]byte) error { return errNotQuery }

// columns waits until the statement has begun, and returns its columns.
func (t *stream) columns() []rpcclient.Column {
	t.mu.Lock()
	defer t.mu.Unlock()
	for !t.started && !t.ended {
		t.changed.Wait()
	}
	return t.cols
}

// begun waits until the statement has yielded rows (all, if it is to be whole), or
// has ended: from then on its shards read what they read, whatever is written later.
func (t *stream) begun() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for (len(t.queue) == 0 || t.whole) && !t.ended {
		t.changed.Wait()
	}
}

// failsNext waits for more rows, and reports whether an error comes in their place.
func (t *stream) failsNext() bool {
	t.begun()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ended && len(t.queue) == 0 && (t.err != nil || t.res.Err != nil)
}

// quiesce waits until the statement has ended, or waits itself.
func (t *stream) quiesce() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for !t.ended && !t.blocked {
		t.changed.Wait()
	}
}

// take hands at most n rows to rows, all if n is negative, and returns how many
// they were. end: the statement has ended, there are no more.
func (t *stream) take(n int64, rows func(b *value.Batch, from, to int) error) (taken int64, end bool, err error) {
	for n < 0 || taken < n {
		t.mu.Lock()
		for len(t.queue) == 0 && !t.ended {
			t.changed.Wait()
		}
		if len(t.queue) == 0 {
			t.mu.Unlock()
			return taken, true, nil
		}
		b := t.queue[0]
		t.mu.Unlock()

		to := b.Len()
		if n >= 0 {
			to = min(to, t.pos+int(min(n-taken, int64(b.Len()))))
		}
		if err := rows(b, t.pos, to); err != nil {
			return taken, false, err
		}
		taken += int64(to - t.pos)
		if t.pos = to; t.pos == b.Len() {
			t.pos = 0
			t.mu.Lock()
			t.queue[0] = nil
			t.queue = t.queue[1:]
			t.hold(-b.Bytes())
			t.changed.Broadcast()
			t.mu.Unlock()
		}
	}
	return taken, false, nil
}

// stop ends the statement, if it has not ended, and waits until it has. One that waits in
// Batch hears there that its client has enough; one that waits for a row's lock would not.
func (t *stream) stop() {
	t.mu.Lock()
	if !t.blocked {
		t.cancel(rpcclient.ErrEnough)
	}
	t.closed = true
	t.hold(-t.bytes)
	t.queue = nil
	t.changed.Broadcast()
	t.mu.Unlock()
	<-t.done
}

// failure returns the error with which the statement has failed its transaction; nil
// while it runs.
func (t *stream) failure() error {
	select {
	case <-t.done:
	default:
		return nil
	}
	if t.err == nil && t.res != nil && t.res.TxnStatus == rpcclient.Failed {
		return t.res.Err
	}
	return t.err
}

// wait waits for the end of a statement whose rows were all taken or queued.
func (t *stream) wait(ctx context.Context) error {
	select {
	case <-t.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// clone copies a batch: a Sink may not keep what it is given.
func clone(b *value.Batch) *value.Batch {
	c := value.NewBatch(b.Types(), b.Len())
	for i := range b.Cols {
		for r := range b.N {
			c.Cols[i].Append(b.Cols[i].At(r))
		}
	}
	c.N = b.N
	return c
}
