package object

import (
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
	"slices"
	"unsafe"
)

// Dict has names, and a value for each, at the places 0 to Len()-1. While there are no more than
// SmallDict they stay in the order in which they came. The zero Dict is empty.
type Dict[V any] struct {
	entries []dictEntry[V]
	// buckets has the first link of the chain for each value of a hash's upper bits; nil for few entries.
	// A link is a place + 1, and 0 ends a chain.
	buckets []uint32
	names   int // their bytes
}

type dictEntry[V any] struct {
	value      V
	name       string
	hash, next uint32
}

const (
	// SmallDict is how many names keep their order, and are scanned at once.
	SmallDict = 512
	// unindexed is how many names are compared one by one.
	unindexed = 8

	// A cursor is dictEpoch and then a hash: 53 bits, which JavaScript and Lua can tell apart.
	hashBits  = 28
	epochBits = 25
)

// Hashes are a secret of the process, so that nobody can choose names of one bucket. The epoch tells its
// cursors from those of other processes, and is never 0.
var (
	dictSeed  = maphash.MakeSeed()
	dictEpoch = 1 + rand.Uint64N(1<<epochBits-1)
)

func dictHash(name []byte) uint32 { return uint32(maphash.Bytes(dictSeed, name) >> (64 - hashBits)) }

// Len counts the names.
func (d *Dict[V]) Len() int { return len(d.entries) }

// Size is the bytes of memory, without what values point to.
func (d *Dict[V]) Size() int {
	return cap(d.entries)*int(unsafe.Sizeof(dictEntry[V]{})) + 4*len(d.buckets) + d.names
}

// Name returns the name at a place.
func (d *Dict[V]) Name(i int) string { return d.entries[i].name }

// Value returns the value at a place. The pointer is good until the next Put or Remove.
func (d *Dict[V]) Value(i int) *V { return &d.entries[i].value }

// Find returns the place of a name; -1 if it has none.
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

// Put returns the place of a name. One that is added comes last, and has the zero value.
func (d *Dict[V]) Put(name []byte) (i int, added bool) {
	if i = d.Find(name); i >= 0 {
		return i, false
	}
	i = len(d.entries)
	d.entries = append(d.entries, dictEntry[V]{name: string(name), hash: dictHash(name)})
	d.names += len(name)
	if i >= max(unindexed, len(d.buckets)) && len(d.buckets) < 1<<hashBits {
		d.index()
	} else if d.buckets != nil {
		d.link(i)
	}
	return i, true
}

// Remove takes out the name at a place. Those at lower places stay where they are.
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
		d.index()
	}
}

// Scan visits about count places, and returns the cursor with which to go on; 0 begins and ends. A name
// that is there throughout is visited, whatever else changes and however often the Dict is made anew.
// With the cursor of another process it begins again. visit does not change the Dict.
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
	for shift := d.shift(); from < 1<<hashBits; from = (from>>shift + 1) << shift {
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

func (d *Dict[V]) shift() int                 { return hashBits - bits.TrailingZeros(uint(len(d.buckets))) }
func (d *Dict[V]) bucket(hash uint32) *uint32 { return &d.buckets[hash>>d.shift()] }

// index makes the buckets anew, more than there are entries.
func (d *Dict[V]) index() {
	if d.buckets = nil; len(d.entries) > unindexed {
		d.buckets = make([]uint32, 1<<min(bits.Len(uint(len(d.entries))), hashBits))
		for i := range d.entries {
			d.link(i)
		}
	}
}

func (d *Dict[V]) link(i int) {
	first := d.bucket(d.entries[i].hash)
	d.entries[i].next, *first = *first, uint32(i+1)
}

// linkTo returns the link that leads to a place.
func (d *Dict[V]) linkTo(i int) *uint32 {
	link := d.bucket(d.entries[i].hash)
	for *link != uint32(i+1) {
		link = &d.entries[*link-1].next
	}
	return link
}
