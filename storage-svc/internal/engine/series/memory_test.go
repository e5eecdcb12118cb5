package series

import (
	"fmt"
	goruntime "runtime"
	"testing"

	"nodedb.internal/services/sql/series"
	"nodedb.internal/storage-svc/internal/engine/series/scan"
)

func TestTheMemoryEstimateCoversTheIndex(t *testing.T) {
	heap := func() int64 {
		var m goruntime.MemStats
		goruntime.GC()
		goruntime.GC() // The second collection empties the pools.
		goruntime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	var budget memory
	before, x := heap(), newIndex(&budget)
	for i := range 60_000 { // The map has just doubled at this size.
		x.put(record{Series: scan.Series{Tags: series.Tags(fmt.Sprintf("%0100d", i))}})
	}
	if grown, estimate := heap()-before, budget.used.Load(); grown > estimate*11/10 {
		t.Errorf("the heap grew by %d bytes, but the estimate is %d", grown, estimate)
	}
	if x.clear(); budget.used.Load() != 0 || budget.users.Load() != 0 {
		t.Error("an empty index still counts")
	}
}
