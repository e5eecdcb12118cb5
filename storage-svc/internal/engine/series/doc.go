// Package series is the storage engine of time-series collections. It runs at a shard's leader and
// executes plan.Ingest, plan.SeriesScan and plan.SeriesDelete. Package store specifies how rows are
// stored and seals them into blocks, and package scan reads them.
//
// # Writes
//
// An ingest first finds or creates the record of each series, and then appends one batch for each
// time slice. A DELETE appends a marker. The shard gives batches and markers a write stamp when they
// enter the log, which for a transaction is when it commits, and the higher stamp wins. Series records
// are written at once even in a transaction, because a series without rows appears in no result.
//
// If the collection has a change log, each ingest and DELETE also adds the time ranges that it covers to the
// log, in the same log entry as its batches or its marker. Expiring slices adds nothing.
//
// # Maintenance
//
// One background task per leader seals batches into blocks, merges runs of blocks, and applies delete
// markers. It computes each step from a view of the applied state and proposes the result as one log
// entry. Followers therefore run no code of this engine, and crashes, Raft snapshots and splits
// treat blocks like any other keys. A step is discarded if the leader epoch ends, slices expire or
// the collection is dropped while it is computed.
//
// # Series records
//
// Two indexes of a collection belong to this package. Their keys have timestamp 0, and their numbers
// are big-endian. Each payload begins with a version byte, which is 1.
//
//	index  key   payload
//	2      tags  version(1) number(4) from(4) to(4)
//	4      0x01  version(1) number(4)
//
// A record in index 2 belongs to the vshard of its series, and the vshard and the number together are
// the series ID. All rows of the series are within [from, to), in signed minutes since the Unix epoch.
// The value in index 4 is the last number that was assigned. It is shared, so that both halves of a
// split continue from it and no number is used twice.
package series
