package txn

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// Read starts r on all its shards and returns the rows in order of arrival.
func (x *Stmt) Read(ctx context.Context, r *physical.Request) (exec.Operator, error) {
	if err := x.recordRead(r); err != nil {
		return nil, err
	}
	parts, err := router.Split(x.s.Snapshot, r.Op, r.VShards)
	if err != nil {
		return nil, err
	}
	if len(parts) == 0 {
		return exec.Empty{}, nil
	}
	ts, err := x.readTimestamp(ctx, len(parts))
	if err != nil {
		return nil, err
	}
	if len(parts) == 1 && r.Op.About().Few || isLockingRead(r.Op) && x.shouldRunSequentially(parts) {
		return &fetched{x: x, parts: parts, ts: ts, params: r.Params}, nil
	}
	if answers := x.trySmallRead(ctx, parts, ts, r); answers != nil {
		all := &answers[0]
		for _, a := range answers[1:] {
			all.List = append(all.List, a.List...)
		}
		return all, nil
	}
	s := x.openStream(len(parts))
	x.startReads(ctx, parts, ts, r, func(int) *stream { return s }, true)
	return x.finishLocking(ctx, r, s)
}

func (x *Stmt) openStream(producers int) *stream {
	s := newStream(producers, &x.t.c.ahead)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.streams = append(x.streams, s)
	return s
}

// ReadEach starts r on all its shards and returns several streams, each of which is in the order
// that r specifies.
func (x *Stmt) ReadEach(ctx context.Context, r *physical.Request) ([]exec.Operator, error) {
	if err := x.recordRead(r); err != nil {
		return nil, err
	}
	parts, err := router.Split(x.s.Snapshot, r.Op, r.VShards)
	if err != nil {
		return nil, err
	}
	ts, err := x.readTimestamp(ctx, len(parts))
	if err != nil {
		return nil, err
	}
	if answers := x.trySmallRead(ctx, parts, ts, r); answers != nil {
		ops := make([]exec.Operator, len(answers))
		for i := range answers {
			ops[i] = &answers[i]
		}
		return ops, nil
	}
	streams := make([]*stream, len(parts))
	ops := make([]exec.Operator, len(parts))
	for i := range parts {
		streams[i] = x.openStream(1)
		ops[i] = streams[i]
	}
	x.startReads(ctx, parts, ts, r, func(i int) *stream { return streams[i] }, false)
	for i := range ops {
		if ops[i], err = x.finishLocking(ctx, r, ops[i]); err != nil {
			return nil, err
		}
	}
	return ops, nil
}

// finishLocking reads the stream of a locking read to its end if other statements can run inside this
// one, because a shard runs only one write or locking read of a transaction at a time.
func (x *Stmt) finishLocking(ctx context.Context, r *physical.Request, rows exec.Operator) (exec.Operator, error) {
	if !x.s.Shape.Nests || !isLockingRead(r.Op) {
		return rows, nil
	}
	all := &exec.Batches{}
	return all, exec.Drain(ctx, rows, func(b *value.Batch) error {
		all.List = append(all.List, new(*b))
		bytes := b.Bytes()
		*b = value.Batch{}
		return x.s.Memory.Use(bytes, "locked rows")
	})
}

// startReads runs the parts of a read in the background. If mixed is set, the order of rows does not
// matter, so a part whose shard was split can be read from its successors.
func (x *Stmt) startReads(ctx context.Context, parts []router.Part, ts uint64, r *physical.Request, to func(i int) *stream, mixed bool) {
	ctx, cancel := context.WithCancel(ctx)
	x.mu.Lock()
	x.started++
	id := x.started
	if x.running == nil {
		x.running = map[int]context.CancelFunc{}
	}
	x.running[id] = cancel
	x.mu.Unlock()
	var left atomic.Int64
	left.Store(int64(len(parts)))
	next := 0
	for _, parts := range router.ByShard(parts) {
		first := next
		next += len(parts)
		// A shard's parts run sequentially, because locking reads are numbered statements of the
		// transaction.
		x.wg.Go(func() {
			growStack()
			var err error
			for i := range parts {
				s := to(first + i)
				sink := func(b *value.Batch) error { return s.put(ctx, b) }
				if err == nil {
					err = x.readPart(ctx, &parts[i], ts, r.Params, true, sink)
					if mixed && ts != 0 && !isLockingRead(parts[i].Op) && errors.Is(err, dberr.ShardMoved) {
						err = x.readAnew(ctx, &parts[i], ts, r.Params, sink)
					}
				}
				s.finishProducer(err)
			}
			if left.Add(-int64(len(parts))) == 0 {
				cancel()
				x.mu.Lock()
				delete(x.running, id)
				x.mu.Unlock()
			}
		})
	}
}

