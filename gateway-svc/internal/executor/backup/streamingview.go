package backup

import (
	"context"

	"nodedb.internal/gateway-svc/internal/streamview"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/schema/catalog"
)

// withStreaming returns a copy of a view's query with other streaming properties, which may be nil.
func withStreaming(v *catalog.View, s *catalog.Streaming) *catalog.View {
	n := *v
	n.Streaming = s
	return &n
}

// recordFrozenBuckets adds to the backup's copy of a streaming view what it needs from its cursor.
func (x *statement) recordFrozenBuckets(ctx context.Context, c *catalog.Collection) error {
	if !c.IsStreamingView() {
		return nil
	}
	frozen, err := x.session.FrozenBefore(ctx, c)
	c.View = withStreaming(c.View, &catalog.Streaming{FrozenBefore: frozen})
	return err
}

// resumeStreaming turns a restored materialized view into a streaming one if it was one in the backup. This
// must wait until all rows are restored, because the view then rebuilds itself from its tables.
func (x *statement) resumeStreaming(ctx context.Context, saved, restored *catalog.Collection) error {
	if !saved.IsStreamingView() || restored.View == nil || restored.IsStreamingView() {
		return nil
	}
	streaming := saved.View.Streaming
	if tables := restored.View.Tables(); len(tables) > 0 {
		streaming = streamview.Restored(streaming, x.session.Snapshot().Collection(tables[0]), clock.Now())
	}
	set := catalog.Action{SetView: &catalog.SetView{View: withStreaming(restored.View, streaming)}}
	return x.session.DefineTask(ctx, &catalog.Change{AlterCollection: &catalog.AlterCollection{ID: restored.ID, Actions: []catalog.Action{set}}})
}
