package exec

import (
	"math/bits"

	"nodedb.internal/services/sql/value"
)

// table is a hash table that numbers distinct keys from 0 in order of insertion. NULLs compare as
// equal.
type table struct {
	keys   value.Batch
	hashes []uint64
	slots  []int32 // key number + 1, or 0 if free; length is a power of two
}

func newTable(types []value.Type) *table {
	t := &table{slots: make([]int32, 64)}
	t.keys.Reset(types)
	return t
}

func (t *table) len() int { return t.keys.N }

func (t *table) bytes() int { return t.keys.Bytes() + 8*len(t.hashes) + 4*len(t.slots) }

// add returns the number of row's key, and whether it is new.
func (t *table) add(keys *value.Batch, row int) (n int, fresh bool) {
	h := hashRow(keys, row)
	i := t.findSlot(keys, row, h)
	if s := t.slots[i]; s != 0 {
		return int(s - 1), false
	}
	n = t.keys.N
	t.keys.AppendRange(keys, row, row+1)
	t.hashes = append(t.hashes, h)
	t.slots[i] = int32(n + 1)
	if 4*t.keys.N > 3*len(t.slots) {
		t.resize(2 * len(t.slots))
	}
	return n, true
}

// find returns the number of row's key, -1 if it is not there.
func (t *table) find(keys *value.Batch, row int) int {
	return int(t.slots[t.findSlot(keys, row, hashRow(keys, row))]) - 1
}

// findSlot returns the slot that holds row's key, or the free one where it goes.
func (t *table) findSlot(keys *value.Batch, row int, h uint64) int {
	mask := uint64(len(t.slots) - 1)
	for i := h & mask; ; i = (i + 1) & mask {
		s := t.slots[i]
		if s == 0 || t.hashes[s-1] == h && equalRows(&t.keys, int(s-1), keys, row) {
			return int(i)
		}
	}
}

// resize changes the number of slots, which must be a power of two.
func (t *table) resize(slots int) {
	t.slots = make([]int32, slots)
	mask := uint64(len(t.slots) - 1)
	for n, h := range t.hashes {
		i := h & mask
		for t.slots[i] != 0 {
			i = (i + 1) & mask
		}
		t.slots[i] = int32(n + 1)
	}
}

const hashSeed = 0x9e3779b97f4a7c15

func hashRow(b *value.Batch, row int) uint64 {
	h := uint64(hashSeed)
	for c := range b.Cols {
		v := &b.Cols[c]
		switch {
		case v.IsNull(row):
			h = mixHash(h, 0x51)
		default:
			switch v.Type.Kind {
			case value.Int2, value.Int4, value.Int8, value.Date, value.Timestamp, value.Timestamptz, value.Time, value.Bool, value.OID:
				h = mixHash(h, uint64(v.Fixed()[row]))
			default:
				h = mixHash(h, value.Hash(hashSeed, v.At(row)))
			}
		}
	}
	// The low bits select the slot, and mix leaves them similar for consecutive integers.
	h *= hashSeed
	return h ^ h>>32
}

func mixHash(h, x uint64) uint64 {
	hi, lo := bits.Mul64(h^x, 0xff51afd7ed558ccd)
	return hi ^ lo ^ bits.RotateLeft64(x, 32)
}

func equalRows(a *value.Batch, i int, b *value.Batch, j int) bool {
	for c := range a.Cols {
		x, y := &a.Cols[c], &b.Cols[c]
		xn, yn := x.IsNull(i), y.IsNull(j)
		if xn || yn {
			if xn != yn {
				return false
			}
			continue
		}
		switch x.Type.Kind {
		case value.Int2, value.Int4, value.Int8, value.Date, value.Timestamp, value.Timestamptz, value.Time, value.Bool, value.OID:
			if x.Fixed()[i] != y.Fixed()[j] {
				return false
			}
		default:
			if !value.Equal(x.At(i), y.At(j)) {
				return false
			}
		}
	}
	return true
}

func anyNull(b *value.Batch, row int) bool {
	for c := range b.Cols {
		if b.Cols[c].IsNull(row) {
			return true
		}
	}
	return false
}
