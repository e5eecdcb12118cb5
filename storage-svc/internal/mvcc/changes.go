package mvcc

import (
	"encoding/binary"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// Changes is the index that holds the records of a change log. The log's ID takes the place of the
// collection.
//
// Until its transaction commits, a record is an ordinary write at the prefix
//
//	shard(4) log(4) Changes(4) at(8) collection(4) key
//
// where at is 0, except for a restored message that keeps its timestamp. A tombstone there means that
// the transaction has no net change for the row. The commit stores the record without a version, so
// that garbage collection ignores it, at
//
//	shard(4) log(4) Changes(4) position 0x00
//
// The payload is a change.Body in both places. The header alone is the key of the log's trim point,
// a shared value whose payload is the position of the last record that has been removed.
const Changes = change.Index

// IsChange reports whether a prefix or a stored key belongs to a change log.
func IsChange(prefix []byte) bool { return IndexOf(prefix) == Changes }

// NewChangePrefix returns the prefix at which a transaction writes a record.
func NewChangePrefix(shard uint32, log catalog.ID, at uint64, coll catalog.ID, key []byte) []byte {
	prefix := AppendHeader(make([]byte, 0, headerLen+12+len(key)), shard, log, Changes)
	return append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(prefix, at), uint32(coll)), key...)
}

// NewChangeValue returns the value of a record.
func NewChangeValue(vshard uint16, body *change.Body) []byte {
	return body.Append(AppendValue(make([]byte, 0, 3+body.MaxLen()), vshard, nil))
}

// AppendCommittedChange appends the key under which a commit stores the record that its transaction
// wrote at prefix. val must not be a tombstone.
func AppendCommittedChange(dst, prefix, val []byte, commit uint64) []byte {
	rest := UserKey(prefix)
	if at := binary.BigEndian.Uint64(rest); at != 0 {
		commit = at
	}
	coll, class := catalog.ID(binary.BigEndian.Uint32(rest[8:])), change.Class(Version{Value: val}.Payload()[0])
	return append(change.AppendPosition(append(dst, prefix[:headerLen]...), commit, coll, class, rest[12:]), 0)
}

// ChangeKey returns the stored key for a position in a log. For change.Beginning, that is the key of the
// trim point, which precedes all records.
func ChangeKey(shard uint32, log catalog.ID, p change.Position) []byte {
	return append(append(AppendHeader(make([]byte, 0, headerLen+len(p)+2), shard, log, Changes), p...), 0)
}

// ChangeBounds returns the range of stored keys of a log's records after one position and up to
// another, which must be the End of a timestamp.
func ChangeBounds(shard uint32, log catalog.ID, after, end change.Position) (lower, upper []byte) {
	return append(ChangeKey(shard, log, after), 0), ChangeKey(shard, log, end)
}

// PositionOf returns the position within the stored key of a record.
func PositionOf(key []byte) []byte { return key[headerLen : len(key)-1] }

// TimestampOfChange returns the commit timestamp within the stored key of a record.
func TimestampOfChange(key []byte) uint64 { return binary.BigEndian.Uint64(key[headerLen:]) }
