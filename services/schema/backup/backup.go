// Package backup defines the protocol that `nodedb backup` and `nodedb restore` use with a gateway:
// the statements, and the format of rows in a backup.
//
//	BACKUP CATALOG   returns one row per Object, as JSON; the first has Time and Format
//	BACKUP ROWS      returns the key and Row of each row of the Part $1, in key order
//	RESTORE CATALOG  creates the Objects in the JSON array $1, skipping those that exist,
//	                 and completes the collections whose rows are restored
//	RESTORE ROWS     writes the length-prefixed Rows in $2 into the Target $1
//
// All statements are idempotent, so a client retries if it gets no response. A response to BACKUP
// ROWS has a limited size. The next Part starts after its last key, and an empty response marks the
// end.
//
// A Row is a tuple (value.AppendTuple) of a collection's columns by ID, where ID 0 is the hidden
// key. A Row of a key-value collection has the columns KeyColumn, ValueColumn and ExpiryColumn.
// Rows and the descriptors in Objects use NodeDB's storage formats, so each release can read what
// older ones wrote.
//
// A Row of a keyspace is a piece of a key's dump, with the columns KeyColumn, PieceColumn and
// BeforeColumn. Only the last piece of a key is returned with a key. A client that does not receive
// the last piece discards the others, because the key may change before the retry. Pieces are
// restored in order.
//
// A Row of a time-series collection is a piece that holds consecutive points of one series:
//
//	PieceVersion uvarint(len tags) tags {varint(time) uvarint(len tuple) tuple}...
//
// The tags are a series.Tags, and each tuple has the fields of a point. A time is the difference in
// nanoseconds from the previous point, or from the Unix epoch for the first one.
//
// A Row of a topic is a message, with the big-endian timestamp and the ID of its position:
//
//	uint64(timestamp) uint32(hash) uvarint(len id) id tuple
//
// A first Row that has only a timestamp says that the messages up to it had been trimmed.
package backup

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// RestoreSetting is the cluster setting that describes a running restore: the backup's name, the
// number of chunks restored so far, and the Restorer, separated by spaces. It is empty otherwise.
// The client that sets it takes over the restore, and requests from earlier restorers are rejected.
const RestoreSetting = "restore"

// FormatSetting is the session setting in which a program declares its catalog.Format.
const FormatSetting = "nodedb.backup_format"

// SameFormat returns an error if a program and a cluster differ in catalog.Format. A release that
// is too old to declare its format counts as 0. Both sides decode and re-encode descriptors, so the
// older one would drop the fields that it does not know.
func SameFormat(program, cluster int) error {
	if program == cluster {
		return nil
	}
	age := "an older"
	if program > cluster {
		age = "a newer"
	}
	return dberr.New(dberr.FeatureNotSupported, "this program is %s version of NodeDB than the cluster: use the version that the cluster runs", age)
}

// Object is one item of a backup's catalog. One main field is set, together with the fields that
// qualify it.
type Object struct {
	// Time is the timestamp of the catalog that the other objects describe.
	Time       uint64              `json:"time,omitempty"`
	Format     int                 `json:"format,omitempty"` // the cluster's catalog.Format, set together with Time
	Collection *catalog.Collection `json:"collection,omitempty"`
	User       *catalog.User       `json:"user,omitempty"`
	Setting    *catalog.PutSetting `json:"setting,omitempty"`
	Stream     *Stream             `json:"stream,omitempty"`
	Group      *Group              `json:"group,omitempty"`
	Record     *catalog.Record     `json:"record,omitempty"` // an object of any other kind
	// On names the object that a Record refers to, if that object gets a new ID in a restore. It is
	// a collection, a change stream or, if Name is empty, a schema.
	On *Name `json:"on,omitempty"`
	// Restorer makes the following objects conditional: they are created only while this restorer
	// owns the restore.
	Restorer string `json:"restorer,omitempty"`

	// Position is the position of a sequence that has been used. No row at Time has a later value.
	Position *SequencePosition `json:"standing,omitempty"`
	// Names maps the IDs of other collections in Collection or Record to their names. A restore
	// replaces each ID with the collection's new one.
	Names map[catalog.ID]Name `json:"names,omitempty"`
	// Complete adds to an existing collection what was omitted at its creation: unique indexes and
	// foreign keys, which would prevent overwriting rows, and the parts that refer to collections in
	// Names.
	Complete bool `json:"complete,omitempty"`
	// Secure adds the policies and triggers to an existing collection. It follows the users that the
	// policies name.
	Secure bool `json:"secure,omitempty"`
}

// Stream is a change stream. Tables has the name of each table of its definition.
type Stream struct {
	Definition catalog.Stream `json:"definition"`
	Tables     []Name         `json:"tables"`
}

// Group is a consumer group, whose definition starts at its offsets. Source names a topic, or a change
// stream if OfStream is set.
type Group struct {
	Definition catalog.Group `json:"definition"`
	Source     Name          `json:"source"`
	OfStream   bool          `json:"of_stream,omitempty"`
}

// Part requests the rows of a collection at a timestamp, starting after a key. A Part without a
// collection returns no rows, and only protects the row versions at Time from garbage collection
// for half a minute. A slow client must repeat it.
type Part struct {
	Collection catalog.ID `json:"collection,omitempty"`
	Version    uint32     `json:"version,omitempty"`
	Time       uint64     `json:"time"`
	After      []byte     `json:"after,omitempty"`
	// Columns are the column IDs at Version, for a collection that GrowsDuringBackup. The rows can then
	// be read from any later version that still has these columns.
	Columns []uint32 `json:"columns,omitempty"`
}

// GrowsDuringBackup reports whether columns may be added to c while it is backed up. Ingestion adds
// columns at any time, so a backup that started over for each might never end. The backup leaves out the
// new fields, and the series that have a new tag.
func GrowsDuringBackup(c *catalog.Collection) bool {
	return c.Engine.Lacks(catalog.Versions) && c.Engine.Has(catalog.Widens)
}

// PieceVersion is the first byte of a Row of a time-series collection.
const PieceVersion = 1

// Target is the collection that rows are written to.
type Target struct {
	Schema   string `json:"schema"`
	Name     string `json:"name"`
	Restorer string `json:"restorer"` // identifies the client that is restoring
}

// These are the columns of a key-value row. The key and the value are bytes. The expiry is in
// microseconds since 2000, or NULL if the key does not expire.
const (
	KeyColumn    = 1
	ValueColumn  = 2
	ExpiryColumn = 3
)

// These are the columns of a keyspace row, in addition to KeyColumn. The piece is bytes.
// BeforeColumn holds the object.Extent of the key's earlier pieces, or NULL if the key has only one
// piece.
const (
	PieceColumn  = 2
	BeforeColumn = 3
)

// MaxRows is the maximum size in bytes of the rows in one RESTORE ROWS. A single row may be longer.
const MaxRows = 1 << 20

// AppendRow appends a length-prefixed row.
func AppendRow(dst, row []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(row))), row...)
}

// NextRow splits rows into the first row and the remaining bytes.
func NextRow(rows []byte) (row, rest []byte, err error) {
	n, w := binary.Uvarint(rows)
	if w <= 0 || n > uint64(len(rows)-w) {
		return nil, nil, dberr.New(dberr.DataCorrupted, "the rows of the backup are truncated")
	}
	return rows[w : w+int(n)], rows[w+int(n):], nil
}
