package physical

import (
	"bytes"
	"context"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/value"
)

// arbiterInserter inserts rows whose ON CONFLICT clause involves unique indexes.
//
// It processes one row at a time, and first reserves the row's keys in the arbiter indexes. If all
// keys are free, it inserts the row. If a key is taken, the row that owns the key is the
// conflicting row. Rows also take this path if the gateway has to check their conflicts against row
// policies.
type arbiterInserter struct {
	*inserter
	arbiters []*index.Index
	row      index.Row
	wrote    map[string]bool        // the rows that the statement has written, as plan.Owner values
	policies *conflictPolicyChecker // nil if shards evaluate the policies
}

func newArbiterInserter(w *inserter) (*arbiterInserter, error) {
	c := w.n.Maker.Coll
	a := &arbiterInserter{inserter: w, wrote: map[string]bool{}}
	for _, id := range w.n.Arbiters {
		x, err := index.New(c, c.Index(id))
		if err != nil {
			return nil, err
		}
		a.arbiters = append(a.arbiters, x)
	}
	return a, nil
}

var errUpsertedTwice = dberr.New(dberr.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
	WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")

func (w *inserter) insertWithArbiters(ctx context.Context, in exec.Operator) error {
	m := w.n.Maker
	a, err := newArbiterInserter(w)
	if err != nil {
		return err
	}
	if w.n.Replaced != nil {
		if a.policies, err = newConflictPolicyChecker(w); err != nil {
			return err
		}
	}
	var rows value.Batch
	return exec.Drain(ctx, in, func(b *value.Batch) error {
		if err := m.Fill(w.x, b, &rows); err != nil {
			return err
		}
		var hidden []int64
		if m.Coll.HiddenKey {
			hidden = make([]int64, rows.N)
			if err := w.x.Remote.RowIDs(ctx, hidden); err != nil {
				return err
			}
		}
		made, err := m.Encode(w.x, &rows, hidden, nil)
		if err != nil {
			return err
		}
		for i := range made {
			if err := a.insertRow(ctx, &made[i], rows.Row(nil, i)); err != nil {
				return w.x.AtInputRow(i, err)
			}
		}
		return nil
	})
}

// insertRow inserts a row or applies the statement's conflict action. If the conflicting row has been
// deleted or has a different key by the time it is locked, insert tries again.
func (a *arbiterInserter) insertRow(ctx context.Context, r *plan.Row, vals []value.Value) error {
	for ctx.Err() == nil {
		owner, by, err := a.tryInsert(ctx, r, vals)
		if err != nil || owner == nil {
			return err
		}
		if a.wrote[string(owner)] {
			if len(a.conflict.Set) == 0 {
				return nil
			}
			return errUpsertedTwice
		}
		there := owner.Row()
		if a.policies != nil {
			old, err := a.lockConflictingRow(ctx, there, by, vals)
			if err != nil {
				return err
			}
			if old == nil {
				continue
			}
			if err := a.policies.checkUpdate(old, vals); err != nil {
				return err
			}
		}
		c := *a.conflict
		c.Arbiter = by
		n, err := a.writeRow(ctx, &plan.Row{VShard: there.VShard, Key: there.Key, Tuple: r.Tuple}, &c)
		if err != nil {
			return err
		}
		if n >= 0 {
			if n > 0 {
				a.wrote[string(owner)] = true
			}
			return nil
		}
	}
	return ctx.Err()
}

// tryInsert inserts a row if its keys are free. Otherwise, if the conflict action still has to be
// applied, it returns the conflicting row and the ID of the index, where 0 means the primary key.
func (a *arbiterInserter) tryInsert(ctx context.Context, r *plan.Row, vals []value.Value) (plan.Owner, catalog.ID, error) {
	claimed, owner, by, err := a.reserveKeys(ctx, r, vals)
	if err != nil {
		return nil, 0, err
	}
	if owner == nil {
		var taken *plan.Conflict // if nil, a duplicate primary key is an error
		if a.n.KeyArbiter {
			taken = &plan.Conflict{}
		}
		switch n, err := a.writeRow(ctx, r, taken); {
		case err != nil:
			return nil, 0, err
		case n > 0:
			a.wrote[string(plan.OwnerOf(r.VShard, r.Key))] = true
			return nil, 0, nil
		case a.policies != nil || a.n.Update != nil:
			owner = plan.OwnerOf(r.VShard, r.Key)
		}
	}
	return owner, by, a.releaseKeys(ctx, claimed)
}

// lockConflictingRow locks and returns the row that conflicts with the proposed row in the index by. It
// returns nil if the two rows no longer conflict.
func (a *arbiterInserter) lockConflictingRow(ctx context.Context, there plan.Key, by catalog.ID, proposed []value.Value) ([]value.Value, error) {
	old, err := a.x.lockRow(ctx, plan.SourceOf(a.n.Maker.Coll, a.n.Maker.IDs), there)
	if err != nil || old == nil {
		return nil, err
	}
	if i := slices.Index(a.n.Arbiters, by); i >= 0 {
		var keys [2][]byte
		for k, vals := range [...][]value.Value{old, proposed} {
			a.row.Set(vals, there.VShard, there.Key)
			_, key, has, err := a.arbiters[i].UniqueKey(a.x.C, &a.row)
			if err != nil || !has {
				return nil, err
			}
			keys[k] = key
		}
		if !bytes.Equal(keys[0], keys[1]) {
			return nil, nil
		}
	}
	return old, nil
}

// reserveKeys reserves a row's keys in the arbiter indexes. It stops at the first key that another row
// owns, and returns that row and the index.
func (a *arbiterInserter) reserveKeys(ctx context.Context, r *plan.Row, vals []value.Value) (claimed plan.OwnedKeys, owner plan.Owner, by catalog.ID, err error) {
	a.row.Set(vals, r.VShard, r.Key)
	for _, x := range a.arbiters {
		vshard, key, ok, err := x.UniqueKey(a.x.C, &a.row)
		if err != nil {
			return nil, nil, 0, err
		}
		if !ok {
			continue
		}
		k := plan.OwnedKey{Index: x.Desc.ID, VShard: vshard, Key: key, To: plan.OwnerOf(r.VShard, r.Key)}
		op := &plan.Claim{Table: TableOf(a.n.Maker.Coll), Keys: plan.OwnedKeys{k}, Ask: true}
		_, err = a.x.Remote.Write(ctx, &Request{Op: op}, func(b *value.Batch) error {
			if b.N > 0 {
				owner = plan.Owner(b.Cols[0].At(0).Str())
			}
			return nil
		})
		if err != nil || len(owner) > 0 {
			return claimed, owner, x.Desc.ID, err
		}
		owner, claimed = nil, append(claimed, k)
	}
	return claimed, nil, 0, nil
}

// releaseKeys frees keys that claim has reserved.
func (a *arbiterInserter) releaseKeys(ctx context.Context, keys plan.OwnedKeys) error {
	if len(keys) == 0 {
		return nil
	}
	for i := range keys {
		keys[i].From, keys[i].To = keys[i].To, nil
	}
	_, err := a.x.Remote.Write(ctx, &Request{Op: &plan.Claim{Table: TableOf(a.n.Maker.Coll), Keys: keys}}, nil)
	return err
}

// writeRow sends one row to its shard, with c as the action to take if a row with its key exists.
func (a *arbiterInserter) writeRow(ctx context.Context, r *plan.Row, c *plan.Conflict) (int64, error) {
	op := &plan.PointInsert{Write: plan.Write{Table: TableOf(a.n.Maker.Coll), Rows: []plan.Row{*r}, Conflict: c}}
	var sink func(*value.Batch) error
	if a.n.Returning {
		op.Returning = a.n.Maker.AllColumns()
		sink = KeepRows(a.x, a.out)
	}
	n, err := a.x.Remote.Write(ctx, &Request{Op: op, Params: a.x.params}, sink)
	if n > 0 {
		a.x.affected += n
		if a.n.isUpsertPart(a.x) {
			a.x.NewKeyReader(a.n.Maker.Coll, 0, KeyOf).seen[string(r.Key)] = true
		}
	}
	return n, err
}
