package plan

import (
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Claim changes whose the keys of unique indexes are. A key that is neither free nor
// one of the rows' that an item names is a UniqueViolation.
//
// Entries of a unique index lie beside their rows, in many shards. What decides is the
// claim: one value a key, under the index's Keys, in the shard that the key hashes to. It
// holds the Owner. A transaction that writes a row claims its keys as well, and locks
// them by that, so that of two rows with one key the second waits, and fails.
type Claim struct {
	Table Table
	Keys  OwnedKeys
	// Ask: who has a key that is not to be had is the answer, one row of an Owner (bytea)
	// for each item, NULL where it was claimed. The key is not locked then.
	Ask bool
}

// OwnedKeys are keys and whose they are.
type OwnedKeys []OwnedKey

func (k *OwnedKeys) Len() int { return len(*k) }
func (k *OwnedKeys) At(i int) (uint16, int) {
	return (*k)[i].VShard, len((*k)[i].Key) + len((*k)[i].From) + len((*k)[i].To)
}

// OwnedKey is a key of a unique index: it belongs to From, or to nobody, and will be
// To's; an empty Owner is nobody.
type OwnedKey struct {
	Index    catalog.ID
	VShard   uint16 // of the key
	Key      []byte
	From, To Owner
}

// Owner names a row: its vshard, two bytes, and its primary key.
type Owner []byte

// OwnerOf returns a row's name.
func OwnerOf(vshard uint16, key []byte) Owner {
	return append(append(make(Owner, 0, 2+len(key)), byte(vshard>>8), byte(vshard)), key...)
}

// Row returns the row that an Owner names.
func (o Owner) Row() Key { return Key{VShard: uint16(o[0])<<8 | uint16(o[1]), Key: o[2:]} }

func (*Claim) Kind() Kind         { return KindClaim }
func (o *Claim) About() About     { return About{Class: Writes, Table: o.Table, Needs: toWrite} }
func (o *Claim) Items() Items     { return &o.Keys }
func (o *Claim) Only(is []int) Op { c := *o; c.Keys = pick(o.Keys, is); return &c }

// BackfillKeys claims, for a unique index that is being built, the keys that rows (To) had
// at the timestamp At. A key that another row had then is a UniqueViolation.
//
// Whoever gains or loses a key meanwhile writes its claim. So a claim that is newer than At
// is left as it is, and the answer has a row with the item's To (bytea): that one has to be
// read again. The same goes for a key that is locked, unless it is the only one: to wait
// while holding others could end in a deadlock.
type BackfillKeys struct {
	Table Table
	Keys  OwnedKeys
	At    uint64
}

func (*BackfillKeys) Kind() Kind         { return KindBackfillKeys }
func (o *BackfillKeys) About() About     { return About{Class: Maintains, Table: o.Table} }
func (o *BackfillKeys) Items() Items     { return &o.Keys }
func (o *BackfillKeys) Only(is []int) Op { c := *o; c.Keys = pick(o.Keys, is); return &c }

// DropKeys removes all claims of a unique index in this shard: of one that is gone.
type DropKeys struct{ Keys catalog.ID }

func (*DropKeys) Kind() Kind   { return KindDropKeys }
func (*DropKeys) About() About { return About{Class: Maintains} }

// ReadClaims reads the keys that a write of a transaction has changed. They follow what
// it returns, behind a batch without columns: the gateway claims them, when the statement
// is through, since many may belong to other shards. Index tells what each is:
//
//	a unique index's ID    a key that row From gives up, or row To takes
//	a foreign key's ID     the key of a parent that a row wants, in the row's types
//	the primary key's ID   that of a deleted row, to which others may refer
//	a unique index's Keys  the like, lost by row From; To is a tuple with its new key, if it stays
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
