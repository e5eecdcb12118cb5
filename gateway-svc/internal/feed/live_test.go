package feed

import (
	"testing"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

func TestLiveQueryDoesNotReturnOldHistory(t *testing.T) {
	c, now := newCluster(t, 1), uint64(2*maxLiveAge.Microseconds())*tso.Step
	c.insert(20, testTable, 1)
	c.insert(now, testTable, 2)
	snap := c.catalog.Current()
	table := &physical.SelectedTable{Log: snap.ChangeLogOf(testTable), Columns: testLayout.Columns}
	live := fixedSelector{&physical.ChangeSelection{Snapshot: snap, Live: true, Operations: catalog.AllEvents, Tables: []*physical.SelectedTable{table}}}
	if _, err := c.ReadEvents(t.Context(), live, EventRequest{After: change.End(19)}); dberr.CodeOf(err) != dberr.SnapshotTooOld {
		t.Errorf("the read of an old change returned the error %v, want snapshot_too_old", err)
	}
	if events, err := c.ReadEvents(t.Context(), live, EventRequest{After: change.End(20)}); err != nil || len(events.List) != 1 {
		t.Errorf("the read of a new change from an old position returned %+v and %v", events, err)
	}
}
