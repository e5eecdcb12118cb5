// Package raftlog stores the logs and the stable state of many Raft groups in one
// shared, segmented, checksummed log, so that a single sync makes the pending entries
// of all groups durable.
//
// A Group implements raft.LogStore and raft.StableStore. Its indexes may have gaps,
// because the log continues after the index of an installed snapshot. A write returns
// when it is durable. The Log and all groups are safe for concurrent use, but the
// caller must order the StoreLogs calls of each group.
//
// The package does not implement Raft, interpret entries, or decide when to truncate
// (see Group.Bytes).
//
// # Files
//
// The directory holds the segments (ID.seg, with consecutive IDs of 16 hexadecimal
// digits), the state file, a ballast file that is deleted when the disk is full, and
// LOCK. Segments in preparation (*.prep) and the next state file (state.tmp) hold
// nothing that recovery needs. Numbers are little endian, checksums are CRC-32C, and a
// block is 4096 bytes.
//
// The state file has 48 bytes: magic "nodedbst", u32 version, u32 flags (1:
// cleanly closed), u64 ID of a segment that was in use when the file was
// written, and, if cleanly closed, u64 end offset of its batches and u64 next
// sequence, then u32 0 and u32 checksum of the rest. It is replaced by rename.
// It lets recovery detect that the newest segment is missing, or that a cleanly
// closed log has lost acknowledged batches.
//
// # Segments
//
// A segment is a header block, a table, and data blocks.
//
//	 0  magic "nodedbrl"
//	 8  u32 version, u32 block size
//	16  u64 ID
//	24  u64 salt, random for each use of the file
//	32  u64 sequence of its first record
//	40  u64 size of the file
//	48  u64 end of the batches of the previous segment (0 if there was none)
//	56  u64 end of the bytes that were cleared after that (see Recovery)
//	64  u32 limit in bytes of one write
//	68  u32 checksum of the table
//	72  u32 checksum of the fields above; zeros to the end of the block
//
// The table holds the u32 checksum of each data block as it was before the segment was
// activated: zeros in a new file, or old content in a recycled one. Blocks that no
// batch has reached must still match the table. In the block where the batches end, the
// remainder is zero. Every byte of a segment can therefore be verified, including space
// that has not been written yet.
//
// # Batches
//
// Batches follow each other without gaps from the first data block on. One
// batch is one write and one sync.
//
//	 0  u32 length with this header, u32 number of records
//	 8  u64 salt of the segment
//	16  u64 sequence of the first record; the next batch continues it
//	24  u32 checksum of the records, u32 checksum of the 28 bytes before
//	32  records
//
// # Records
//
// u32 checksum of the rest without padding, u32 length of the body, the body,
// zeros to a multiple of 8. The body begins with a u8 kind:
//
//	1 entry    u8 type, u16 0, u32 length of extensions, u64 group, index, term,
//	           i64 time of append (Unix ns, 0 none), extensions, data
//	2 copy     the same with the u64 original sequence before the extensions
//	3 stable   3 bytes 0, u32 length of key, u64 group, key, value
//	4 delete   7 bytes 0, u64 group, first and last index (inclusive)
//	5 group    3 bytes 0, u32 number of ranges, u64 group, u64 first and last
//	           index of each range of live entries
//	6 drop     7 bytes 0, u64 group: the group is empty again
//	7 begin    7 bytes 0: a checkpoint begins
//	8 end      7 bytes 0: it is complete
//
// A segment begins with a checkpoint, which has a group record and the stable keys of
// each group. The checkpoint and the entries in its ranges describe the complete state
// at that point, so older segments can be removed, oldest first. Replay takes its
// initial state from the oldest checkpoint. Each entry in that checkpoint's ranges must
// be supplied by a later copy or removed by a later delete. Later checkpoints must
// agree with the replayed state.
//
// # Copies
//
// A segment is recycled once it holds no live entries. To keep an idle group from
// pinning old segments, its entries are copied forward when more than half of the log
// is garbage. A copy carries the sequence of the original record, and replay accepts it
// only if that original is still live, because a copy must not bring back a truncated
// or replaced entry. The committing goroutine checks each copy just before writing it,
// so that no delete can intervene. The idea of rewriting comes from TiKV's raft-engine.
//
// # Full disks
//
// Votes, deletes and raft's internal entries still succeed when the disk is full. Each
// segment reserves its last 64 KiB for them, or an eighth of its size if that is less,
// and commands never use this reserve. The next segment is prepared together with the
// state file that names it, so activating it needs no disk space.
//
// A call that stores more than 1 MiB is written as several batches. If the disk fills
// up before the last batch, the earlier batches are undone with a delete record before
// the call is rejected.
//
// # Recovery
//
// Open verifies every byte. The only inconsistency that it repairs is a torn final
// write left by a crash: it zeroes the write, reports it, and continues in a new
// segment. Anything else is a CorruptionError. The comment on Log.open in log.go walks
// through the steps and invariants.
package raftlog
