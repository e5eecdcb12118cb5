package series

import (
	"bytes"
	"math"
	"slices"
	"testing"

	"nodedb.internal/services/sql/value"
)

func samplePoints() *Points {
	usage := value.NewVec(value.Of(value.Int8), 3)
	for _, v := range []value.Value{value.NewInt(value.Int8, 7), {}, value.NewInt(value.Int8, 9)} {
		usage.Append(v)
	}
	return &Points{Names: []string{"host", "usage"}, Batch: Batch{
		Series:   []Tags{Tags(AppendTag(nil, 0, "a")), ""},
		SeriesOf: []int32{0, 1, 0}, Times: []int64{-1, 2, 3},
		Columns: []uint32{1}, Fields: []value.Vec{usage},
	}}
}

func TestSelectSeriesKeepsTheOrderOfRows(t *testing.T) {
	b := samplePoints().SelectSeries([]int{0})
	host, _ := b.Series[0].Get(0)
	if len(b.Series) != 1 || host != "a" || !slices.Equal(b.Times, []int64{-1, 3}) || !slices.Equal(b.Fields[0].Fixed(), []int64{7, 9}) {
		t.Errorf("got %+v", b)
	}
}

func TestOnlyCanonicalTagsAreValid(t *testing.T) {
	for tags, want := range map[Tags]bool{
		"": true, "\x01\x01a\x02\x00": true,
		"\x02\x01a\x01\x01b": false, "\x01\x01a\x01\x01b": false, "\x01\x02a": false, "\x81\x00\x01a": false,
	} {
		if got := tags.Valid(); got != want {
			t.Errorf("%q: got %v, want %v", tags, got, want)
		}
	}
}

func TestSQLTimestamps(t *testing.T) {
	for _, nanos := range []int64{MinTime, -1001, -1, 0, 999, MaxTime} {
		if back, ok := FromSQL(ToSQL(nanos)); !ok || back > nanos || nanos-back > 999 {
			t.Errorf("%d comes back as %d, %v", nanos, back, ok)
		}
	}
	if nanos, ok := FromSQL(math.MaxInt64); ok || nanos != math.MaxInt64 {
		t.Errorf("infinity is %d, %v", nanos, ok)
	}
}

func FuzzDecodePoints(f *testing.F) {
	sample := samplePoints().Append(nil)
	if p, err := DecodePoints(sample); err != nil || !bytes.Equal(p.Append(nil), sample) {
		f.Fatalf("the sample decodes to %+v, %v", p, err)
	}
	f.Add(sample)
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := DecodePoints(data)
		if err != nil {
			return
		}
		if _, err := DecodePoints(p.Append(nil)); err != nil {
			t.Fatal(err)
		}
	})
}
