package exec

import (
	"math/bits"
	"slices"

	"nodedb.internal/services/sql/value"
)

// KeyTable numbers distinct keys from 0, in the order in which they are added. Integers of different
// widths are equal if their values are, and so are text and varchar.
type KeyTable struct{ t *table }

// NewKeyTable returns an empty table for keys with the given column types.
func NewKeyTable(types []value.Type) KeyTable { return KeyTable{newTable(types)} }

// Add returns the number of the key in a row of keys, and whether the key is new.
func (k KeyTable) Add(keys *value.Batch, row int) (n int, fresh bool) { return k.t.add(keys, row) }

// Find returns the number of the key in a row of keys, or -1 if the key was never added.
func (k KeyTable) Find(keys *value.Batch, row int) int { return k.t.find(keys, row) }

// Grow makes room for n more keys, which is cheaper than growing while they are added.
func (k KeyTable) Grow(n int) {
	k.t.hashes = slices.Grow(k.t.hashes, n)
	for i := range k.t.keys.Cols {
		k.t.keys.Cols[i].Grow(n)
	}
	if size := 1 << bits.Len(uint(4*(k.t.len()+n)/3)); size > len(k.t.slots) {
		k.t.resize(size)
	}
}

// Keys returns the keys in the order of their numbers. The caller must not modify them.
func (k KeyTable) Keys() *value.Batch { return &k.t.keys }

// Bytes returns the memory in use.
func (k KeyTable) Bytes() int { return k.t.bytes() }
