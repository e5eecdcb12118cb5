// Package mvcc defines the format of a shard's keys and values in Pebble, and provides views that
// read them at a timestamp.
//
// # Keys
//
//	shard(4) collection(4) index(4) key 0x00 [version(8) 0x09]
//
// All numbers are big-endian. As in CockroachDB's engine keys, the last byte of a key is the length
// of its suffix: 9 with a version, and 0 without. Keys are ordered by the part before the suffix,
// then by the suffix. The header (shard, collection and index) and the key together are called the
// prefix.
//
// Index 0 holds the collection's rows, whose key is the encoded primary key. A sequence has one
// row, with an empty key. Other indexes hold entries, whose key consists of the encoded index
// columns, the vshard (2 bytes) and the primary key. In an inverted index, the key consists of an
// item and the primary key, and the payload is empty. The unique-key entries of a unique index are
// stored like rows, under a separate ID (see plan.Claim).
//
// The version is the bitwise complement of the timestamp, so that the newest version comes first.
// Unversioned collections (key-value collections and sequences) use the timestamp 0.
//
// Change logs have their own form of keys (see Changes).
//
// Collection 0 holds the shard's system keys, which have no version (see System).
//
// # Values
//
//	flags(1) vshard(2) [expiry(8)] payload
//
// Flag 1 marks a tombstone. Flag 2 marks a value with an expiry time, in microseconds since
// 2000-01-01 UTC. The payload is the tuple for a row, the row's primary key for an index entry, the
// plan.Owner for a unique-key entry, and the sequence.State for a sequence.
//
// Flag 8 marks a shared value, which concerns many vshards, so that a split copies it to both
// halves. Only unversioned collections and the trim points of change logs have such values.
//
// Intents are not stored among the versions. They are in the transaction's prepare record (see
// package shard), and the leader caches them in memory. The intents of a large transaction are in
// a SpillArea.
package mvcc

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/schema/catalog"
)

const (
	headerLen  = 12 // shard, collection, index
	versionLen = 8
	suffixLen  = versionLen + 1
	tailLen    = 1 + suffixLen // bytes that a version adds to a prefix
)

// Newest is the timestamp of a view that sees every version.
const Newest = uint64(math.MaxUint64)

// System is the kind of a system key. System keys are stored in collection 0, with the kind in
// place of the index ID.
type System uint32

const (
	SysApplied    System = 1  // no key: the applied position
	SysMinVersion System = 2  // collection(4): the minimum schema version
	SysRecord     System = 3  // vshard(2) transaction(16): a commit record
	SysPrepare    System = 4  // vshard(2) transaction(16): a prepare record with its intents
	SysOutcome    System = 5  // session(16): the last outcome of an idempotency session
	SysHorizon    System = 6  // no key: the timestamp below which reads are rejected
	SysSpillArea  System = 7  // area(4): the owner and state of a spill area
	SysSpilled    System = 8  // area(4) ...: a spilled write; see SpillArea
	SysSplit      System = 9  // no key: the progress of the shard's split
	SysBehind     System = 10 // no key: the first entry whose keyspace writes may be missing
	SysStamp      System = 11 // no key: the last write stamp that was assigned
	SysLock       System = 16 // claim(8): a table lock or advisory lock, in the shard of vshard 0
)

// Only keyspaces have these two indexes. Writes to them are buffered before they reach the store
// (see package writebehind).
const (
	Heads    catalog.ID = math.MaxUint32 - 2
	Elements catalog.ID = math.MaxUint32 - 1
)

// KeyspaceBounds returns the range of full keys that covers the Heads and Elements indexes of a
// collection.
func KeyspaceBounds(shard uint32, coll catalog.ID) (lower, upper []byte) {
	const n = headerLen + 1
	b := append(AppendHeader(make([]byte, 0, 2*n), shard, coll, Heads), 0)
	b = append(AppendHeader(b, shard, coll, Elements+1), 0)
	return b[:n:n], b[n:]
}

