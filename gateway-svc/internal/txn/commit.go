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

// commit runs the commit protocol. parts are the shards where the transaction has written or locked
// rows, in vshard order. The protocol is a two-phase commit in the style of Percolator. The
// participant that owns t.primaryVShard is the primary shard, and the commit record in its log
// alone decides the outcome.
//
// Before the commit, the transaction's writes and row locks exist only at each shard's leader,
// which loses them on a leader change. Every Prepare and Commit therefore carries the number of
// statements that the gateway sent to that shard, and the shard refuses if it has not seen all of
// them.
//
//  1. Prepare. The gateway sends Prepare to all participants except the primary, in parallel. Each
//     logs a prepare record that contains its writes as intents. From then on it cannot abort on
//     its own. A transaction with one participant skips this step.
//  2. Commit. The gateway sends Commit to the primary, with the list of prepare records. The
//     primary fetches the commit timestamp and logs its own writes and the commit record in one
//     entry. That entry is the commit point, and the client is then acknowledged.
//  3. Resolve. In the background, the resolver sends the outcome to the other participants, which
//     turn their intents into row versions. These messages may be lost, because a shard with
//     unresolved intents asks the primary itself.
//
// The protocol keeps these invariants:
//
//   - The first outcome that the primary records is final. To abort, the gateway asks the primary
//     to record an abort and accepts whichever outcome it gets back.
//   - Nothing commits without a commit record. A failure before Commit is sent is therefore always
//     an abort, even if the primary is unreachable.
//   - Once Commit may have arrived, only the primary knows the outcome. If it does not respond, the
//     error is statement_completion_unknown (40003), never a reported abort.
//   - Prepare, Commit and Decide are idempotent, so they are resent when a response is lost.
//   - Coordinator.Run renews open transactions. If the gateway dies, the renewals stop, and the
//     primary aborts the transaction when a participant asks about it.
//
// In two variants, every participant prepares and Decide records the outcome. commitSerial needs
// the commit timestamp in advance, to validate the reads of a SERIALIZABLE transaction. commitDraft
// handles a transaction with DDL, whose primary shard is fixed. See docs/internals/transactions.md
// for the shards' side of the protocol.
func (t *Txn) commit(ctx context.Context, parts []*participant) error {
	for i, x := range parts[min(1, len(parts)):] {
		// If two participants overlap, a shard was split during the transaction. A request for the
		// old shard would reach its successor, which would mistake its own statements for the lost
		// ones.
		if parts[i].owns(x.shard.First) {
			t.releaseParticipants(parts)
			return asSerializationFailure(dberr.New(dberr.ShardMoved, "a shard was split"))
		}
	}
	if t.Drafted() {
		return t.commitDraft(ctx, parts)
	}
	at := slices.IndexFunc(parts, func(x *participant) bool { return x.owns(t.primaryVShard) })
	if at < 0 { // The primary's writes were rolled back to a savepoint.
		at, t.primaryVShard = 0, parts[0].vshards[0]
	}
	parts[0], parts[at] = parts[at], parts[0]
	if reads := t.toValidate(); len(reads) > 0 {
		return t.commitSerial(ctx, parts, reads)
	}
	err := t.prepare(ctx, parts[1:])
	if err == nil {
		return t.commitAtPrimary(ctx, parts)
	}
	t.abort(parts, false)
	if dberr.CodeOf(err) == dberr.StatementCompletionUnknown && ctx.Err() != nil {
		return ctx.Err()
	}
	return asSerializationFailure(convertLostResponse(err)) // Nothing commits without a commit record.
}

