package text

import (
	"encoding/binary"
	"math/bits"

	"nodedb.internal/services/sql/value"
)

func hashText(s value.Value) value.Value {
	return value.NewInt(value.Int4, int64(int32(lookup3(s.Str(), 0))))
}

func hashTextExtended(s, seed value.Value) value.Value {
	return value.NewInt(value.Int8, int64(lookup3(s.Str(), uint64(seed.Int()))))
}

// lookup3 computes the variant of Bob Jenkins's hash that PostgreSQL uses on little-endian machines. The
// values must be equal, because applications store them and use them as keys of advisory locks.
func lookup3(s string, seed uint64) uint64 {
	start := 0x9e3779b9 + 3923095 + uint32(len(s))
	h := hashState{start, start, start}
	if seed != 0 {
		h[0] += uint32(seed >> 32)
		h[1] += uint32(seed)
		h.mix()
	}
	for ; len(s) >= 12; s = s[12:] {
		h.add(s[:12], 0)
		h.mix()
	}
	h.add(s, 8)
	for i, shift := range [...]int{14, 11, 25, 16, 4, 14, 24} {
		to, from := (i+2)%3, (i+1)%3
		h[to] = (h[to] ^ h[from]) - bits.RotateLeft32(h[from], shift)
	}
	return uint64(h[1])<<32 | uint64(h[2])
}

type hashState [3]uint32

// add adds up to 12 bytes to the state as three words. It shifts the third word left by shift bits.
func (h *hashState) add(s string, shift int) {
	var block [12]byte
	copy(block[:], s)
	h[0] += binary.LittleEndian.Uint32(block[0:])
	h[1] += binary.LittleEndian.Uint32(block[4:])
	h[2] += binary.LittleEndian.Uint32(block[8:]) << shift
}

func (h *hashState) mix() {
	for i, shift := range [...]int{4, 6, 8, 16, 19, 4} {
		to, next, from := i%3, (i+1)%3, (i+2)%3
		h[to] = (h[to] - h[from]) ^ bits.RotateLeft32(h[from], shift)
		h[from] += h[next]
	}
}
