// Package metagroup implements the system catalog as a replicated state machine. It defines the
// state, the log entries that change it, the file that stores it, and the Raft group (the metadata
// group) that replicates it.
//
// An entry holds the records to write. The leader computes them from the state at revision
// Entry.Expect, and the entry is applied verbatim and only to that state. Applying an entry makes
// no decisions: it reads no clock, allocates no ID and validates no schema. Replicas that run
// different releases therefore stay identical. Packages schema and jobs build the entries.
//
// # The file
//
// The file is a bbolt database with two buckets:
//
//	meta     "totals": the state's counters, its log position and the sum of all checksums
//	records  KIND/KEY: a Record of the catalog or of one of the group's own kinds
//
// A value consists of a CRC-32C (4 bytes, little-endian), the format (1 byte) and JSON. The CRC
// covers the bucket, the key and the rest of the value. The changes of a batch of entries and the
// new log position are written in one bbolt transaction, which is synced before the entries count
// as applied. If the disk is full, the entries count as applied without that write. They are
// durable in the Raft log, which is not truncated until the file has caught up, and which rejects
// new entries when it runs out of space itself.
//
// Records of kinds that this release does not know are preserved and replicated. The code in old.go
// reads format 1, and a file in that format is rewritten when it is opened. Its buckets remain,
// empty, so that older releases report an unsupported format instead of corruption.
package metagroup
