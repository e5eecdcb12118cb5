package object

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"strconv"
)

// Stream is a Redis stream: entries in ID order, and the consumer groups that read them. Its
// elements are
//
//	name                          value
//	'a'                           last ID, greatest deleted ID, added(8); omitted while all are 0
//	'e' ID                        {uvarint(length) field uvarint(length) value}...
//	'g' group                     last ID, read(8)
//	'h' length(2) group consumer  seen(8)
//	'p' length(2) group ID        delivered(8) deliveries(8) consumer
//
// An ID is milliseconds(8) sequence(8), and numbers are big-endian. An element depends only on
// elements with earlier letters, so they can be loaded in name order.
type Stream struct {
	followed
	head    StreamHead
	entries tree[StreamEntry]
	groups  tree[*Group]

	grouped int    // number of elements that belong to groups
	size    int    // memory of entries and groups
	members int    // the part of size that consumers use
	scratch []byte // buffer for journal elements
}

// The first byte of an element's name identifies the kind of element.
const (
	headElement     = 'a'
	entryElement    = 'e'
	groupElement    = 'g'
	consumerElement = 'h'
	pendingElement  = 'p'
)

// Memory overheads in bytes, excluding names and fields.
const (
	streamSize      = 288
	streamEntrySize = 64
	groupSize       = 192
	consumerSize    = 112
	pendingSize     = 72
)

// StreamID identifies an entry of a stream.
type StreamID struct{ MS, Seq uint64 }

// MaxStreamID is the largest possible ID.
var MaxStreamID = StreamID{math.MaxUint64, math.MaxUint64}

const idLen = 16

// Compare returns -1, 0 or 1 as id is less than other, the same, or greater.
func (id StreamID) Compare(other StreamID) int {
	if id.MS != other.MS {
		return cmp.Compare(id.MS, other.MS)
	}
	return cmp.Compare(id.Seq, other.Seq)
}

// Less reports whether id comes before other.
func (id StreamID) Less(other StreamID) bool { return id.Compare(other) < 0 }

// IsZero reports whether id is 0-0, which no entry can have.
func (id StreamID) IsZero() bool { return id == StreamID{} }

// Next returns the following ID. MaxStreamID wraps around to 0-0.
func (id StreamID) Next() StreamID {
	if id.Seq++; id.Seq == 0 {
		id.MS++
	}
	return id
}

// Previous returns the ID immediately before id. It is the inverse of Next.
func (id StreamID) Previous() StreamID {
	if id.Seq--; id.Seq == math.MaxUint64 {
		id.MS--
	}
	return id
}

// AppendText appends the ID as clients see it.
func (id StreamID) AppendText(dst []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(dst, id.MS, 10), '-'), id.Seq, 10)
}

func (id StreamID) append(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.MS), id.Seq)
}

