package router

import (
	"context"

	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// ReportShadows asks a storage node about the shadows of its indexes.
func (r *Router) ReportShadows(ctx context.Context, node string) (reports []plan.ShadowReport, err error) {
	req := &wire.ExecuteRequest{Op: &plan.ReportShadows{}, TimeoutMS: wire.MaxTimeoutMS}
	_, err = r.directory.Storage(node).Execute(ctx, req, func(b *value.Batch) error {
		reports = plan.AppendShadowReports(reports, b)
		return nil
	})
	return reports, err
}
