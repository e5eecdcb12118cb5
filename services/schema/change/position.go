package change

import (
	"encoding/binary"
	"encoding/hex"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Position is a place in the order of all changes. It holds raw bytes, so positions compare with <.
// A position is that of a record, the End of a timestamp, or Beginning.
type Position string

// Beginning precedes all records.
const Beginning Position = ""

// LastCollection is the highest collection ID that a position can have.
const LastCollection catalog.ID = 0xfeffffff

const (
	timestampLen = 8
	classAt      = timestampLen + 4
	keyAt        = classAt + 1
	// endByte follows the timestamp in an End. It sorts after the first byte of every collection ID.
	endByte = 0xff
	// maxPositionLen limits parsed positions. No key is longer than a message.
	maxPositionLen = 4 << 20
)

// End returns the position after all records with timestamps up to ts. It reveals no key.
func End(ts uint64) Position {
	var b [timestampLen + 1]byte
	binary.BigEndian.PutUint64(b[:], ts)
	b[timestampLen] = endByte
	return Position(b[:])
}

// AppendPosition appends the position of a record.
func AppendPosition(dst []byte, ts uint64, collection catalog.ID, class Class, key []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, ts)
	dst = binary.BigEndian.AppendUint32(dst, uint32(collection))
	return append(append(dst, byte(class)), key...)
}

// NewPosition returns the position of a record.
func NewPosition(ts uint64, collection catalog.ID, class Class, key []byte) Position {
	return Position(AppendPosition(make([]byte, 0, 64), ts, collection, class, key))
}

// Timestamp returns the commit timestamp of p, which is 0 for Beginning.
func (p Position) Timestamp() uint64 {
	if len(p) < timestampLen {
		return 0
	}
	return binary.BigEndian.Uint64([]byte(p[:timestampLen]))
}

// IsEnd reports whether p is the End of a timestamp.
func (p Position) IsEnd() bool { return len(p) == timestampLen+1 && p[timestampLen] == endByte }

// IsRecord reports whether p has the form of a record's position.
func (p Position) IsRecord() bool {
	return len(p) >= keyAt && p[timestampLen] != endByte && Class(p[classAt]).valid()
}

// Valid reports whether p has one of the three forms of a position.
func (p Position) Valid() bool { return p == Beginning || p.IsEnd() || p.IsRecord() }

// Completed returns the highest timestamp of which all records are at or before p.
func (p Position) Completed() uint64 {
	ts := p.Timestamp()
	if p.IsEnd() || ts == 0 {
		return ts
	}
	return ts - 1
}

// Collection returns the collection ID in the position of a record.
func (p Position) Collection() catalog.ID {
	return catalog.ID(binary.BigEndian.Uint32([]byte(p[timestampLen:classAt])))
}

// Class returns the class in the position of a record.
func (p Position) Class() Class { return Class(p[classAt]) }

// Key returns the key in the position of a record.
func (p Position) Key() []byte { return []byte(p[keyAt:]) }

// String returns the text form of p, which is hexadecimal. Text forms sort as their positions do.
func (p Position) String() string { return hex.EncodeToString([]byte(p)) }

// ParsePosition parses the text form of a position. The empty string is Beginning.
func ParsePosition(text string) (Position, error) {
	if len(text) <= 2*maxPositionLen {
		if b, err := hex.DecodeString(text); err == nil && Position(b).Valid() {
			return Position(b), nil
		}
	}
	return Beginning, dberr.New(dberr.InvalidParameterValue, "invalid position %.64q", text).
		WithHint("Use a position that a change stream or a topic has returned.")
}