func readID(b []byte) StreamID {
	return StreamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// StreamHead is the stream metadata that outlives deleted entries.
type StreamHead struct {
	Last       StreamID // no entry has a greater ID
	MaxDeleted StreamID
	Added      int64
}

// StreamEntry is an entry of a stream.
type StreamEntry struct {
	ID     StreamID
	fields []byte
}

// Fields yields alternating field names and values.
func (e StreamEntry) Fields(yield func([]byte) bool) {
	for rest := e.fields; len(rest) > 0; {
		n, w := binary.Uvarint(rest)
		if !yield(rest[w : w+int(n)]) {
			return
		}
		rest = rest[w+int(n):]
	}
}

// Len returns the number of field names and values, or 0 if the encoding is corrupt.
func (e StreamEntry) Len() (count int) {
	for rest := e.fields; len(rest) > 0; count++ {
		n, w := binary.Uvarint(rest)
		if w <= 0 || n > uint64(len(rest)-w) {
			return 0
		}
		rest = rest[w+int(n):]
	}
	return count
}

func (s *Stream) Kind() Kind  { return KindStream }
func (s *Stream) Empty() bool { return false }
func (s *Stream) Size() int   { return streamSize + s.size + cap(s.scratch) }

func (s *Stream) Elements() int {
	if s.head == (StreamHead{}) {
		return s.entries.len + s.grouped
	}
	return 1 + s.entries.len + s.grouped
}

// Len counts the entries.
func (s *Stream) Len() int { return s.entries.len }

// Head returns the stream's metadata.
func (s *Stream) Head() StreamHead { return s.head }

// SetHead replaces the stream's metadata. h.Last must not be less than the ID of any entry.
func (s *Stream) SetHead(h StreamHead) {
	switch old := s.head; {
	case h == old:
	case h == StreamHead{}:
		s.head = h
		s.journalDelete(&s.head)
	default:
		s.head = h
		s.journalSet(&s.head)
	}
}

// Append adds an entry, whose ID must be greater than the last. fields holds alternating names and
// values.
func (s *Stream) Append(id StreamID, fields [][]byte) {
	b := s.scratch[:0]
	for i := 0; i < len(fields); i += 2 {
		b = AppendElement(b, fields[i], fields[i+1])
	}
	e := StreamEntry{id, bytes.Clone(b)}
	s.keepScratch(b)
	s.SetHead(StreamHead{id, s.head.MaxDeleted, s.head.Added + 1})
	s.push(e)
}

func (s *Stream) push(e StreamEntry) {
	s.entries.insert(s.entries.len, e)
	s.size += streamEntrySize + len(e.fields)
	if s.journal != nil {
		s.scratch = e.appendName(s.scratch[:0])
		s.journal.Set(s.scratch, e.fields)
	}
}

// Remove removes the entry at the given rank.
func (s *Stream) Remove(rank int) {
	e := s.entries.remove(rank)
	s.size -= streamEntrySize + len(e.fields)
	if s.journal != nil {
		s.scratch = e.appendName(s.scratch[:0])
		s.journal.Delete(s.scratch)
	}
}

// Find returns the entry with the given ID and its rank. If there is no such entry, rank is where
// it would be inserted.
func (s *Stream) Find(id StreamID) (e StreamEntry, rank int, found bool) {
	return s.entries.find(func(e StreamEntry) int { return e.ID.Compare(id) })
}

// After returns the rank of the first entry that has a greater ID.
func (s *Stream) After(id StreamID) int {
	return s.entries.search(func(e StreamEntry) bool { return id.Less(e.ID) })
}

// At returns the entry at the given rank.
func (s *Stream) At(rank int) StreamEntry { return s.entries.at(rank) }

// First returns the ID of the first entry, or 0-0 if the stream is empty.
func (s *Stream) First() StreamID {
	if s.Len() == 0 {
		return StreamID{}
	}
	return s.At(0).ID
}

// Range yields the entries with ranks in [from, to). No entries may be added or removed during the
// iteration.
func (s *Stream) Range(from, to int, reverse bool) iter.Seq[StreamEntry] {
	return func(yield func(StreamEntry) bool) { s.entries.walk(from, to, reverse, yield) }
}

func (e StreamEntry) appendName(dst []byte) []byte { return e.ID.append(append(dst, entryElement)) }

// streamPart is a part of a stream that is stored as an element. Entries do not implement it,
// because their value is already encoded.
type streamPart interface {
	appendName(dst []byte) []byte
	appendValue(dst []byte) []byte
}

func (h *StreamHead) appendName(dst []byte) []byte { return append(dst, headElement) }

func (h *StreamHead) appendValue(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(h.MaxDeleted.append(h.Last.append(dst)), uint64(h.Added))
}

// keepScratch keeps b as the scratch buffer, unless it is large.
func (s *Stream) keepScratch(b []byte) {
	if cap(b) <= 1<<10 {
		s.scratch = b
	}
}

func (s *Stream) journalSet(p streamPart) {
	if s.journal != nil {
		name := p.appendName(s.scratch[:0])
		b := p.appendValue(name)
		s.journal.Set(b[:len(name):len(name)], b[len(name):])
		s.keepScratch(b)
	}
}

func (s *Stream) journalDelete(p streamPart) {
	if s.journal != nil {
		name := p.appendName(s.scratch[:0])
		s.journal.Delete(name)
		s.keepScratch(name)
	}
}

func (s *Stream) Each(yield func(name, value []byte) bool) {
	var name, value []byte
	part := func(p streamPart) bool {
		name, value = p.appendName(name[:0]), p.appendValue(value[:0])
		return yield(name, value)
	}
	if s.head != (StreamHead{}) && !part(&s.head) {
		return
	}
	for e := range s.entries.all {
		if name = e.appendName(name[:0]); !yield(name, e.fields) {
			return
		}
	}
	for g := range s.groups.all {
		if !part(g) {
			return
		}
		for c := range g.consumers.all {
			if !part(c) {
				return
			}
		}
		for p := range g.pending.all {
			if !part(p) {
				return
			}
		}
	}
}

func (s *Stream) Add(name, value []byte) error {
	var ok bool
	switch {
	case len(name) == 0:
	case name[0] == headElement:
		ok = len(name) == 1 && s.addHead(value)
	case name[0] == entryElement:
		ok = s.addEntry(name[1:], value)
	case name[0] == groupElement:
		ok = s.addGroup(name[1:], value)
	case name[0] == consumerElement:
		g, rest := s.cutGroup(name[1:])
		ok = g != nil && g.addConsumer(rest, value)
	case name[0] == pendingElement:
		g, rest := s.cutGroup(name[1:])
		ok = g != nil && g.addPending(rest, value)
	}
	if !ok {
		return ErrCorrupt
	}
	return nil
}

func (s *Stream) addHead(value []byte) bool {
	if len(value) != 2*idLen+8 || s.head != (StreamHead{}) {
		return false
	}
	s.SetHead(StreamHead{readID(value), readID(value[idLen:]), int64(binary.BigEndian.Uint64(value[2*idLen:]))})
	return s.head != StreamHead{}
}

func (s *Stream) addEntry(id, fields []byte) bool {
	if len(id) != idLen {
		return false
	}
	e := StreamEntry{readID(id), bytes.Clone(fields)}
	if n := e.Len(); n == 0 || n%2 != 0 || e.ID.IsZero() || s.head.Last.Less(e.ID) || s.Len() > 0 && !s.At(s.Len()-1).ID.Less(e.ID) {
		return false
	}
	s.push(e)
	return true
}
