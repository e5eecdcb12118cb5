package txn

import (
	"cmp"
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

// A SERIALIZABLE transaction that writes happens at its commit timestamp: what it has read is the
// same there as in its snapshot. One that only reads happens at its snapshot.

// commitSerial has all shards prepare, since the timestamp has to be known before the outcome, checks
// the reads at that timestamp, and has the anchor's shard, the first of parts, record the commit.
func (t *Txn) commitSerial(ctx context.Context, parts []*participant, reads []pastRead) error {
	op := &plan.Decide{Txn: t.id, Anchor: t.anchor, Affected: t.affected}
	err := t.prepare(ctx, parts)
	if err == nil {
		op.Commit, err = t.validate(ctx, reads)
	}
	if err != nil {
		t.abort(parts, false)
		return cmp.Or(ctx.Err(), lost(unanswered(err)))
	}
	for _, x := range parts[1:] {
		op.Participants = append(op.Participants, x.marks...)
	}
	return t.conclude(ctx, parts, op)
}

// validations is how many reads are checked at the same time.
const validations = 8

// validate returns a fresh timestamp, up to which reads hold.
func (t *Txn) validate(ctx context.Context, reads []pastRead) (uint64, error) {
	at, err := t.c.oracle.Fetch(ctx)
	if err != nil {
		return 0, err
	}
	return at, cmp.Or(each(min(validations, len(reads)), func(i int) (err error) {
		for ; i < len(reads) && err == nil; i += validations {
			if err = t.unchanged(ctx, &reads[i], at); errors.Is(err, dberr.ShardMoved) {
				err = t.unchanged(ctx, &reads[i], at)
			}
		}
		return err
	})...)
}

// unchanged checks a read at the shards that have its rows now.
func (t *Txn) unchanged(ctx context.Context, r *pastRead, at uint64) error {
	all := t.c.catalog.Current()
	if t.dropped(all, r.op.About().Table.ID) {
		return dberr.New(dberr.SerializationFailure, "could not serialize access: a table was dropped, truncated or rewritten")
	}
	parts, err := router.Split(all, r.op, r.vshards)
	if err != nil {
		return err
	}
	return cmp.Or(each(len(parts), func(i int) error {
		_, err := t.c.router.Send(ctx, &parts[i], &wire.ExecuteRequest{
			Unchanged: true, Txn: wire.Txn{ID: t.id, Snapshot: t.snapshot}, ReadTS: at, Params: r.params, TimeZone: r.zone, By: t.upkeep(),
		}, nil)
		return err
	})...)
}

// dropped tells whether somebody else has taken a table out of use: its rows change no more, but
// those of its successor may.
func (t *Txn) dropped(all *catalog.Snapshot, id catalog.ID) bool {
	inUse := func(s *catalog.Snapshot) bool {
		return s.Collection(id) != nil && s.Collection(id).Life == catalog.InUse
	}
	return !inUse(all) && (!inUse(all.Committed()) || inUse(all.SeenBy(t.DraftID())))
}

// explain returns the error of a statement. A key that was free when the transaction looked is no
// mistake of its client, who is to try again.
func (t *Txn) explain(ctx context.Context, err error) error {
	if t.level != Serializable || dberr.CodeOf(err) != dberr.UniqueViolation {
		return err
	}
	if _, changed := t.validate(ctx, t.toValidate()); dberr.CodeOf(changed) == dberr.SerializationFailure {
		return changed
	}
	return err
}

// serial tells whether an operation that is all of its statement is SERIALIZABLE without a check.
func serial(a *plan.About) bool {
	if a.Write != nil {
		return a.Write.Conflict == nil || len(a.Write.Rows) == 1
	}
	return !a.Scans && len(a.Keys) <= 1
}
