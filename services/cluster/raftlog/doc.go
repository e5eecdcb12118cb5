// Package raftlog keeps the logs and the stable state of many Raft groups in
// one shared, segmented, checksummed log, so that one sync makes the entries of
// all groups that wait durable.
//
// A Group implements raft.LogStore and raft.StableStore. Its indexes may have
// gaps: after a snapshot was installed, the log goes on behind a hole. A call
// that writes returns when it is durable. All groups and the Log are safe for
// concurrent use; of one group's StoreLogs calls the caller keeps the order.
//
// What is not here: what entries mean, when to truncate (see Group.Bytes), and
// Raft itself.
//
// # Files
//
// The directory holds segments (ID.seg, 16 hexadecimal digits, without gaps),
// segments in preparation (*.prep, of no value after a crash), the state file, the
// next one in preparation (state.tmp, likewise), a ballast file that is deleted when
// the disk is full, and LOCK. Numbers are little endian; checksums are CRC-32C; a
// block has 4096 bytes.
//
// The state file has 48 bytes: magic "nodedbst", u32 version, u32 flags (1:
// cleanly closed), u64 ID of a segment that was in use when the file was
// written, and, if cleanly closed, u64 end offset of its batches and u64 next
// sequence, then u32 0 and u32 checksum of the rest. It is replaced by rename.
// So a newest segment that vanished, and acknowledged batches that vanished
// from a closed log, are noticed.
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
//	48  u64 end of the batches of the segment before it (0: it was gone)
//	56  u64 end of the bytes that were cleared behind that (see Recovery)
//	64  u32 limit in bytes of one write
//	68  u32 checksum of the table
//	72  u32 checksum of all this; zeros to the end of the block
//
// The table has the u32 checksum of each data block as it was before the
// segment came into use: blocks of zeros, or what a recycled file still holds.
// Data blocks that batches have not reached must still match it; in the block
// where the batches end, the rest is zero. So every byte of a segment is
// covered by some checksum, also where nothing was written yet.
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
// A segment begins with a checkpoint: for each group a group record and its
// stable keys. With it, and with the entries that its ranges name, everything
// before the segment is known, so older segments may go, oldest first. The
// oldest segment that is there takes its checkpoint for the state; the ranges
// are promises that later copies keep or later deletes waive. Later segments'
// checkpoints must agree with the replay.
//
// # Copies
//
// A segment is recycled once no live entry lies in it. So that a group that
// sleeps does not pin old segments, its entries are copied forward when more
// than half of the log is dead. A copy carries the sequence of the original
// record, and counts at replay only where exactly that original is live: a
// copy must not bring back what was truncated or replaced. The goroutine that
// writes decides about each copy, so that no delete can come between.
// (The idea of rewriting is TiKV raft-engine's.)
//
// # Full disks
//
// Votes, deletes and entries of raft's own go through when the disk is full. For
// them each segment keeps its last 64 KiB, or an eighth if that is less, which
// commands never get. The next segment is prepared together with the state file
// that names it, so that it comes into use without any disk space.
//
// A call that stores more than 1 MiB takes several batches. If the disk is full
// before the last one, a delete takes back the others, and only then is the call
// refused.
//
// # Recovery
//
// Open reads every byte. If the last segment's batches end in bytes that are
// neither zero nor what the table expects, the log was not closed cleanly, no
// valid batch follows, and the bytes lie within one write, then that is the
// unfinished last write of a crash: it is cleared, synced and reported, and the
// log goes on in a new segment. Everything else is a CorruptionError.
package raftlog
