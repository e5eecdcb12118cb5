package txn

import (
	"context"
	"errors"
	"sync"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/backoff"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// settleGrace is how long the gateway keeps asking for a write's outcome after the statement's
// deadline.
const settleGrace = 2 * time.Second

// writeSingleShard executes an autocommit statement that is a single request to one shard. If the response is
// lost, it asks the shard for the outcome. If the shard has not executed the request, it guarantees
// that it never will, and the request is sent again.
func (x *Stmt) writeSingleShard(ctx context.Context, p *router.Part, params []value.Value, sink func(*value.Batch) error) (_ int64, err error) {
	defer func() {
		// The shard commits by itself, so a panic on this side does not undo the write.
		if recovered := recover(); recovered != nil {
			err = errUnknown(panics.Capture(recovered).Err())
		}
	}()
	if s := x.s.Resolved; s != nil {
		return s.replay(sink)
	}
	key := x.s.Key
	if key == nil {
		own := x.t.c.lanes.Take()
		defer func() { x.t.c.lanes.Free(own) }()
		key = &own
	}
	rows := resumed{sink: sink}
	for {
		req := x.newRequest(params)
		req.Idempotency = *key
		reply, err := x.t.c.router.Send(ctx, p, req, rows.forwardAll())
		if err != nil && mayHaveExecuted(err) {
			op := &plan.Settle{Session: key.Session, First: key.First(), Last: key.Sequence}
			if reply, err = x.t.c.ResolveOutcomeAt(ctx, p, op, rows.forwardRemaining); err != nil {
				return 0, err
			}
			if reply.Outcome != wire.Committed {
				*key = key.Evaluation()
				if ctx.Err() == nil {
					continue
				}
				err = ctx.Err()
			}
		}
		if err != nil {
			return 0, err
		}
		x.stands = true
		return reply.Affected, nil
	}
}

// Committed reports whether the statement's write has already committed, even if delivering its rows
// fails.
func (x *Stmt) Committed() bool { return x.stands }

// mayHaveExecuted reports whether a write that failed with err may have been executed, or may still be. A
// plain context error is not uncertain, because it originates on the caller's side.
func mayHaveExecuted(err error) bool {
	e, ok := dberr.As(err)
	if !ok {
		return false
	}
	switch e.Code {
	case dberr.QueryCanceled, dberr.StatementTimeout:
		return true
	}
	return e.Code.Safety() == dberr.Unknown
}

// ResolveOutcomeAt asks the shard of p for the outcome of a statement. It calls rows to get a sink
// for each response. Any error is a StatementCompletionUnknown.
func (c *Coordinator) ResolveOutcomeAt(ctx context.Context, p *router.Part, op *plan.Settle, rows func() func(*value.Batch) error) (*wire.ExecuteReply, error) {
	ctx, cancel := withGracePeriod(ctx, settleGrace)
	defer cancel()
	ask := router.Part{Shard: p.Shard, VShard: p.VShard, Op: op}
	reply, err := c.sendIdempotent(ctx, &ask, wire.Idempotency{}, rows)
	if err != nil {
		c.outcome["unknown"].Inc()
		return nil, errUnknown(err)
	}
	return reply, nil
}

func errUnknown(err error) error {
	if dberr.CodeOf(err) == dberr.StatementCompletionUnknown {
		return err
	}
	if e, ok := dberr.As(err); ok && e.Code == dberr.LeaderTimeout {
		return dberr.Wrap(err, dberr.StatementCompletionUnknown, "the outcome of the statement is not known: %s", e.Message)
	}
	return dberr.Wrap(err, dberr.StatementCompletionUnknown, "the outcome of the statement is not known")
}

// withGracePeriod returns a context that ends the given duration after ctx does.
func withGracePeriod(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(by, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}

// resumed delivers each row exactly once, even if the response is requested again.
type resumed struct {
	sink   func(*value.Batch) error
	passed int
}

// forwardAll returns a sink that forwards every row.
func (r *resumed) forwardAll() func(*value.Batch) error {
	if r.sink == nil {
		return nil
	}
	return func(b *value.Batch) error {
		n := b.N // The sink may take over the batch.
		err := r.sink(b)
		r.passed += n
		return err
	}
}

// forwardRemaining returns a sink for a repeated response, which skips the rows that were already forwarded.
func (r *resumed) forwardRemaining() func(*value.Batch) error {
	if r.sink == nil {
		return nil
	}
	skip, all := r.passed, r.forwardAll()
	return func(b *value.Batch) error {
		if skip >= b.N {
			skip -= b.N
			return nil
		}
		if skip > 0 {
			tail := value.NewBatch(b.Types(), b.N-skip)
			tail.AppendRange(b, skip, b.N)
			b, skip = tail, 0
		}
		return all(b)
	}
}

// ResolvedOutcome is the outcome of a statement that an earlier attempt executed.
type ResolvedOutcome struct {
	Affected int64
	rows     []*value.Batch
}

// HasRows reports whether the RETURNING rows were stored with the outcome.
func (s *ResolvedOutcome) HasRows() bool { return len(s.rows) > 0 }

// replay replays the stored outcome as the response to the statement's only write.
func (s *ResolvedOutcome) replay(sink func(*value.Batch) error) (int64, error) {
	rows := s.rows
	s.rows = nil
	for _, b := range rows {
		if sink == nil {
			break
		}
		if err := sink(b); err != nil {
			return 0, err
		}
	}
	return s.Affected, nil
}

// ResolveOutcome resolves the attempts at a statement that preceded k, on any gateway. It returns
// nil if none of them was executed, in which case none ever will be. It asks all shards, because
// any of them may hold the outcome.
func (c *Coordinator) ResolveOutcome(ctx context.Context, k wire.Idempotency) (*ResolvedOutcome, error) {
	op := &plan.Settle{Session: k.Session, First: k.First(), Last: k.Sequence - 1}
	var mu sync.Mutex
	var wg panics.WaitGroup
	var found *ResolvedOutcome
	var err error
	for _, d := range c.catalog.Current().Shards() {
		wg.Go(func() {
			var rows []*value.Batch
			part := router.Part{Shard: d, VShard: d.First, Op: op}
			reply, e := c.sendIdempotent(ctx, &part, wire.Idempotency{}, func() func(*value.Batch) error {
				rows = nil
				return func(b *value.Batch) error {
					own := *b
					rows = append(rows, &own)
					*b = value.Batch{}
					return nil
				}
			})
			mu.Lock()
			defer mu.Unlock()
			switch {
			case e != nil:
				err = errors.Join(err, e)
			case reply.Outcome == wire.Committed:
				found = &ResolvedOutcome{Affected: reply.Affected, rows: rows}
			}
		})
	}
	wg.Wait()
	if found == nil && err != nil {
		return nil, errUnknown(err)
	}
	return found, nil
}

// sendIdempotent sends an idempotent request (Commit, Prepare, Decide or Settle), and resends it until the
// deadline if the response is lost. Once a response has been lost, a later attempt that reaches no
// leader leaves the outcome unknown. rows returns a sink for each response, and may be nil.
func (c *Coordinator) sendIdempotent(ctx context.Context, p *router.Part, k wire.Idempotency, rows func() func(*value.Batch) error) (*wire.ExecuteReply, error) {
	unknown := false
	for attempt := 0; ; attempt++ {
		var sink func(*value.Batch) error
		if rows != nil {
			sink = rows()
		}
		reply, err := c.router.Send(ctx, p, &wire.ExecuteRequest{Idempotency: k}, sink)
		switch {
		case err == nil:
			return reply, nil
		case dberr.CodeOf(err).Safety() == dberr.Unknown:
			unknown = true
		case unknown && dberr.CodeOf(err) == dberr.LeaderTimeout:
			return nil, errUnknown(err)
		case !unknown || !router.IsRetryable(err) && ctx.Err() == nil:
			return reply, err
		}
		if !backoff.Sleep(ctx, backoff.Delay(attempt, 2*time.Millisecond, 200*time.Millisecond)) {
			return nil, dberr.Wrap(err, dberr.StatementCompletionUnknown, "the outcome is not known")
		}
	}
}