// prepare sends Prepare to the participants in parallel. It skips those that prepared together with
// their statement.
func (t *Txn) prepare(ctx context.Context, parts []*participant) error {
	parts = slices.DeleteFunc(slices.Clone(parts), func(x *participant) bool { return len(x.prepareRecords) > 0 })
	return cmp.Or(runConcurrently(len(parts), func(i int) error {
		x := parts[i]
		p := router.Part{Shard: x.shard, VShard: x.vshards[0], Op: &plan.Prepare{Txn: t.id, Primary: t.primaryVShard, Statements: x.statements}}
		reply, err := t.c.sendIdempotent(ctx, &p, wire.Idempotency{}, nil)
		if err == nil {
			x.prepareRecords = reply.PreparedVShards
		}
		return err
	})...)
}

// runConcurrently calls f concurrently for 0 to n-1 and returns the errors.
func runConcurrently(n int, f func(i int) error) []error {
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

// commitAtPrimary sends Commit to the primary shard, which is parts[0]. If the primary has already recorded
// an outcome, that outcome stands.
func (t *Txn) commitAtPrimary(ctx context.Context, parts []*participant) error {
	op := &plan.Commit{Txn: t.id, Primary: t.primaryVShard, Statements: parts[0].statements, Affected: t.affected}
	for _, x := range parts[1:] {
		op.Participants = append(op.Participants, x.prepareRecords...)
	}
	return t.recordCommit(ctx, parts, op)
}

// recordCommit sends op, which writes the commit record, to the primary shard. It then passes the
// outcome on to the other participants.
func (t *Txn) recordCommit(ctx context.Context, parts []*participant, op plan.Op) error {
	reply, err := t.c.sendIdempotent(ctx, &router.Part{Shard: parts[0].shard, VShard: t.primaryVShard, Op: op}, t.commitKey(), nil)
	switch {
	case err == nil:
		if t.publishOutcome(reply.CommitTS, parts[1:]); reply.Outcome != wire.Committed {
			return errAborted()
		}
		return nil
	case len(parts) > 1 || len(parts[0].prepareRecords) > 0:
		switch t.abort(parts, mayHaveExecuted(err)) {
		case wire.Committed:
			return nil
		case wire.Aborted:
			return asSerializationFailure(convertLostResponse(err))
		}
	case !mayHaveExecuted(err):
		t.releaseParticipants(parts)
		return asSerializationFailure(err)
	}
	return errUnknown(err) // The commit record decides, whenever it is written. The shards resolve the rest.
}

// abort asks the primary shard to record an abort, passes the outcome on to the participants and
// returns it. The outcome can be Committed or unknown only if a Commit may be in flight, which
// underWay indicates.
func (t *Txn) abort(parts []*participant, underWay bool) wire.Outcome {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	p := router.Part{VShard: t.primaryVShard, Op: &plan.Decide{Txn: t.id, Primary: t.primaryVShard}}
	for _, x := range parts {
		if x.owns(t.primaryVShard) {
			p.Shard = x.shard
		}
	}
	if t.Drafted() {
		p = *t.c.atDraftAnchor(&plan.Decide{Txn: t.id, Primary: catalog.DraftPrimaryVShard})
	}
	reply, err := t.c.sendIdempotent(ctx, &p, wire.Idempotency{}, nil)
	if err != nil {
		if t.c.log.Debug("cannot abort a transaction", "error", err); underWay {
			return wire.UnknownOutcome // The participants will ask the primary themselves.
		}
		reply = &wire.ExecuteReply{Outcome: wire.Aborted}
	}
	if t.publishOutcome(reply.CommitTS, parts); reply.Outcome == wire.Aborted {
		t.releaseParticipants(parts) // for the participants that did not prepare
	}
	return reply.Outcome
}

// publishOutcome queues the outcome for every participant except the primary shard, which applied it together
// with the commit record.
func (t *Txn) publishOutcome(commit uint64, parts []*participant) {
	for _, x := range parts {
		if !x.owns(t.primaryVShard) {
			t.c.resolver.add(x.shard.ID, plan.Outcome{Txn: t.id, Primary: t.primaryVShard, Commit: commit, PreparedVShards: x.vshards})
		}
	}
}

// outcomeLabel returns the metric label for the outcome of a commit on the given number of shards.
func outcomeLabel(shards int, err error) string {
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
