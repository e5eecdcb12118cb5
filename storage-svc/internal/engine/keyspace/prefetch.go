package keyspace

import (
	"encoding/binary"

	"nodedb.internal/services/redis/keyspace"
)

// prefetched is the number of commands that prefetch looks ahead.
const prefetched = 32

// prefetch loads the first key of each upcoming command into the CPU cache, and returns the total
// length of those commands. A lookup has four dependent cache misses (bucket, slot, key and value),
// which are a third of the cost of a GET. In loops without dependencies, the misses of many
// commands overlap.
func (t *table) prefetch(commands []byte) (n int) {
	var hashes [prefetched]uint32
	count, rest := 0, commands
	for ; count < prefetched && len(rest) > 0; count++ {
		var key []byte
		key, rest = secondArgument(rest)
		hashes[count] = keyspace.Hash(t.desc, key[:min(len(key), 256)])
	}
	if count > 1 {
		t.st.fetched += t.slots.touchBuckets(hashes[:count])
	}
	return len(commands) - len(rest)
}

// secondArgument returns the second argument of the first command, and the remaining commands. It
// returns nil for both if the input is malformed.
func secondArgument(b []byte) (arg, rest []byte) {
	args, w := binary.Uvarint(b)
	for i := uint64(0); w > 0; i++ {
		if b = b[w:]; i == args {
			return arg, b
		}
		var size uint64
		if size, w = binary.Uvarint(b); w <= 0 || size > uint64(len(b)-w) {
			break
		}
		if i == 1 {
			arg = b[w : w+int(size)]
		}
		w += int(size)
	}
	return nil, nil
}

// touchBuckets touches the memory that get would read. It returns a checksum so that the compiler does not
// remove the reads.
func (m *slots) touchBuckets(hashes []uint32) (sum byte) {
	var found [prefetched]*slot
	for i, hash := range hashes {
		if b := m.bucket(hash); b != nil {
			found[i] = *b
		}
	}
	for range 2 {
		for _, s := range found[:len(hashes)] {
			if s != nil {
				sum += byte(s.hash) + byte(len(s.Bytes))
			}
		}
		for i, hash := range hashes {
			if s := found[i]; s != nil && s.hash != hash {
				found[i] = s.next
			}
		}
	}
	for _, s := range found[:len(hashes)] {
		if s != nil && len(s.key) > 0 && len(s.Bytes) > 0 {
			sum += s.key[0] + s.Bytes[0]
		}
	}
	return sum
}
