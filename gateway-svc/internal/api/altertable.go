package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/services/catalog"
	"nodedb.internal/services/dberr"
	"nodedb.internal/services/expr"
)

// afterTime is how long a statement goes on with what must not be left half done, even if its
// client has given up.
const afterTime = 15 * time.Second

// applyPlanned makes the changes of one statement, which it completes on the way. Unique and
// foreign keys follow the columns that they are about: if one fails, new columns go again.
func (x *execution) applyPlanned(ctx context.Context, changes []*catalog.Change) error {
	back := &catalog.AlterCollection{}
	for i, c := range changes {
		a, before := c.AlterCollection, x.view.snap
		added, err := x.newColumns(ctx, a)
		if err == nil {
			err = x.apply(ctx, c)
		}
		if err != nil {
			return x.takeBack(ctx, back, err)
		}
		if a == nil || before.Collection(a.ID) == nil {
			continue
		}
		now := x.view.snap.Collection(a.ID)
		if old := before.Collection(a.ID); now == nil || now.Life == catalog.Dropping { // it was rewritten
			if now = x.view.snap.Lookup(old.Schema, old.Name); now == nil || now.Since == 0 {
				continue // and more has happened since: what follows finds no table
			}
			redirect(changes[i+1:], old.ID, now.ID)
		}
		for _, id := range slices.Backward(added) {
			back.ID, back.Actions = now.ID, append(back.Actions, catalog.Action{DropColumn: id})
		}
	}
	return nil
}

// newColumns returns the columns that an ALTER adds, having settled what old rows get in them.
func (x *execution) newColumns(ctx context.Context, a *catalog.AlterCollection) (ids []uint32, err error) {
	for i := 0; a != nil && i < len(a.Actions) && err == nil; i++ {
		if col := a.Actions[i].AddColumn; col != nil {
			ids, err = append(ids, col.ID), x.forOldRows(ctx, col)
		}
	}
	return ids, err
}

// forOldRows evaluates the default of a new column, once for all rows that are there; of a
// volatile one as much as is the same for all.
func (x *execution) forOldRows(ctx context.Context, col *catalog.Column) error {
	if col.Fill == nil {
		return nil
	}
	e, _, err := expr.Decode(col.Fill.Bound)
	if err != nil {
		return err
	}
	c := x.context(ctx, nil)
	if e, err = expr.FoldStable(c, e); err != nil {
		return err
	}
	if expr.VolatilityOf(e) == expr.Volatile {
		col.Fill = &catalog.Fill{Bound: expr.Append(nil, e), TimeZone: x.view.zone()}
		expr.Relations(e, func(oid uint32) { // so that the rows go on where this gateway is
			err = errors.Join(err, x.g.deps.Sequences.Cache.GiveBack(ctx, catalog.ID(oid)))
		})
		return err
	}
	col.Fill = nil
	col.Missing, err = planner.Missing(c, e)
	return err
}

// redirect makes changes mean the table that has replaced another one.
func redirect(changes []*catalog.Change, from, to catalog.ID) {
	follow := func(id *catalog.ID) {
		if *id == from {
			*id = to
		}
	}
	for _, c := range changes {
		if c.CreateIndex != nil {
			follow(&c.CreateIndex.Collection)
		}
		if a := c.AlterCollection; a != nil {
			follow(&a.ID)
			for i := range a.Actions {
				if k := a.Actions[i].AddForeignKey; k != nil {
					follow(&k.Parent)
				}
			}
		}
	}
}

// takeBack drops the columns of a statement that has failed, unless it may yet succeed, and
// returns why it did.
func (x *execution) takeBack(ctx context.Context, back *catalog.AlterCollection, cause error) error {
	if len(back.Actions) == 0 || dberr.CodeOf(cause).Safety() == dberr.Unknown {
		return cause
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), afterTime)
	defer cancel()
	if err := x.apply(ctx, &catalog.Change{AlterCollection: back}); err != nil {
		x.warn(dberr.Warning, "the columns that the statement has added may stay: "+err.Error())
	}
	return cause
}
