package change

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

const (
	// SchemaLog is the log that holds all markers. Its ID is below catalog.FirstID, so no object has it.
	SchemaLog catalog.ID = 1
	// SchemaVShard is the vshard of the markers. It also holds the commit record of every
	// transaction with DDL.
	SchemaVShard = catalog.DraftPrimaryVShard
	// Index is the reserved index ID under which a shard stores a log. plan.Size accepts it.
	Index catalog.ID = math.MaxUint32 - 3
)

// Class says what a record describes. Within one timestamp and collection, records sort by class,
// so a consumer that applies them in order frees unique keys before it reuses them.
type Class uint8

// The values of the classes are stored, and must not change.
const (
	// Mark is a Marker.
	Mark Class = iota + 1
	// Delete has only a before image.
	Delete
	// KeyUpdate is an update with which the row gains or loses a key of a unique index.
	KeyUpdate
	// Update is any other update. Its images may be equal.
	Update
	// Insert has only an after image.
	Insert
	// Message is a message of a topic. Its after image is the message.
	Message
	// TimeRange says that rows of a time series were written or deleted. The series engine defines
	// its key and images.
	TimeRange
	// Snapshot is a row that a gateway has read from a table for a consumer. It is never stored.
	Snapshot
)

func (c Class) valid() bool { return Mark <= c && c <= Snapshot }

// Body is the part of a record that its position does not hold.
type Body struct {
	Class Class
	// Depth counts the asynchronous triggers that led to the write. It is 0 for a client's write.
	Depth uint8
	// Hash is the hash of the row's partition key. It does not depend on the collection ID, so a
	// rewrite of the table does not change it.
	Hash uint32
	// Version is the version of the descriptor under which the transaction last wrote the row.
	Version uint32
	// Before and After are the row's tuples (value.DecodeTuple). Class says which of them exist,
	// because a tuple can be empty.
	Before, After []byte
}

// HasBefore reports whether the row existed before the transaction.
func (b *Body) HasBefore() bool { return Delete <= b.Class && b.Class <= Update }

// HasAfter reports whether the row exists after the transaction.
func (b *Body) HasAfter() bool { return KeyUpdate <= b.Class && b.Class <= Insert }

// MaxLen returns an upper bound for the length of the encoded body.
func (b *Body) MaxLen() int { return 6 + 2*binary.MaxVarintLen32 + len(b.Before) + len(b.After) }

// Append appends the encoded body. Its first byte is the class.
func (b *Body) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, byte(b.Class), b.Depth), b.Hash)
	dst = binary.AppendUvarint(dst, uint64(b.Version))
	return append(appendBytes(dst, b.Before), b.After...)
}

// DecodeBody decodes the output of Body.Append. The images share memory with data.
func DecodeBody(data []byte) (Body, error) {
	r := bytereader.New(data)
	b := Body{Class: Class(r.Byte()), Depth: r.Byte(), Hash: r.Uint32(), Version: uint32(r.UpTo(math.MaxUint32)), Before: r.Bytes()}
	if b.After = r.Rest(); r.Err() != nil || !b.Class.valid() {
		return Body{}, errCorrupt("a change record")
	}
	return b, nil
}

// Record is one committed entry of a log. A transaction leaves at most one record per row, with the
// net change.
type Record struct {
	Log catalog.ID
	// Position holds the commit timestamp, the collection ID and the encoded primary key.
	Position Position
	Body
}

func appendBytes(dst, p []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(p))), p...)
}

func errCorrupt(what string) error {
	return dberr.New(dberr.DataCorrupted, "%s has an unknown form", what)
}