// ShardSpan returns the keys that bound all data of a shard.
func ShardSpan(shard uint32) (lower, upper []byte) {
	lower = binary.BigEndian.AppendUint32(nil, shard)
	upper = binary.BigEndian.AppendUint32(nil, shard+1)
	return append(lower, 0), append(upper, 0)
}

// AppendHeader appends the header with which all keys of an index begin.
func AppendHeader(dst []byte, shard uint32, coll, index catalog.ID) []byte {
	dst = binary.BigEndian.AppendUint32(dst, shard)
	dst = binary.BigEndian.AppendUint32(dst, uint32(coll))
	return binary.BigEndian.AppendUint32(dst, uint32(index))
}

// AppendSystem appends the header of a system key, which belongs to collection 0.
func AppendSystem(dst []byte, shard uint32, kind System) []byte {
	return AppendHeader(dst, shard, 0, catalog.ID(kind))
}

// AppendRow appends the prefix of a row.
func AppendRow(dst []byte, shard uint32, coll catalog.ID, pk []byte) []byte {
	return append(AppendHeader(slices.Grow(dst, headerLen+len(pk)), shard, coll, 0), pk...)
}

// IndexSpan returns the prefix bounds for the range [lower, upper) of an index. An empty upper
// means the end of the index.
func IndexSpan(shard uint32, coll, index catalog.ID, lower, upper []byte) (lo, hi []byte) {
	lo = append(AppendHeader(make([]byte, 0, headerLen+len(lower)), shard, coll, index), lower...)
	if len(upper) == 0 {
		return lo, AppendHeader(nil, shard, coll, index+1)
	}
	hi = append(AppendHeader(make([]byte, 0, headerLen+len(upper)), shard, coll, index), upper...)
	return lo, hi
}

// AppendVersion appends the key of prefix's version at ts.
func AppendVersion(dst, prefix []byte, ts uint64) []byte {
	dst = append(append(slices.Grow(dst, len(prefix)+tailLen), prefix...), 0)
	return append(binary.BigEndian.AppendUint64(dst, ^ts), suffixLen)
}

// AppendBare appends the key of prefix without a version. It serves as a system key, and as a bound
// that sorts before all versions of prefix.
func AppendBare(dst, prefix []byte) []byte { return append(append(dst, prefix...), 0) }

// UserKey returns the part of a prefix that follows the header.
func UserKey(prefix []byte) []byte { return prefix[headerLen:] }

// tableOf returns the header of a prefix without its shard.
func tableOf(prefix []byte) tableID { return tableID(prefix[4:headerLen]) }

// tableID is a collection ID followed by an index ID.
type tableID [8]byte

// lenWithoutSuffix returns the length of a key without its suffix.
func lenWithoutSuffix(key []byte) int {
	if n := len(key); n > 0 && int(key[n-1]) < n {
		return n - int(key[n-1])
	}
	return len(key)
}

func compareKeys(a, b []byte) int {
	i, j := lenWithoutSuffix(a), lenWithoutSuffix(b)
	if c := bytes.Compare(a[:i], b[:j]); c != 0 {
		return c
	}
	return bytes.Compare(a[i:], b[j:])
}

// hasVersion reports whether a stored key has a version.
func hasVersion(key []byte) bool {
	return len(key) >= headerLen+tailLen && key[len(key)-1] == suffixLen
}

// prefixOf returns the prefix of a version's key.
func prefixOf(key []byte) []byte { return key[:len(key)-tailLen] }

// timestampOf returns the timestamp of a version's key.
func timestampOf(key []byte) uint64 {
	return ^binary.BigEndian.Uint64(key[len(key)-suffixLen:])
}

