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

// stream runs a statement in its own goroutine and queues its rows until the client fetches them.
// It is the statement's Sink. When the queue holds limit bytes, Batch blocks, which also blocks the
// gateway.
type stream struct {
	limit int
	held  *Counts
	// cancel stops the statement. The statement fails unless the cause is rpcclient.ErrEnough.
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when Execute has returned and res and err are set

	mu      sync.Mutex
	changed sync.Cond
	cols    []rpcclient.Column
	started bool // Columns was called
	queue   []*value.Batch
	bytes   int
	closed  bool // no more rows will be fetched
	blocked bool // Batch is waiting for space in the queue
	ended   bool
	// notices waits for the next fetch. It has at most limit bytes, and later notices are dropped.
	notices     []rpcclient.Notice
	noticeBytes int
	// whole is set if all rows must fit in the queue, as for a WITH HOLD cursor. over is set if they
	// exceeded limit.
	whole, over bool

	res *rpcclient.Result
	err error

	pos int // rows of queue[0] already fetched; used only by the reader
}

// startStream runs execute in a new goroutine. If whole is set, the stream queues all rows without
// blocking.
func startStream(ctx context.Context, limit int, held *Counts, whole bool,
	execute func(ctx context.Context, sink rpcclient.Sink) (*rpcclient.Result, error)) *stream {
	ctx, cancel := context.WithCancelCause(ctx)
	t := &stream{limit: limit, held: held, whole: whole, cancel: cancel, done: make(chan struct{})}
	t.changed.L = &t.mu
	go func() {
		defer close(t.done)
		defer cancel(nil)
		t.res, t.err = runRecovering(func() (*rpcclient.Result, error) { return execute(ctx, t) })
		t.mu.Lock()
		t.ended = true
		t.changed.Broadcast()
		t.mu.Unlock()
	}()
	return t
}

// runRecovering runs f and converts a panic into an error, so that the panic fails only the statement and
// not the process.
func runRecovering(f func() (*rpcclient.Result, error)) (res *rpcclient.Result, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = dberr.Wrap(fmt.Errorf("panic: %v\n%s", v, debug.Stack()), dberr.Internal, "internal error in a portal's statement")
		}
	}()
	return f()
}

var _ rpcclient.NoticeSink = (*stream)(nil)

// Columns stores the description of the rows.
func (t *stream) Columns(cols []rpcclient.Column) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cols, t.started = cols, true
	t.changed.Broadcast()
	return nil
}

// Batch queues a copy of b and waits while the queue is full.
func (t *stream) Batch(b *value.Batch) error {
	c := cloneBatch(b)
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
	t.addBytes(c.Bytes())
	t.changed.Broadcast()
	return nil
}

// Notices queues notices.
func (t *stream) Notices(notices []rpcclient.Notice) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := 0; i < len(notices) && t.noticeBytes < t.limit; i++ {
		t.notices, t.noticeBytes = append(t.notices, notices[i]), t.noticeBytes+notices[i].Size()
	}
	return nil
}

// takeNotices removes and returns the queued notices.
func (t *stream) takeNotices() []rpcclient.Notice {
	t.mu.Lock()
	defer t.mu.Unlock()
	notices := t.notices
	t.notices, t.noticeBytes = nil, 0
	return notices
}

// addBytes accounts for n more bytes of queued rows. The caller holds t.mu.
func (t *stream) addBytes(n int) {
	t.bytes += n
	t.held.RowBytes.Add(int64(n))
}

// CopyOut fails, because COPY is not a query and cannot be suspended.
func (t *stream) CopyOut(int, bool) error { return errNotQuery }

// CopyOutData fails for the same reason as CopyOut.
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

// awaitRows waits until the statement has produced rows (all of them if whole is set) or has ended.
// From then on, later writes do not change what its shards read.
func (t *stream) awaitRows() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for (len(t.queue) == 0 || t.whole) && !t.ended {
		t.changed.Wait()
	}
}

// failsNext waits for more rows, and reports whether the statement failed instead of producing
// them.
func (t *stream) failsNext() bool {
	t.awaitRows()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ended && len(t.queue) == 0 && (t.err != nil || t.res.Err != nil)
}

// quiesce waits until the statement has ended or is blocked on a full queue.
func (t *stream) quiesce() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for !t.ended && !t.blocked {
		t.changed.Wait()
	}
}

// takeRows passes up to n rows to the function rows, or all rows if n is negative, and returns their
// number. end reports that the statement has ended and no rows remain.
func (t *stream) takeRows(n int64, rows func(b *value.Batch, from, to int) error) (taken int64, end bool, err error) {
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
			t.addBytes(-b.Bytes())
			t.changed.Broadcast()
			t.mu.Unlock()
		}
	}
	return taken, false, nil
}

// stop stops the statement if it is still running, and waits until it has ended. A statement that
// is blocked in Batch gets ErrEnough from it. Any other statement is canceled, because it may be
// waiting for a row lock.
func (t *stream) stop() {
	t.mu.Lock()
	if !t.blocked {
		t.cancel(rpcclient.ErrEnough)
	}
	t.closed = true
	t.addBytes(-t.bytes)
	t.queue = nil
	t.changed.Broadcast()
	t.mu.Unlock()
	<-t.done
}

// failure returns the error with which the statement aborted its transaction, if any. It returns
// nil while the statement is running.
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

// wait waits for the end of a statement whose rows have all been fetched or queued.
func (t *stream) wait(ctx context.Context) error {
	select {
	case <-t.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// cloneBatch copies a batch, because a Sink must not retain the batches that it receives.
func cloneBatch(b *value.Batch) *value.Batch {
	c := value.NewBatch(b.Types(), b.Len())
	for i := range b.Cols {
		for r := range b.N {
			c.Cols[i].Append(b.Cols[i].At(r))
		}
	}
	c.N = b.N
	return c
}
