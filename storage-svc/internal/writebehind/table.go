package writebehind

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"iter"
	"math"
	"slices"
	"sort"
	"sync"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/storage-svc/internal/mvcc"
	"nodedb.internal/storage-svc/internal/state"
)

// table is a hash map made of records in byte chunks and an open-addressing index. Neither contains
// pointers. An index slot is 0 or has the bits
//
//	hash(28) chunk(20) offset(16)
//
// where chunks are numbered from 1.
type table struct {
	from   state.Behind // the table's first log entry
	seed   maphash.Seed
	slots  []uint64 // length is a power of two; at most half full
	keys   int
	chunks [][]byte
	tail   int   // the chunk for small records, or 0 if there is none
	cuts   []cut // sorted and non-overlapping
	era    uint32
	size   int64 // memory used, including the memory needed for sorting

	collections map[catalog.ID]bool // the collections that have keys in the table
	lastOf      catalog.ID          // the collection of the last new key, or 0
}

const (
	offsetBits = 16
	placeBits  = 36
	chunkBytes = 1 << offsetBits
	ownChunk   = chunkBytes / 8 // a longer record gets its own chunk
	firstSlots = 256
	slotBytes  = 8 + 24/2 // a slot, plus its share of the memory for sorting
	cutBytes   = 64
)

// spare holds the chunks of flushed tables for reuse.
var spare = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// cut is a range delete, or the part of it that later ones do not cover. It hides records with a
// lower era, a counter that increases with every range delete.
type cut struct {
	lower, upper []byte
	era          uint32
}

// record is the latest write of a key. The slice extends to the end of its chunk. The format is
//
//	era(4) len(key)(4) room(4) len(value)(4) key value
//
// A later value overwrites this one in place if it fits in room bytes.
type record []byte

const (
	recordHead = 16
	deleted    = math.MaxUint32 // the value length that marks a delete
)

func (r record) era() uint32   { return binary.LittleEndian.Uint32(r) }
func (r record) key() []byte   { return r[recordHead:][:binary.LittleEndian.Uint32(r[4:])] }
func (r record) capacity() int { return int(binary.LittleEndian.Uint32(r[8:])) }

// value returns the record's value, or nil if the record is a delete.
func (r record) value() []byte {
	n := binary.LittleEndian.Uint32(r[12:])
	if n == deleted {
		return nil
	}
	return r[recordHead+len(r.key()):][:n]
}

func (r record) set(era uint32, val []byte) {
	n := uint32(copy(r[recordHead+len(r.key()):], val))
	if val == nil {
		n = deleted
	}
	binary.LittleEndian.PutUint32(r, era)
	binary.LittleEndian.PutUint32(r[12:], n)
}

func newTable(from state.Behind) *table {
	return &table{
		from: from, seed: maphash.MakeSeed(), slots: make([]uint64, firstSlots), size: firstSlots * slotBytes,
		chunks: make([][]byte, 1, 8), collections: map[catalog.ID]bool{},
	}
}

func (t *table) record(slot uint64) record {
	return t.chunks[slot&(1<<placeBits-1)>>offsetBits][slot&(chunkBytes-1):]
}

// findSlot returns the index slot of a key, or the empty slot where it would be inserted.
func (t *table) findSlot(key []byte) (slot *uint64, hash uint64) {
	hash = maphash.Bytes(t.seed, key) >> placeBits
	for i := hash; ; i++ {
		slot = &t.slots[i&uint64(len(t.slots)-1)]
		if *slot == 0 || *slot>>placeBits == hash && bytes.Equal(t.record(*slot).key(), key) {
			return slot, hash
		}
	}
}

// put records a write. A nil value deletes the key.
func (t *table) put(key, val []byte) {
	slot, hash := t.findSlot(key)
	if *slot == 0 {
		t.keys++
		if coll := mvcc.CollectionOf(key); coll != t.lastOf {
			t.lastOf, t.collections[coll] = coll, true
		}
	} else if r := t.record(*slot); len(val) <= r.capacity() {
		r.set(t.era, val)
		return
	}
	room := (len(val) + 7) &^ 7 // leave space for counters to grow by a digit
	*slot = hash<<placeBits | t.allocate(recordHead+len(key)+room)
	r := t.record(*slot)
	binary.LittleEndian.PutUint32(r[4:], uint32(len(key)))
	binary.LittleEndian.PutUint32(r[8:], uint32(room))
	copy(r[recordHead:], key)
	r.set(t.era, val)
	if 2*t.keys > len(t.slots) {
		t.grow()
	}
}

