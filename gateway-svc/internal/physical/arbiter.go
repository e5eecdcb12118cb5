package physical

import (
	"context"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/exec"
	"nodedb.internal/services/index"
	"nodedb.internal/services/plan"
	"nodedb.internal/services/value"
)

// arbitrated inserts rows whose ON CONFLICT is about unique indexes. Row by row, it
// claims the keys first. If all were free the row is inserted; if one was not, its owner
// is what the row conflicts with.
type arbitrated struct {
	*inserter
	arbiters []*index.Index
	row      index.Row
	wrote    map[string]bool // owners that the statement has written
}

func (w *inserter) arbitrate(ctx context.Context, in exec.Operator) error {
	m := w.n.Maker
	a := &arbitrated{inserter: w, wrote: map[string]bool{}}
	for _, id := range w.n.Arbiters {
		x, err := index.New(m.Coll, m.Coll.Index(id))
		if err != nil {
			return err
		}
		a.arbiters = append(a.arbiters, x)
	}
	var rows value.Batch
	return exec.Drain(ctx, in, func(b *value.Batch) error {
		if err := m.values(w.x, b, &rows); err != nil {
			return err
		}
		var hidden []int64
		if m.Coll.HiddenKey {
			hidden = make([]int64, rows.N)
			if err := w.x.Remote.RowIDs(ctx, hidden); err != nil {
				return err
			}
		}
		made, err := m.encode(w.x, &rows, hidden, nil)
		if err != nil {
			return err
		}
		for i := range made {
			if err := a.insert(ctx, &made[i], rows.Row(nil, i)); err != nil {
				return w.x.place(i, err)
			}
		}
		return nil
	})
}

// insert inserts a row, or does what the statement says of its conflict. An owner that is
// gone, or has another key by the time that its row is locked, is none.
func (a *arbitrated) insert(ctx context.Context, r *plan.Row, vals []value.Value) error {
	for ctx.Err() == nil {
		claimed, owner, by, err := a.claim(ctx, r, vals)
		if err != nil {
			return err
		}
		if owner == nil {
			n, err := a.write(ctx, r, a.n.Conflict == nil || !a.n.KeyArbiter, 0)
			switch {
			case err != nil:
				return err
			case n > 0:
				a.wrote[string(plan.OwnerOf(r.VShard, r.Key))] = true
				return nil
			}
			return a.release(ctx, claimed) // the primary key is taken
		}
		if err := a.release(ctx, claimed); err != nil {
			return err
		}
		if a.wrote[string(owner)] {
			if len(a.conflict.Set) == 0 {
				return nil
			}
			return dberr.New(dberr.CardinalityViolation, "ON CONFLICT DO UPDATE command cannot affect row a second time").
				WithHint("Ensure that no rows proposed for insertion within the same command have duplicate constrained values.")
		}
		there := owner.Row()
		n, err := a.write(ctx, &plan.Row{VShard: there.VShard, Key: there.Key, Tuple: r.Tuple}, false, by)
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

// claim claims a row's keys in the arbiters. It ends at the first that another row has,
// which it returns with the index.
func (a *arbitrated) claim(ctx context.Context, r *plan.Row, vals []value.Value) (claimed plan.OwnedKeys, owner plan.Owner, by catalog.ID, err error) {
	a.row.Set(vals, r.VShard, r.Key)
	for _, x := range a.arbiters {
		vshard, key, ok, err := x.Claim(a.x.C, &a.row)
		if err != nil {
			return nil, nil, 0, err
		}
		if !ok {
			continue
		}
		k := plan.OwnedKey{Index: x.Desc.ID, VShard: vshard, Key: key, To: plan.OwnerOf(r.VShard, r.Key)}
		op := &plan.Claim{Table: tableOf(a.n.Maker.Coll), Keys: plan.OwnedKeys{k}, Ask: true}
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

// release gives claimed keys back.
func (a *arbitrated) release(ctx context.Context, keys plan.OwnedKeys) error {
	if len(keys) == 0 {
		return nil
	}
	for i := range keys {
		keys[i].From, keys[i].To = keys[i].To, nil
	}
	_, err := a.x.Remote.Write(ctx, &Request{Op: &plan.Claim{Table: tableOf(a.n.Maker.Coll), Keys: keys}}, nil)
	return err
}

// write sends one row: a new one, which fails, if plain, where its primary key is taken;
// or one that conflicts by an index with the row of its key.
func (a *arbitrated) write(ctx context.Context, r *plan.Row, plain bool, by catalog.ID) (int64, error) {
	op := &plan.PointInsert{Write: plan.Write{Table: tableOf(a.n.Maker.Coll), Rows: []plan.Row{*r}}}
	switch {
	case by != 0:
		c := *a.conflict
		c.Arbiter = by
		op.Conflict = &c
	case !plain:
		op.Conflict = &plan.Conflict{}
	}
	var sink func(*value.Batch) error
	if a.n.Returning {
		op.Returning = a.n.Maker.AllColumns()
		sink = keepRows(a.x, a.out)
	}
	n, err := a.x.Remote.Write(ctx, &Request{Op: op, Params: a.x.params}, sink)
	if n > 0 {
		a.x.affected += n
		if a.upserts() {
			a.x.keyReader(a.n.Maker.Coll, 0).seen[string(r.Key)] = true
		}
	}
	return n, err
}
