// Package backup has what `nodedb backup` and `nodedb restore` say to a gateway, and
// what it answers: the statements of a backup, and the form of rows in it.
//
//	BACKUP CATALOG     one row for each Object, as JSON; the first has Time and Format
//	BACKUP ROWS        rows of a Part, $1: their key and their Row, in the order of keys
//	RESTORE CATALOG    makes the Objects of $1, a JSON array, those that are there aside,
//	                   and completes collections that have their rows
//	RESTORE ROWS       writes the Rows of $2, each behind its length, into the Target $1
//
// All can be repeated: who gets no answer asks again. An answer of BACKUP ROWS is
// bounded; the next Part begins behind its last key, and one without rows is the end.
//
// A Row is a tuple (value.AppendTuple) of a collection's columns by their IDs, 0 being
// the hidden key. That of a key-value collection has the columns KeyColumn, ValueColumn
// and ExpiryColumn. Rows, and the descriptors in Objects, are in the formats in which
// NodeDB stores them, so that each version reads what older ones wrote.
//
// A Row of a keyspace is a piece of a key's dump, with the columns KeyColumn, PieceColumn and
// BeforeColumn. All but a key's last one come without a key: who does not get that one drops
// the others, since the key may change until he asks again. They are restored in their order.
//
// A Row of a time-series collection is a piece, which has consecutive points of one series:
//
//	PieceVersion uvarint(len tags) tags {varint(time) uvarint(len tuple) tuple}...
//
// The tags are a series.Tags, and each tuple has the fields of a point. A time is the difference in
// nanoseconds from the previous point, or from the Unix epoch for the first one.
package backup

import (
	"encoding/binary"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// RestoreSetting is the cluster setting that says what is being restored: the backup's
// name, how many of its chunks are there, and the Restorer, parted by spaces. It is empty
// otherwise. Who sets it takes over: what older restorers still send is refused.
const RestoreSetting = "restore"

// FormatSetting is the setting of the session in which a program tells its catalog.Format.
const FormatSetting = "nodedb.backup_format"

// SameFormat refuses a program and a cluster that differ in catalog.Format; 0 is that of one
// too old to tell. Both read descriptors and write them again, so that the older one would
// drop what it does not know.
func SameFormat(program, cluster int) error {
	if program == cluster {
		return nil
	}
	age := "an older"
	if program > cluster {
		age = "a newer"
	}
	return dberr.New(dberr.FeatureNotSupported, "this program is of %s version of NodeDB than the cluster: use the one that the cluster runs", age)
}

// Object is something of the catalog; one field is set, and those that go with a Collection.
type Object struct {
	// Time is the timestamp at which the catalog is as the other objects say.
	Time       uint64              `json:"time,omitempty"`
	Format     int                 `json:"format,omitempty"` // with Time: the cluster's catalog.Format
	Collection *catalog.Collection `json:"collection,omitempty"`
	User       *catalog.User       `json:"user,omitempty"`
	Setting    *catalog.PutSetting `json:"setting,omitempty"`
	Record     *catalog.Record     `json:"record,omitempty"` // of all other kinds
	// On is what a Record is about, where that gets another ID: a collection or, without a Name, a schema.
	On *Name `json:"on,omitempty"`
	// Restorer makes what follows it only while the cluster is restored by that one.
	Restorer string `json:"restorer,omitempty"`

	// Standing is of a sequence that has been used: no row of the Time has a value behind it.
	Standing *Standing `json:"standing,omitempty"`
	// Names are those of other collections, by their IDs in Collection or Record. Restored, it has
	// the IDs that these have now.
	Names map[catalog.ID]Name `json:"names,omitempty"`
	// Complete gives a collection that is there what it was created without: unique
	// indexes and foreign keys, since rows are not written over with them, and what needs
	// others in Names.
	Complete bool `json:"complete,omitempty"`
	// Secure gives a collection that is there its policies. It comes behind the users that they name.
	Secure bool `json:"secure,omitempty"`
}

// Part says which rows are wanted: those of a collection at a timestamp, from behind a
// key on. Without a collection there are none, and the versions of that time stay for
// half a minute: who takes long says so often enough.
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
	Restorer string `json:"restorer"` // who restores
}

// The columns of rows of key-value collections: bytes, bytes, and microseconds since
// 2000, NULL for those that stay.
const (
	KeyColumn    = 1
	ValueColumn  = 2
	ExpiryColumn = 3
)

// The columns of rows of keyspaces beside KeyColumn: bytes, and the object.Extent of the key's pieces
// before this one, NULL if it is the only one.
const (
	PieceColumn  = 2
	BeforeColumn = 3
)

// MaxRows is how many bytes of rows RESTORE ROWS takes at once. One row may be longer.
const MaxRows = 1 << 20

// AppendRow appends a row behind its length.
func AppendRow(dst, row []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(row))), row...)
}

// NextRow returns the first row of rows, and what follows it.
func NextRow(rows []byte) (row, rest []byte, err error) {
	n, w := binary.Uvarint(rows)
	if w <= 0 || n > uint64(len(rows)-w) {
		return nil, nil, dberr.New(dberr.DataCorrupted, "rows of a backup end within a row")
	}
	return rows[w : w+int(n)], rows[w+int(n):], nil
}