// allocate allocates n bytes and returns their chunk number and offset.
func (t *table) allocate(n int) uint64 {
	if n > ownChunk {
		t.chunks = append(t.chunks, make([]byte, n))
		t.size += int64(n)
		return uint64(len(t.chunks)-1) << offsetBits
	}
	if c := t.chunks[t.tail]; len(c)+n > cap(c) {
		t.tail = len(t.chunks)
		t.chunks = append(t.chunks, spare.Get().(*[chunkBytes]byte)[:0])
		t.size += chunkBytes
	}
	at := len(t.chunks[t.tail])
	t.chunks[t.tail] = t.chunks[t.tail][:at+n]
	return uint64(t.tail)<<offsetBits | uint64(at)
}

func (t *table) grow() {
	old := t.slots
	t.slots = make([]uint64, 2*len(old))
	t.size += int64(len(old)) * slotBytes
	mask := uint64(len(t.slots) - 1)
	for _, slot := range old {
		if slot == 0 {
			continue
		}
		i := slot >> placeBits & mask
		for t.slots[i] != 0 {
			i = (i + 1) & mask
		}
		t.slots[i] = slot
	}
}

// deleteRange records a non-empty range delete, without visiting any keys.
func (t *table) deleteRange(lower, upper []byte) {
	t.era++
	t.size += int64(cutBytes + len(lower) + len(upper))
	c := cut{bytes.Clone(lower), bytes.Clone(upper), t.era}
	i := t.firstCutEndingAfter(lower)
	j := i
	for j < len(t.cuts) && compare(t.cuts[j].lower, upper) < 0 {
		j++
	}
	with := make([]cut, 0, 3)
	if i < j && compare(t.cuts[i].lower, lower) < 0 {
		with = append(with, cut{t.cuts[i].lower, c.lower, t.cuts[i].era})
	}
	with = append(with, c)
	if i < j && compare(upper, t.cuts[j-1].upper) < 0 {
		with = append(with, cut{c.upper, t.cuts[j-1].upper, t.cuts[j-1].era})
	}
	t.cuts = slices.Replace(t.cuts, i, j, with...)
}

// firstCutEndingAfter returns the index of the first range delete that ends after key.
func (t *table) firstCutEndingAfter(key []byte) int {
	return sort.Search(len(t.cuts), func(i int) bool { return compare(key, t.cuts[i].upper) < 0 })
}

// cutAt returns the era of the latest range delete that covers key, or 0 if there is none.
func (t *table) cutAt(key []byte) uint32 {
	if i := t.firstCutEndingAfter(key); i < len(t.cuts) && compare(t.cuts[i].lower, key) <= 0 {
		return t.cuts[i].era
	}
	return 0
}

// get returns the buffered value of a key, or nil if it was deleted. touched is false if the table
// has no write for the key. t may be nil.
func (t *table) get(key []byte) (val []byte, touched bool) {
	if t == nil {
		return nil, false
	}
	era := t.cutAt(key)
	if slot, _ := t.findSlot(key); *slot != 0 {
		if r := t.record(*slot); r.era() >= era {
			return r.value(), true
		}
	}
	return nil, era > 0
}

// hasCollection reports whether the table has keys of a collection. t may be nil.
func (t *table) hasCollection(coll catalog.ID) bool { return t != nil && t.collections[coll] }

// sorted yields, in order, the keys that no range delete hides, with their values. A nil value is a
// delete.
func (t *table) sorted() iter.Seq2[[]byte, []byte] {
	// Most comparisons are decided by key prefixes, without reading the records.
	type item struct{ index, begins, slot uint64 }
	items := make([]item, 0, t.keys)
	for _, slot := range t.slots {
		if slot == 0 {
			continue
		}
		if r := t.record(slot); r.era() >= t.cutAt(r.key()) {
			key := r.key()
			var head [20]byte // shard, collection and index, and 8 more bytes
			copy(head[:], key[:mvcc.Comparer.Split(key)])
			items = append(items, item{binary.BigEndian.Uint64(head[4:]), binary.BigEndian.Uint64(head[12:]), slot})
		}
	}
	slices.SortFunc(items, func(a, b item) int {
		switch {
		case a.index != b.index:
			return cmp.Compare(a.index, b.index)
		case a.begins != b.begins:
			return cmp.Compare(a.begins, b.begins)
		}
		return compare(t.record(a.slot).key(), t.record(b.slot).key())
	})
	return func(yield func(key, val []byte) bool) {
		for _, it := range items {
			if r := t.record(it.slot); !yield(r.key(), r.value()) {
				return
			}
		}
	}
}

// release returns the chunks to the pool. t must not be used afterwards.
func (t *table) release() {
	for _, c := range t.chunks {
		if cap(c) == chunkBytes {
			spare.Put((*[chunkBytes]byte)(c[:chunkBytes]))
		}
	}
	t.chunks = nil
}
