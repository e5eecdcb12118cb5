package txn

import (
	"cmp"
	"context"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// commit has all shards prepare but the anchor's, whose own commit then decides for all.
// parts are in the order of their vshards.
func (t *Txn) commit(ctx context.Context, parts []*participant) error {
	for i, x := range parts[min(1, len(parts)):] {
		// What is sent to a shard that was split goes to its successor, which would take its own
		// statements for those that are lost.
		if parts[i].owns(x.shard.First) {
			t.release(parts)
			return lost(dberr.New(dberr.ShardMoved, "a shard was split"))
		}
	}
	if t.Drafted() {
		return t.commitDraft(ctx, parts)
	}
	at := slices.IndexFunc(parts, func(x *participant) bool { return x.owns(t.anchor) })
	if at < 0 { // what it had was taken back
		at, t.anchor = 0, parts[0].vshards[0]
	}
	parts[0], parts[at] = parts[at], parts[0]
	if reads := t.toValidate(); len(reads) > 0 {
		return t.commitSerial(ctx, parts, reads)
	}
	err := t.prepare(ctx, parts[1:])
	if err == nil {
		return t.decide(ctx, parts)
	}
	t.abort(parts, false)
	if dberr.CodeOf(err) == dberr.StatementCompletionUnknown && ctx.Err() != nil {
		return ctx.Err()
	}
	return lost(unanswered(err)) // without a record nothing commits
}

// prepare has shards prepare at the same time, unless they did with their statement.
func (t *Txn) prepare(ctx context.Context, parts []*participant) error {
	parts = slices.DeleteFunc(slices.Clone(parts), func(x *participant) bool { return len(x.marks) > 0 })
	return cmp.Or(each(len(parts), func(i int) error {
		x := parts[i]
		p := router.Part{Shard: x.shard, VShard: x.vshards[0], Op: &plan.Prepare{Txn: t.id, Anchor: t.anchor, Statements: x.statements}}
		reply, err := t.c.settle(ctx, &p, wire.Idempotency{}, nil)
		if err == nil {
			x.marks = reply.Marks
		}
		return err
	})...)
}

// each calls f for 0 to n-1 at the same time.
func each(n int, f func(i int) error) []error {
	errs := make([]error, n)
	var wg panics.WaitGroup
	for i := 1; i < n; i++ {
		wg.Go(func() { errs[i] = f(i) })
	}
	if n > 0 {
		errs[0] = f(0)
	}
	wg.Wait()
	return errs
}

// decide commits at the anchor's shard, the first of parts, and has the others told. An
// outcome that was recorded before is the answer.
func (t *Txn) decide(ctx context.Context, parts []*participant) error {
	op := &plan.Commit{Txn: t.id, Anchor: t.anchor, Statements: parts[0].statements, Affected: t.affected}
	for _, x := range parts[1:] {
		op.Participants = append(op.Participants, x.marks...)
	}
	return t.conclude(ctx, parts, op)
}

// conclude sends what records the commit.
func (t *Txn) conclude(ctx context.Context, parts []*participant, op plan.Op) error {
	reply, err := t.c.settle(ctx, &router.Part{Shard: parts[0].shard, VShard: t.anchor, Op: op}, t.commitKey(), nil)
	switch {
	case err == nil:
		if t.tell(reply.CommitTS, parts[1:]); reply.Outcome != wire.Committed {
			return errAborted()
		}
		return nil
	case len(parts) > 1 || len(parts[0].marks) > 0:
		switch t.abort(parts, uncertain(err)) {
		case wire.Committed:
			return nil
		case wire.Aborted:
			return lost(unanswered(err))
		}
	case !uncertain(err):
		t.release(parts)
		return lost(err)
	}
	return errUnknown(err) // the record decides, whenever it comes; recovery sees to the rest
}

// abort asks the anchor to record that the transaction is aborted, and returns the outcome,
// which the participants are told. Only if a Commit is under way it may be another one, or not
// be known.
func (t *Txn) abort(parts []*participant, underWay bool) wire.Outcome {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	p := router.Part{VShard: t.anchor, Op: &plan.Decide{Txn: t.id, Anchor: t.anchor}}
	for _, x := range parts {
		if x.owns(t.anchor) {
			p.Shard = x.shard
		}
	}
	if t.Drafted() {
		p = *t.c.atDraftAnchor(&plan.Decide{Txn: t.id, Anchor: catalog.DraftAnchor})
	}
	reply, err := t.c.settle(ctx, &p, wire.Idempotency{}, nil)
	if err != nil {
		if t.c.log.Debug("cannot abort a transaction", "error", err); underWay {
			return wire.UnknownOutcome // its shards will ask
		}
		reply = &wire.ExecuteReply{Outcome: wire.Aborted}
	}
	if t.tell(reply.CommitTS, parts); reply.Outcome == wire.Aborted {
		t.release(parts) // those that did not prepare
	}
	return reply.Outcome
}

// tell hands the outcome to the resolver for every participant but the anchor's
// shard, which has carried it out with the record.
func (t *Txn) tell(commit uint64, parts []*participant) {
	for _, x := range parts {
		if !x.owns(t.anchor) {
			t.c.resolver.add(x.shard.ID, plan.Outcome{Txn: t.id, Anchor: t.anchor, Commit: commit, Marks: x.vshards})
		}
	}
}

// ending names how a commit at so many shards ended, for the metrics.
func ending(shards int, err error) string {
	switch {
	case err == nil && shards == 1:
		return "one_shard"
	case err == nil:
		return "many_shards"
	case dberr.CodeOf(err) == dberr.StatementCompletionUnknown:
		return "unknown"
	}
	return "aborted"
}
