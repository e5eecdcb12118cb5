package keyspace

import (
	"math/bits"
	"unsafe"

	"nodedb.internal/services/redis/keyspace/object"
)

// slot is what a table knows of a key. One that is not there is the trace of a key, or a guard of one
// that is lent.
type slot struct {
	next *slot
	object.Object
	key string
	// version is that of its last change, or a later one that no other change of the key has had.
	version int64
	hash    uint32
	size    uint32 // of memory, as it is accounted, in grains
	due     uint32 // the second at which the wheel has it; 0: not known
	flags   flags
	kind    object.Kind // of one that is cold
}

type flags uint16

const (
	there   flags = 1 << iota
	large         // it is stored as elements
	packed        // bulky, but a transaction has left all of it in its head
	metered       // bulky since the step under way, which has paid for its elements
	cold          // its elements are not loaded: it is large, or packed and has its dump in Bytes
	huge          // cold, and nobody else is to wait while they are
	lent          // the store may have something else: see table.recall
	dirty         // changed by the step under way
	novel         // changed since it was read, so that the store may have it late
	used          // since eviction last came by
	// What it adds to the table's census.
	counted
	countedExpiring
)

func (s *slot) is(f flags) bool { return s.flags&f != 0 }

func (s *slot) kindOf() object.Kind {
	if s.is(cold) {
		return s.kind
	}
	return s.Kind()
}

const grain = 16

// grains returns the memory of a slot, with its share of the buckets.
func (s *slot) grains() uint32 {
	n := int(unsafe.Sizeof(*s)) + 2*grain + len(s.key) + cap(s.Bytes)
	if s.Items != nil {
		n += s.Items.Size()
	}
	return uint32(n / grain)
}

// slots is a hash table whose buckets are in the order of the hashes, which makes a hash a cursor. It has
// segments that grow each by itself, so that none takes long for it.
type slots [segments]struct {
	buckets []*slot
	count   int
}

const (
	segmentBits = 8
	segments    = 1 << segmentBits
	hashes      = 1 << 32
)

// shift returns how many low bits the hashes in one of n buckets differ in.
func shift(n int) int { return 32 - segmentBits - bits.TrailingZeros(uint(n)) }

func (m *slots) bucket(hash uint32) **slot {
	b := m[hash>>(32-segmentBits)].buckets
	if b == nil {
		return nil
	}
	return &b[int(hash>>shift(len(b)))&(len(b)-1)]
}

func (m *slots) get(hash uint32, key []byte) *slot {
	b := m.bucket(hash)
	if b == nil {
		return nil
	}
	s := *b
	for s != nil && (s.hash != hash || s.key != string(key)) {
		s = s.next
	}
	return s
}

func (m *slots) add(s *slot) {
	seg := &m[s.hash>>(32-segmentBits)]
	if seg.count++; seg.count > len(seg.buckets) && len(seg.buckets) < hashes/segments {
		m.resize(s.hash, max(1, 2*len(seg.buckets)))
	}
	b := m.bucket(s.hash)
	s.next, *b = *b, s
}

// remove tells whether the slot was there.
func (m *slots) remove(s *slot) bool {
	at := m.bucket(s.hash)
	for at != nil && *at != nil && *at != s {
		at = &(*at).next
	}
	if at == nil || *at == nil {
		return false
	}
	*at, s.next = s.next, nil
	seg := &m[s.hash>>(32-segmentBits)]
	if seg.count--; seg.count < len(seg.buckets)/8 {
		m.resize(s.hash, len(seg.buckets)/4)
	}
	return true
}

func (m *slots) resize(hash uint32, n int) {
	seg := &m[hash>>(32-segmentBits)]
	old := seg.buckets
	seg.buckets = make([]*slot, n)
	for _, s := range old {
		for s != nil {
			b, next := m.bucket(s.hash), s.next
			s.next, *b, s = *b, s, next
		}
	}
}

// neighbours appends the slots from a hash on to the end of its bucket, and returns the first hash behind that.
func (m *slots) neighbours(dst []*slot, from uint32) (_ []*slot, end uint64) {
	low := shift(max(1, len(m[from>>(32-segmentBits)].buckets)))
	if b := m.bucket(from); b != nil {
		for s := *b; s != nil; s = s.next {
			if s.hash >= from {
				dst = append(dst, s)
			}
		}
	}
	return dst, (uint64(from)>>low + 1) << low
}
