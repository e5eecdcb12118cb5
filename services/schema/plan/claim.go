package plan

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Claim creates, moves and removes unique-key entries. It fails with UniqueViolation if a key
// belongs to a row other than the item's From and To.
//
// The index entries of a unique index are stored with their rows, in many shards, so they cannot
// enforce uniqueness. That is the job of the unique-key entry (a claim). There is one per key,
// stored under the index's Keys in the shard that the key hashes to, and it holds the Owner. A
// transaction that writes a row also writes and thereby locks these entries. A second row with the
// same key therefore waits and then fails.
type Claim struct {
	Table Table
	Keys  OwnedKeys
	// Ask returns conflicts instead of failing. The result has one row per item: the Owner (bytea)
	// of a conflicting key, or NULL if the key was claimed. A conflicting key is not locked.
	Ask bool
}

// OwnedKeys is a list of unique keys with their owners.
type OwnedKeys []OwnedKey

func (k *OwnedKeys) Len() int { return len(*k) }
func (k *OwnedKeys) At(i int) (uint16, int) {
	return (*k)[i].VShard, len((*k)[i].Key) + len((*k)[i].From) + len((*k)[i].To)
}

// OwnedKey is a key of a unique index that passes from row From, if it has an owner, to row To. An
// empty Owner means no row.
type OwnedKey struct {
	Index    catalog.ID
	VShard   uint16 // the vshard of the key
	Key      []byte
	From, To Owner
}

// Owner identifies a row by its vshard (two bytes) and its primary key.
type Owner []byte

// OwnerOf returns the Owner that identifies a row.
func OwnerOf(vshard uint16, key []byte) Owner {
	return append(append(make(Owner, 0, 2+len(key)), byte(vshard>>8), byte(vshard)), key...)
}

// Row returns the row that an Owner names.
func (o Owner) Row() Key { return Key{VShard: uint16(o[0])<<8 | uint16(o[1]), Key: o[2:]} }

func (*Claim) Kind() Kind         { return KindClaim }
func (o *Claim) About() About     { return About{Class: Writes, Table: o.Table, RequiresAny: toWrite} }
func (o *Claim) Items() Items     { return &o.Keys }
func (o *Claim) Only(is []int) Op { c := *o; c.Keys = selectIndexes(o.Keys, is); return &c }

// BackfillKeys creates unique-key entries for an index that is being built, for the keys that the
// rows (To) had at timestamp At. It fails with UniqueViolation if another row had the same key at
// that time.
//
// Concurrent writers maintain the entries of the keys that they add or remove. An entry that is
// newer than At is therefore left unchanged, and the result has a row with the item's To (bytea),
// which the caller must read again. A locked key is treated in the same way unless it is the only
// item, because waiting while holding other locks could deadlock.
type BackfillKeys struct {
	Table Table
	Keys  OwnedKeys
	At    uint64
}

func (*BackfillKeys) Kind() Kind         { return KindBackfillKeys }
func (o *BackfillKeys) About() About     { return About{Class: Maintains, Table: o.Table} }
func (o *BackfillKeys) Items() Items     { return &o.Keys }
func (o *BackfillKeys) Only(is []int) Op { c := *o; c.Keys = selectIndexes(o.Keys, is); return &c }

// DropKeys removes all unique-key entries of a dropped index from this shard.
type DropKeys struct{ Keys catalog.ID }

func (*DropKeys) Kind() Kind   { return KindDropKeys }
func (*DropKeys) About() About { return About{Class: Maintains} }

// ReadClaims decodes the keys that a transaction's write has changed. They follow the write's
// result, after a batch without columns. The gateway processes them at the end of the statement,
// because they may belong to other shards. Index determines the meaning of each item:
//
//	a unique index's ID    a key that row From releases or row To takes
//	a foreign key's ID     a parent key that a row refers to, in the row's types
//	the primary key's ID   the key of a deleted row, to which others may refer
//	a unique index's Keys  a referenced key that row From has lost; if the row
//	                       remains, To is a tuple with its new key
func ReadClaims(b *value.Batch, keys OwnedKeys) OwnedKeys {
	var row []value.Value
	for i := range b.N {
		row = b.Row(row[:0], i)
		keys = append(keys, OwnedKey{
			Index: catalog.ID(row[0].Int()), VShard: uint16(row[1].Int()),
			Key: []byte(row[2].Str()), From: Owner(row[3].Str()), To: Owner(row[4].Str()),
		})
	}
	return keys
}
