package resp

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

const (
	// maxInFlight is the maximum number of batches in flight per queue.
	maxInFlight = 2
	// batchBytes is the size limit of a pipeline segment and of a batch. A larger command is sent by
	// itself.
	batchBytes   = 1 << 20
	maxQueueSets = 4096
)

type queueKey struct{ user, keyspace catalog.ID }

// queueSet holds the batching queues of one user and keyspace. Read-only segments have their own queue,
// so that they do not wait for the disk. Segments of clients with large replies are sent one per
// batch, because a shard defers everything that follows a large reply.
type queueSet struct{ reads, writes, bulky queue }

// queuesFor returns the batching queues for a user and keyspace. An evicted entry is safe to use; its
// batches are just smaller.
func (d *redisListener) queuesFor(key queueKey) *queueSet {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.queues[key]
	if l == nil {
		if len(d.queues) >= maxQueueSets {
			clear(d.queues)
		}
		l = new(queueSet)
		d.queues[key] = l
	}
	return l
}

// queue combines the pipeline segments of many clients into batches, so that they share one RPC,
// one Raft entry and one disk sync. It has no goroutine and no timer. Connection goroutines take
// turns as the sender, and batches grow only because requests arrive while earlier ones are in
// flight.
//
// A command goes through these steps:
//
//   - The connection appends each shard command to its pending segment (addCommand). It sends the
//     segment (flushSegment) when its input buffer has no complete command left, when the segment
//     reaches batchBytes, or before a command that the listener handles itself.
//   - The connection enters the queue for its user, keyspace and kind of segment (sendBatched). If
//     fewer than maxInFlight batches are in flight, it becomes a sender. Otherwise it sleeps until
//     it is made a sender or another sender has stored its outcome.
//   - A sender adds waiting segments to its own, in arrival order and up to batchBytes (gather). It
//     leaves out disconnected clients and sends the batch to a gateway, which checks privileges and
//     forwards it to the shard, or splits it by shard for a spread keyspace.
//   - The shard executes a prefix of each segment and returns one keyspace.Outcome per segment,
//     with the replies and the reason for stopping. The sender stores the outcomes, hands its slot
//     to the first waiting connection, and wakes the connections in its batch.
//   - Each connection writes its replies and handles the rest of its segment (executeSegment).
//     After Resend it enters the queue again. After SendUnbatched it sends the next unit unbatched,
//     and after Long it first acquires a large-reply slot. After Blocked it long-polls the shard
//     and retries the command (block.go).
//
// The following invariants hold:
//
//   - A connection has at most one request in flight, and an outcome always covers a prefix of its
//     segment. Replies therefore arrive in command order, and no executed command is sent again.
//   - All segments in a batch belong to one user and one keyspace, so one privilege check covers
//     the batch.
//   - No client can cancel a shared batch, because the batch uses the listener's context. A unit
//     that needs a lock, a slow load or a large reply leaves the batch, so that it does not delay
//     other clients.
//   - The listener never resends a write whose outcome is unknown. The client receives an UNKNOWN
//     error.
type queue struct {
	singleBatches atomic.Uint32 // batches since the last one with several segments

	mu       sync.Mutex // guards taken and waiting
	inFlight int        // batches in flight
	waiting  []*batchEntry
}

// batchEntry is a pipeline segment that is queued or in flight. From when it is queued until its
// connection is woken, only the sender of the batch may access it.
type batchEntry struct {
	keyspace.Segment
	ctx               context.Context // the client's context
	to                *target
	writes, unbatched bool
	bulky             bool // the client's last replies were large
	sharedLast        bool // the client's last batch included other clients

	wake    chan bool // true: become the sender; false: outcome and err are set
	outcome keyspace.Outcome
	err     error
}

// batch holds the reusable buffers of one request.
type batch struct {
	entries []*batchEntry
	buf     []byte
	op      plan.KeyspaceRun
	req     rpcclient.KeyspaceRequest
}

var batches = sync.Pool{New: func() any { return new(batch) }}

