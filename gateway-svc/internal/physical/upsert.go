package physical

import (
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/trigger"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// ConflictUpdate is an ON CONFLICT DO UPDATE that the gateway computes, because it fires row triggers
// or because shards cannot evaluate one of its expressions.
type ConflictUpdate struct {
	// Where and Set are evaluated over the existing row followed by the proposed row. Where may be nil.
	// At holds the positions of the columns that Set assigns.
	Where    *exec.Compiled
	Set      []exec.Compiled
	At       []int
	Maker    *RowMaker // completes and checks the updated row
	Triggers *trigger.Set
}

// upserter is the rowWriter of an INSERT with ON CONFLICT. It sends each row at once, because the
// next row must find it.
type upserter struct {
	*rowWriter
	arbiter *arbiterInserter
	pair    value.Batch
}

func newUpserter(w *rowWriter) (*upserter, error) {
	quiet := *w.inserts.n
	quiet.Returning = false // The rows that are written are known here, so shards need not return them.
	a, err := newArbiterInserter(&inserter{n: &quiet, x: w.x, conflict: quiet.Conflict})
	return &upserter{rowWriter: w, arbiter: a}, err
}

// upsert inserts a stored row or applies the conflict action, and reports whether it has written a
// row. BEFORE INSERT triggers fire once, however often the conflicting row changes during a wait.
func (u *upserter) upsert(ctx context.Context, row []value.Value) (bool, error) {
	if made, err := u.makeRow(nil, row); !made {
		return false, err
	}
	rows, err := u.encodeNewRow(ctx, nil)
	if err != nil {
		return false, err
	}
	proposed, before := &rows[0], u.x.affected
	if u.arbiter.n.Update == nil {
		if err := u.arbiter.insertRow(ctx, proposed, u.stored); err != nil || u.x.affected == before {
			return false, err
		}
		return true, u.queueAfterTriggers(nil, u.new)
	}
	for ctx.Err() == nil {
		owner, by, err := u.arbiter.tryInsert(ctx, proposed, u.stored)
		switch {
		case err != nil:
			return false, err
		case owner == nil:
			return true, u.queueAfterTriggers(nil, u.new)
		case u.arbiter.wrote[string(owner)]:
			return false, errUpsertedTwice
		}
		existing, err := u.arbiter.lockConflictingRow(ctx, owner.Row(), by, u.stored)
		if err != nil {
			return false, err
		}
		if existing != nil {
			return u.updateExisting(ctx, owner.Row(), existing)
		}
	}
	return false, ctx.Err()
}

// updateExisting applies DO UPDATE to the locked row that conflicts with u.stored. If it writes the
// row, it leaves the new version in u.stored.
func (u *upserter) updateExisting(ctx context.Context, key plan.Key, existing []value.Value) (bool, error) {
	n, x := u.arbiter.n.Update, u.x
	old := &lockedRow{key: key, visible: u.visiblePart(nil, existing), checkedAt: x.Nesting.writesTo(u.table)}
	row, err := u.assignConflictValues(existing)
	if row == nil {
		return false, err
	}
	if u.table.HiddenKey {
		id, err := u.table.DecodeKey(u.table.PrimaryKey, key.Key)
		if err != nil {
			return false, err
		}
		old.rowID = id[0].Int()
	}
	w := x.newRowWriter(u.table, n.Maker, n.Triggers)
	written, err := w.update(ctx, old, row)
	sent := slices.Concat(w.rewritten.sameKey, w.rewritten.newKey)
	if err = w.finish(ctx, err); !written || err != nil {
		return false, err
	}
	u.arbiter.wrote[string(plan.OwnerOf(sent[0].VShard, sent[0].Key))], u.stored = true, w.stored
	if x.changed != nil {
		x.NewKeyReader(u.table, 0, KeyOf).seen[string(sent[0].Key)] = true
	}
	return true, x.Remote.ClaimKeys(ctx, func(catalog.ID) bool { return false })
}

// assignConflictValues returns the existing row with the assignments of DO UPDATE, or nil if its WHERE
// clause is not true. It checks the row against the policies before it evaluates anything on it.
func (u *upserter) assignConflictValues(existing []value.Value) ([]value.Value, error) {
	n, c := u.arbiter.n.Update, u.x.C
	u.pair.Reset(slices.Concat(u.maker.Types, u.maker.Types))
	u.pair.AppendRow(slices.Concat(existing, u.stored))
	if policy := u.arbiter.n.Replaced; policy != nil {
		if _, err := policy.Eval(c, &u.pair, 0); err != nil {
			return nil, err
		}
	}
	if n.Where != nil {
		if v, err := n.Where.Eval(c, &u.pair, 0); err != nil || !v.IsTrue() {
			return nil, err
		}
	}
	row := slices.Clone(existing)
	for i, at := range n.At {
		v, err := n.Set[i].Eval(c, &u.pair, 0)
		if err != nil {
			return nil, err
		}
		row[at] = v.Clone()
	}
	n.Maker.clearGenerated(row)
	return row, nil
}
