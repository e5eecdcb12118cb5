// Package store defines how a shard keeps the rows of a time-series collection, reads them
// back, and computes the changes that compress them.
//
// The leader writes rows as batches and deletions as markers, each with a stamp. Stamps grow
// in the order in which replicas apply the writes. Maintenance later seals batches into
// blocks, merges blocks and applies markers. This package only reads: Seal, Merge and
// ApplyMarker return a Change, which the caller commits atomically. A Change never alters
// what a Reader returns, so any pinned view is consistent.
//
// # Keys
//
// The keys follow the header of package mvcc and have the timestamp 0. Numbers are big-endian,
// and the sign bit of a time is inverted.
//
//	index 0, batch:  slice(4) stamp(8)
//	index 1, block:  slice(4) column(4) vshard(2) run(8) series(4) time(8)
//	index 3, marker: stamp(8)
//
// A slice is a time partition. Slice 2^31 starts at the Unix epoch.
//
// # Batches
//
// A batch has the rows of one write and one slice, in the order in which they were written.
// Lists in angle brackets and columns use the encodings of package codec.
//
//	version(1) uvarint(rows) uvarint(series) varint(min time) varint(max time) fields
//	<series IDs> <position of each row's series> <times> {uvarint(length) column}...
//
//	fields: uvarint(count) {uvarint(column ID) class(1)}...
//
// # Blocks
//
// Sealing sorts the oldest batches of a slice by series and time and writes them as a run,
// which is named by the stamp of the first batch. Within each vshard a run is a sequence of
// blocks that do not overlap. If several runs or batches have the same point, the latest value
// of each field wins, and all batches are later than all runs.
//
// The key of a block names its last point, so one seek finds the block of any point. A block
// has up to 8,192 rows in chunks. A chunk has up to 1,024 rows of one series, and ends at a
// full hour once it has 100 rows. Such a chunk stores a summary of each numeric field, so hourly
// aggregates need not decode it. Short chunks store none, which keeps sparse series small.
//
// Column 0 is the directory of the block:
//
//	version(1) uvarint(marker stamp) uvarint(rows) uvarint(chunks) uvarint(bytes of cells)
//	uvarint(first series) varint(first time) varint(min time) varint(max time) fields
//	<series> <rows> <first times> <last time - first time> parts
//
//	parts: <length for each chunk> bytes
//
// A chunk's part is the list of its times minus its first time, or nothing if the times are
// evenly spaced. Every field in the directory has a value of its own, under its column ID:
//
//	version(1) parts
//
// Here a chunk's part is an encoded column.
//
// # Markers
//
//	version(1) varint(from) varint(to) all(1) uvarint(series) <series IDs>
//
// A marker deletes the rows of its series in [from, to) from the batches with a lower stamp, and
// from the blocks with a lower marker stamp. Whatever writes a block first applies all markers
// that exist, and records the stamp of the newest one as the block's marker stamp.
package store
