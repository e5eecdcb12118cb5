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

// settle ends a draft as its transaction ends, unless this member's reign does before. The anchor
// aborts a transaction that it is asked about once nobody renews it.
func (e *Engine) settle(ctx context.Context, id catalog.DraftID) {
	for pause := (retryDelay{}); ctx.Err() == nil; pause.wait(ctx) {
		sh := e.deps.Group.State().Catalog.ShardOf(catalog.DraftAnchor)
		if sh == nil {
			continue
		}
		var reply *wire.ExecuteReply
		err := panics.Catch(func() (err error) {
			reply, err = e.ask(ctx, *sh, &plan.Inquire{Txn: plan.TxnID(id), Anchor: catalog.DraftAnchor, Wait: true}, 0, nil, nil)
			return err
		})
		if err != nil {
			panics.Log(e.deps.Logger, jobWork, err)
			continue // a transaction may take longer than a request
		}
		_, err = e.interrupting(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
			records, err := schema.End(s, id, reply.CommitTS, e.deps.Now())
			return append(records, auditlog.DraftEnded(s, e.deps.Now(), id, 0, reply.CommitTS != 0)...), err
		})
		if err == nil {
			return
		}
		panics.Log(e.deps.Logger, jobWork, err)
		e.deps.Logger.Warn("a transaction's changes of the schema are not settled yet", "error", err)
	}
}

// interrupting updates the state once the jobs in the way have ended, which are undone if they can be.
func (e *Engine) interrupting(ctx context.Context, edit func(*metagroup.State) ([]metagroup.Record, error)) (version uint64, err error) {
	for {
		var busy *schema.BusyError
		state, err := e.deps.Group.Update(ctx, func(s *metagroup.State) ([]metagroup.Record, error) {
			records, err := edit(s)
			if errors.As(err, &busy) { // while the job cannot end
				e.run(busy.Job).cancel(&givenUp{catalog.ErrGivenUp})
			}
			return records, err
		})
		if err == nil {
			return state.Catalog.Version, nil
		}
		if busy != nil {
			err = e.ended(ctx, busy.Job)
		}
		if err != nil {
			return 0, err
		}
	}
}

// settled returns a version of the catalog in which a draft is no more.
func (e *Engine) settled(ctx context.Context, id catalog.DraftID) (uint64, error) {
	if _, err := e.deps.Group.Leading(); err != nil { // else it may not know of the draft yet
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
			return 0, giveUp(ctx).cause
		}
	}
}

// jobKey is that of the *metagroup.Job in the context of its floors and work.
type jobKey struct{}

// onBehalf returns the transaction that a job of a draft names in a request: reads see what that has
// written, and floors spare it. What jobs write is no part of it, but goes where only it looks.
func onBehalf(ctx context.Context, shard uint32, op plan.Op) wire.Txn {
	j, _ := ctx.Value(jobKey{}).(*metagroup.Job)
	if j == nil || j.Statements[shard] == 0 && op.Kind() != plan.KindRangeScan { // which may look at its labels
		return wire.Txn{}
	}
	if k := op.Kind(); k != plan.KindFloor && k != plan.KindBackfillIndex && op.About().Class != plan.Reads {
		return wire.Txn{}
	}
	return wire.Txn{ID: plan.TxnID(j.Draft), Statement: j.Statements[shard]}
}
