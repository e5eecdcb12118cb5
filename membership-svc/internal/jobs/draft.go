package jobs

import (
	"context"
	"errors"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// resolveDraft waits for the outcome of a transaction and then publishes or discards its uncommitted DDL.
// It returns early if this member loses leadership. The primary shard aborts the transaction when
// it is asked about one that is no longer being renewed.
func (e *Engine) resolveDraft(ctx context.Context, id catalog.DraftID) {
	for pause := (retryDelay{}); ctx.Err() == nil; pause.wait(ctx) {
		sh := e.deps.Group.State().Catalog.ShardOf(catalog.DraftPrimaryVShard)
		if sh == nil {
			continue
		}
		var reply *wire.ExecuteReply
		err := panics.Catch(func() (err error) {
			reply, err = e.executeWithReply(ctx, *sh, &plan.Inquire{Txn: plan.TxnID(id), Primary: catalog.DraftPrimaryVShard, Wait: true}, 0, nil, nil)
			return err
		})
		if err != nil {
			panics.Log(e.deps.Logger, jobWork, err)
			continue // A transaction may outlast the request timeout.
		}
		_, err = e.updateCancelingJobs(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
			records, err := schema.End(s, id, reply.CommitTS, e.deps.Now())
			return append(records, auditlog.DraftEnded(s, e.deps.Now(), id, 0, reply.CommitTS != 0)...), err
		})
		if err == nil {
			return
		}
		panics.Log(e.deps.Logger, jobWork, err)
		e.deps.Logger.Warn("could not finish a transaction's schema changes; retrying", "error", err)
	}
}

// updateCancelingJobs applies edit to the state. If a job blocks the edit, it cancels the job if that is
// still possible, waits for it to end and retries.
func (e *Engine) updateCancelingJobs(ctx context.Context, edit func(*metagroup.State) ([]metagroup.Record, error)) (version uint64, err error) {
	for {
		var busy *schema.BusyError
		state, err := e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
			records, err := edit(s)
			if errors.As(err, &busy) { // The job cannot end during this update.
				e.runForJob(busy.Job).cancel(&canceledError{catalog.ErrDraftAborted})
			}
			return records, err
		})
		if err == nil {
			return state.Catalog.Version, nil
		}
		if busy != nil {
			err = e.awaitJobEnd(ctx, busy.Job)
		}
		if err != nil {
			return 0, err
		}
	}
}

// awaitDraftEnd waits until the uncommitted DDL with this ID has been published or discarded, and returns
// the catalog version.
func (e *Engine) awaitDraftEnd(ctx context.Context, id catalog.DraftID) (uint64, error) {
	if _, err := e.deps.Group.Leading(); err != nil { // A follower may not know of the draft yet.
		return 0, err
	}
	for {
		state, changed := e.deps.Group.Watch()
		if catalog.Drafts.Get(state.Catalog, id.Key()) == nil {
			return state.Catalog.Version, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, cancellationOf(ctx).cause
		}
	}
}

// jobKey is the context key under which a step's requests find their *metagroup.Job.
type jobKey struct{}

// txnForRequest returns the transaction that a request names when its job belongs to uncommitted DDL.
// Reads then see the transaction's writes, and raising the minimum schema version does not abort
// it. The job's own writes are not part of the transaction, but they go to objects that only the
// transaction sees.
func txnForRequest(ctx context.Context, shard uint32, op plan.Op) wire.Txn {
	j, _ := ctx.Value(jobKey{}).(*metagroup.Job)
	if j == nil || j.Statements[shard] == 0 && op.Kind() != plan.KindRangeScan { // A scan may need the transaction's new enum labels.
		return wire.Txn{}
	}
	if k := op.Kind(); k != plan.KindFloor && k != plan.KindBackfillIndex && op.About().Class != plan.Reads {
		return wire.Txn{}
	}
	return wire.Txn{ID: plan.TxnID(j.Draft), Statement: j.Statements[shard]}
}
