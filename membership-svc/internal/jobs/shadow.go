package jobs

import (
	"context"
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// awaitShadow waits until the leaders of all shards have built the shadow of an index, and until the
// other replicas have found room for it.
func (e *Engine) awaitShadow(ctx context.Context, w *schema.AwaitShadow) error {
	c, err := e.findCollection(w.Collection)
	if err != nil || c.Index(w.Index) == nil { // A rewrite can drop indexes.
		return err
	}
	return e.eachShard(ctx, func(ctx context.Context, sh catalog.Shard) error {
		for built := false; !built; {
			err := e.executeOnShard(ctx, sh, &plan.AwaitShadow{Table: planTable(c), Index: w.Index}, 0, nil, func(b *value.Batch) error {
				built = b.N > 0 && b.Cols[0].At(0).IsTrue()
				return nil
			})
			if err != nil {
				return err
			}
		}
		for _, node := range sh.Replicas {
			state := e.shadowState(ctx, node, w)
			for pause := (retryDelay{}); state == plan.ShadowBuilding; state = e.shadowState(ctx, node, w) {
				pause.wait(ctx)
			}
			if state == plan.ShadowFailed {
				return dberr.New(dberr.OutOfMemory, "node %s cannot build index \"%s\"", node, c.Index(w.Index).Name).
					WithHint("Raise --index-memory on that node. Its log has the details.")
			}
		}
		return ctx.Err()
	})
}

// reportTimeout is how long a replica may take to report its shadows.
const reportTimeout = time.Second

// shadowState returns the state of a shadow on a node. It returns "" if the node does not respond or
// does not know the index yet, because a follower must not hold up a build.
func (e *Engine) shadowState(ctx context.Context, node string, w *schema.AwaitShadow) plan.ShadowState {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	var reports []plan.ShadowReport
	req := &wire.ExecuteRequest{Op: &plan.ReportShadows{}, TimeoutMS: reportTimeout.Milliseconds(), By: wire.Principal{Job: true}}
	_, err := e.deps.Storage(node).Execute(ctx, req, func(b *value.Batch) error {
		reports = plan.AppendShadowReports(reports, b)
		return nil
	})
	at := slices.IndexFunc(reports, func(r plan.ShadowReport) bool { return r.Collection == w.Collection && r.Index == w.Index })
	if err != nil || at < 0 {
		return ""
	}
	return reports[at].State
}
