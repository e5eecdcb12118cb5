package state

import (
	"encoding/binary"

	"github.com/cockroachdb/pebble/v2"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// Behind records the first log entry whose keyspace writes may be applied but missing from the
// store (see package writebehind). It is stored at mvcc.SysBehind, as first(8) followed by the
// position, and only while there are such writes.
type Behind struct {
	First  uint64  // the index of that entry, or of its first part
	Before Applied // the applied position before that entry
}

func behindKey(shard uint32) []byte {
	return mvcc.AppendBare(nil, mvcc.AppendSystem(nil, shard, mvcc.SysBehind))
}

func decodeBehind(val []byte) (*Behind, error) {
	if len(val) < 8 {
		return nil, dberr.New(dberr.DataCorrupted, "the write-behind position has the unknown form %x", val)
	}
	a, err := DecodeApplied(val[8:])
	if err != nil {
		return nil, err
	}
	return &Behind{First: binary.BigEndian.Uint64(val), Before: a}, nil
}

// Behind returns a shard's Behind record, or nil if the store has all applied writes.
func (s *Store) Behind(shard uint32) (*Behind, error) {
	_, b, err := positionsIn(s.DB, shard, false)
	return b, err
}

// SetBehind stores a shard's Behind record.
func (s *Store) SetBehind(shard uint32, b Behind) error {
	return s.Set(behindKey(shard), b.Before.Append(binary.BigEndian.AppendUint64(nil, b.First)), pebble.NoSync)
}

// ClearBehind records that the store has all of a shard's applied writes.
func (s *Store) ClearBehind(shard uint32) error { return s.Delete(behindKey(shard), pebble.NoSync) }
