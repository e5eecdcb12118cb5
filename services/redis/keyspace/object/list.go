package object

import (
	"encoding/binary"
	"iter"
	"slices"
	"unsafe"
)

// List is a Redis list, with values at the indexes 0 to Len()-1.
//
// An element's name is its position, an eight-byte big-endian number. Positions increase with the
// index and have gaps, so that a change rarely renames other elements. See list_position.go.
type List struct {
	followed
	// The list is a chain of short, non-empty chunks, so that no change moves much data.
	first, last *listChunk
	length      int
	size        int     // memory of chunks and values
	name        [8]byte // buffer for the journal
}

type listChunk struct {
	prev, next *listChunk
	entries    []listEntry
}

type listEntry struct {
	position uint64
	value    string
}

// End identifies the left or right end of a list.
type End bool

// These are the two ends of a list.
const (
	Left  End = false
	Right End = true
)

const listChunkLength = 128

var _ Items = (*List)(nil)

func (l *List) Kind() Kind    { return KindList }
func (l *List) Empty() bool   { return l.length == 0 }
func (l *List) Elements() int { return l.length }
func (l *List) Size() int     { return int(unsafe.Sizeof(*l)) + l.size }

// Len returns the number of values, or 0 if l is nil.
func (l *List) Len() int {
	if l == nil {
		return 0
	}
	return l.length
}

// Each implements Items.
func (l *List) Each(yield func(name, value []byte) bool) {
	var buf []byte
	for _, e := range l.walk(0, Left) {
		buf = append(binary.BigEndian.AppendUint64(buf[:0], e.position), e.value...)
		if !yield(buf[:8:8], buf[8:]) {
			return
		}
	}
}

// Add implements Items.
func (l *List) Add(name, value []byte) error {
	if len(name) != 8 {
		return ErrCorrupt
	}
	position := binary.BigEndian.Uint64(name)
	if !isPosition(position) || l.length > 0 && position <= l.entryAt(l.length-1).position {
		return ErrCorrupt
	}
	l.insert(l.length, position, value)
	return nil
}

// At returns the value at index i. Its cost is linear in the number of chunks between i and the
// nearer end.
func (l *List) At(i int) string { return l.entryAt(i).value }

// Values yields indexes and values starting at one end, after skipping skip values. The list must
// not be modified during the iteration.
func (l *List) Values(from End, skip int) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		start := skip
		if from == Right {
			start = l.length - 1 - skip
		}
		for i, e := range l.walk(start, from) {
			if !yield(i, e.value) {
				return
			}
		}
	}
}

// Set replaces the value at index i.
func (l *List) Set(i int, value []byte) {
	e := l.entryAt(i)
	l.size += len(value) - len(e.value)
	e.value = string(value)
	l.journalSet(e.position, value)
}

// Push adds a value at an end.
func (l *List) Push(at End, value []byte) {
	if at == Left {
		l.Insert(0, value)
	} else {
		l.Insert(l.length, value)
	}
}

// Insert adds a value before index i, which may be Len().
func (l *List) Insert(i int, value []byte) { l.insert(i, l.positionBefore(i), value) }

// Trim removes n values from one end. The list must have at least n values.
func (l *List) Trim(at End, n int) {
	for n > 0 {
		c := l.chunkAtEnd(at)
		some := min(n, len(c.entries))
		from := 0
		if at == Right {
			from = len(c.entries) - some
		}
		for _, e := range c.entries[from : from+some] {
			l.recordRemoval(e)
		}
		c.entries = slices.Delete(c.entries, from, from+some)
		l.compactChunk(c)
		n -= some
	}
}

// Remove removes up to limit occurrences of value, starting at one end, and returns the number
// removed.
func (l *List) Remove(value []byte, from End, limit int) (n int) {
	var thinned []*listChunk
	for c := l.chunkAtEnd(from); c != nil && n < limit; c = c.neighbourAwayFrom(from) {
		before := n
		for k := range c.entries {
			if from == Right {
				k = len(c.entries) - 1 - k
			}
			if e := &c.entries[k]; n < limit && e.value == string(value) {
				l.recordRemoval(*e)
				e.position = noPosition
				n++
			}
		}
		if n > before {
			c.entries = slices.DeleteFunc(c.entries, func(e listEntry) bool { return e.position == noPosition })
			thinned = append(thinned, c)
		}
	}
	for _, c := range thinned {
		if c.entries != nil { // otherwise it was merged into a neighbour
			l.compactChunk(c)
		}
	}
	return n
}

func (l *List) chunkAtEnd(at End) *listChunk {
	if at == Left {
		return l.first
	}
	return l.last
}

// neighbourAwayFrom returns the neighbouring chunk in the direction away from the given end.
func (c *listChunk) neighbourAwayFrom(from End) *listChunk {
	if from == Left {
		return c.next
	}
	return c.prev
}

