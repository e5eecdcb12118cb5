package executor

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"nodedb.internal/gateway-svc/internal/pgcatalog"
	"nodedb.internal/gateway-svc/internal/router"
	"nodedb.internal/services/base/panics"
	"nodedb.internal/services/rpc/wire"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var _ expr.Sizes = (*sessionView)(nil)

// sizeTimeout is how long shards may take to elect a leader and measure their data.
const sizeTimeout = 30 * time.Second

// Size implements pg_relation_size and the related functions.
func (v *sessionView) Size(ctx context.Context, function string, object value.Value) (int64, bool, error) {
	ops, exists, err := pgcatalog.Measured(v.snap, v, function, object)
	if err != nil {
		return 0, false, err
	}
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	r := v.x.g.deps.Coordinator.Router()
	var sum atomic.Int64
	for _, op := range ops {
		shards := r.Snapshot().Shards()
		errs := make([]error, len(shards))
		var wg panics.WaitGroup
		for i, d := range shards {
			wg.Go(func() {
				_, errs[i] = r.Send(ctx, &router.Part{Shard: d, Op: &op, VShard: d.First}, &wire.ExecuteRequest{}, func(b *value.Batch) error {
					sum.Add(b.Cols[0].At(0).Int())
					return nil
				})
			})
		}
		wg.Wait()
		if err := errors.Join(errs...); err != nil {
			return 0, false, err
		}
	}
	return sum.Load(), exists, nil
}
