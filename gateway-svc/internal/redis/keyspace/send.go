package keyspace

import (
	"context"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// pieces reassembles a stored response, which the shard returns as rows.
type pieces struct{ bytes []byte }

func (p *pieces) addBatch(b *value.Batch) error {
	for i := 0; i < b.N && len(b.Cols) > 0; i++ {
		p.bytes = append(p.bytes, b.Cols[0].At(i).Str()...)
	}
	return nil
}

// sendForBytes sends an operation that returns bytes, and returns them with the reply's Affected count.
func (r *Runner) sendForBytes(ctx context.Context, until time.Time, p *router.Part, req *wire.ExecuteRequest) ([]byte, int64, error) {
	reply, err := r.txns.Router().SendUntil(ctx, until, p, req, nil)
	if err != nil {
		return nil, 0, err
	}
	return reply.Data, reply.Affected, nil
}

func isOutcomeUnknown(err error) bool {
	return err != nil && dberr.CodeOf(err).Safety() == dberr.Unknown
}

// exchangeWithRetry is like exchange for an idempotent operation, which it retries. It never returns an
// unknown-outcome error, because a frontend would interpret ConnectionFailure as a failure of this
// gateway.
func (r *Runner) exchangeWithRetry(ctx context.Context, until time.Time, p *router.Part, by *wire.Principal) ([]byte, int64, error) {
	for attempt := 0; ; attempt++ {
		answer, affected, err := r.sendForBytes(ctx, until, p, &wire.ExecuteRequest{By: *by})
		if deadlineExpired(until, err) || isOutcomeUnknown(err) && deadlinePassed(until) {
			return nil, 0, errDeferred
		}
		if !isOutcomeUnknown(err) {
			return answer, affected, err
		}
		if attempt >= maxAttempts || waitBeforeRetry(ctx, attempt) != nil {
			return nil, 0, dberr.Wrap(err, dberr.SerializationFailure, "shard %d did not answer", p.Shard.ID)
		}
	}
}

// runOnShard sends a batch to a shard so that it executes at most once. The idempotency key may be empty.
// Otherwise it is advanced to an unused evaluation. If until is not zero, run stops retrying at
// that time and returns errDeferred.
func (a *access) runOnShard(ctx context.Context, until time.Time, d *catalog.Shard, op plan.KeyspaceRun, key *wire.Idempotency) (_ []byte, err error) {
	defer func() { a.leaderless.recordResult(d, err) }()
	op.Table, op.Privileges, op.First, op.Last = a.table, a.rights, d.First, d.Last
	p := &router.Part{Shard: *d, VShard: d.First, Op: &op}
	if !op.Writes {
		answer, _, err := a.exchangeWithRetry(ctx, until, p, &a.by)
		return answer, err
	}
	if !key.Given() && !a.txns.Lossless() {
		own := a.txns.IdempotencyPool().Take()
		defer func() { a.txns.IdempotencyPool().Free(own) }()
		key = &own
	}
	for attempt := 0; ; attempt++ {
		if deadlinePassed(until) { // after a long wait for the last attempt's outcome, or for the catalog
			return nil, errDeferred
		}
		used := *key
		answer, _, err := a.sendForBytes(ctx, until, p, &wire.ExecuteRequest{By: a.by, Idempotency: used})
		if deadlineExpired(until, err) {
			return nil, errDeferred
		}
		if err != nil && !mayHaveExecuted(err) {
			return nil, err
		}
		if used.Given() {
			*key = used.Evaluation()
		}
		switch {
		case err == nil:
			return answer, nil
		case !used.Given():
			return nil, unknownOutcomeError(err)
		}
		answer, failed := a.resolveOutcome(ctx, p, &plan.Settle{Session: used.Session, First: used.Sequence, Last: used.Sequence})
		switch {
		case answer != nil || failed != nil:
			return answer, failed
		case !isOutcomeUnknown(err):
			return nil, err
		case attempt >= maxAttempts || ctx.Err() != nil:
			return nil, dberr.Wrap(err, dberr.SerializationFailure, "shard %d did not respond, and the command was not executed", d.ID)
		}
	}
}

// deferDeadline returns the deadline after which a batch that is sent now is deferred.
func deferDeadline() time.Time { return time.Now().Add(keyspace.RebatchAfter) }

func deadlinePassed(until time.Time) bool { return !until.IsZero() && time.Now().After(until) }

// deadlineExpired reports whether an exchange failed only because its deadline passed.
func deadlineExpired(until time.Time, err error) bool {
	return !until.IsZero() && err != nil && router.IsRetryable(err) && !isCatalogMismatch(err)
}

// mayHaveExecuted reports whether a write that failed with err may have been executed, or may still be.
func mayHaveExecuted(err error) bool {
	e, ok := dberr.As(err)
	return !ok || e.Code == dberr.Internal || e.Code == dberr.QueryCanceled || e.Code == dberr.StatementTimeout || isOutcomeUnknown(err)
}

// resolveOutcome resolves the unknown outcome of a batch. It returns the response if the batch was
// executed, and nil if it was not and never will be.
func (a *access) resolveOutcome(ctx context.Context, p *router.Part, op *plan.Settle) ([]byte, error) {
	if a.shared {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, electionTimeout)
		defer cancel()
	}
	var remembered pieces
	reply, err := a.txns.ResolveOutcomeAt(ctx, p, op, func() func(*value.Batch) error {
		remembered.bytes = nil
		return remembered.addBatch
	})
	switch {
	case err != nil || reply.Outcome != wire.Committed:
		return nil, err
	case remembered.bytes == nil:
		return nil, dberr.New(dberr.StatementCompletionUnknown, "the command was executed, but its reply was lost")
	}
	return remembered.bytes, nil
}
