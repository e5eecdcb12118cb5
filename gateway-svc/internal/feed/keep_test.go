package feed

import (
	"context"
	"testing"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/expr"
)

// fixedSelector is a Selector whose selection never changes.
type fixedSelector struct{ sel *physical.ChangeSelection }

func (s fixedSelector) Select(context.Context) (*physical.ChangeSelection, error) { return s.sel, nil }

func (fixedSelector) Evaluate(_ context.Context, do func(*expr.Ctx) error) error {
	return do(&expr.Ctx{})
}

// A consumer group learns through Keep that there is something to skip. If its offset stayed before such a
// marker, the group would be lost when the catalog discards the marker.
func TestKeepSeesMarkersThatTheStreamOmits(t *testing.T) {
	c := newCluster(t, 1)
	c.editCatalog(func(b *catalog.Builder) {
		b.Put(logWith(catalog.Marker{At: 5, Kind: catalog.TruncateMarker, Collection: testTable + 1}))
	})
	snap, seen := c.catalog.Current(), 0
	sel := &physical.ChangeSelection{Snapshot: snap, Operations: catalog.InsertEvent, Tables: []*physical.SelectedTable{{Log: snap.ChangeLogOf(testTable)}}}
	events, err := c.ReadEvents(t.Context(), fixedSelector{sel}, EventRequest{After: At(2), Keep: func(change.Position, uint32) bool {
		seen++
		return true
	}})
	if err != nil || len(events.List) != 0 || seen != 1 {
		t.Errorf("got %+v and error %v after %d calls of Keep, want no events and one call", events, err, seen)
	}
}
