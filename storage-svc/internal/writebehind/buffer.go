package writebehind

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/state"
)

const (
	// maxTableAge is the maximum time that a table accepts writes before it is flushed.
	maxTableAge = 5 * time.Second
	// maxCuts is the number of range deletes at which a table is full, because inserting one shifts
	// those after it.
	maxCuts = 4096
	// Portion is the size of the batches written to the store. Writes of other shards wait for each
	// batch.
	Portion = 64 << 10
)

// Buffer holds the keyspace writes that a replica has applied but not yet written to the store.
type Buffer struct {
	db     *state.Store
	shard  uint32
	budget *Budget
	fatal  func(error)
	size   atomic.Int64 // the size of filling that is charged to the budget
	closed atomic.Bool
	writer sync.WaitGroup

	// behindMu makes an update of the store's Behind record atomic with its cause, the start or
	// completed flush of a table. It is acquired before mu.
	behindMu sync.Mutex

	mu              sync.Mutex // guards the fields below; never held while writing to the store
	filling, frozen *table     // nil if there is no such table
	begun, written  uint64     // number of tables started and flushed
	// open is set while filling has entries that the applied position does not include yet. Only the
	// applying goroutine changes open, so that goroutine may read it without mu, and may also read
	// filling while it is set.
	open     bool
	due      bool // filling must be frozen as soon as possible
	held     int  // number of running calls of WhileConsistent
	ageTimer *time.Timer
	err      error         // the reason why flushing has stopped
	changed  chan struct{} // closed at the next state change; nil if there is no waiter
}

// New returns an empty buffer for a shard whose store has no Behind record. If budget is nil, the
// buffer gets its own. fatal is called if a write to the store fails.
func New(db *state.Store, shard uint32, budget *Budget, fatal func(error)) *Buffer {
	if budget == nil {
		budget = NewBudget(DefaultBytes)
	}
	return &Buffer{db: db, shard: shard, budget: budget, fatal: fatal}
}

// Open reports whether Begin was called since the last Settle.
func (b *Buffer) Open() bool { return b.open }

// Begin must be called before the writes of the entry identified by at, unless the buffer is
// already open. It blocks until there is free memory.
func (b *Buffer) Begin(at state.Behind) error {
	if begins, err := b.awaitCapacity(); !begins {
		return err
	}
	b.budget.addBuffer(b)
	b.behindMu.Lock()
	defer b.behindMu.Unlock()
	b.mu.Lock()
	b.filling = newTable(at)
	b.begun++
	b.ageTimer = time.AfterFunc(maxTableAge, b.requestFlush)
	first := b.frozen == nil
	b.mu.Unlock()
	if !first {
		return nil
	}
	return b.db.SetBehind(b.shard, at)
}

// awaitCapacity waits until the buffer can accept writes and opens it. It reports whether a new table is
// needed.
func (b *Buffer) awaitCapacity() (begins bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	err = b.await(context.Background(), func() bool {
		if b.isFull() {
			b.requestFlushLocked()
		}
		// Writes after Close stay in memory. They are replayed from the log.
		return b.closed.Load() || b.held == 0 && (b.frozen == nil || !b.isFull())
	})
	b.open = err == nil
	return b.open && b.filling == nil, err
}

// isFull reports whether the buffer should accept no more entries. The caller holds b.mu or has the
// buffer open.
func (b *Buffer) isFull() bool {
	return b.budget.isExhausted() || b.filling != nil && len(b.filling.cuts) >= maxCuts
}

// NeedsFlush reports whether the buffer is open and the caller should call Settle before the next
// entry.
func (b *Buffer) NeedsFlush() bool { return b.open && (b.isFull() || b.budget.needsFlush()) }

// Set buffers a write. A nil value deletes the key. The buffer must be open.
func (b *Buffer) Set(key, val []byte) {
	b.mu.Lock()
	b.filling.put(key, val)
	b.chargeGrowth()
	b.mu.Unlock()
}

// DeleteRange buffers the deletion of a span returned by Clip. The buffer must be open.
func (b *Buffer) DeleteRange(lower, upper []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.filling.deleteRange(lower, upper)
	b.chargeGrowth()
}

// chargeGrowth charges the growth of filling to the budget. The caller holds b.mu.
func (b *Buffer) chargeGrowth() {
	if more := b.filling.size - b.size.Load(); more != 0 && b.err == nil {
		b.size.Add(more)
		b.budget.filling.Add(more)
		b.budget.used.Add(more)
	}
}

// Settle declares that the store's applied position includes all entries so far.
func (b *Buffer) Settle() {
	if !b.open {
		return
	}
	b.mu.Lock()
	b.open = false
	b.advance()
	b.mu.Unlock()
	b.budget.flushLargest()
}

// Has reports whether the buffer holds unflushed keys of a collection.
func (b *Buffer) Has(coll catalog.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.filling.hasCollection(coll) || b.frozen.hasCollection(coll)
}

// Get returns a copy of a key's value from the buffer or else from the store, or nil if the key
// does not exist. It does not wait for a flush.
func (b *Buffer) Get(key []byte) ([]byte, error) {
	b.mu.Lock()
	val, touched := b.filling.get(key)
	if !touched {
		val, touched = b.frozen.get(key)
	}
	val = bytes.Clone(val)
	b.mu.Unlock()
	if touched {
		return val, nil
	}
	// Pebble's Get skips the Bloom filters of the last level, and many lookups are for new keys.
	it, err := b.db.NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return nil, err
	}
	if it.SeekPrefixGE(key) && bytes.Equal(it.Key(), key) {
		val, err = it.ValueAndErr()
		val = bytes.Clone(val)
	}
	return val, errors.Join(err, it.Close())
}

