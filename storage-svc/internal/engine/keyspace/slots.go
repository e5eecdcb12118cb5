package keyspace

import (
	"math/bits"
	"unsafe"

	"nodedb.internal/services/redis/keyspace/object"
)

// slot is the in-memory state of a key. A slot without the flag present either records that the key
// does not exist (a trace), or stands in for a key that is lent to a transaction.
type slot struct {
	next *slot
	object.Object
	key string
	// version is the version of the key's last change, or a later one that no other change of the
	// key has had.
	version int64
	hash    uint32
	size    uint32 // accounted memory, in units of grain
	due     uint32 // the second at which the expiry wheel has the key; 0 if unknown
	flags   flags
	kind    object.Kind // the object's kind while the slot is cold
}

type flags uint16

const (
	present  flags = 1 << iota
	large          // stored as separate elements
	packed         // bulky, but stored whole in its head by a transaction
	metered        // became bulky in the current step, which was charged for its elements
	cold           // elements not loaded: the object is large, or packed with its dump in Bytes
	huge           // cold, and so big that it is loaded in the background
	lent           // a transaction may have changed the stored value; see table.reloadLent
	dirty          // modified by the current step
	modified       // modified since it was loaded, so Pebble may not have it yet
	used           // accessed since the last eviction pass
	// These record whether the slot is included in table.keys and table.expiring.
	counted
	countedExpiring
)

func (s *slot) hasFlag(f flags) bool { return s.flags&f != 0 }

func (s *slot) kindOf() object.Kind {
	if s.hasFlag(cold) {
		return s.kind
	}
	return s.Kind()
}

const grain = 16

// sizeInGrains returns the memory of a slot, including its share of the buckets, in units of grain.
func (s *slot) sizeInGrains() uint32 {
	n := int(unsafe.Sizeof(*s)) + 2*grain + len(s.key) + cap(s.Bytes)
	if s.Items != nil {
		n += s.Items.Size()
	}
	return uint32(n / grain)
}

// slots is a hash table whose buckets are ordered by hash, so that a hash can serve as a cursor. It
// is divided into segments that resize independently, which keeps each resize short.
type slots [segments]struct {
	buckets []*slot
	count   int
}

const (
	segmentBits = 8
	segments    = 1 << segmentBits
	hashes      = 1 << 32
)

// bucketShift returns the number of low hash bits that vary within one bucket, for a segment of n
// buckets.
func bucketShift(n int) int { return 32 - segmentBits - bits.TrailingZeros(uint(n)) }

func (m *slots) bucket(hash uint32) **slot {
	b := m[hash>>(32-segmentBits)].buckets
	if b == nil {
		return nil
	}
	return &b[int(hash>>bucketShift(len(b)))&(len(b)-1)]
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

// remove removes a slot and reports whether it was in the table.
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

// appendBucketSlots appends the slots of from's bucket whose hash is at least from, and returns the first
// hash of the next bucket.
func (m *slots) appendBucketSlots(dst []*slot, from uint32) (_ []*slot, end uint64) {
	low := bucketShift(max(1, len(m[from>>(32-segmentBits)].buckets)))
	if b := m.bucket(from); b != nil {
		for s := *b; s != nil; s = s.next {
			if s.hash >= from {
				dst = append(dst, s)
			}
		}
	}
	return dst, (uint64(from)>>low + 1) << low
}
