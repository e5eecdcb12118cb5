package store

import (
	"encoding/binary"
	"slices"
	"time"

	"nodedb.internal/storage-svc/internal/engine/series/codec"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Change is one step of maintenance. The caller commits it atomically, the deletions first.
type Change struct {
	// Delete has the prefixes of all inputs, including those that Set writes again. If one of
	// them no longer exists, the caller must discard the Change.
	Delete [][]byte
	Set    []Entry
	// Rows is the number of rows written.
	Rows int
}

// Entry is a prefix with its complete mvcc value.
type Entry struct{ Prefix, Value []byte }

// summaryRows is the size from which a chunk stores summaries and ends at a full hour.
const summaryRows = 100

// blockWriter encodes the rows of normalized tables as blocks, and adds them to a Change.
type blockWriter struct {
	source      *Source
	markerStamp uint64
	change      Change

	encoder          codec.Encoder
	bounds           []int // the first row of each chunk of the block, and the end of the last chunk
	list             []int64
	fields           []Field
	lengths          []int64
	data, serialized []byte
}

// rowLimit returns the most rows that a block with so many fields gets. A merge decodes a block
// from each run at once, so wide blocks must be short.
func (s Source) rowLimit(fields int) int {
	return min(max(s.memoryLimit()/maxMergedRuns/rowBytes(fields), 2*summaryRows), maxBlockRows)
}

// cellLimit returns the bytes of text at which a block ends.
func (s Source) cellLimit() int { return s.memoryLimit() / maxMergedRuns }

// writeRows adds the rows [from, to) of a table to a run.
func (w *blockWriter) writeRows(slice uint32, run uint64, t *table, from, to int) {
	w.change.Rows += to - from
	rowLimit := w.source.rowLimit(len(t.fields))
	for from < to {
		end, cellBytes := from, 0
		w.bounds = append(w.bounds[:0], from)
		for end < to && t.series[end].VShard() == t.series[from].VShard() && cellBytes < w.source.cellLimit() {
			next, bytes := w.cutChunk(t, end, min(to, end+min(maxChunkRows, rowLimit)))
			if next-from > rowLimit {
				break
			}
			end, cellBytes, w.bounds = next, cellBytes+bytes, append(w.bounds, next)
		}
		id := blockID{slice, run, t.point(end - 1)}
		w.fields = w.fields[:0]
		for i, f := range t.fields {
			w.writeField(id, f, &t.columns[i])
		}
		w.writeDirectory(id, t, cellBytes)
		from = end
	}
}

// cutChunk returns the end of the chunk that starts at from, and the bytes of its text.
func (w *blockWriter) cutChunk(t *table, from, limit int) (end, cellBytes int) {
	const hour = int64(time.Hour)
	cellLimit := w.source.cellLimit()
	for end = from; end < limit && t.series[end] == t.series[from] && cellBytes < cellLimit; end++ {
		if end-from >= summaryRows && floorDiv(t.times[end], hour) != floorDiv(t.times[end-1], hour) {
			break
		}
		for i := 0; t.cellBytes > 0 && i < len(t.columns); i++ {
			if c := &t.columns[i]; c.Class == codec.Text {
				cellBytes += len(c.Cells[end])
			}
		}
	}
	return end, cellBytes
}

// appendParts appends the part of each chunk, which encode appends to its first argument.
func (w *blockWriter) appendParts(dst []byte, encode func(dst []byte, from, to int) []byte) []byte {
	w.lengths, w.data = w.lengths[:0], w.data[:0]
	for i, to := range w.bounds[1:] {
		start := len(w.data)
		w.data = encode(w.data, w.bounds[i], to)
		w.lengths = append(w.lengths, int64(len(w.data)-start))
	}
	return append(w.encoder.AppendInts(dst, w.lengths), w.data...)
}

// writeField writes a field of the block, unless it is NULL in all rows.
func (w *blockWriter) writeField(id blockID, f Field, c *codec.Column) {
	w.serialized = w.appendParts(append(w.serialized[:0], formatVersion), func(dst []byte, from, to int) []byte {
		chunk := c.Slice(from, to)
		return w.encoder.AppendColumn(dst, &chunk, to-from >= summaryRows)
	})
	if len(w.data) > 0 {
		w.fields = append(w.fields, f)
		w.addValue(id, f.Column)
	}
}

func (w *blockWriter) writeDirectory(id blockID, t *table, cellBytes int) {
	first, times := t.point(w.bounds[0]), t.times[w.bounds[0]:w.bounds[len(w.bounds)-1]]
	p := append(w.serialized[:0], formatVersion)
	for _, n := range [...]uint64{w.markerStamp, uint64(len(times)), uint64(len(w.bounds) - 1), uint64(cellBytes), uint64(first.series.Number())} {
		p = binary.AppendUvarint(p, n)
	}
	for _, n := range [...]int64{first.time, slices.Min(times), slices.Max(times)} {
		p = binary.AppendVarint(p, n)
	}
	p = appendFields(p, w.fields)
	p = w.appendList(p, func(from, _ int) int64 { return int64(t.series[from].Number()) })
	p = w.appendList(p, func(from, to int) int64 { return int64(to - from) })
	p = w.appendList(p, func(from, _ int) int64 { return t.times[from] })
	p = w.appendList(p, func(from, to int) int64 { return t.times[to-1] - t.times[from] })
	w.serialized = w.appendParts(p, func(dst []byte, from, to int) []byte { return w.appendTimes(dst, t.times[from:to]) })
	w.addValue(id, directoryColumn)
}

// appendList appends a list with one number for each chunk.
func (w *blockWriter) appendList(dst []byte, number func(from, to int) int64) []byte {
	w.list = w.list[:0]
	for i, to := range w.bounds[1:] {
		w.list = append(w.list, number(w.bounds[i], to))
	}
	return w.encoder.AppendInts(dst, w.list)
}

func (w *blockWriter) appendTimes(dst []byte, times []int64) []byte {
	steady := true
	for i := 2; i < len(times) && steady; i++ {
		steady = times[i]-times[i-1] == times[1]-times[0]
	}
	if steady {
		return dst
	}
	w.list = w.list[:0]
	for _, time := range times {
		w.list = append(w.list, time-times[0])
	}
	return w.encoder.AppendInts(dst, w.list)
}

// addValue adds the serialized value to the change.
func (w *blockWriter) addValue(id blockID, column uint32) {
	value := mvcc.AppendValue(make([]byte, 0, 3+len(w.serialized)), id.last.series.VShard(), w.serialized)
	w.change.Set = append(w.change.Set, Entry{w.source.blockKey(make([]byte, 0, blockPrefixBytes), id, column), value})
}

// removeBlock adds the deletion of a block to the change.
func (w *blockWriter) removeBlock(h *blockHeader) {
	w.change.Delete = append(w.change.Delete, w.source.blockKey(make([]byte, 0, blockPrefixBytes), h.blockID, directoryColumn))
	for _, f := range h.fields {
		w.change.Delete = append(w.change.Delete, w.source.blockKey(make([]byte, 0, blockPrefixBytes), h.blockID, f.Column))
	}
}
