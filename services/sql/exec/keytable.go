package exec

import "nodedb.internal/services/sql/value"

// KeyTable numbers distinct keys from 0, in the order in which they are added. Integers of different
// widths are equal if their values are, and so are text and varchar.
type KeyTable struct{ t *table }

// NewKeyTable returns an empty table for keys with the given column types.
func NewKeyTable(types []value.Type) KeyTable { return KeyTable{newTable(types)} }

// Add returns the number of the key in a row of keys, and whether the key is new.
func (k KeyTable) Add(keys *value.Batch, row int) (n int, fresh bool) { return k.t.add(keys, row) }

// Find returns the number of the key in a row of keys, or -1 if the key was never added.
func (k KeyTable) Find(keys *value.Batch, row int) int { return k.t.find(keys, row) }

// Keys returns the keys in the order of their numbers. The caller must not modify them.
func (k KeyTable) Keys() *value.Batch { return &k.t.keys }

// Bytes returns the memory in use.
func (k KeyTable) Bytes() int { return k.t.bytes() }
