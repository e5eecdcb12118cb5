package executor

import (
	"context"
	"errors"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
)

// applyPlanned applies the catalog changes of one statement, and fills in the parts that are known
// only at execution time.
func (x *execution) applyPlanned(ctx context.Context, changes []*catalog.Change) error {
	if err := x.checkReplacedKeys(ctx, changes); err != nil {
		return err
	}
	for i, c := range changes {
		a, before := c.AlterCollection, x.view.snap
		if err := x.forOldRows(ctx, a); err != nil {
			return err
		}
		if err := x.applyWithRoutines(ctx, c); err != nil {
			return err
		}
		if a == nil || before.Collection(a.ID) == nil {
			continue
		}
		old := before.Collection(a.ID)
		if now := x.view.snap.Lookup(old.Schema, old.Name); now != nil { // The table may have been replaced by a copy.
			redirectChanges(changes[i+1:], old.ID, now.ID)
		}
	}
	return nil
}

// checkReplacedKeys runs the block's deferred checks for foreign keys that a column type change
// re-creates as NOT VALID, because such keys will not check the block's rows again.
func (x *execution) checkReplacedKeys(ctx context.Context, changes []*catalog.Change) error {
	for _, c := range changes {
		for i := 0; c.AlterCollection != nil && i < len(c.AlterCollection.Actions); i++ {
			if k := c.AlterCollection.Actions[i].AddForeignKey; k != nil && k.ID != 0 && k.NotValid {
				if err := x.txn().CheckNow(ctx, k.ID); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// forOldRows determines the values that existing rows get in new columns and in columns whose type
// changes. A default that is not volatile is evaluated once for all rows.
func (x *execution) forOldRows(ctx context.Context, a *catalog.AlterCollection) (err error) {
	for i := 0; a != nil && i < len(a.Actions) && err == nil; i++ {
		switch col, set := a.Actions[i].AddColumn, a.Actions[i].SetType; {
		case set != nil && set.Using != nil:
			_, err = x.forJob(ctx, set.Using)
		case col != nil && col.Fill != nil:
			var e expr.Expr
			if e, err = x.forJob(ctx, col.Fill); err == nil && expr.VolatilityOf(e) != expr.Volatile && !expr.HasInvoke(e) {
				col.Fill = nil
				col.Missing, err = planner.Missing(x.evalContext(ctx, nil), e)
			}
		}
	}
	return err
}

// forJob prepares an expression for a schema job, by evaluating the parts that are the same for all
// rows.
func (x *execution) forJob(ctx context.Context, f *catalog.Fill) (expr.Expr, error) {
	e, _, err := expr.Decode(f.Bound)
	if err != nil {
		return nil, err
	}
	if e, err = expr.FoldStable(x.evalContext(ctx, nil), e); err != nil {
		return nil, err
	}
	*f = catalog.Fill{Bound: expr.Append(nil, e), TimeZone: x.view.timeZoneName(), Styles: map[string]string{}}
	for _, name := range []string{"datestyle", "intervalstyle", "extra_float_digits", "bytea_output"} {
		if s, ok := x.view.current[name]; ok {
			f.Styles[name] = s
		}
	}
	if expr.VolatilityOf(e) == expr.Volatile {
		expr.Relations(e, func(oid uint32) { // Return cached values, so that the rows continue without a gap.
			if x.block.withCounter(catalog.ID(oid), func(*counter) {}) { // The job would use the real sequence, not the counter.
				err = dberr.New(dberr.FeatureNotSupported, "cannot fill existing rows from a sequence that was restarted in this transaction").
					WithHint("Use setval() in place of RESTART.")
				return
			}
			err = errors.Join(err, x.g.deps.Sequences.Cache.ReturnUnused(ctx, catalog.ID(oid)))
		})
	}
	return e, err
}

// redirectChanges points the changes at the table to, which has replaced the table from.
func redirectChanges(changes []*catalog.Change, from, to catalog.ID) {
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

// setsType reports whether a plan changes the type of a column, with or without copying the rows as
// copies says.
func setsType(p *physical.Prepared, copies bool) bool {
	for _, c := range p.Changes {
		for i := 0; c.AlterCollection != nil && i < len(c.AlterCollection.Actions); i++ {
			if x := c.AlterCollection.Actions[i].SetType; x != nil && (x.Using != nil) == copies {
				return true
			}
		}
	}
	return false
}

// retryWithRewrite reports whether a plan failed because the stored values are not valid for their column's
// new type, which only the membership service can determine. If so, it makes the next plan copy the
// rows.
func (x *execution) retryWithRewrite(p *physical.Prepared, err error) bool {
	if x.view.rewrite || dberr.CodeOf(err) != dberr.FeatureNotSupported || !setsType(p, false) {
		return false
	}
	x.view.rewrite = true
	x.view.useSnapshot(x.g.deps.Catalog.Current())
	return true
}