// Comparer orders keys and tells Pebble where the version begins, so that Bloom filters cover
// prefixes. Its name is stored in every file of the store.
var Comparer = func() *pebble.Comparer {
	c := *pebble.DefaultComparer
	c.Name = "nodedb.mvcc.1"
	c.Split = lenWithoutSuffix
	c.Compare = compareKeys
	c.Equal = bytes.Equal
	c.ComparePointSuffixes = bytes.Compare
	c.CompareRangeSuffixes = bytes.Compare
	c.AbbreviatedKey = func(key []byte) uint64 {
		return pebble.DefaultComparer.AbbreviatedKey(key[:lenWithoutSuffix(key)])
	}
	// The argument a is a key without a version, so its last byte is 0. Its successor must also end
	// in 0.
	c.ImmediateSuccessor = func(dst, a []byte) []byte { return append(append(dst, a...), 0) }
	// Shortened separators would need a valid suffix length, which is not worth the effort.
	c.Separator = func(dst, a, b []byte) []byte { return append(dst, a...) }
	c.Successor = func(dst, a []byte) []byte { return append(dst, a...) }
	return c.EnsureDefaults()
}()

// These flags are stored in the first byte of a value.
const (
	flagTombstone = 1 << 0
	flagExpiry    = 1 << 1
	flagShared    = 1 << 3
	flagsKnown    = flagTombstone | flagExpiry | flagShared
)

// AppendValue appends a live value.
func AppendValue(dst []byte, vshard uint16, payload []byte) []byte {
	dst = append(dst, 0, byte(vshard>>8), byte(vshard))
	return append(dst, payload...)
}

// AppendShared begins a value that concerns all vshards of its shard. If a transaction writes the
// value, vshard chooses the prepare record that holds it.
func AppendShared(dst []byte, vshard uint16) []byte {
	return append(dst, flagShared, byte(vshard>>8), byte(vshard))
}

// Shared reports whether a value of a collection begins as AppendShared writes it.
func Shared(val []byte) bool { return len(val) > 0 && val[0]&flagShared != 0 }

// AppendExpiring appends a value that expires at the given time.
func AppendExpiring(dst []byte, vshard uint16, expiry int64, payload []byte) []byte {
	dst = append(dst, flagExpiry, byte(vshard>>8), byte(vshard))
	dst = binary.BigEndian.AppendUint64(dst, uint64(expiry))
	return append(dst, payload...)
}

// AppendTombstone appends the value of a removed key.
func AppendTombstone(dst []byte, vshard uint16) []byte {
	return append(dst, flagTombstone, byte(vshard>>8), byte(vshard))
}

// OfShard reports whether a key belongs to a shard.
func OfShard(key []byte, shard uint32) bool {
	return len(key) >= headerLen && binary.BigEndian.Uint32(key) == shard
}

// AppendMoved appends key with its shard ID replaced.
func AppendMoved(dst, key []byte, shard uint32) []byte {
	return append(binary.BigEndian.AppendUint32(dst, shard), key[4:]...)
}

// CollectionOf returns the collection of a prefix.
func CollectionOf(prefix []byte) catalog.ID {
	return catalog.ID(binary.BigEndian.Uint32(prefix[4:]))
}

// IndexOf returns the index of a prefix.
func IndexOf(prefix []byte) catalog.ID { return catalog.ID(binary.BigEndian.Uint32(prefix[8:])) }

// CollectionSpan returns the bounds of the prefixes of a collection.
func CollectionSpan(shard uint32, coll catalog.ID) (lower, upper []byte) {
	return AppendHeader(nil, shard, coll, 0), AppendHeader(nil, shard, coll+1, 0)
}

// Parse splits a stored key into its prefix and timestamp.
func Parse(key []byte) (prefix []byte, ts uint64, ok bool) {
	if !hasVersion(key) {
		return nil, 0, false
	}
	return prefixOf(key), timestampOf(key), true
}

// WellFormed reports whether key has one of the two valid forms. The Comparer would misinterpret
// any other key.
func WellFormed(key []byte) bool {
	if len(key) <= headerLen {
		return false
	}
	switch key[len(key)-1] {
	case 0:
		return true
	case suffixLen:
		return len(key) >= headerLen+tailLen && key[len(key)-tailLen] == 0
	}
	return false
}
