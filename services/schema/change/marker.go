package change

import (
	"encoding/binary"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/schema/catalog"
)

// Marker tells readers that a transaction has changed the definition of a log. The transaction writes
// it to the SchemaLog, so it has the commit timestamp of the DDL, and it precedes all rows of that
// timestamp. A reader must not pass it until its catalog has the change, which catalog.ChangeLog
// describes.
type Marker struct {
	// Log is the log whose definition has changed.
	Log catalog.ID
	// Draft identifies the transaction's DDL, and Catalog is a catalog version that has the draft. A
	// catalog has the committed change if it is at least that new and no longer has the draft.
	Draft   catalog.DraftID
	Catalog uint64
}

// Key returns the key in the marker's position. The collection ID in that position is 0.
func (m *Marker) Key() []byte {
	return binary.BigEndian.AppendUint32(append(make([]byte, 0, len(m.Draft)+4), m.Draft[:]...), uint32(m.Log))
}

// Body returns the body of the marker's record.
func (m *Marker) Body() Body {
	return Body{Class: Mark, After: binary.AppendUvarint(nil, m.Catalog)}
}

// Marker decodes a record of the class Mark.
func (r *Record) Marker() (m Marker, err error) {
	if r.Class != Mark || !r.Position.IsRecord() {
		return Marker{}, errCorrupt("a marker")
	}
	key, after := bytereader.New(r.Position.Key()), bytereader.New(r.After)
	copy(m.Draft[:], key.Take(len(m.Draft)))
	m.Log, m.Catalog = catalog.ID(key.Uint32()), after.Uvarint()
	if key.End() != nil || after.End() != nil {
		return Marker{}, errCorrupt("a marker")
	}
	return m, nil
}
