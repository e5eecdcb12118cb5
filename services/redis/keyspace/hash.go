package keyspace

import (
	"encoding/binary"
	"math/bits"

	"nodedb.internal/services/schema/catalog"
)

// Hash defines the order of the keys of a keyspace across all its shards, and serves as the SCAN
// cursor. It must never change.
//
// The function is SipHash-1-3 (Aumasson and Bernstein, 2012), with the seed as both halves of its
// key. An application's users can often choose key names, and with faster hash functions they could
// construct any number of keys that collide under every seed.
func Hash(c *catalog.Collection, key []byte) uint32 {
	v0, v1, v2, v3 := c.Seed^0x736f6d6570736575, c.Seed^0x646f72616e646f6d, c.Seed^0x6c7967656e657261, c.Seed^0x7465646279746573
	last := uint64(len(key)) << 56
	for ; len(key) >= 8; key = key[8:] {
		word := binary.LittleEndian.Uint64(key)
		v0, v1, v2, v3 = sipRound(v0, v1, v2, v3^word)
		v0 ^= word
	}
	for i, b := range key {
		last |= uint64(b) << (8 * i)
	}
	v0, v1, v2, v3 = sipRound(v0, v1, v2, v3^last)
	v0, v1, v2, v3 = sipRound(v0^last, v1, v2^0xff, v3)
	v0, v1, v2, v3 = sipRound(sipRound(v0, v1, v2, v3))
	return uint32((v0 ^ v1 ^ v2 ^ v3) >> 32)
}

func sipRound(v0, v1, v2, v3 uint64) (_, _, _, _ uint64) {
	v0, v2 = v0+v1, v2+v3
	v1, v3 = bits.RotateLeft64(v1, 13)^v0, bits.RotateLeft64(v3, 16)^v2
	v0, v2 = bits.RotateLeft64(v0, 32)+v3, v2+v1
	return v0, bits.RotateLeft64(v1, 17) ^ v2, bits.RotateLeft64(v2, 32), bits.RotateLeft64(v3, 21) ^ v0
}
