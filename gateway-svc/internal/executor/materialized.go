package executor

import (
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/lock"
)

// createMaterializedView runs CREATE MATERIALIZED VIEW. It creates and fills the view in one transaction.
func (x *execution) createMaterializedView(ctx context.Context, s *ast.CreateTableAs) error {
	return x.runInTransaction(ctx, func() error {
		var view *physical.Prepared
		err := x.runUncached(ctx, func(c *planner.Context) (_ *physical.Prepared, err error) {
			view, err = planner.Materialize(c, x.text, s)
			return view, err
		})
		if err != nil || s.WithNoData || len(view.Changes) == 0 {
			return err
		}
		made := &view.Changes[len(view.Changes)-1].CreateCollection.Collection
		c, err := x.view.resolveTable(ctx, ast.Name{Schema: made.Schema, Name: made.Name})
		if err != nil {
			return err
		}
		return x.refreshBy(ctx, c, planner.Fill)
	})
}

// refreshMaterializedView runs REFRESH MATERIALIZED VIEW. One transaction deletes the old rows and inserts the new
// ones, so concurrent readers see the old rows. The table lock serializes concurrent refreshes.
func (x *execution) refreshMaterializedView(ctx context.Context, s *ast.Refresh) error {
	switch c, err := x.view.resolveTable(ctx, s.Name); {
	case err != nil:
		return err
	case c.IsStreamingView():
		return x.refreshStreamingView(ctx, c, s)
	}
	mode, steps := lock.AccessExclusive, []planner.RefreshStep{planner.Empty, planner.Fill, planner.Populate}
	if s.Concurrently {
		mode = lock.Exclusive
	}
	if s.WithNoData {
		steps = []planner.RefreshStep{planner.Empty, planner.Depopulate}
	}
	return x.runInTransaction(ctx, func() error {
		for locked := catalog.ID(0); ; x.view.useSnapshot(x.g.deps.Catalog.Current()) {
			c, err := x.view.resolveTable(ctx, s.Name)
			if err == nil {
				err = x.authorizer().Owns(c)
			}
			if err != nil {
				return err
			}
			if c.IsStreamingView() {
				return dberr.New(dberr.SerializationFailure, "materialized view \"%s\" was replaced by a streaming one", c.Name)
			}
			if c.ID == locked || c.Kind() != "materialized view" {
				if err := planner.Refreshable(c, s); err != nil {
					return err
				}
				return x.refreshBy(ctx, c, steps...)
			}
			if err := x.lockTable(ctx, c, mode, false); err != nil {
				return x.failAfterLockError(ctx, err)
			}
			locked = c.ID // After the wait, the name may refer to another view.
		}
	})
}

func (x *execution) refreshBy(ctx context.Context, view *catalog.Collection, steps ...planner.RefreshStep) error {
	for _, step := range steps {
		do := func() error {
			return x.runUncached(ctx, func(c *planner.Context) (*physical.Prepared, error) { return planner.Refresh(c, view.ID, step) })
		}
		var err error
		if step == planner.Fill {
			err = x.asOwnerInBlock(view, do)
		} else {
			err = do()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
