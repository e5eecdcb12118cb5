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

// settleGrace is how long an outcome is asked for after the statement's time is
// over.
const settleGrace = 2 * time.Second

// alone carries out a statement that is one request to one shard. Where the answer
// is lost the shard is asked for the outcome; without one it is certain that the
// request is not carried out any more, and it is sent again.
func (x *Stmt) alone(ctx context.Context, p *router.Part, params []value.Value, sink func(*value.Batch) error) (int64, error) {
	if s := x.s.Settled; s != nil {
		return s.answer(sink)
	}
	key := x.s.Key
	if key == nil {
		own := x.t.c.lanes.Take()
		defer func() { x.t.c.lanes.Free(own) }()
		key = &own
	}
	rows := resumed{sink: sink}
	for {
		req := x.request(params)
		req.Idempotency = *key
		reply, err := x.t.c.router.Send(ctx, p, req, rows.all())
		if err != nil && uncertain(err) {
			op := &plan.Settle{Session: key.Session, First: key.First(), Last: key.Sequence}
			if reply, err = x.t.c.SettleAt(ctx, p, op, rows.rest); err != nil {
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

// Stands reports that what the statement wrote is committed already,
// whatever becomes of its rows.
func (x *Stmt) Stands() bool { return x.stands }

// uncertain reports whether a write that failed with err may have been, or may yet
// be, carried out. A context's own error comes from this side of a call.
func uncertain(err error) bool {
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

// SettleAt asks the shard of p how a statement ended. rows returns what takes the rows of one answer.
// An error is StatementCompletionUnknown.
func (c *Coordinator) SettleAt(ctx context.Context, p *router.Part, op *plan.Settle, rows func() func(*value.Batch) error) (*wire.ExecuteReply, error) {
	ctx, cancel := beyond(ctx, settleGrace)
	defer cancel()
	ask := router.Part{Shard: p.Shard, VShard: p.VShard, Op: op}
	reply, err := c.settle(ctx, &ask, wire.Idempotency{}, rows)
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

// beyond returns a context that ends some time after ctx.
func beyond(ctx context.Context, by time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(by, cancel) })
	return longer, func() {
		stop()
		cancel()
	}
}

// resumed passes rows on once, whatever is asked for again.
type resumed struct {
	sink   func(*value.Batch) error
	passed int
}

// all passes on every row.
func (r *resumed) all() func(*value.Batch) error {
	if r.sink == nil {
		return nil
	}
	return func(b *value.Batch) error {
		n := b.N // the sink may keep the batch
		err := r.sink(b)
		r.passed += n
		return err
	}
}

// rest passes on the rows of the same answer that were not passed on before.
func (r *resumed) rest() func(*value.Batch) error {
	if r.sink == nil {
		return nil
	}
	skip, all := r.passed, r.all()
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

// Settled is the outcome of a statement that was carried out before.
type Settled struct {
	Affected int64
	rows     []*value.Batch
}

// HasRows reports whether RETURNING's rows were remembered.
func (s *Settled) HasRows() bool { return len(s.rows) > 0 }

// answer is what the statement's only write is answered with.
func (s *Settled) answer(sink func(*value.Batch) error) (int64, error) {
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

// Settle finds out how the tries before k of its statement ended, at whatever
// gateway they were: nil if the statement was not carried out, and will not be by
// them. Any shard may have decided it, so all are asked.
func (c *Coordinator) Settle(ctx context.Context, k wire.Idempotency) (*Settled, error) {
	op := &plan.Settle{Session: k.Session, First: k.First(), Last: k.Sequence - 1}
	var mu sync.Mutex
	var wg panics.WaitGroup
	var found *Settled
	var err error
	for _, d := range c.catalog.Current().Shards() {
		wg.Go(func() {
			var rows []*value.Batch
			part := router.Part{Shard: d, VShard: d.First, Op: op}
			reply, e := c.settle(ctx, &part, wire.Idempotency{}, func() func(*value.Batch) error {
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
				found = &Settled{Affected: reply.Affected, rows: rows}
			}
		})
	}
	wg.Wait()
	if found == nil && err != nil {
		return nil, errUnknown(err)
	}
	return found, nil
}

// settle sends what may be sent any number of times (Commit, Prepare, Decide,
// Settle) and asks again when the answer was lost, until the deadline. That the
// last attempt did nothing says nothing about those before it. rows returns what
// takes the rows of one answer; it may be nil.
func (c *Coordinator) settle(ctx context.Context, p *router.Part, k wire.Idempotency, rows func() func(*value.Batch) error) (*wire.ExecuteReply, error) {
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
		case !unknown || !router.Patience(err) && ctx.Err() == nil:
			return reply, err
		}
		if !backoff.Sleep(ctx, backoff.Delay(attempt, 2*time.Millisecond, 200*time.Millisecond)) {
			return nil, dberr.Wrap(err, dberr.StatementCompletionUnknown, "the outcome is not known")
		}
	}
}
