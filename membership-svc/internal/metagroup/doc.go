// Package metagroup is the system catalog as a replicated state machine: its
// state, the entries that change it, the file that keeps it, and the group that
// agrees on it.
//
// An entry holds the records to write, made by the leader over the state at
// Entry.Expect; it is applied as it stands, and only to that state. Apply
// decides nothing: it reads no clock, draws no number and validates no schema,
// so that replicas of different versions stay equal. Who makes entries is in
// packages schema and jobs.
//
// # The file
//
// A bbolt database with two buckets:
//
//	meta     "totals": what is counted in a state, its position in the log, the sum of all checksums
//	records  KIND/KEY: the Record, of the catalog or of the group's own kinds
//
// A value is a CRC-32C (4 bytes, little-endian) of bucket, key and the rest,
// the format (1 byte), and JSON. What a batch of entries has changed is one bbolt
// transaction, the position among it, synced before the entries count as applied.
// On a full disk they count without it: they are durable in the log, which is not cut
// until the file has caught up, and which refuses entries when it has no room itself.
//
// Records of kinds that this version does not know are kept and passed on. What the first
// format wrote is read by old.go; a file of it is written anew when it is opened. The
// buckets that it had stay, empty, so that versions before this one say what is the matter.
package metagroup
