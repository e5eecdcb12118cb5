package keyspace

import (
	"testing"

	"nodedb.internal/services/schema/catalog"
)

// Keys are stored by hash, so the hash must never change. The expected values are Python's hashes
// of the same bytes, with PYTHONHASHSEED=0.
func TestHashStays(t *testing.T) {
	for key, want := range map[string]uint32{"a": 0x407448d2, "user:100": 0x467d7777, "session:0123456789abcde": 0x7a0203f0} {
		if got := Hash(&catalog.Collection{}, []byte(key)); got != want {
			t.Errorf("%s: %#x, want %#x", key, got, want)
		}
		if Hash(&catalog.Collection{Seed: 1}, []byte(key)) == want {
			t.Errorf("%s: the seed does not count", key)
		}
	}
}

func BenchmarkHash(b *testing.B) {
	c, key := &catalog.Collection{Seed: 1}, []byte("key:000000012345")
	for b.Loop() {
		Hash(c, key)
	}
}