// sendBatched executes a segment in a shared batch, and returns when t has its outcome.
func (d *redisListener) sendBatched(t *batchEntry) {
	q := &t.to.queues.reads
	if t.bulky {
		q = &t.to.queues.bulky
	} else if t.writes {
		q = &t.to.queues.writes
	}
	if !q.acquireOrEnqueue(t) && !<-t.wake {
		return
	}
	if q.shouldYield() {
		runtime.Gosched()
	}
	b := batches.Get().(*batch)
	b.entries = q.gatherWaiting(append(b.entries, t))
	t.sharedLast = len(b.entries) > 1
	defer func() { // also runs after a panic, which must end only this connection
		q.leave()
		for _, other := range b.entries[1:] {
			other.sharedLast = true
			other.wake <- false
		}
		b.release()
	}()
	d.sendBatch(d.sharedContext(), b)
}

// sendUnbatched executes a segment unbatched. The request may wait at the shard, and is canceled with
// the client's context.
func (d *redisListener) sendUnbatched(t *batchEntry) {
	ctx, cancel := context.WithTimeout(t.ctx, batchTimeout)
	defer cancel()
	d.sendBatch(ctx, &batch{entries: []*batchEntry{t}})
}

// acquireOrEnqueue returns true if the caller may send a batch now. Otherwise it queues t.
func (q *queue) acquireOrEnqueue(t *batchEntry) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.inFlight < maxInFlight {
		q.inFlight++
		return true
	}
	q.waiting = append(q.waiting, t)
	return false
}

// shouldYield reports whether the sender should yield the processor so that other clients can join its
// batch. A read served in the same process never blocks, so it would otherwise never be batched. If
// recent batches had only one segment, the sender rarely yields, which keeps a single client fast.
func (q *queue) shouldYield() bool {
	n := q.singleBatches.Add(1)
	return n <= 8 || n%32 == 0
}

// gatherWaiting appends waiting segments to a batch that has one segment, as long as they fit.
func (q *queue) gatherWaiting(tickets []*batchEntry) []*batchEntry {
	q.mu.Lock()
	defer q.mu.Unlock()
	size := len(tickets[0].Commands)
	for _, t := range q.waiting {
		if size += len(t.Commands); size > batchBytes || t.bulky {
			break
		}
		tickets = append(tickets, t)
	}
	if len(tickets) > 1 {
		q.waiting = slices.Delete(q.waiting, 0, len(tickets)-1)
		q.singleBatches.Store(0)
	}
	return tickets
}

func (q *queue) leave() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		q.inFlight--
		return
	}
	q.waiting[0].wake <- true
	q.waiting = slices.Delete(q.waiting, 0, 1)
}

// sendBatch sends a batch and stores an outcome or an error in each of its entries. It leaves out the
// segments of disconnected clients.
func (d *redisListener) sendBatch(ctx context.Context, b *batch) {
	first, to := b.entries[0], b.entries[0].to
	buf := b.buf
	for _, t := range b.entries {
		if t.err = t.ctx.Err(); t.err != nil {
			continue
		}
		if buf, t.err = t.Append(buf), errUnanswered; t.to.snap.Version > to.snap.Version {
			to = t.to
		}
	}
	if len(buf) == 0 {
		return
	}
	d.batches.Add(1)
	b.op = plan.KeyspaceRun{Table: to.table(), Batch: buf, Writes: first.writes, Unbatched: first.unbatched}
	b.req = rpcclient.KeyspaceRequest{Op: &b.op, User: to.role.Name, Catalog: to.snap.Version}
	b.buf = nil // a canceled request may still be reading the buffer
	answer, err := d.Gateway.Keyspace(ctx, &b.req)
	if err == nil {
		b.buf = buf
	} else {
		err = batchError(err, first.writes, ctx.Err() != nil)
	}
	for _, t := range b.entries {
		if t.err != errUnanswered {
			continue
		}
		if err == nil {
			if t.outcome, answer, err = keyspace.NextOutcome(answer); err != nil || !t.outcomeIsValid() {
				err = batchError(keyspace.ErrMalformed, first.writes, true)
			}
		}
		t.err = err
	}
}

var errUnanswered = batchError(keyspace.ErrMalformed, true, true)

// outcomeIsValid reports whether the outcome is consistent with the length of the segment.
func (t *batchEntry) outcomeIsValid() bool {
	if t.outcome.Stop == keyspace.Finished {
		return t.outcome.Done == len(t.Commands)
	}
	return t.outcome.Done < len(t.Commands)
}

func (b *batch) release() {
	if b.buf == nil {
		return
	}
	clear(b.entries)
	*b = batch{entries: b.entries[:0], buf: b.buf[:0]}
	if cap(b.buf) <= 2*batchBytes {
		batches.Put(b)
	}
}
