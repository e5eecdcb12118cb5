package executor

import (
	"cmp"
	"context"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/planner"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/streamview"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var _ streamview.Tx = (*Tx)(nil)

// UseStreamingViews connects the maintenance of streaming views. It must be called before the first statement.
func (g *Gateway) UseStreamingViews(m *streamview.Maintainer) { g.streamingViews = m }

// RunPlan implements streamview.Tx.
func (tx *Tx) RunPlan(plan planner.Planning, each func(row []value.Value) error) error {
	return tx.run(func(*expr.Ctx) error {
		var failed error
		x, n := tx.r.x, &nestedStatement{res: interp.NewResult(0, nil), streams: each != nil}
		n.res.Stream = func(row []value.Value) bool {
			failed = each(row)
			return failed == nil
		}
		err := tx.r.runNested("", n, func(ctx context.Context) error {
			return x.planAndRun(ctx, func() (*physical.Prepared, error) {
				p, _, err := x.view.planBy(ctx, plan)
				return p, err
			}, nil)
		})
		return cmp.Or(failed, err)
	})
}

// refreshStreamingView runs REFRESH MATERIALIZED VIEW for a streaming view. The steps are transactions of
// their own, which would neither see the writes of the session's transaction nor get past its locks.
func (x *execution) refreshStreamingView(ctx context.Context, view *catalog.Collection, s *ast.Refresh) error {
	err := cmp.Or(
		x.authorizer().Owns(view), planner.Refreshable(view, s), x.requireNoBlock("REFRESH of a streaming materialized view"),
		x.requireWritable("REFRESH MATERIALIZED VIEW"),
	)
	if err != nil {
		return err
	}
	x.res.Tag = "REFRESH MATERIALIZED VIEW"
	return x.g.streamingViews.Refresh(ctx, view.ID, s.Rebuild)
}

// StreamingViewStatuses returns the progress of streaming views for a system view.
func (v *sessionView) StreamingViewStatuses(ctx context.Context, views []*catalog.Collection) ([]streamview.Status, error) {
	return v.x.g.streamingViews.Statuses(ctx, views, true)
}

// DefineTask implements backup.Session.
func (s backupSession) DefineTask(ctx context.Context, change *catalog.Change) error {
	return s.x.defineTasks(ctx, func() error { return s.x.applyCatalogChanges(ctx, change) })
}

// FrozenBefore implements backup.Session.
func (s backupSession) FrozenBefore(ctx context.Context, view *catalog.Collection) (*int64, error) {
	all, err := s.x.g.streamingViews.Statuses(ctx, []*catalog.Collection{view}, false)
	if err != nil {
		return nil, err
	}
	return all[0].FrozenBefore, nil
}
