package document

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/stats"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine"
	"nodedb.internal/storage-svc/internal/mvcc"
)

const surveyed = 30_000

func intKey(parts ...int) (key []byte) {
	for _, n := range parts {
		key = value.AppendKey(key, value.NewInt(value.Int8, int64(n)), false, false)
	}
	return key
}

// filled returns a table with unflushed rows. Each row has its number and one of 50 values in
// rotation.
func filled(t testing.TB, key func(int) []byte) (*Table, *mvcc.View) {
	table, err := NewTable(&catalog.Collection{ID: 9, Columns: []catalog.Column{{ID: 1, Type: int8Type}, {ID: 2, Type: int8Type}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	db, err := pebble.Open("", &pebble.Options{FS: vfs.NewMem(), Comparer: mvcc.Comparer, DisableWAL: true})
	if err != nil {
		t.Fatal(err)
	}
	for i := range surveyed {
		tuple := table.encode([]value.Value{value.NewInt(value.Int8, int64(i)), value.NewInt(value.Int8, int64(i%50))})
		err := db.Set(mvcc.AppendVersion(nil, mvcc.AppendRow(nil, 1, 9, key(i)), 1), mvcc.AppendValue(nil, 0, tuple), pebble.NoSync)
		if err != nil {
			t.Fatal(err)
		}
	}
	view := mvcc.NewView(db, mvcc.Newest)
	t.Cleanup(func() { view.Close(); db.Close() })
	return table, view
}

func TestSummarize(t *testing.T) {
	for name, key := range map[string]func(int) []byte{
		"serial":      func(i int) []byte { return intKey(i) },
		"random":      func(i int) []byte { return intKey(int(value.Hash(0, value.NewInt(value.Int8, int64(i))))) },
		"far apart":   func(i int) []byte { return intKey(i + i/(surveyed-3)<<50) },
		"ever rarer":  func(i int) []byte { return intKey(i * i * i) },
		"two columns": func(i int) []byte { return intKey(i%7, i) },
		"text":        func(i int) []byte { return fmt.Appendf(nil, "user%d", i) },
	} {
		table, view := filled(t, key)
		for d, factor := range map[engine.Depth]float64{engine.QuickSample: 2, engine.FullSample: 1.1} {
			sum, err := table.Summarize(t.Context(), view, 1, d)
			if err != nil {
				t.Fatal(err)
			}
			if sum.Whole() != (d == engine.FullSample) || d == engine.FullSample && sum.Rows != surveyed {
				t.Errorf("%s, %v: %v rows, all read: %v", name, d, sum.Rows, sum.Whole())
			}
			got := stats.Merge([]*stats.Summary{sum}, 1)
			for what, ratio := range map[string]float64{
				"rows": got.Rows / surveyed, "numbers": got.Column(1).Distinct / surveyed, "values": got.Column(2).Distinct / 50,
				"the lower half": 2 * got.Column(1).Below(value.NewInt(value.Int8, surveyed/2)),
			} {
				if ratio > factor || ratio < 1/factor {
					t.Errorf("%s, %v: %s: %.2f times the truth", name, d, what, ratio)
				}
			}
		}
	}
}

func BenchmarkSummarize(b *testing.B) {
	table, view := filled(b, func(i int) []byte { return intKey(i) })
	for name, d := range map[string]engine.Depth{"glance": engine.QuickSample, "survey": engine.FullSample} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := table.Summarize(b.Context(), view, 1, d); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
