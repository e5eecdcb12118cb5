package change

import (
	"encoding/binary"
	"math"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/schema/catalog"
)

// MarkerKind says what a schema change did to a captured table.
type MarkerKind uint8

// The values of the kinds are stored, and must not change.
const (
	// Altered means that the table's columns or its name changed.
	Altered MarkerKind = iota + 1
	// Truncated means that an empty collection replaced the table.
	Truncated
	// Rewritten means that a collection with the same rows, possibly converted, replaced the table.
	Rewritten
	// Dropped means that the table was dropped.
	Dropped
)

// Marker records a schema change of one captured table. The transaction that makes the change writes
// it to the SchemaLog, so it has that transaction's commit timestamp.
type Marker struct {
	Kind MarkerKind
	// Log is the table's log.
	Log catalog.ID
	// Collection is the table's ID before the change, and Version its descriptor version afterwards.
	// Replacement is its new ID if it was truncated or rewritten, and otherwise 0.
	Collection, Replacement catalog.ID
	Version                 uint32
	// Under is the collection ID under which the marker sorts among the records of its timestamp.
	// It is the lowest ID that the statement creates, 0 to sort first, or LastCollection to sort last.
	Under catalog.ID
	// Draft and Number identify the statement. The markers of one statement differ in Log.
	Draft  catalog.DraftID
	Number uint32
	// Catalog is a catalog version that has the draft.
	Catalog uint64
}

// Valid reports whether the marker can be stored.
func (m *Marker) Valid() bool {
	return Altered <= m.Kind && m.Kind <= Dropped && m.Under <= LastCollection
}

// Key returns the key in the marker's position.
func (m *Marker) Key() []byte {
	key := binary.BigEndian.AppendUint32(append(make([]byte, 0, 24), m.Draft[:]...), m.Number)
	return binary.BigEndian.AppendUint32(key, uint32(m.Log))
}

// Body returns the body of the marker's record.
func (m *Marker) Body() Body {
	after := binary.AppendUvarint([]byte{byte(m.Kind)}, uint64(m.Collection))
	after = binary.AppendUvarint(binary.AppendUvarint(after, uint64(m.Replacement)), m.Catalog)
	return Body{Class: Mark, Version: m.Version, After: after}
}

// Marker decodes a record of the class Mark.
func (r *Record) Marker() (Marker, error) {
	if r.Class != Mark || !r.Position.IsRecord() {
		return Marker{}, errCorrupt("a marker")
	}
	key, after := bytereader.New(r.Position.Key()), bytereader.New(r.After)
	m := Marker{Under: r.Position.Collection(), Version: r.Version, Kind: MarkerKind(after.Byte())}
	copy(m.Draft[:], key.Take(len(m.Draft)))
	m.Number, m.Log = key.Uint32(), catalog.ID(key.Uint32())
	m.Collection, m.Replacement = catalog.ID(after.UpTo(math.MaxUint32)), catalog.ID(after.UpTo(math.MaxUint32))
	if m.Catalog = after.Uvarint(); key.End() != nil || after.End() != nil || !m.Valid() {
		return Marker{}, errCorrupt("a marker")
	}
	return m, nil
}
