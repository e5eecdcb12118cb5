// Package change defines the records of change logs, their positions, and the markers with which
// schema changes appear in a log. Storage writes the records and gateways read them. All values of
// this package are immutable once they are encoded, and its functions are safe for concurrent use.
//
// A change log belongs to a table, a topic or a time series, and has a part in every shard. Each
// part is ordered by Position, and a position names no shard, so a reader merges the parts without
// noticing splits or moves. docs/internals/events.md describes the protocol.
//
// # Formats
//
// All fixed-size numbers are big-endian. A position is
//
//	timestamp(8) collection(4) class(1) key
//
// The body of a record holds everything that is not in its position:
//
//	class(1) depth(1) hash(4) uvarint(version) uvarint(len(before)) before after
//
// The class is repeated in the body because a record has no position until its transaction commits.
// The key of a marker is draft(16) log(4), and its after image is the catalog version as a uvarint.
//
// A page, which is a shard's response to plan.ReadChanges, is
//
//	{uvarint(log) bytes(position) bytes(body)}... 0x00 bytes(through) uvarint(resolved) uvarint(trimmed) uvarint(catalog)
//
// where bytes(x) is the length of x as a uvarint, followed by x.
package change
