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
	// places is how many batches of a queue are under way at most.
	places = 2
	// batchBytes is where turns and batches are cut. A longer command is one by itself.
	batchBytes = 1 << 20
	maxLines   = 4096
)

type lineKey struct{ user, keyspace catalog.ID }

// line is where the turns of one user and keyspace meet. Those that only read have batches of their own,
// which wait for no disk. Bulky ones go one by one: a shard puts off all that is behind a long reply.
type line struct{ reads, writes, bulky queue }

// line returns that of a user and a keyspace. Who keeps one that was forgotten merely has less company.
func (d *door) line(key lineKey) *line {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.lines[key]
	if l == nil {
		if len(d.lines) >= maxLines {
			clear(d.lines)
		}
		l = new(line)
		d.lines[key] = l
	}
	return l
}

// queue has no goroutine. A client that finds a free place sends a batch, with the turns that wait;
// afterwards it gives the place to the first that has come meanwhile.
type queue struct {
	lonely atomic.Uint32 // batches of one turn since the last one of more

	mu      sync.Mutex // guards taken and waiting
	taken   int        // places
	waiting []*ticket
}

// ticket is a turn on its way. From when it waits until it is woken, it belongs to who sends it.
type ticket struct {
	keyspace.Turn
	ctx           context.Context // the client's
	to            *target
	writes, alone bool
	bulky         bool // its client's last replies were long
	company       bool // its client's last batch had others

	wake    chan bool // true: it has a place; false: it has what follows
	outcome keyspace.Outcome
	err     error
}

// batch is the memory of a request.
type batch struct {
	tickets []*ticket
	buf     []byte
	op      plan.KeyspaceRun
	req     rpcclient.KeyspaceRequest
}

var batches = sync.Pool{New: func() any { return new(batch) }}

// share has a turn carried out together with others.
func (d *door) share(t *ticket) {
	q := &t.to.line.reads
	if t.bulky {
		q = &t.to.line.bulky
	} else if t.writes {
		q = &t.to.line.writes
	}
	if !q.enter(t) && !<-t.wake {
		return
	}
	if q.crowded() {
		runtime.Gosched()
	}
	b := batches.Get().(*batch)
	b.tickets = q.gather(append(b.tickets, t))
	t.company = len(b.tickets) > 1
	defer func() { // also after a panic, which costs only this connection
		q.leave()
		for _, other := range b.tickets[1:] {
			other.company = true
			other.wake <- false
		}
		b.release()
	}()
	d.send(d.bounded(), b)
}

// sendAlone has a turn carried out that may have to wait, for as long as its client does.
func (d *door) sendAlone(t *ticket) {
	ctx, cancel := context.WithTimeout(t.ctx, patience)
	defer cancel()
	d.send(ctx, &batch{tickets: []*ticket{t}})
}

// enter takes a place, or has t wait.
func (q *queue) enter(t *ticket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.taken < places {
		q.taken++
		return true
	}
	q.waiting = append(q.waiting, t)
	return false
}

// crowded tells whether to let other clients come first, so that they join the batch. A read in the same
// process waits for nothing, and would never have company otherwise. A client that has none seldom pays for this.
func (q *queue) crowded() bool {
	n := q.lonely.Add(1)
	return n <= 8 || n%32 == 0
}

// gather adds to a batch of one turn those that wait and fit.
func (q *queue) gather(tickets []*ticket) []*ticket {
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
		q.lonely.Store(0)
	}
	return tickets
}

func (q *queue) leave() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		q.taken--
		return
	}
	q.waiting[0].wake <- true
	q.waiting = slices.Delete(q.waiting, 0, 1)
}

// send gives each ticket of a batch its outcome, or an error. The turn of a client that has gone is left out.
func (d *door) send(ctx context.Context, b *batch) {
	first, to := b.tickets[0], b.tickets[0].to
	buf := b.buf
	for _, t := range b.tickets {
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
	b.op = plan.KeyspaceRun{Table: to.table(), Batch: buf, Writes: first.writes, Alone: first.alone}
	b.req = rpcclient.KeyspaceRequest{Op: &b.op, User: to.role.Name, Catalog: to.snap.Version}
	b.buf = nil // a request that was given up may still be read
	answer, err := d.Gateway.Keyspace(ctx, &b.req)
	if err == nil {
		b.buf = buf
	} else {
		err = ofBatch(err, first.writes, ctx.Err() != nil)
	}
	for _, t := range b.tickets {
		if t.err != errUnanswered {
			continue
		}
		if err == nil {
			if t.outcome, answer, err = keyspace.NextOutcome(answer); err != nil || !t.fits() {
				err = ofBatch(keyspace.ErrMalformed, first.writes, true)
			}
		}
		t.err = err
	}
}

var errUnanswered = ofBatch(keyspace.ErrMalformed, true, true)

// fits tells whether the outcome can be that of the turn.
func (t *ticket) fits() bool {
	if t.outcome.Stop == keyspace.Finished {
		return t.outcome.Done == len(t.Commands)
	}
	return t.outcome.Done < len(t.Commands)
}

func (b *batch) release() {
	if b.buf == nil {
		return
	}
	clear(b.tickets)
	*b = batch{tickets: b.tickets[:0], buf: b.buf[:0]}
	if cap(b.buf) <= 2*batchBytes {
		batches.Put(b)
	}
}