// cancelReads cancels the background reads and waits for them.
func (x *Stmt) cancelReads() {
	x.mu.Lock()
	for _, cancel := range x.running {
		cancel()
	}
	x.mu.Unlock()
	x.wg.Wait()
	for _, s := range x.streams {
		s.discardUnread()
	}
	x.streams = nil
}

// readPart runs one part of a read. A read that locks rows counts as a write statement of the
// transaction. streamed is set if the statement goes on while the rows arrive.
func (x *Stmt) readPart(ctx context.Context, p *router.Part, ts uint64, params []value.Value, streamed bool, sink func(*value.Batch) error) (err error) {
	defer panics.Recover(&err) // Reads run in goroutines of their own.
	req := x.newRequest(params)
	req.ReadTS = ts
	if isLockingRead(p.Op) {
		reply, err := x.sendWriteStatement(ctx, p, req, sink)
		if err == nil {
			x.t.countStatement(p.Shard.ID, reply.VShards)
			err = ctx.Err() // After a cancellation, rows may be missing.
		}
		return err
	}
	req.Txn = x.readDescriptor(p.Shard.ID)
	if req.Txn.ID != (plan.TxnID{}) {
		req.Txn.Frozen = streamed && x.s.Encloses
		_, err := x.t.c.router.Try(ctx, &p.Shard, withOp(req, p.Op), sink)
		if err != nil && router.IsRetryable(err) {
			return asSerializationFailure(err)
		}
		return convertLostResponse(err)
	}
	_, err = x.t.c.router.Send(ctx, p, req, sink)
	return convertLostResponse(err)
}

// readDescriptor returns the transaction descriptor for the statement's reads from a shard.
func (x *Stmt) readDescriptor(shard uint32) wire.Txn {
	n := x.before[shard]
	if n == 0 {
		return wire.Txn{Snapshot: x.t.snapshot}
	}
	t := x.t.readDescriptor(shard)
	if x.s.Shape.Parts || x.s.Shape.Calls || x.s.Encloses || x.s.Within != nil {
		t.Statement = n
	}
	return t
}

// readAnew reads a part whose shard was split from the successors of that shard.
func (x *Stmt) readAnew(ctx context.Context, p *router.Part, ts uint64, params []value.Value, sink func(*value.Batch) error) (err error) {
	defer panics.Recover(&err)
	for _, p := range router.PartsAfterSplit(x.t.c.catalog.Current(), p) {
		if err := x.readPart(ctx, &p, ts, params, true, sink); err != nil {
			return err
		}
	}
	return nil
}

// fetched is a read of a few rows, which is performed synchronously by the first call to Next.
type fetched struct {
	x       *Stmt
	parts   []router.Part // not yet requested
	ts      uint64
	params  []value.Value
	batches []value.Batch
}

// Next returns the next batch of the result.
func (f *fetched) Next(ctx context.Context, b *value.Batch) error {
	for ; len(f.parts) > 0; f.parts = f.parts[1:] {
		err := f.x.readPart(ctx, &f.parts[0], f.ts, f.params, false, func(in *value.Batch) error {
			f.batches = append(f.batches, *in)
			*in = value.Batch{}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if len(f.batches) == 0 {
		b.Truncate(0)
		return io.EOF
	}
	*b = f.batches[0]
	f.batches = f.batches[1:]
	return nil
}
