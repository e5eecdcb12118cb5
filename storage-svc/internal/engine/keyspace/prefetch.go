package keyspace

import (
	"encoding/binary"

	"nodedb.internal/services/redis/keyspace"
)

// prefetched is how many commands are looked at ahead.
const prefetched = 32

// prefetch brings the first keys of some commands into the processor's cache, and returns how many bytes
// these commands have. Bucket, slot, key and value are four misses one behind the other, a third of what a
// GET costs; in loops that wait for nothing those of many commands overlap.
func (t *table) prefetch(commands []byte) (n int) {
	var hashes [prefetched]uint32
	count, rest := 0, commands
	for ; count < prefetched && len(rest) > 0; count++ {
		var key []byte
		key, rest = secondArgument(rest)
		hashes[count] = keyspace.Hash(t.desc, key[:min(len(key), 256)])
	}
	if count > 1 {
		t.st.fetched += t.slots.fetch(hashes[:count])
	}
	return len(commands) - len(rest)
}

// secondArgument takes the first command off some; all of them if it is malformed.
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

// fetch reads what get would, and returns a sum of it, so that the compiler keeps the reads.
func (m *slots) fetch(hashes []uint32) (sum byte) {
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
