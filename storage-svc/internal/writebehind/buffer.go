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
	// lieFor is how long a map takes writes at most.
	lieFor = 5 * time.Second
	// maxCuts is how many range deletes make a map full: each moves those behind it.
	maxCuts = 4096
	// Portion is the size of the batches that the store is given. Those of other shards wait for each.
	Portion = 64 << 10
)

// Buffer has what a replica has applied of keyspaces and the store lacks.
type Buffer struct {
	db     *state.Store
	shard  uint32
	budget *Budget
	fatal  func(error)
	size   atomic.Int64 // of filling, as far as the budget knows
	closed atomic.Bool
	writer sync.WaitGroup

	// marking is held while the store's Behind is changed, and what it stands for: that a map begins, or
	// is written. It is taken before mu.
	marking sync.Mutex

	mu              sync.Mutex // guards all below; never held while the store is written to
	filling, frozen *table     // nil: there is none
	begun, written  uint64     // maps so far
	// open: filling has entries that the applied position does not count yet. Who applies them alone
	// changes it, and so reads it, and meanwhile filling, without mu.
	open    bool
	due     bool // filling is frozen as soon as it can be
	held    int  // callers of Still
	lying   *time.Timer
	err     error         // why nothing is written any more
	changed chan struct{} // closed at the next change; nil if nobody waits
}

// New returns the empty buffer of a shard, whose store has no Behind. Without a budget it has one of its
// own. fatal is told if the store fails.
func New(db *state.Store, shard uint32, budget *Budget, fatal func(error)) *Buffer {
	if budget == nil {
		budget = NewBudget(DefaultBytes)
	}
	return &Buffer{db: db, shard: shard, budget: budget, fatal: fatal}
}

// Open tells that Begin was called, and Settle not since.
func (b *Buffer) Open() bool { return b.open }

// Begin comes before the writes of an entry, which at names, unless the buffer is open. It waits for room.
func (b *Buffer) Begin(at state.Behind) error {
	if begins, err := b.admit(); !begins {
		return err
	}
	b.budget.join(b)
	b.marking.Lock()
	defer b.marking.Unlock()
	b.mu.Lock()
	b.filling = newTable(at)
	b.begun++
	b.lying = time.AfterFunc(lieFor, b.hurry)
	first := b.frozen == nil
	b.mu.Unlock()
	if !first {
		return nil
	}
	return b.db.SetBehind(b.shard, at)
}

// admit opens the buffer once it may take more, and tells whether that needs a new map.
func (b *Buffer) admit() (begins bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	err = b.await(context.Background(), func() bool {
		if b.full() {
			b.demand()
		}
		// What comes after Close stays here; the log has it.
		return b.closed.Load() || b.held == 0 && (b.frozen == nil || !b.full())
	})
	b.open = err == nil
	return b.open && b.filling == nil, err
}

// full tells that no more should be taken. Caller holds b.mu, or has the buffer open.
func (b *Buffer) full() bool {
	return b.budget.spent() || b.filling != nil && len(b.filling.cuts) >= maxCuts
}

// Crowded tells that the buffer is open, and should be settled before the next entry.
func (b *Buffer) Crowded() bool { return b.open && (b.full() || b.budget.tight()) }

// Set takes a write; a nil value deletes. The buffer is open.
func (b *Buffer) Set(key, val []byte) {
	b.mu.Lock()
	b.filling.put(key, val)
	b.charge()
	b.mu.Unlock()
}

// DeleteRange takes the removal of a span that Clip has returned. The buffer is open.
func (b *Buffer) DeleteRange(lower, upper []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.filling.cut(lower, upper)
	b.charge()
}

// charge tells the budget what filling has grown by. Caller holds b.mu.
func (b *Buffer) charge() {
	if more := b.filling.size - b.size.Load(); more != 0 && b.err == nil {
		b.size.Add(more)
		b.budget.filling.Add(more)
		b.budget.used.Add(more)
	}
}

// Settle says that the store's applied position counts all entries so far.
func (b *Buffer) Settle() {
	if !b.open {
		return
	}
	b.mu.Lock()
	b.open = false
	b.advance()
	b.mu.Unlock()
	b.budget.relieve()
}

// Has tells whether keys of a collection are yet to be written.
func (b *Buffer) Has(coll catalog.ID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.filling.has(coll) || b.frozen.has(coll)
}

// Get returns a copy of the value at a key, from the maps or else the store; nil if there is none. It waits
// for no write.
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
	// Pebble's Get does not ask the filters of the last level, and many keys that are asked for are new.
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

// Write returns once the store has all that the buffer had when it was called. It may have any part of
// what came later. Who applies entries settles before.
func (b *Buffer) Write(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.demand()
	begun := b.begun
	return b.await(ctx, func() bool { return b.written >= begun })
}

// Still calls look while the store has all that its applied position counts, and no more. Entries that
// write to keyspaces wait meanwhile.
func (b *Buffer) Still(ctx context.Context, look func() error) error {
	if err := b.Write(ctx); err != nil { // most of it, while nobody waits
		return err
	}
	b.mu.Lock()
	b.held++
	err := b.await(ctx, func() bool {
		b.demand()
		return !b.open && b.written == b.begun
	})
	b.mu.Unlock()
	if err == nil {
		err = look()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.held--
	b.wake()
	return err
}

// Close writes what is left, up to the end of ctx; the rest is repeated from the log at the next start.
// Once it has returned the store gets nothing but, after an error, the one write in which it is stalled.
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
	b.budget.leave(b)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fail(dberr.New(dberr.NoLeader, "the replica of shard %d is closed", b.shard))
	return err
}

// fail ends the writing, and gives the budget back what will never be written. Caller holds b.mu.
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
	if b.lying != nil {
		b.lying.Stop()
	}
	b.wake()
}

// await waits until something holds. Caller holds b.mu, which is let go meanwhile.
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

// wake tells those who wait. Caller holds b.mu.
func (b *Buffer) wake() {
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// hurry is demand for who does not hold b.mu.
func (b *Buffer) hurry() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.demand()
}

// demand has the map that is filling written as soon as it can be. Caller holds b.mu.
func (b *Buffer) demand() {
	b.due = b.filling != nil
	b.freeze()
}

// advance follows a change by which a map may be frozen, or somebody go on. Caller holds b.mu.
func (b *Buffer) advance() {
	b.freeze()
	b.wake()
}

// freeze begins to write the map that is filling, if it is due and can be. Caller holds b.mu.
func (b *Buffer) freeze() {
	if !b.due || b.open || b.frozen != nil || b.closed.Load() || b.err != nil {
		return
	}
	t := b.filling
	b.filling, b.frozen, b.due = nil, t, false
	b.lying.Stop()
	b.budget.filling.Add(-b.size.Swap(0))
	b.writer.Go(func() {
		err := b.store(t)
		if err == nil {
			err = b.retire(t)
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

// store gives the store a frozen map: its range deletes, then the keys that they have left.
func (b *Buffer) store(t *table) error {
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

// retire forgets a map that the store has, and moves Behind on.
func (b *Buffer) retire(t *table) (err error) {
	b.marking.Lock()
	defer b.marking.Unlock()
	b.mu.Lock()
	next := b.filling
	b.mu.Unlock()
	if b.closed.Load() { // Behind may be the next replica's by now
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
	b.frozen = nil // also after a failure: Begin takes a frozen map to mean that the store has a Behind
	b.written++
	if b.err == nil { // else fail has given its memory back
		b.budget.used.Add(-t.size)
	}
	t.release()
	b.advance()
	return nil
}