// findChunk returns the chunk that contains index i, and the index within that chunk. For Len() it
// returns the end of the last chunk.
func (l *List) findChunk(i int) (*listChunk, int) {
	if i < l.length/2 {
		c := l.first
		for ; i >= len(c.entries); c = c.next {
			i -= len(c.entries)
		}
		return c, i
	}
	c := l.last
	for i -= l.length - len(c.entries); i < 0; i += len(c.entries) {
		c = c.prev
	}
	return c, i
}

func (l *List) entryAt(i int) *listEntry {
	c, k := l.findChunk(i)
	return &c.entries[k]
}

// walk yields the entries starting at index i, moving away from the given end.
func (l *List) walk(i int, from End) iter.Seq2[int, *listEntry] {
	return func(yield func(int, *listEntry) bool) {
		if i < 0 || i >= l.length {
			return
		}
		step := 1
		if from == Right {
			step = -1
		}
		for c, k := l.findChunk(i); yield(i, &c.entries[k]); i += step {
			if k += step; k >= 0 && k < len(c.entries) {
				continue
			}
			if c, k = c.neighbourAwayFrom(from), 0; c == nil {
				return
			} else if from == Right {
				k = len(c.entries) - 1
			}
		}
	}
}

func (l *List) insert(i int, position uint64, value []byte) {
	if l.first == nil {
		l.insertChunk(nil, nil)
	}
	c, k := l.findChunk(i)
	if len(c.entries) >= listChunkLength {
		c, k = l.makeRoom(c, k)
	}
	l.setEntries(c, slices.Insert(c.entries, k, listEntry{position, string(value)}))
	l.length++
	l.size += len(value)
	l.journalSet(position, value)
}

// makeRoom returns a new insertion point in place of index k of a full chunk. Pushes leave full
// chunks intact.
func (l *List) makeRoom(c *listChunk, k int) (*listChunk, int) {
	const half = listChunkLength / 2
	switch {
	case k == 0 && c.prev == nil:
		return l.insertChunk(nil, c), 0
	case k == len(c.entries):
		return l.insertChunk(c, c.next), 0
	}
	upper := l.insertChunk(c, c.next)
	l.setEntries(upper, slices.Clone(c.entries[half:]))
	if c.entries = slices.Delete(c.entries, half, len(c.entries)); k > half {
		return upper, k - half
	}
	return c, k
}

// compactChunk merges or shrinks a chunk after entries were removed from it.
func (l *List) compactChunk(c *listChunk) {
	small := func(other *listChunk) bool {
		return other != nil && len(other.entries)+len(c.entries) <= listChunkLength/2
	}
	switch {
	case len(c.entries) == 0:
		l.removeChunk(c)
	case small(c.prev):
		l.mergeNextChunk(c.prev)
	case small(c.next):
		l.mergeNextChunk(c)
	case cap(c.entries) > 8 && len(c.entries) < cap(c.entries)/4:
		l.setEntries(c, slices.Clone(c.entries))
	}
}

// mergeNextChunk moves the entries of the next chunk into c.
func (l *List) mergeNextChunk(c *listChunk) {
	l.setEntries(c, append(c.entries, c.next.entries...))
	l.removeChunk(c.next)
}

// setEntries sets a chunk's entries, and accounts for any change in capacity.
func (l *List) setEntries(c *listChunk, entries []listEntry) {
	l.size += (cap(entries) - cap(c.entries)) * int(unsafe.Sizeof(listEntry{}))
	c.entries = entries
}

// insertChunk inserts a new chunk between two neighbours, where nil stands for an end of the list.
func (l *List) insertChunk(prev, next *listChunk) *listChunk {
	c := new(listChunk)
	l.linkChunks(prev, c)
	l.linkChunks(c, next)
	l.size += int(unsafe.Sizeof(*c))
	return c
}

func (l *List) removeChunk(c *listChunk) {
	l.setEntries(c, nil)
	l.linkChunks(c.prev, c.next)
	l.size -= int(unsafe.Sizeof(*c))
}

func (l *List) linkChunks(prev, next *listChunk) {
	if prev == nil {
		l.first = next
	} else {
		prev.next = next
	}
	if next == nil {
		l.last = prev
	} else {
		next.prev = prev
	}
}

// recordRemoval must be called before an entry is removed from its chunk.
func (l *List) recordRemoval(e listEntry) {
	l.length--
	l.size -= len(e.value)
	l.journalDelete(e.position)
}

func (l *List) journalSet(position uint64, value []byte) {
	if l.journal != nil {
		l.journal.Set(binary.BigEndian.AppendUint64(l.name[:0], position), value)
	}
}

func (l *List) journalDelete(position uint64) {
	if l.journal != nil {
		l.journal.Delete(binary.BigEndian.AppendUint64(l.name[:0], position))
	}
}
