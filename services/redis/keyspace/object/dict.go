package object

import (
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
	"slices"
	"unsafe"
)

// Dict maps names to values, which are stored at the indexes 0 to Len()-1. Up to SmallDict entries
// keep their insertion order. The zero Dict is empty.
type Dict[V any] struct {
	entries []dictEntry[V]
	// buckets holds the first link of each hash chain, indexed by the upper bits of the hash. It is
	// nil while there are few entries. A link is an entry index plus 1, and 0 ends a chain.
	buckets []uint32
	names   int // total size of the names
}

type dictEntry[V any] struct {
	value      V
	name       string
	hash, next uint32
}

const (
	// SmallDict is the size up to which a Dict keeps its insertion order and is scanned in one call.
	SmallDict = 512
	// unindexed is the size up to which lookups use a linear search.
	unindexed = 8

	// A cursor consists of dictEpoch followed by a hash. It has 53 bits, so that JavaScript and Lua
	// numbers can represent it exactly.
	hashBits  = 28
	epochBits = 25
)

// The hash seed is random per process, so that clients cannot choose names that collide. The epoch
// distinguishes this process's cursors from those of other processes, and is never 0.
var (
	dictSeed  = maphash.MakeSeed()
	dictEpoch = 1 + rand.Uint64N(1<<epochBits-1)
)

func dictHash(name []byte) uint32 { return uint32(maphash.Bytes(dictSeed, name) >> (64 - hashBits)) }

// Len counts the names.
func (d *Dict[V]) Len() int { return len(d.entries) }

// Size returns the memory used in bytes, excluding anything that the values point to.
func (d *Dict[V]) Size() int {
	return cap(d.entries)*int(unsafe.Sizeof(dictEntry[V]{})) + 4*len(d.buckets) + d.names
}

// Name returns the name at index i.
func (d *Dict[V]) Name(i int) string { return d.entries[i].name }

// Value returns a pointer to the value at index i. It is valid until the next Put or Remove.
func (d *Dict[V]) Value(i int) *V { return &d.entries[i].value }

// Find returns the index of a name, or -1.
func (d *Dict[V]) Find(name []byte) int {
	if d.buckets == nil {
		for i := range d.entries {
			if d.entries[i].name == string(name) {
				return i
			}
		}
		return -1
	}
	hash := dictHash(name)
	for link := *d.bucket(hash); link != 0; link = d.entries[link-1].next {
		if e := &d.entries[link-1]; e.hash == hash && e.name == string(name) {
			return int(link - 1)
		}
	}
	return -1
}

// Put returns the index of a name. A new name is added at the end, with the zero value.
func (d *Dict[V]) Put(name []byte) (i int, added bool) {
	if i = d.Find(name); i >= 0 {
		return i, false
	}
	i = len(d.entries)
	d.entries = append(d.entries, dictEntry[V]{name: string(name), hash: dictHash(name)})
	d.names += len(name)
	if i >= max(unindexed, len(d.buckets)) && len(d.buckets) < 1<<hashBits {
		d.rebuildBuckets()
	} else if d.buckets != nil {
		d.linkEntry(i)
	}
	return i, true
}

// Remove deletes the entry at index i. Entries at lower indexes do not move.
func (d *Dict[V]) Remove(i int) {
	last := len(d.entries) - 1
	d.names -= len(d.entries[i].name)
	if d.buckets != nil {
		*d.linkTo(i) = d.entries[i].next
	}
	step := 1
	if last >= SmallDict {
		step = max(1, last-i)
	}
	for ; i < last; i += step {
		if d.buckets != nil {
			*d.linkTo(i + step) = uint32(i + 1)
		}
		d.entries[i] = d.entries[i+step]
	}
	d.entries[last] = dictEntry[V]{}
	if d.entries = d.entries[:last]; cap(d.entries) > 2*unindexed && last < cap(d.entries)/4 {
		d.entries = slices.Clone(d.entries)
		d.rebuildBuckets()
	}
}

// Scan visits about count entries and returns the next cursor. A scan starts and ends with cursor
// 0. A name that is present during the whole scan is always visited, even if the Dict is modified
// or rebuilt. A cursor from another process restarts the scan. visit must not modify the Dict.
func (d *Dict[V]) Scan(cursor uint64, count int, visit func(i int)) uint64 {
	if len(d.entries) <= SmallDict {
		for i := range d.entries {
			visit(i)
		}
		return 0
	}
	var from uint32
	if cursor>>hashBits == dictEpoch {
		from = uint32(cursor) % (1 << hashBits)
	}
	for shift := d.bucketShift(); from < 1<<hashBits; from = (from>>shift + 1) << shift {
		if count <= 0 {
			return dictEpoch<<hashBits | uint64(from)
		}
		for link := *d.bucket(from); link != 0; link = d.entries[link-1].next {
			if d.entries[link-1].hash >= from {
				visit(int(link - 1))
				count--
			}
		}
	}
	return 0
}

func (d *Dict[V]) bucketShift() int           { return hashBits - bits.TrailingZeros(uint(len(d.buckets))) }
func (d *Dict[V]) bucket(hash uint32) *uint32 { return &d.buckets[hash>>d.bucketShift()] }

// rebuildBuckets rebuilds the buckets, with more buckets than entries.
func (d *Dict[V]) rebuildBuckets() {
	if d.buckets = nil; len(d.entries) > unindexed {
		d.buckets = make([]uint32, 1<<min(bits.Len(uint(len(d.entries))), hashBits))
		for i := range d.entries {
			d.linkEntry(i)
		}
	}
}

func (d *Dict[V]) linkEntry(i int) {
	first := d.bucket(d.entries[i].hash)
	d.entries[i].next, *first = *first, uint32(i+1)
}

// linkTo returns the link that points to entry i.
func (d *Dict[V]) linkTo(i int) *uint32 {
	link := d.bucket(d.entries[i].hash)
	for *link != uint32(i+1) {
		link = &d.entries[*link-1].next
	}
	return link
}
