package state

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/storage-svc/internal/mvcc"
)

func TestASizeIsAboutTheSameInMemoryAndInFiles(t *testing.T) {
	s, err := Open(t.TempDir(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	const rows, width = 12_000, 1000
	for i := range 2 * rows {
		key := mvcc.AppendVersion(nil, mvcc.AppendRow(nil, uint32(1+i%2), 7, fmt.Append(nil, i)), 1)
		if err := s.Set(key, fmt.Appendf(nil, "%*d", width-len(key), i), pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	lower, upper := mvcc.ShardSpan(1)
	for range 2 {
		if n, err := s.Size(t.Context(), lower, upper); err != nil || n < rows*width*0.65 || n > rows*width*1.1 {
			t.Errorf("got %d, %v; want about %d", n, err, rows*width)
		}
		if err := s.Flush(); err != nil {
			t.Fatal(err)
		}
	}
}
