package store

import (
	"encoding/hex"
	"math"
	"slices"
	"testing"
	"time"

	"nodedb.internal/services/sql/series"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/storage-svc/internal/engine/series/codec"
)

var testSource = Source{Layout: Layout{Shard: 1, Collection: 20000, Slice: int64(time.Hour)}, Last: 1023}

func sampleBatch() []byte {
	usage, state := value.NewVec(value.Of(value.Float8), 4), value.NewVec(value.Of(value.Text), 4)
	for i, f := range []float64{1.5, 2.25, math.NaN(), 4} {
		usage.Append(value.NewFloat(value.Float8, f))
		state.Append([]value.Value{value.NewText("ok"), {}}[i%2])
	}
	b := &series.Batch{
		Series: make([]series.Tags, 2), SeriesOf: []int32{1, 0, 1, 1}, Times: []int64{1e9, 2e9, 3e9, 7e9},
		Columns: []uint32{3, 4}, Fields: []value.Vec{usage, state},
	}
	return testSource.EncodeBatches(b, []SeriesID{NewSeriesID(5, 1), NewSeriesID(5, 2)})[0].Payload
}

func decodeBatch(t *table, payload []byte) error {
	var b batchDecoder
	// A batch may claim millions of rows in a few bytes, which would only slow the fuzzer down.
	if err := b.readHeader(payload); err != nil || b.rows > maxBlockRows {
		return err
	}
	t.addFields(b.fields)
	err := t.appendBatch(&b, testSource.ownsSeries, func(point) bool { return true }, nil)
	t.normalize()
	return err
}

// sampleBlock returns the two fields and the directory of a block with the rows of sampleBatch.
func sampleBlock(t testing.TB) []Entry {
	var rows table
	if err := decodeBatch(&rows, sampleBatch()); err != nil {
		t.Fatal(err)
	}
	w := blockWriter{source: &testSource, markerStamp: 6}
	w.writeRows(epochSlice, 9, &rows, 0, rows.len())
	return w.change.Set
}

var sampleMarker = Marker{From: -1, To: 1e9, Series: []SeriesID{NewSeriesID(5, 1), NewSeriesID(7, 0)}}

// Released data must stay readable, so a change to these bytes needs a new format version.
func TestStoredFormsAreFrozen(t *testing.T) {
	got := []string{hex.EncodeToString(sampleBatch()), hex.EncodeToString(sampleMarker.Append(nil))}
	for _, e := range sampleBlock(t) {
		got = append(got, hex.EncodeToString(e.Prefix), hex.EncodeToString(e.Value))
	}
	want := []string{
		// batch
		"01040280a8d6b9078098dc933402030204030182808080a0010101010001028180a8d6b90780a8d6b90780bcc1960b0413000283ac020019c3010102000000000000f87f0c010100010a0100046f6b0000",
		// marker
		"010180a8d6b90700020182808080a001ffffffff1f02",
		// key of the float field
		"0000000100004e20000000018000000000000003000500000000000000090000000280000001a13b8600",
		// its value
		"00000501010c0a02000200c203000001011e19040101000000000000f87f",
		// key of the text field
		"0000000100004e20000000018000000000000004000500000000000000090000000280000001a13b8600",
		// its value
		"0000050101000c0201010001040100046f6b0000",
		// key of the directory
		"0000000100004e20000000018000000000000000000500000000000000090000000280000001a13b8600",
		// its value
		"00000501060402040180d0acf30e80a8d6b9078098dc9334020302040301020102010202020180a8d6b9078094ebdc0301010080f882ad160201000d02810080d0acf30e80a8d6b90702",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %#v", got)
	}
}

func TestSlicesCoverAllTimes(t *testing.T) {
	for _, length := range []time.Duration{5 * time.Second, time.Hour, 100 * 365 * 24 * time.Hour} {
		l := Layout{Slice: int64(length)}
		for _, nanos := range []int64{math.MinInt64, series.MinTime, -l.Slice - 1, -l.Slice, -1, 0, l.Slice, series.MaxTime} {
			if from, to := l.SliceRange(l.SliceOf(nanos)); nanos < from || nanos >= to {
				t.Errorf("with slices of %v, time %d is in the slice [%d, %d)", length, nanos, from, to)
			}
		}
	}
}

func FuzzDecodeBatch(f *testing.F) {
	f.Add(sampleBatch())
	f.Fuzz(func(t *testing.T, payload []byte) {
		var rows table
		if decodeBatch(&rows, payload) == nil && !rows.isNormal() {
			t.Error("the rows are not in order")
		}
	})
}

func FuzzDecodeBlock(f *testing.F) {
	const valueHeader = 3
	entries := sampleBlock(f)
	field, directory := entries[0], entries[2]
	f.Add(directory.Value[valueHeader:], field.Value[valueHeader+1:])
	f.Fuzz(func(t *testing.T, payload, encodedParts []byte) {
		var b block
		if b.open(directory.Prefix, payload) != nil || b.readChunks() != nil {
			return
		}
		var p parts
		var d codec.Decoder
		d.Reset(encodedParts)
		hasParts := p.read(&d, b.chunks) == nil
		for chunk := range b.chunks {
			if times, err := b.readTimes(chunk); err == nil && !slices.IsSorted(times) {
				t.Errorf("the times %v are not in order", times)
			}
			if hasParts {
				_ = d.DecodeColumn(new(codec.Column), p.chunkData(chunk), codec.Float, int(b.counts[chunk]))
			}
		}
	})
}

func FuzzDecodeMarker(f *testing.F) {
	f.Add(sampleMarker.Append(nil))
	f.Fuzz(func(t *testing.T, payload []byte) {
		var d codec.Decoder
		d.Reset(payload)
		if _, _, _, _, count := d.Byte(), d.Varint(), d.Varint(), d.Uvarint(), d.Uvarint(); count > 1<<16 && count <= maxMarkerSeries {
			return // This is valid but slow.
		}
		m, err := DecodeMarker(payload)
		if err != nil || m.All {
			return
		}
		if again, err := DecodeMarker(m.Append(nil)); err != nil || again.From != m.From || again.To != m.To || !slices.Equal(again.Series, m.Series) {
			t.Errorf("%+v comes back as %+v, %v", m, again, err)
		}
	})
}
