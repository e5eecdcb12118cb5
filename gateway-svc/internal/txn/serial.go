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

// A SERIALIZABLE transaction that writes is serialized at its commit timestamp, so everything that
// it read must be unchanged between its snapshot and that timestamp. A read-only transaction is
// serialized at its snapshot.

// commitSerial commits a SERIALIZABLE transaction. All participants prepare, because the commit
// timestamp must be known before the outcome is. It then validates the reads at that timestamp, and
// asks the primary shard, parts[0], to record the commit.
func (t *Txn) commitSerial(ctx context.Context, parts []*participant, reads []pastRead) error {
	op := &plan.Decide{Txn: t.id, Primary: t.primaryVShard, Affected: t.affected}
	err := t.prepare(ctx, parts)
	if err == nil {
		op.Commit, err = t.validateReads(ctx, reads)
	}
	if err != nil {
		t.abort(parts, false)
		return cmp.Or(ctx.Err(), asSerializationFailure(convertLostResponse(err)))
	}
	for _, x := range parts[1:] {
		op.Participants = append(op.Participants, x.prepareRecords...)
	}
	return t.recordCommit(ctx, parts, op)
}

// validations is the number of reads that are validated concurrently.
const validations = 8

// validateReads fetches a fresh timestamp and checks that the reads are unchanged up to it.
func (t *Txn) validateReads(ctx context.Context, reads []pastRead) (uint64, error) {
	at, err := t.c.oracle.Fetch(ctx)
	if err != nil {
		return 0, err
	}
	return at, cmp.Or(runConcurrently(min(validations, len(reads)), func(i int) (err error) {
		for ; i < len(reads) && err == nil; i += validations {
			if err = t.validateRead(ctx, &reads[i], at); errors.Is(err, dberr.ShardMoved) {
				err = t.validateRead(ctx, &reads[i], at)
			}
		}
		return err
	})...)
}

// validateRead validates one read on the shards that currently own its rows.
func (t *Txn) validateRead(ctx context.Context, r *pastRead, at uint64) error {
	all := t.c.catalog.Current()
	if t.wasDropped(all, r.op.About().Table.ID) {
		return dberr.New(dberr.SerializationFailure, "could not serialize access: a table was dropped, truncated or rewritten")
	}
	parts, err := router.Split(all, r.op, r.vshards)
	if err != nil {
		return err
	}
	return cmp.Or(runConcurrently(len(parts), func(i int) error {
		_, err := t.c.router.Send(ctx, &parts[i], &wire.ExecuteRequest{
			Unchanged: true, Txn: wire.Txn{ID: t.id, Snapshot: t.snapshot}, ReadTS: at, Params: r.params, TimeZone: r.zone, By: t.maintenancePrincipal(),
		}, nil)
		return err
	})...)
}

// wasDropped reports whether another transaction has taken a table out of use. Its rows no longer
// change, but the rows of its replacement may, so validating it would prove nothing.
func (t *Txn) wasDropped(all *catalog.Snapshot, id catalog.ID) bool {
	inUse := func(s *catalog.Snapshot) bool {
		return s.Collection(id) != nil && s.Collection(id).Life == catalog.InUse
	}
	return !inUse(all) && (!inUse(all.Committed()) || inUse(all.SeenBy(t.DraftID())))
}

// explainUniqueViolation turns a unique violation into a serialization failure if the transaction's reads have
// changed. The key may have been free when the client checked, in which case the client should
// retry.
func (t *Txn) explainUniqueViolation(ctx context.Context, err error) error {
	if t.level != Serializable || dberr.CodeOf(err) != dberr.UniqueViolation {
		return err
	}
	if _, changed := t.validateReads(ctx, t.toValidate()); dberr.CodeOf(changed) == dberr.SerializationFailure {
		return changed
	}
	return err
}

// needsNoValidation reports whether an operation that makes up a whole statement is serializable without
// validation.
func needsNoValidation(a *plan.About) bool {
	if a.Write != nil {
		return a.Write.Conflict == nil || len(a.Write.Rows) == 1
	}
	return !a.Scans && len(a.Keys) <= 1
}
