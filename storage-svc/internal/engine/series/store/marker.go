package store

import (
	"encoding/binary"
	"slices"

	"nodedb.internal/storage-svc/internal/engine/series/codec"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Marker deletes the rows in [From, To) that were written before it.
type Marker struct {
	From, To int64
	// All selects every series. Otherwise Series lists them in ascending order.
	All    bool
	Series []SeriesID
}

// maxMarkerSeries bounds the memory that decoding a corrupt marker can take.
const maxMarkerSeries = 1 << 27

// Append appends the stored form of the marker.
func (m *Marker) Append(dst []byte) []byte {
	dst = binary.AppendVarint(binary.AppendVarint(append(dst, formatVersion), m.From), m.To)
	if m.All {
		return append(dst, 1, 0)
	}
	ids := make([]int64, len(m.Series))
	for i, id := range m.Series {
		ids[i] = int64(id)
	}
	return new(codec.Encoder).AppendInts(binary.AppendUvarint(append(dst, 0), uint64(len(ids))), ids)
}

// DecodeMarker decodes the output of Append.
func DecodeMarker(payload []byte) (Marker, error) {
	var d codec.Decoder
	d.Reset(payload)
	d.Require(d.Byte() == formatVersion)
	m := Marker{From: d.Varint(), To: d.Varint(), All: d.Count(1) == 1}
	ids := make([]int64, d.Count(maxMarkerSeries))
	d.Ints(ids)
	for _, id := range ids {
		m.Series = append(m.Series, SeriesID(id))
	}
	d.Require(slices.IsSorted(m.Series))
	return m, d.Finish()
}

func (m *Marker) selects(id SeriesID) bool {
	_, found := slices.BinarySearch(m.Series, id)
	return m.All || found
}

// overlaps reports whether the marker's range has a time in [first, last].
func (m *Marker) overlaps(first, last int64) bool { return m.From <= last && first < m.To }

type stampedMarker struct {
	Marker
	stamp uint64
}

// markers are in ascending order of their stamps.
type markers []*stampedMarker

// loadMarkers returns the markers whose range has a time in [first, last].
func (s Source) loadMarkers(first, last int64) (list markers, err error) {
	err = s.walk(Span{s.indexKey(nil, MarkerIndex), s.indexKey(nil, MarkerIndex+1)}, func(prefix, payload []byte) (bool, error) {
		key := mvcc.UserKey(prefix)
		m, err := DecodeMarker(payload)
		if err != nil || len(key) != 8 {
			return false, codec.ErrCorrupt
		}
		if m.overlaps(first, last) {
			list = append(list, &stampedMarker{m, binary.BigEndian.Uint64(key)})
		}
		return true, nil
	})
	return list, err
}

// newerThan returns the markers that are newer than a stamp.
func (list markers) newerThan(stamp uint64) markers {
	for len(list) > 0 && list[0].stamp <= stamp {
		list = list[1:]
	}
	return list
}

// mayDelete reports whether a marker may delete rows of a series in [first, last].
func (list markers) mayDelete(id SeriesID, first, last int64) bool {
	for _, m := range list {
		if m.overlaps(first, last) && m.selects(id) {
			return true
		}
	}
	return false
}

// deleteAllIn reports whether one marker deletes all rows of a series in [first, last].
func (list markers) deleteAllIn(id SeriesID, first, last int64) bool {
	for _, m := range list {
		if m.From <= first && last < m.To && m.selects(id) {
			return true
		}
	}
	return false
}
