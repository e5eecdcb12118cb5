package executor

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"nodedb.internal/gateway-svc/internal/pgcatalog"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
)

var _ pgcatalog.IndexMonitor = (*sessionView)(nil)

func (x *execution) runReindex(ctx context.Context, s *ast.Reindex) error {
	var err error
	switch {
	case s.Concurrently:
		err = x.requireNoBlock("REINDEX CONCURRENTLY")
	case s.Target != "INDEX" && s.Target != "TABLE":
		err = x.requireNoBlock("REINDEX " + s.Target)
	}
	if err != nil {
		return err
	}
	if (s.Target == "DATABASE" || s.Target == "SYSTEM") && s.Name.Name != x.view.Database() {
		return dberr.New(dberr.FeatureNotSupported, "can only reindex the currently open database")
	}
	return x.runPlanned(ctx, s)
}

// Shadows returns the reports of all storage nodes that have a replica. A node that does not respond
// is omitted with a warning.
func (v *sessionView) Shadows(ctx context.Context) (map[string][]plan.ShadowReport, error) {
	r := v.x.g.deps.Coordinator.Router()
	all := map[string][]plan.ShadowReport{}
	for _, d := range r.Snapshot().Shards() {
		for _, node := range d.Replicas {
			all[node] = nil
		}
	}
	nodes := slices.Sorted(maps.Keys(all))
	reports, errs := make([][]plan.ShadowReport, len(nodes)), make([]error, len(nodes))
	soon, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	var wg panics.WaitGroup
	for i, node := range nodes {
		wg.Go(func() { reports[i], errs[i] = r.ReportShadows(soon, node) })
	}
	wg.Wait()
	for i, node := range nodes {
		if all[node] = reports[i]; errs[i] != nil {
			v.x.warnOnce(fmt.Sprintf("%s %s did not respond and is omitted from the result", catalog.RoleStorage, node))
		}
	}
	return all, ctx.Err()
}

// SchemaJobs returns the schema jobs that have not ended.
func (v *sessionView) SchemaJobs(ctx context.Context) ([]rpcclient.SchemaJob, error) {
	if v.x.g.deps.SecurityAdmin == nil {
		return nil, nil
	}
	return v.x.g.deps.SecurityAdmin.SchemaJobs(ctx)
}