// Write returns once everything that was buffered at the time of the call is in the store. Any part
// of later writes may be there too. The applying goroutine must call Settle first.
func (b *Buffer) Write(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requestFlushLocked()
	begun := b.begun
	return b.await(ctx, func() bool { return b.written >= begun })
}

// WhileConsistent calls look while the store contains exactly the entries that its applied position
// includes. Entries that write to keyspaces wait until it returns.
func (b *Buffer) WhileConsistent(ctx context.Context, look func() error) error {
	if err := b.Write(ctx); err != nil { // flush most of the data before blocking new entries
		return err
	}
	b.mu.Lock()
	b.held++
	err := b.await(ctx, func() bool {
		b.requestFlushLocked()
		return !b.open && b.written == b.begun
	})
	b.mu.Unlock()
	if err == nil {
		err = look()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held--
	b.wakeWaiters()
	return err
}

// Close flushes the remaining writes until ctx ends. Anything left is replayed from the log at the
// next start. After Close returns, nothing more is written to the store, except for one stalled
// write if Close failed.
func (b *Buffer) Close(ctx context.Context) error {
	err := b.Write(ctx)
	b.mu.Lock()
	b.closed.Store(true)
	b.mu.Unlock()
	written := make(chan struct{})
	go func() {
		b.writer.Wait()
		close(written)
	}()
	select {
	case <-written:
	case <-ctx.Done():
		err = cmp.Or(err, ctx.Err())
	}
	b.budget.removeBuffer(b)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fail(dberr.New(dberr.NoLeader, "the replica of shard %d is closed", b.shard))
	return err
}

// fail stops flushing and returns the memory of the unflushed tables to the budget. The caller
// holds b.mu.
func (b *Buffer) fail(err error) {
	if b.err != nil {
		return
	}
	b.err = err
	n := b.size.Swap(0)
	b.budget.filling.Add(-n)
	if b.frozen != nil {
		n += b.frozen.size
	}
	b.budget.used.Add(-n)
	if b.ageTimer != nil {
		b.ageTimer.Stop()
	}
	b.wakeWaiters()
}

// await waits until holds returns true. The caller holds b.mu, which is released while waiting.
func (b *Buffer) await(ctx context.Context, holds func() bool) error {
	for !holds() {
		if b.err != nil {
			return b.err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if b.changed == nil {
			b.changed = make(chan struct{})
		}
		changed := b.changed
		b.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		b.mu.Lock()
	}
	return nil
}

// wakeWaiters wakes all goroutines in await. The caller holds b.mu.
func (b *Buffer) wakeWaiters() {
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// requestFlush is requestFlushLocked for callers that do not hold b.mu.
func (b *Buffer) requestFlush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requestFlushLocked()
}

// requestFlushLocked schedules the filling table to be flushed as soon as possible. The caller holds b.mu.
func (b *Buffer) requestFlushLocked() {
	b.due = b.filling != nil
	b.startFlushIfDue()
}

// advance is called after a state change that may allow a flush to start or a waiter to proceed.
// The caller holds b.mu.
func (b *Buffer) advance() {
	b.startFlushIfDue()
	b.wakeWaiters()
}

// startFlushIfDue starts flushing the filling table, if a flush is due and possible. The caller holds b.mu.
func (b *Buffer) startFlushIfDue() {
	if !b.due || b.open || b.frozen != nil || b.closed.Load() || b.err != nil {
		return
	}
	t := b.filling
	b.filling, b.frozen, b.due = nil, t, false
	b.ageTimer.Stop()
	b.budget.filling.Add(-b.size.Swap(0))
	b.writer.Go(func() {
		err := b.flushTable(t)
		if err == nil {
			err = b.retireTable(t)
		}
		if err == nil || err == errClosed {
			return
		}
		err = fmt.Errorf("write the keys of shard %d: %w", b.shard, err)
		b.mu.Lock()
		b.fail(err)
		b.mu.Unlock()
		b.fatal(err)
	})
}

var errClosed = errors.New("the buffer is closed")

// flushTable writes a frozen table to the store: first its range deletes, then the keys that they do not
// hide.
func (b *Buffer) flushTable(t *table) error {
	batch := b.db.NewBatch()
	defer batch.Close()
	for _, c := range t.cuts {
		if err := batch.DeleteRange(c.lower, c.upper, nil); err != nil {
			return err
		}
	}
	for key, val := range t.sorted() {
		var err error
		if val == nil {
			err = batch.Delete(key, nil)
		} else {
			err = batch.Set(key, val, nil)
		}
		if err != nil {
			return err
		}
		if batch.Len() < Portion {
			continue
		}
		if b.closed.Load() {
			return errClosed
		}
		if err := b.db.Apply(batch, pebble.NoSync); err != nil {
			return err
		}
		batch.Reset()
	}
	if b.closed.Load() {
		return errClosed
	}
	return b.db.Apply(batch, pebble.NoSync)
}

// retireTable releases a flushed table and advances the Behind record.
func (b *Buffer) retireTable(t *table) (err error) {
	b.behindMu.Lock()
	defer b.behindMu.Unlock()
	b.mu.Lock()
	next := b.filling
	b.mu.Unlock()
	if b.closed.Load() { // Behind may already belong to the next replica
		return errClosed
	}
	if next != nil {
		err = b.db.SetBehind(b.shard, next.from)
	} else {
		err = b.db.ClearBehind(b.shard)
	}
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.frozen = nil // even after a failure, because Begin assumes that a frozen table implies a Behind record
	b.written++
	if b.err == nil { // otherwise fail has already released the memory
		b.budget.used.Add(-t.size)
	}
	t.release()
	b.advance()
	return nil
}
