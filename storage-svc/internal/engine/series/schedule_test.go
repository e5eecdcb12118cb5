package series

import (
	"testing"
	"time"

	"nodedb.internal/storage-svc/internal/engine/series/store"
)

func TestWhenASliceIsSealed(t *testing.T) {
	for name, c := range map[string]struct {
		bytes, batches int
		after          time.Duration
		written        bool // since the first round
		steps          int
	}{
		"small and recent":           {100, 1, sealLargeAfter, false, 0},
		"small and idle":             {100, 1, sealIdleAfter, false, 1},
		"small and still written to": {100, 2, sealIdleAfter, true, 0},
		"written to for a long time": {100, 2, sealAfter, true, 1},
		"large and idle":             {sealBytes / 8, 1, sealLargeAfter, false, 1},
		"full of batches":            {100, sealBatches, 0, true, 1},
		"far behind":                 {5 * sealBytes, 5, 0, true, 5},
	} {
		var s schedule
		start := time.Unix(1e9, 0)
		backlog := []store.Backlog{{Slice: 7, Bytes: c.bytes, Batches: c.batches, OldestStamp: 1, NewestStamp: 1}}
		s.dueForSealing(backlog, start)
		if c.written {
			backlog[0].NewestStamp++
		}
		if due := s.dueForSealing(backlog, start.Add(c.after)); len(due) != c.steps {
			t.Errorf("%s: got %d steps, want %d", name, len(due), c.steps)
		}
	}
}
