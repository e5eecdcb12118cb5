package writebehind

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/storage-svc/internal/mvcc"
)

// compare is the key order of the store.
var compare = mvcc.Comparer.Compare

// IsKeyspaceKey reports whether a shard's storage key belongs to a keyspace.
func IsKeyspaceKey(key []byte) bool {
	index := mvcc.IndexOf(key)
	return index == mvcc.Heads || index == mvcc.Elements
}

// Clip returns the part of the span [lower, upper) that can contain keyspace keys, or nil if there
// is none, and whether that part is the whole span. It fails for a span that could cover two
// keyspaces.
func Clip(lower, upper []byte) (lo, hi []byte, all bool, err error) {
	shard, coll := binary.BigEndian.Uint32(lower), mvcc.CollectionOf(lower)
	if next, _ := mvcc.KeyspaceBounds(shard, coll+1); coll+1 != 0 && compare(upper, next) > 0 {
		return nil, nil, false, dberr.New(dberr.DataCorrupted, "log entry deletes the key range %x to %x, which spans several collections", lower, upper)
	}
	lo, hi = mvcc.KeyspaceBounds(shard, coll)
	begins, ends := compare(lower, lo) >= 0, compare(upper, hi) <= 0
	if begins {
		lo = lower
	}
	if ends {
		hi = upper
	}
	if compare(lo, hi) >= 0 {
		return nil, nil, false, nil
	}
	return lo, hi, begins && ends, nil
}
