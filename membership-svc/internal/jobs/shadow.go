package jobs

import (
	"context"

	"nodedb.internal/membership-svc/internal/schema"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// awaitShadow waits until the leaders of all shards have built the shadow of an index.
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
		return nil
	})
}
