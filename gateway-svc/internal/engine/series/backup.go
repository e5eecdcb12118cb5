package series

import (
	"context"

	"nodedb.internal/gateway-svc/internal/engine"
)

func (Engine) BackUp(_ context.Context, b *engine.Backup) error {
	return engine.Unsupported("time-series collection \"%s\" cannot be backed up", b.Coll.Name).WithHint("Use pg_dump.")
}

func (Engine) Restore(_ context.Context, r *engine.Restore) error {
	return engine.Unsupported("time-series collection \"%s\" cannot be restored", r.Coll.Name)
}
