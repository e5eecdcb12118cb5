// Package snapshot defines the stream format of a shard's Raft snapshot: its keys and values, in
// order, in blocks.
//
//	header   "NDBSHARD" version(1) shard(4) index(8) term(8) size(8) crc(4)
//	block    length(4) crc(4) payload, of length bytes
//	trailer  0(4) keys(8) hash(8)
//
// A payload has the form
//
//	{uvarint(len key) key uvarint(len value) value}...
//
// Numbers are big-endian. crc is the CRC-32C of the preceding header fields, or of the block's
// payload. hash is the XXH64 of all blocks, including their lengths and checksums. size is the
// length of the whole stream. index and term are the shard's applied position.
//
// The stream contains keys and values instead of Pebble's table files for two reasons. Pebble's
// readers trust their files, so they must never parse data from the network. And replicas of
// different versions need not share a table format.
//
// A Reader does not trust its input. Lengths are limited by the announced size, memory grows only
// as data arrives, and keys must be ascending, well formed and within the shard. Writers and
// Readers are not safe for concurrent use.
package snapshot
